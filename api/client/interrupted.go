package client

import (
	"context"
	"errors"
	"fmt"
	"time"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/words"
	"gavel/internal/base/retry"
	"gavel/internal/protocol/overview"
	"gavel/internal/protocol/poolsize"
	"gavel/internal/protocol/sizing"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

const (
	// maxInterruptions is how often Finish submits a build again that ended because workers were silent.
	maxInterruptions = 3
	// absentPatience is how long a submission waits for absent workers, and absentPause is the time between two tries.
	absentPatience = 2 * time.Minute
	absentPause    = time.Second
)

// whileAbsent calls submit, and repeats it while the farm refuses the terms for want of workers that are absent.
func (f *Farm) whileAbsent(ctx context.Context, t *build.Terms, pool *gavelv1.Pool, submit func() (*gavelv1.Receipt, error)) (*gavelv1.Receipt, error) {
	absent := func() bool {
		all, err := f.Farm().Workers(ctx, &gavelv1.WorkersRequest{})
		return err == nil && poolsize.AwaitsAbsent(all.Workers, pool, t)
	}
	for begun, told := time.Now(), false; ; told = true {
		receipt, err := submit()
		refused, ok := errors.AsType[*api.RefusedError](err)
		if !ok || !t.MayPass(refused.Code) || time.Since(begun) >= absentPatience {
			return receipt, err
		}
		if !absent() {
			return submit() // the workers may have come back since the refusal
		}
		if !told {
			f.Tell("%s. Some workers do not answer, so gavel tries again for up to %s", refused.Detail, words.Lasting(absentPatience))
		}
		if !retry.Pause(ctx, absentPause) {
			return nil, context.Cause(ctx)
		}
	}
}

// termsAgain returns the terms for the next try of an interrupted build, and their pool. A budget above the least one is
// the user's limit for all tries, so it loses what the interrupted build has cost.
func termsAgain(b *gavelv1.Build, info *gavelv1.InfoResponse) (*build.Terms, *gavelv1.Pool, error) {
	t := new(build.Terms)
	if err := wire.Decode(b.Terms, t); err != nil {
		return nil, nil, fmt.Errorf("reading the terms of the interrupted build: %w", err)
	}
	pool, err := choosePool(info.Pools, t.Pool)
	if err != nil {
		return nil, nil, err
	}
	if t.Budget > sizing.Rules(pool).LeastBudget(sizing.Params(info), t) {
		t.Budget -= overview.Cost(b) - escrow.Credits(b.PriorityCharge)
	}
	t.DeadlineMillis = nextDeadline(b, info)
	return t, pool, nil
}

// submitAgain submits an interrupted build once more. The inputs are already uploaded.
func (f *Farm) submitAgain(ctx context.Context, b *gavelv1.Build) (id [32]byte, err error) {
	info, err := f.Info(ctx)
	if err != nil {
		return id, err
	}
	t, pool, err := termsAgain(b, info)
	if err != nil {
		return id, err
	}
	request := wire.NewHasher("replace").Var(b.Id).Sum() // a fixed request id, so that two concurrent callers create only one build
	receipt, err := f.whileAbsent(ctx, t, pool, func() (*gavelv1.Receipt, error) {
		return f.DoAs(ctx, [16]byte(request[:]), build.TypeSubmit, &build.Submit{Terms: *t})
	})
	if err != nil {
		return id, err
	}
	return [32]byte(receipt.Subject), nil
}
