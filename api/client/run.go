package client

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/internal/display"
	"gavel/internal/display/words"
	"gavel/internal/protocol/assurancepb"
	"gavel/internal/protocol/buildsize"
	"gavel/internal/protocol/buildterms"
	"gavel/raftfsm/build"
)

// Stopped reports whether a rate pool ended the command before its timeout, because the command ran far longer
// than declared. The requester paid for the build but got no result.
func (r *Report) Stopped() bool { return r.Status == buildsize.Stopped }

func stopReason(b *gavelv1.Build) string {
	return fmt.Sprintf("pool %s stopped the command after %s, because %s", b.Pool, words.LastingMillis(b.LimitMillis), display.WhyStopped(b))
}

// Watch holds the progress callbacks of Farm.Run. Each may be nil.
type Watch struct {
	// Placed is called each time the farm accepts the order.
	Placed func(*Placed)
	// Changed is called for each change of the placed build, and of the builds that replace it.
	Changed func(*gavelv1.Build)
	// Ended is called once after each call of Placed, with the report of the placed build or of its last replacement. It
	// is not called if waiting for the build fails.
	Ended func(*Report)
}

// Run builds an order as gavel submit does, and returns the last build's report. It submits the order with Place and waits like Finish.
// Run places the order again in two cases: without warm directories, if these may have spoiled the result; and up to three times, if more
// machines contradict the result than confirm it. An order with a Budget is never placed again, because the budget limits the total cost.
func (f *Farm) Run(ctx context.Context, order *Order, w Watch) (*Report, error) {
	var poisoned []string
	var paid *Report // of the try before
	for t := (tries{order: new(*order)}); ; t.placements++ {
		placed, err := f.place(ctx, t.order)
		if paid != nil && errors.Is(err, ErrOverTotal) {
			paid.Reason = words.Sentences(paid.Reason, "it was not submitted again: "+err.Error())
			return paid, nil
		}
		if err != nil {
			return nil, err
		}
		if w.Placed != nil {
			w.Placed(placed)
		}
		placed.inputs.TellStayedHome()
		t.reserved, t.joined = placed.reserved, placed.Joined
		r, why, err := f.finish(ctx, placed.ID, t, placed.withJournal(order.Journal, w.Changed))
		if err != nil {
			return nil, err
		}
		r.Poisoned = append(r.Poisoned, poisoned...)
		r.addPlacement(placed)
		id, _ := hex.DecodeString(r.Build)
		if r.Contradicted && !t.order.Cached {
			_ = f.Record(ctx, id, false) // record the result as unused; otherwise gavel confirm assumes it was used
		}
		if t.order.ranCold(r) {
			f.Tell("--warm had no effect, so the build ran cold. A worker keeps warm directories only if it runs as root and uses the native sandbox")
		}
		if w.Ended != nil {
			w.Ended(r)
		}
		if why == notAgain && r.Joined && (r.Stopped() || r.Winner == "" && r.Verdict != build.Cancelled.String()) {
			why = againAlone
		}
		if why != notAgain && !r.Reused {
			copy(t.order.replaces[:], id) // so the requests that shared this try share the next one too
			paid = r
		}
		switch why {
		case againAlone:
			f.Tell("the build that this request joined has no result, so it is submitted with this request's own limits: %s", r.Reason)
			t.order.Cached = false
		case againCold:
			f.Tell("%s got different results with and without the warm cache, so the build is submitted again without --warm", strings.Join(r.Poisoned, ", "))
			t.order.Warm, poisoned = nil, r.Poisoned
		case againContradicted:
			f.Tell("%s built a result that more machines contradict than confirm, so the build is submitted again", r.Winner)
			t.order.Cached = false
		default:
			if !r.Reused || !t.order.Cached || !t.order.NoCommit || r.testFailure() == "" {
				f.tellMissed(placed, r)
				return r, nil
			}
			t.order.Cached = false // as Place does after a cached exit status other than 0; only the reports show this failure
		}
	}
}

// tellMissed names the files that stayed at home, if the build has failed.
func (f *Farm) tellMissed(placed *Placed, r *Report) {
	if !r.Failed() && r.testFailure() == "" {
		return
	}
	if missed := placed.inputs.Missed(); missed != "" {
		f.Tell("%s", missed)
	}
}

// Finish is like Wait, for a build that its pool may stop. Finish resubmits a stopped build with a longer
// declared time, up to the build's timeout, and returns the last build's report. The order's MaxPrice limits each
// build, and its Budget limits their total cost. If these limits or the account's credits allow no further build,
// Finish returns the stopped build's report.
//
// Finish also resubmits a build that was interrupted because workers stopped responding. It does so at most three
// times, and only if the interruption happens during the call.
func (f *Farm) Finish(ctx context.Context, id [32]byte, seen func(*gavelv1.Build)) (*Report, error) {
	id, _ = f.LastTry(ctx, id) // as in Wait
	r, _, err := f.finish(ctx, id, tries{}, seen)
	return r, err
}

