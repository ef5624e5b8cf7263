package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/api/words"
	"gavel/internal/sizing"
	"gavel/raftfsm/build"
)

const (
	// firstGuess is what the first build of a command declares. It is generous, because a stop wastes the whole run.
	firstGuess = time.Minute
	// shortGuess is what Order.Terms declares, whose callers build many small actions and know better.
	shortGuess = time.Second
	// earlierAsked is how many earlier builds of a command are looked at.
	earlierAsked = 16
)

// The sources of an expected time.
const (
	basisGiven   = "given"
	basisEarlier = "earlier builds"
	basisGuess   = "guess"
)

// draft is an order with its terms, before anything is uploaded.
type draft struct {
	order      *Order // a copy, with what its image adds
	info       *gavelv1.InfoResponse
	pool       *gavelv1.Pool
	rules      *build.Pool
	terms      *build.Terms
	imageBytes uint64

	earlier  []*gavelv1.Build // of its command, newest first
	estimate sizing.Estimate
	basis    string
}

// tooLow says that a named amount does not cover a size.
type tooLow struct{ error }

// draft finds an order's image, pool and size. It changes nothing on the farm.
func (f *Farm) draft(ctx context.Context, order *Order) (d *draft, err error) {
	if err := order.check(); err != nil {
		return nil, err
	}
	o := new(*order)
	o.Action.Env, o.Action.Argv = slices.Clone(o.Action.Env), slices.Clone(o.Action.Argv)
	if o.Action.Salt != nil {
		o.Withhold() // a salt hides one build's command only
	}
	d = &draft{order: o}
	if d.info, err = f.Info(ctx); err != nil {
		return nil, err
	}
	if o.Action.Root, d.imageBytes, err = f.resolveImage(ctx, o.Action.Root); err != nil {
		return nil, err
	}
	o.Action.LaterInputs = !o.Whole && build.Rules(d.info.Rules).Has(build.RuleLaterInputs)
	if err := o.declare(build.Rules(d.info.Rules)); err != nil {
		return nil, err
	}
	if err := f.surround(ctx, o); err != nil {
		return nil, err
	}
	if d.pool, err = choosePool(d.info.Pools, o.Pool); err != nil {
		return nil, err
	}
	d.rules = sizing.Rules(d.pool)
	if err := f.estimate(ctx, d); err != nil {
		return nil, err
	}
	if d.terms, err = o.terms(d.info, d.pool, d.estimate); errors.As(err, new(tooLow)) {
		err = refusal.Because(fmt.Errorf("%v. Give more, leave it out, or name a shorter --expect-time or --timeout", err))
	}
	return d, err
}

// expects returns the time that the order names, or else an estimate.
func (o *Order) expects(otherwise sizing.Estimate) sizing.Estimate {
	if o.ExpectTime > 0 {
		return sizing.Estimate{Millis: max(1, o.ExpectTime.Milliseconds())}
	}
	return otherwise
}

// estimate finds how long a draft's command will run. The farm is the only record of earlier builds, so every machine
// of an account finds the same.
func (f *Farm) estimate(ctx context.Context, d *draft) error {
	a := &d.order.Action
	d.estimate, d.basis = d.order.expects(sizing.Estimate{Millis: firstGuess.Milliseconds(), Guess: true}), basisGuess
	if !d.estimate.Guess {
		d.basis = basisGiven
	}
	if d.basis == basisGiven || !build.Rules(d.info.Rules).Has(build.RuleDeclaredSize) {
		return nil
	}
	key := sizing.Key(a)
	list, err := f.Farm().ListBuilds(ctx, &gavelv1.ListBuildsRequest{Limit: earlierAsked, Command: key[:]})
	if err != nil {
		return fmt.Errorf("asking for earlier builds of the command: %w", refusal.Plain(err))
	}
	// Another pool may have other machines, and gives a build other cores.
	d.earlier = slices.DeleteFunc(slices.Clone(list.Builds), func(b *gavelv1.Build) bool { return b.Pool != d.pool.Name })
	for _, builds := range [][]*gavelv1.Build{d.earlier, list.Builds} {
		if e, known := sizing.Expect(builds, sizing.Of(a, nil).CPUMillis); known {
			if d.estimate = e; !e.Guess {
				d.basis = basisEarlier
			}
			break
		}
	}
	// A run that nobody repeats is paid for its declared time, and a stop costs no dispute.
	if d.rules.Lane == build.LaneRate && !(d.order.Once && len(d.order.Warm) > 0) {
		d.estimate.Millis = max(d.estimate.Millis, slowestWarm(d.earlier))
	}
	if d.basis == basisEarlier && d.rules.Lane == build.LaneRate && d.estimate.Millis > firstGuess.Milliseconds() &&
		!slices.ContainsFunc(list.Builds, func(b *gavelv1.Build) bool { return bytes.Equal(b.Requester, f.account[:]) }) {
		d.estimate.Guess = true // another CI job may run the same command in a larger project
	}
	return nil
}

// guessed says what follows in a rate pool from a size that is a guess.
func (d *draft) guessed() string {
	text := fmt.Sprintf("no earlier build says how long this command takes, so pool %s is told %s (--expect-time)", d.pool.Name, words.LastingMillis(d.terms.Size.Millis))
	if d.order.Once {
		return text + ". Nobody builds it again, so you pay for all of that time"
	}
	if sample := d.order.SamplePPM; sample != 0 && sample != d.terms.SamplePPM {
		text += ". It is built again whatever --verify says, so that you pay for its true time"
	}
	return text
}
