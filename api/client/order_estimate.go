package client

import (
	"context"
	"errors"
	"fmt"
	"slices"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/internal/display/words"
	"gavel/internal/project/upload"
	"gavel/internal/protocol/buildsize"
	"gavel/internal/protocol/buildterms"
	"gavel/raftfsm/build"
)

const (
	firstGuess = buildsize.FirstGuess
	// earlierAsked is how many earlier builds of a command are used to estimate its run time.
	earlierAsked = 16
)

// These are the values of draft.basis, which says where the expected run time came from.
const (
	basisGiven   = "given"
	basisEarlier = "earlier builds"
	basisGuess   = "guess"
)

// draft holds an order and the build terms computed from it, before anything is uploaded.
type draft struct {
	order      *Order // a copy of the order, with the image's settings added
	info       *gavelv1.InfoResponse
	pool       *gavelv1.Pool
	rules      *build.Pool
	terms      *build.Terms
	imageBytes uint64
	inputs     *upload.Inputs // nil until the directory is uploaded
	sent       build.ID       // the id that the last submission has, if the farm makes a build of it

	earlier  []*gavelv1.Build // earlier builds of the same command, newest first
	estimate buildsize.Estimate
	basis    string

	fitter   fitter
	toldLess bool // the user knows that the balance has lowered the terms
}

// draft resolves an order's image, pool, expected run time and terms. It changes nothing on the farm.
func (f *Farm) draft(ctx context.Context, order *Order) (d *draft, err error) {
	if err := order.check(); err != nil {
		return nil, err
	}
	o := new(*order)
	o.Action.Env, o.Action.Argv = slices.Clone(o.Action.Env), slices.Clone(o.Action.Argv)
	if o.Action.Salt != nil {
		o.Withhold() // choose a fresh salt, because two builds must not share one
	}
	d = &draft{order: o}
	if d.info, err = f.Info(ctx); err != nil {
		return nil, err
	}
	if why := buildterms.OldRulesRefusal(build.Rules(d.info.Rules)); why != "" {
		return nil, refusal.Because(errors.New(why))
	}
	if err := o.checkSandboxSupport(d.info); err != nil {
		return nil, err
	}
	if o.Action.Root, d.imageBytes, err = f.resolveImage(ctx, o.Action.Root); errors.As(err, new(*refusal.Error)) {
		return nil, refusal.OfOption("image", err)
	} else if err != nil {
		return nil, err
	}
	if err := f.completeAction(ctx, o); err != nil {
		return nil, err
	}
	if d.pool, err = buildterms.ChoosePool(d.info.Pools, o.Pool); err != nil {
		return nil, err
	}
	d.rules = buildsize.Rules(d.pool)
	if err := f.estimate(ctx, d); err != nil {
		return nil, err
	}
	d.fitter = fitter{pool: d.rules, derive: d.termsUnder}
	if d.terms, err = d.termsUnder(fit{}); errors.As(err, new(buildterms.TooLowError)) {
		err = refusal.Because(fmt.Errorf("%w. Raise that amount or leave the flag out. You can also give a shorter --expect-time or --timeout", err))
	}
	return d, err
}

// termsUnder returns the draft's terms within a fit, without the fields that depend on the upload.
func (d *draft) termsUnder(x fit) (*build.Terms, error) {
	request := d.order.request()
	request.Budget = x.limitBudget(request.Budget)
	e := d.estimate
	e.AtMost = x.declaredMillis
	return request.InPool(d.info, d.pool, e)
}

// firstBuild returns the estimate for a command without earlier builds. The buyer of a single run pays for the declared
// time, and the sellers in a score auction promise it. So these builds declare only a minute.
func (d *draft) firstBuild() buildsize.Estimate {
	if o := d.order; !o.Once && o.WorthPerMinute == nil {
		return buildsize.FirstBuild(d.rules, o.Action.TimeoutMillis)
	}
	return buildsize.Estimate{Millis: firstGuess.Milliseconds(), Guess: true}
}

// estimate predicts how long a draft's command will run. It uses only the farm's record of the project's earlier
// builds, so all machines of an account get the same estimate.
func (f *Farm) estimate(ctx context.Context, d *draft) error {
	a := &d.order.Action
	d.estimate, d.basis = d.order.request().EstimateOr(d.firstBuild()), basisGuess
	if !d.estimate.Guess {
		d.basis = basisGiven
	}
	if d.basis == basisGiven {
		return nil
	}
	key := buildsize.Key(a)
	list, err := f.Farm().ListBuilds(ctx, &gavelv1.ListBuildsRequest{Limit: earlierAsked, Command: key[:], Project: new(d.order.Purpose.Proto().GetProject())})
	if err != nil {
		return fmt.Errorf("asking for earlier builds of the command: %w", refusal.Plain(err))
	}
	// Prefer builds of the same pool. Another pool may have other machines and
	// other core counts.
	d.earlier = slices.DeleteFunc(slices.Clone(list.Builds), func(b *gavelv1.Build) bool { return b.Pool != d.pool.Name })
	for _, builds := range [][]*gavelv1.Build{d.earlier, list.Builds} {
		if e, known := buildsize.Expect(builds, buildsize.Of(a, nil).CPUMillis); known {
			d.estimate = e
			if !e.Guess {
				d.basis = basisEarlier
			}
			break
		}
	}
	// If earlier builds ran with a warm cache, declare enough time for a cold run, or the pool would stop such a
	// run. A warm build with --verify never is exempt, for two reasons. Its requester pays for all of the declared time.
	// And it runs on only one worker, so a stop cannot make workers disagree.
	if d.rules.PaysByTime() && !(d.order.Once && len(d.order.Warm) > 0) {
		d.estimate.Millis = max(d.estimate.Millis, slowestWarm(d.earlier))
	}
	if d.basis == basisEarlier && d.rules.PaysByTime() && d.estimate.Millis > firstGuess.Milliseconds() {
		me, err := f.self.accountFor(ctx, list.Builds...)
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(list.Builds, me.owns) {
			d.estimate.Guess = true // the estimate comes only from other accounts, whose projects may be larger
		}
	}
	return nil
}

// guessNotice tells the user that the command's run time was guessed, if that may change the bill or stop the build.
// Otherwise it returns "".
func (d *draft) guessNotice() string {
	if !d.rules.PaysByTime() || d.basis != basisGuess {
		return ""
	}
	text := fmt.Sprintf("no earlier build shows how long this command takes, so gavel tells pool %s to expect %s (set it with --expect-time)", d.pool.Name, words.LastingMillis(d.terms.Size.Millis))
	switch sample := d.order.SamplePPM; {
	case d.order.Once:
		return text + ". The command runs only once, so you pay for all of that time"
	case sample != 0 && sample != d.terms.SamplePPM:
		return text + ". This build ignores --verify and is always verified by a rebuild. You then pay for the measured run time, not for the expected time"
	case buildsize.LimitFollowsPrice(d.rules):
		return ""
	}
	return text
}

// sizeWarning says that too few machines of a private pool are large enough for a build, or returns "". A pool with
// prices refuses such a build. The warning names no amount, because a run may go to any machine, also to the smallest.
func sizeWarning(pool *gavelv1.Pool, need build.Need) string {
	common := build.Room{CPUMillis: pool.CommonCpuMillis, MemoryBytes: pool.CommonMemoryBytes}
	if pool.Lane != build.LaneHouse.String() || common.Holds(need) {
		return ""
	}
	return fmt.Sprintf("too few machines of pool %s have %s, so a run of this build may get less (gavel worker list shows their sizes)", pool.Name, need)
}