// retryReason is the reason why a build is submitted again.
type retryReason int

const (
	notAgain          retryReason = iota
	againStopped                  // the pool stopped the build; the next one gets more time
	againInterrupted              // workers stopped responding; the next build has the same terms
	againCold                     // the warm cache may be wrong; the next build does not use it
	againContradicted             // most machines got another result; the next build ignores cached results
	againAlone                    // a joined build has ended at the limits of another request; the next build has this order's limits
)

// maxInterruptions is the maximum number of times that a build is resubmitted because workers stopped responding.
const maxInterruptions = 3

type tries struct {
	order         *Order // nil if the caller has only the build's id
	live          bool   // the build got its verdict while the caller was waiting, not before
	joined        bool   // the build has the terms of another request
	interruptions int    // builds lost to unresponsive workers since the order was last placed
	placements    int    // how often the order was placed again

	reserved *reservation // for the build under way
}

// total returns the limit that the order shares with others, or nil.
func (t *tries) total() *Total {
	if t.order == nil {
		return nil
	}
	return t.order.Total
}

// checkLimits returns an error if the next try of a joined build may cost more than this order allows.
func (t *tries) checkLimits(next *build.Terms) error {
	if o := t.order; t.joined && (o.Budget != nil && next.Budget > *o.Budget || o.MaxPrice != nil && next.Reserve > *o.MaxPrice) {
		return buildterms.TooLowError{Err: fmt.Errorf("its next try may cost %s credits, which is above this request's limits", next.Budget)}
	}
	return nil
}

// next returns the reason to run the finished build b again, or notAgain. It also counts interruptions in t. The
// argument own is true if the caller's account submitted b.
func (t *tries) next(b *gavelv1.Build, r *Report, own bool) retryReason {
	replaceable := own && len(b.Order) == 0 && b.Size.GetRows() == 0 // the REAPI front end resubmits its own builds (shifts, token builds)
	switch {
	case replaceable && r.Stopped():
		return againStopped
	case replaceable && b.Interrupted && t.live && t.interruptions < maxInterruptions:
		t.interruptions++
		return againInterrupted
	case t.order == nil || t.order.Budget != nil:
		return notAgain
	case len(t.order.Warm) > 0 && r.NeedsCold():
		return againCold
	case r.Contradicted && t.placements < assurancepb.MaxResubmissions:
		return againContradicted
	}
	return notAgain
}

// finish waits for a build, and resubmits it each time it is stopped or interrupted. It returns the last report, and
// the reason to place the order again, if there is one.
func (f *Farm) finish(ctx context.Context, id [32]byte, t tries, seen func(*gavelv1.Build)) (*Report, retryReason, error) {
	var replaces []*Report
	for first := true; ; first, t.live = false, true {
		r, last, err := f.waitForTry(ctx, id, func(b *gavelv1.Build) {
			t.live = t.live || b.Verdict == ""
			if seen != nil {
				seen(b)
			}
		})
		t.reserved.endWith(ctx, f, last)
		if err == nil && first {
			replaces, err = f.earlierTries(ctx, last)
		}
		if err != nil {
			return nil, notAgain, err
		}
		me, err := f.self.accountFor(ctx, last)
		if err != nil {
			return nil, notAgain, err
		}
		why := t.next(last, r, me.owns(last))
		if why == againInterrupted {
			f.Tell("workers were silent (they stopped responding), so build %s has no result and is submitted again (%d of %d times)", ShortID(r.Build), t.interruptions, maxInterruptions)
		} else if why != againStopped {
			r.addTries(replaces)
			return r, why, nil
		}
		id, t.reserved, err = f.resubmit(ctx, last, &t)
		unsent := why == againInterrupted && err != nil && ctx.Err() != nil && !errors.Is(err, api.ErrOutcomeUnknown) // ctx ended before the replacement was submitted
		if unsent || errors.Is(err, ErrOverTotal) || errors.As(err, new(buildterms.TooLowError)) || errors.As(err, new(*api.RefusedError)) {
			r.addTries(replaces)
			r.Reason = words.Sentences(r.Reason, "it was not submitted again: "+refusal.Plain(err).Error())
			return r, notAgain, nil
		}
		if err != nil {
			return nil, notAgain, err
		}
		cost := display.Cost(last)
		if why == againStopped {
			f.Tell("%s. That run cost %s credits; build %x gets more time", r.Reason, cost, id)
		} else if cost > 0 {
			f.Tell("build %s cost %s credits", ShortID(r.Build), cost)
		}
		replaces = append(replaces, r)
	}
}
