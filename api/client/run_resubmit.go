package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/retry"
	"gavel/internal/display"
	"gavel/internal/display/words"
	"gavel/internal/protocol/assurancepb"
	"gavel/internal/protocol/buildsize"
	"gavel/internal/protocol/buildterms"
	"gavel/raftfsm/build"
	"gavel/raftfsm/draw"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// absentTimeout is how long a submission waits for absent workers, and absentPause is the time between two tries.
const (
	absentTimeout = 2 * time.Minute
	absentPause   = time.Second
)

// startTimeout is how long a submission waits for a new farm's coordinators to generate their key.
const startTimeout = 15 * time.Second

// submit calls send, which must submit the terms t. If the farm refuses because workers are absent, submit retries for up to
// absentTimeout. If the farm refuses because the cached result is gone from the store, submit clears t.Cached and retries.
// If t cannot replace the try that it names, the build becomes a request of its own. That happens after a join of a stricter build.
func (f *Farm) submit(ctx context.Context, t *build.Terms, pool *gavelv1.Pool, send func() (*gavelv1.Receipt, error)) (*gavelv1.Receipt, error) {
	absent := func() bool {
		all, err := f.Farm().Workers(ctx, &gavelv1.WorkersRequest{})
		return err == nil && display.AwaitsAbsent(all.Workers, pool, t)
	}
	for begun, told := time.Now(), false; ; {
		receipt, err := send()
		refused, ok := errors.AsType[*api.RefusedError](err)
		switch {
		case ok && t.Cached && resultEvicted(refused):
			f.Tell("the cached result of this build was removed from the farm's store or turned out to be wrong, so the build runs again")
			t.Cached = false
			continue
		case ok && t.Replaces != (build.ID{}) && refused.Code == build.CodeWrongState:
			t.Replaces = build.ID{}
			continue
		case ok && refused.Code == build.CodeNotReady && time.Since(begun) < startTimeout:
		case !ok || !t.MayPass(refused.Code) || time.Since(begun) >= absentTimeout:
			return receipt, err
		case !absent():
			return send() // the workers may have come back since the refusal
		case !told:
			f.Tell("%s. Some workers do not answer, so gavel tries again for up to %s", refused.Detail, words.Lasting(absentTimeout))
			told = true
		}
		if !retry.Pause(ctx, absentPause) {
			return nil, context.Cause(ctx)
		}
	}
}

// resultEvicted reports whether the farm refused a build because its cached result is gone. It compares the refusal's
// text, because coordinators of published releases have no separate error code for this case.
func resultEvicted(refused *api.RefusedError) bool {
	return strings.HasPrefix(refused.Detail, assurancepb.ResultEvicted)
}

// resubmit returns the id of the build that replaces a stopped or interrupted build. It submits the replacement if none
// exists yet. The inputs are already uploaded. If the order has a Total, resubmit first reserves the replacement's escrow there.
func (f *Farm) resubmit(ctx context.Context, ended *gavelv1.Build, tried *tries) (id [32]byte, _ *reservation, err error) {
	info, err := f.Info(ctx)
	if err != nil {
		return id, nil, err
	}
	next, err := newNextTry(ended, info)
	if err == nil {
		err = tried.checkLimits(next.terms)
	}
	if err != nil {
		return id, nil, err
	}
	reserved, err := tried.total().reserve(ctx, next.terms.Budget+next.terms.Priority)
	for errors.Is(err, ErrOverTotal) && next.fitter.toCredits(next.terms, tried.total().left()) {
		reserved, err = tried.total().reserve(ctx, next.terms.Budget+next.terms.Priority)
	}
	if err != nil {
		return id, nil, err
	}
	if id, err = f.submitNextTry(ctx, next); err != nil {
		reserved.endUnsent(err)
		return id, nil, err
	}
	return id, reserved, nil
}

