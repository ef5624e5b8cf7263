package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/api/words"
	"gavel/internal/protocol/overview"
	"gavel/internal/protocol/sizing"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// Stopped reports whether a rate pool ended the command before its timeout, because the command ran far longer
// than declared. The requester paid for the build but got no result.
func (r *Report) Stopped() bool { return r.Status == sizing.Stopped }

func stopReason(b *gavelv1.Build) string {
	return fmt.Sprintf("pool %s stopped the command after %s, because it was expected to take %s", b.Pool, words.LastingMillis(b.LimitMillis), words.LastingMillis(b.Size.GetMillis()))
}

// Finish is like Wait, for a build that a rate pool may stop. Finish resubmits a stopped build with a longer
// declared time, up to the build's timeout, and returns the last build's report. The order's MaxPrice limits each
// build, and its Budget limits their total cost. If these limits or the account's credits allow no further build,
// Finish returns the stopped build's report.
//
// Finish also resubmits a build that ends during the call because workers were silent, at most three times.
func (f *Farm) Finish(ctx context.Context, id [32]byte, seen func(*gavelv1.Build)) (*Report, error) {
	var replaces []*Report
	for interruptions, live := 0, false; ; live = true {
		var last *gavelv1.Build
		r, err := f.Wait(ctx, id, func(b *gavelv1.Build) {
			if last, live = b, live || b.Verdict == ""; seen != nil {
				seen(b)
			}
		})
		if err != nil {
			return nil, err
		}
		interrupted := last.Interrupted && live && interruptions < maxInterruptions
		if !r.Stopped() && !interrupted || !f.owns(last) || len(last.Order) > 0 || last.Size.GetRows() > 0 { // a REAPI front end resubmits its own builds, so leave those alone
			r.Replaces = replaces
			return r, nil
		}
		if r.Stopped() {
			id, err = f.replace(ctx, last)
		} else {
			interruptions++
			f.Tell("workers were silent, so build %s has no result and is submitted again (%d of %d times)", ShortID(r.Build), interruptions, maxInterruptions)
			id, err = f.submitAgain(ctx, last)
		}
		unsent := interrupted && err != nil && ctx.Err() != nil && !errors.Is(err, api.ErrOutcomeUnknown) // the caller has stopped waiting for workers
		if unsent || errors.As(err, new(tooLow)) || errors.As(err, new(*api.RefusedError)) {
			r.Replaces, r.Reason = replaces, sentences(r.Reason, "it was not submitted again: "+refusal.Plain(err).Error())
			return r, nil
		}
		if err != nil {
			return nil, err
		}
		if cost := overview.Cost(last); r.Stopped() {
			f.Tell("%s. That run cost %s credits; build %x gets more time", r.Reason, cost, id)
		} else if cost > 0 {
			f.Tell("build %s cost %s credits", ShortID(r.Build), cost)
		}
		replaces = append(replaces, r)
	}
}

// replace returns the replacement for a stopped build, and submits the replacement if none exists yet. The inputs
// are already uploaded.
func (f *Farm) replace(ctx context.Context, stopped *gavelv1.Build) (id [32]byte, err error) {
	request := wire.NewHasher("replace").Var(stopped.Id).Sum() // a fixed request id, so that two concurrent callers create only one build
	own, err := f.ownBuilds(ctx)
	if err != nil {
		return id, err
	}
	for _, b := range slices.Backward(own) {
		if bytes.Equal(b.ActionDigest, stopped.ActionDigest) && b.Pool == stopped.Pool && b.SubmittedMillis >= stopped.VerdictMillis && b.LimitMillis > stopped.LimitMillis &&
			b.Validators == stopped.Validators && slices.Equal(b.Vary, stopped.Vary) && len(b.Expected) == len(stopped.Expected) && (b.Verdict == "" || b.Status != "") {
			return [32]byte(b.Id), nil
		}
	}
	info, err := f.Info(ctx)
	if err != nil {
		return id, err
	}
	t, err := larger(stopped, info)
	if err != nil {
		return id, err
	}
	receipt, err := f.DoAs(ctx, [16]byte(request[:]), build.TypeSubmit, &build.Submit{Terms: *t})
	if err != nil {
		return id, err
	}
	return [32]byte(receipt.Subject), nil
}

// The function larger returns a stopped build's terms, changed to declare a longer run time.
func larger(stopped *gavelv1.Build, info *gavelv1.InfoResponse) (*build.Terms, error) {
	t := new(build.Terms)
	if err := wire.Decode(stopped.Terms, t); err != nil {
		return nil, fmt.Errorf("reading the terms of the stopped build: %w", err)
	}
	pool, err := choosePool(info.Pools, t.Pool)
	if err != nil {
		return nil, err
	}
	rules := sizing.Rules(pool)
	caps := sizing.CapsOf(t, rules)
	if caps.Budget != nil {
		*caps.Budget -= overview.Cost(stopped) - escrow.Credits(stopped.PriorityCharge)
	}
	if err := sizing.Declare(t, rules, t.Size, sizing.After(stopped.LimitMillis), caps); err != nil {
		return nil, tooLow{err}
	}
	caps.Mark(t, rules)
	t.DeadlineMillis = nextDeadline(stopped, info)
	return t, nil
}

// nextDeadline returns the deadline of a build that follows a settled one. It is rounded to a step, so that two
// concurrent callers sign the same terms.
func nextDeadline(settled *gavelv1.Build, info *gavelv1.InfoResponse) int64 {
	const step = deadlineMillis / 4
	return settled.SettledMillis + max(0, info.FarmMillis-settled.SettledMillis)/step*step + deadlineMillis
}
