package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/words"
	"gavel/internal/overview"
	"gavel/internal/retry"
	"gavel/internal/sizing"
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

// whileAbsent calls submit, and repeats it while the farm refuses the terms for want of workers and some worker of
// their pool is absent.
func (f *Farm) whileAbsent(ctx context.Context, t *build.Terms, pool *gavelv1.Pool, submit func() (*gavelv1.Receipt, error)) (*gavelv1.Receipt, error) {
	absent := func() bool {
		all, err := f.Farm().Workers(ctx, &gavelv1.WorkersRequest{})
		return err == nil && slices.ContainsFunc(all.Workers, func(w *gavelv1.Worker) bool {
			return w.Absent && !w.Draining && (w.Pool == pool.Name || w.Pool == pool.Shares)
		})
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

// submitAgain submits the terms of an interrupted build once more. The inputs are already uploaded. A budget above the
// least one is the user's limit for all tries, so it loses what the interrupted build has cost.
func (f *Farm) submitAgain(ctx context.Context, b *gavelv1.Build) (id [32]byte, err error) {
	t := new(build.Terms)
	if err := wire.Decode(b.Terms, t); err != nil {
		return id, fmt.Errorf("reading the terms of the interrupted build: %w", err)
	}
	info, err := f.Info(ctx)
	if err != nil {
		return id, err
	}
	pool, err := choosePool(info.Pools, t.Pool)
	if err != nil {
		return id, err
	}
	if t.Budget > sizing.Rules(pool).LeastBudget(sizing.Params(info), t) {
		t.Budget -= overview.Cost(b) - escrow.Credits(b.PriorityCharge)
	}
	t.DeadlineMillis = nextDeadline(b, info)
	request := wire.NewHasher("replace").Var(b.Id).Sum() // a fixed request id, so that two concurrent callers create only one build
	receipt, err := f.whileAbsent(ctx, t, pool, func() (*gavelv1.Receipt, error) {
		return f.DoAs(ctx, [16]byte(request[:]), build.TypeSubmit, &build.Submit{Terms: *t})
	})
	if err != nil {
		return id, err
	}
	return [32]byte(receipt.Subject), nil
}