// submitNextTry submits the replacement of an ended build. Its escrow may fall, but never rises.
func (f *Farm) submitNextTry(ctx context.Context, next *nextTry) (id [32]byte, err error) {
	ended, t := next.ended, next.terms
	if ended.Status == buildsize.Stopped && !build.Rules(next.info.Rules).Has(build.RuleTries) { // newer rules answer with the next try
		own, err := f.ownBuilds(ctx, ListedBuilds)
		if err != nil {
			return id, err
		}
		for _, b := range slices.Backward(own) {
			if bytes.Equal(b.ActionDigest, ended.ActionDigest) && b.Pool == ended.Pool && b.SubmittedMillis >= ended.VerdictMillis && b.LimitMillis > ended.LimitMillis &&
				b.Validators == ended.Validators && slices.Equal(b.Vary, ended.Vary) && len(b.Expected) == len(ended.Expected) && (b.Verdict == "" || b.Status != "") {
				return [32]byte(b.Id), nil
			}
		}
	}
	request := wire.NewHasher("replace").Var(ended.Id).Sum() // derived from the ended build, so that two concurrent callers create only one build
	waiter := f.newEscrowWaiter(f.Farm())
	send := f.fittingStakes(ctx, &next.fitter, t, func() (*gavelv1.Receipt, error) {
		return f.DoAs(ctx, [16]byte(request[:]), build.TypeSubmit, &build.Submit{Terms: *t})
	})
	for {
		now, err := f.FarmMillis(ctx) // a wait may have been long
		if err != nil {
			return id, err
		}
		const step = buildterms.DeadlineMillis / 4 // the deadline is rounded, so that two concurrent callers sign the same terms
		t.DeadlineMillis = ended.SettledMillis + max(0, now-ended.SettledMillis)/step*step + buildterms.DeadlineMillis
		receipt, err := f.submit(ctx, t, next.pool, send)
		switch {
		case err == nil:
			return [32]byte(receipt.Subject), nil
		case !lacksFunds(err):
			return id, err
		case waiter.await(ctx, t.Budget+t.Priority):
		case !next.fitter.toCredits(t, waiter.funds.available+waiter.funds.held):
			return id, err
		}
	}
}

// nextTry is the build that replaces one that was interrupted, or stopped for running too long.
type nextTry struct {
	ended  *gavelv1.Build
	info   *gavelv1.InfoResponse
	pool   *gavelv1.Pool
	terms  *build.Terms // with the deadline of the ended build
	fitter fitter
}

func newNextTry(ended *gavelv1.Build, info *gavelv1.InfoResponse) (*nextTry, error) {
	pool, err := buildterms.ChoosePool(info.Pools, ended.Pool)
	if err != nil {
		return nil, err
	}
	n := &nextTry{ended: ended, info: info, pool: pool}
	n.fitter = fitter{pool: buildsize.Rules(pool), derive: n.termsUnder}
	n.terms, err = n.termsUnder(fit{})
	return n, err
}

// termsUnder returns the terms of the next try within a fit. The replacement of a stopped build gets more time.
//
// If the ended build's budget is above the minimum, and is neither the default nor the amount that its value at risk calls for, the user
// must have set it. A user's budget limits all tries together, so the ended build's cost is subtracted from it.
func (n *nextTry) termsUnder(x fit) (*build.Terms, error) {
	t := new(build.Terms)
	if err := wire.Decode(n.ended.Terms, t); err != nil {
		return nil, fmt.Errorf("reading the terms of build %x: %w", n.ended.Id, err)
	}
	if build.Rules(n.info.Rules).Has(build.RuleTries) {
		t.Replaces = build.ID(n.ended.Id)
	}
	rules := n.fitter.pool
	fees := buildsize.Params(n.info)
	cost := display.Cost(n.ended) - escrow.Credits(n.ended.PriorityCharge)
	e := buildsize.After(n.ended.LimitMillis)
	stopped := n.ended.Status == buildsize.Stopped
	if stopped && buildsize.EndedByPrice(t, rules) {
		return nil, buildterms.TooLowError{Err: errors.New("a longer run needs a higher --max-price, --budget or --total, or more credits")}
	}
	if !stopped {
		same := *t
		if t.Budget > rules.LeastBudget(fees, t) && t.Budget != t.RiskBudget() && t.Budget != rules.DefaultBudget(fees, t, escrow.Credits(n.pool.SpotRate)) {
			same.Budget -= cost
		}
		if !buildsize.LimitFollowsPrice(rules) || x == (fit{}) && same.Validate(fees, rules) == nil {
			return &same, nil
		}
		e = buildsize.Estimate{Millis: t.Size.Millis, Guess: t.SamplePPM == draw.PPM} // what is left buys a shorter limit
	}
	e.AtMost = x.declaredMillis
	caps := buildsize.CapsOf(t, fees, rules)
	if caps.Budget != nil {
		*caps.Budget -= cost
	}
	caps.Budget = x.limitBudget(caps.Budget)
	if err := buildsize.Declare(t, fees, rules, t.Size, e, caps); err != nil {
		return nil, buildterms.TooLowError{Err: err}
	}
	caps.Mark(t, fees, rules)
	buildterms.CoverRisk(t, caps)
	return t, nil
}
