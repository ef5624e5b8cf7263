package pipeline

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/retry"
	"gavel/internal/display"
	"gavel/internal/protocol/buildterms"
	"gavel/raftfsm/build"
	"gavel/raftfsm/draw"
)

const (
	// workersTimeout is how long an action waits if too few workers are available. Workers may be only briefly
	// disconnected from their coordinators. If they are still absent then, the client gets UNAVAILABLE.
	workersTimeout = 5 * time.Second
	// submitTimeout is the timeout for a submission. A client's disconnect does not interrupt a submission, because the build's id
	// would be lost, and nobody could cancel the build.
	submitTimeout = 2 * time.Minute
	// storedFor is how long blobs that were uploaded ahead of a submission are assumed to stay in the store. Later they are uploaded again.
	storedFor = time.Second
)

// refusedError says that the farm refuses an action, perhaps because an input is missing.
type refusedError struct{ detail string }

func (e refusedError) Error() string { return e.detail }

// GRPCStatus returns the code FailedPrecondition, after which Bazel does not retry.
func (e refusedError) GRPCStatus() *status.Status {
	return status.New(codes.FailedPrecondition, e.detail)
}

// orderError says that the order has run out of credits or has expired, or that its pool has no workers. The
// actions are not retried in smaller shifts, because those would be refused too.
type orderError struct{ refusedError }

// submit submits an action within the order's budget, and retries while the farm is busy.
func (f *farm) submit(ctx context.Context, a Action) (*build.Terms, build.ID, error) {
	for begun, hope, absent := time.Now(), true, false; ; {
		known := f.heard.Load().info
		terms, err := f.terms(ctx, a)
		if err != nil {
			return nil, build.ID{}, err
		}
		maximum := terms.Budget + terms.Priority
		if err := f.budget.hold(ctx, maximum); err != nil {
			return nil, build.ID{}, f.unpaid(a, maximum, err)
		}
		id, err := f.send(ctx, a, terms)
		switch {
		case err == nil && maximum > 0:
			f.unsettled.Add(1)
			f.tasks.run(func() {
				defer f.unsettled.Add(-1)
				cost := maximum
				if b, err := f.watchWithRetries(id, settled); err == nil {
					cost = costOf(b)
				}
				f.budget.spend(maximum, cost)
			})
		case errors.Is(err, api.ErrOutcomeUnknown):
			f.budget.spend(maximum, maximum) // the build may be running, so count its maximum cost
		default:
			f.budget.spend(maximum, 0)
		}
		refused, _ := errors.AsType[*api.RefusedError](err)
		switch {
		case status.Code(err) == codes.ResourceExhausted:
		case refused == nil:
			return terms, id, err
		case refused.Code == build.CodeBusy, refused.Code == build.CodeNotReady:
		case refused.Code == build.CodeFunds && (hope || f.unsettled.Load() > 0): // other builds will return the unspent part of their escrow
			hope = f.unsettled.Load() > 0 // once no build is unsettled, retry one last time: a receipt or a settlement may still be in transit
		case refused.Code == build.CodeFunds:
			return nil, id, orderError{refusedError{refused.Detail}}
		case refused.Code == build.CodeRefused && f.repriced(ctx, known, terms.Pool):
		case !terms.MayPass(refused.Code):
			return nil, id, refusedError{refused.Detail}
		case time.Since(begun) < workersTimeout:
			absent = absent || f.awaitsAbsent(ctx, terms) // remember any absence, because the workers may return just after the last refusal
		case absent || f.awaitsAbsent(ctx, terms):
			return nil, id, status.Error(codes.Unavailable, refused.Detail)
		default:
			return nil, id, refusedError{refused.Detail}
		}
		if !retry.Pause(ctx, time.Second) {
			return nil, id, ctx.Err()
		}
	}
}

// awaitRules waits until the farm's rules let it take new builds. It returns false if the pipeline stops first.
func (f *farm) awaitRules() bool {
	for info := f.lastInfo(); buildterms.OldRulesRefusal(build.Rules(info.GetRules())) != ""; info, _ = f.info(f.tasks.ctx) { // without an answer it asks again
		if !retry.Pause(f.tasks.ctx, time.Second) {
			return false
		}
	}
	return true
}

// repriced reports whether the admin has changed the pool's rules since the Info `known` was fetched.
func (f *farm) repriced(ctx context.Context, known *gavelv1.InfoResponse, pool string) bool {
	info, err := f.to.Info(ctx)
	return err == nil && !slices.Equal(poolNamed(info, pool).GetRules(), poolNamed(known, pool).GetRules())
}

// awaitsAbsent reports whether the pool has absent workers, and would have enough workers if they returned. It also returns
// true if the workers cannot be listed.
func (f *farm) awaitsAbsent(ctx context.Context, t *build.Terms) bool {
	all, err := f.workers(ctx)
	pools := f.lastInfo().Pools
	i := slices.IndexFunc(pools, func(p *gavelv1.Pool) bool { return p.Name == t.Pool })
	return err != nil || i >= 0 && display.AwaitsAbsent(all, pools[i], t)
}

func (f *farm) terms(ctx context.Context, a Action) (*build.Terms, error) {
	info, err := f.info(ctx)
	if err != nil {
		return nil, err
	}
	t, err := f.Terms(info, a.Action)
	if err != nil {
		return nil, status.Error(codes.FailedPrecondition, err.Error())
	}
	own := t.Pool
	if a.Place.Routed() {
		err = f.route(info, t, a.Place)
	}
	if a.verified {
		t.SamplePPM = draw.PPM
	} else if f.TestsOnce && a.isTest() {
		t.SamplePPM = 0
	}
	if err == nil {
		err = f.declare(info, t, own, a)
	}
	if err != nil {
		return nil, status.Error(codes.FailedPrecondition, err.Error())
	}
	t.ActionDigest, t.ActionBytes, t.InputBytes = a.Action.Digest.Sum(), uint64(a.Action.Digest.Size), uint64(a.InputBytes)
	if strings.HasPrefix(a.Action.Root, "sha256:") { // the image counts as input, because a worker may have to fetch it
		image, err := f.store.Image(ctx, a.Action.Root)
		if err != nil {
			return nil, err
		}
		t.InputBytes += image.Bytes
	}
	t.Builder = a.builder
	t.Provisional = a.provisional || a.builder != build.ID{}
	return t, nil
}

// send stores the blobs of an action and sends its submission.
func (f *farm) send(ctx context.Context, a Action, terms *build.Terms) (id build.ID, err error) {
	if err := f.calls.Acquire(ctx, 1); err != nil {
		return id, err
	}
	defer f.calls.Release(1)
	if time.Since(a.stored) > storedFor {
		if err := f.store.PutAll(ctx, a.Blobs); err != nil {
			return id, err
		}
	}
	if f.expired() {
		return id, orderError{refusedError{"the permission to submit builds expired at " + f.Until.Format(time.DateTime) + ": start gavel proxy again"}}
	}
	ctx, stop := context.WithTimeout(f.tasks.ctx, submitTimeout)
	defer stop()
	receipt, err := f.to.Do(ctx, build.TypeSubmit, &build.Submit{Terms: *terms})
	if err != nil {
		return id, err
	}
	if len(receipt.Subject) != len(id) {
		return id, status.Error(codes.Internal, "the farm's receipt has no valid build id")
	}
	return build.ID(receipt.Subject), nil
}
