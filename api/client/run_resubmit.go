package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/retry"
	"gavel/internal/display"
	"gavel/internal/display/words"
	"gavel/internal/protocol/assurancepb"
	"gavel/internal/protocol/buildsize"
	"gavel/internal/protocol/buildterms"
	"gavel/raftfsm/build"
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
	info = proto.CloneOf(info) // its time is updated after each wait
	t, _, err := nextTerms(ended, info)
	if err == nil {
		err = tried.checkLimits(t)
	}
	if err != nil {
		return id, nil, err
	}
	reserved, err := tried.total().reserve(ctx, t.Budget+t.Priority)
	if err != nil {
		return id, nil, err
	}
	info.FarmMillis, err = f.FarmMillis(ctx) // the wait may have been long
	if err == nil {
		id, err = f.submitNextTry(ctx, ended, info)
	}
	if err != nil {
		reserved.endUnsent(err)
		return id, nil, err
	}
	return id, reserved, nil
}

// submitNextTry submits the replacement of an ended build. It keeps the prices of info, so the escrow stays as nextTerms gives it.
func (f *Farm) submitNextTry(ctx context.Context, ended *gavelv1.Build, info *gavelv1.InfoResponse) (id [32]byte, err error) {
	if ended.Status == buildsize.Stopped && !build.Rules(info.Rules).Has(build.RuleTries) { // newer rules answer with the next try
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
	for {
		t, pool, err := nextTerms(ended, info)
		if err != nil {
			return id, err
		}
		receipt, err := f.submit(ctx, t, pool, func() (*gavelv1.Receipt, error) {
			return f.DoAs(ctx, [16]byte(request[:]), build.TypeSubmit, &build.Submit{Terms: *t})
		})
		if err == nil {
			return [32]byte(receipt.Subject), nil
		}
		if !lacksFunds(err) || !waiter.await(ctx, t.Budget+t.Priority) {
			return id, err
		}
		if info.FarmMillis, err = f.FarmMillis(ctx); err != nil {
			return id, err
		}
	}
}

// nextTerms returns the terms and the pool for a build that replaces one that was interrupted, or stopped for running
// too long. The replacement of a stopped build gets more time.
//
// If the ended build's budget is above the minimum, and is neither the default nor the amount that its value at risk calls for, the user
// must have set it. A user's budget limits all tries together, so nextTerms subtracts the ended build's cost from it.
func nextTerms(ended *gavelv1.Build, info *gavelv1.InfoResponse) (*build.Terms, *gavelv1.Pool, error) {
	t := new(build.Terms)
	if err := wire.Decode(ended.Terms, t); err != nil {
		return nil, nil, fmt.Errorf("reading the terms of build %x: %w", ended.Id, err)
	}
	pool, err := buildterms.ChoosePool(info.Pools, t.Pool)
	if err != nil {
		return nil, nil, err
	}
	rules, cost := buildsize.Rules(pool), display.Cost(ended)-escrow.Credits(ended.PriorityCharge)
	if ended.Status == buildsize.Stopped {
		caps := buildsize.CapsOf(t, rules)
		if caps.Budget != nil {
			*caps.Budget -= cost
		}
		if err := buildsize.Declare(t, rules, t.Size, buildsize.After(ended.LimitMillis), caps); err != nil {
			return nil, nil, buildterms.TooLowError{Err: err}
		}
		caps.Mark(t, rules)
		buildterms.CoverRisk(t, caps)
	} else if fees := buildsize.Params(info); t.Budget > rules.LeastBudget(fees, t) && t.Budget != t.RiskBudget() &&
		t.Budget != rules.DefaultBudget(fees, t, escrow.Credits(pool.SpotRate)) {
		t.Budget -= cost
	}
	if build.Rules(info.Rules).Has(build.RuleTries) {
		t.Replaces = build.ID(ended.Id)
	}
	const step = buildterms.DeadlineMillis / 4 // the deadline is rounded, so that two concurrent callers sign the same terms
	t.DeadlineMillis = ended.SettledMillis + max(0, info.FarmMillis-ended.SettledMillis)/step*step + buildterms.DeadlineMillis
	return t, pool, nil
}
