package build

import (
	"fmt"
	"slices"
)

// The table of transitions. It names for each state what leads out of it. Some states
// wait for something that coordinators must do, which works as long as t of them run.
// All others have a deadline in NextDeadline.
//
//	state                input                     next
//	Queued               dispatch, beacon, open    Bidding (house: Awarded)
//	                     terms name the builder    Awarded at the submission, since rules 9
//	                     a worker is free (rate)   Awarded, after the beacon if several could win
//	                     deadline                  Expired
//	                     too few workers came      Expired, since rules 9
//	                     allotted and overdue      Queued, not allotted; since rules 8
//	                     cancel                    Cancelled
//	Bidding              close                     Revealing; without bids NoBids or Queued
//	                     all answered, rules 12    the same as close
//	                     too few bids, rules 9     same state, a little longer
//	                     auctioneer's deadline     same state, another draw
//	Revealing            all open, or deadline     beacon, then clear: Awarded or NoBids
//	                     no tie, rules 12          the same without the beacon
//	Awarded              start                     Running
//	                     assignment lapses         successor Awarded, or Failed
//	Running              commit                    Committed
//	                     assignment lapses         successor Awarded, or Failed
//	Awarded, Running     only silent ones left     Queued, since rules 10
//	Awarded, Running     cancel, since rules 7     Cancelled
//	Committed            beacon                    Drawn; unsampled: Opening; no names: TooFew
//	Drawn, Validating    seat lapses               next name; none left: TooFew
//	                     only silent names left    same state until one is back, or TooFew; since rules 10
//	                     deferred too long, hurry  same state, due; since rules 9
//	                     all seats committed       Opening
//	Opening              all opened or mismatched  Agreed, Recheck or Unsampled
//	                     unsampled, hit a limit    Committed, since rules 7
//	Recheck              all opened or silent      NonDeterministic or Panel
//	                     no panel left, house      Judged by a majority, since rules 9; or a panel of one or two
//	                     and a dissenter repeats   a panel of one or two first, since rules 13
//	Panel                all opened or silent      Judged, NonDeterministic, EnvironmentDependent, Unverified
//	                     an odd result has a kind  same state, with seats of that kind
//	Challenged           beacon                    Panel; too few there: Undecided
//	Panel of a challenge all opened or silent      Upheld, Refuted or Undecided
//	with a result        stored                    Settled; batch: Pricing until the epoch is cleared
//	                     uploader falls silent     next holder; none left: Failed
//	Unsampled            uploader falls silent     Committed, since rules 8
//	all other verdicts   at once                   Settled

// NextDeadline returns the next farm time at which Expire must be called. ok is false if the build has no deadline, and
// waits only for commands.
func (b *Build) NextDeadline() (at int64, ok bool) {
	earliest := func(t int64) {
		if t > 0 && (!ok || t < at) {
			at, ok = t, true
		}
	}
	earliest(b.Deadline)
	earliest(b.ActDeadline)
	if b.State == Queued && !b.Dispatched {
		earliest(b.NotBefore)
	}
	for i := range b.Attempts {
		earliest(b.deadline(&b.Attempts[i]))
	}
	if b.State.Delivering() {
		a := &b.Attempts[b.Uploader]
		earliest(min(a.LeaseUntil, a.BoundUntil))
	}
	return at, ok
}

// Expire handles at least one deadline of the build that has passed. The caller repeats the call until no deadline is
// due.
func (b *Build) Expire(e *Env) {
	switch {
	case b.Deadline > 0 && b.Deadline <= e.Now:
		b.expireState(e)
	case b.ActDeadline > 0 && b.ActDeadline <= e.Now:
		// The auctioneer missed its deadline. Another one is drawn, and this one earns
		// nothing.
		b.Auctioneer, b.ActDeadline = ID{}, 0
		b.AuctioneerRound++
	case b.State == Queued && !b.Dispatched && b.NotBefore > 0 && b.NotBefore <= e.Now:
		b.NotBefore = 0
	case b.State.Delivering():
		b.nextUploader(e)
	default:
		for i := range b.Attempts {
			a := &b.Attempts[i]
			if at := b.deadline(a); at == 0 || at > e.Now {
				continue
			}
			if a.Deferred {
				b.Due = true
			} else {
				a.GaveUp = b.Rules.Has(RuleSilentTriedAgain) && e.Now < a.LeaseUntil // it has reached its bound, and was not silent
				b.lapse(e, a)
			}
			return
		}
	}
}

func (b *Build) expireState(e *Env) {
	b.Deadline = 0
	switch b.State {
	case Queued:
		if !b.takeBack(e) && !b.endWaitForWorkers(e) {
			b.conclude(e, Expired, "no award was made before the deadline")
		}
	case Bidding:
		b.endBidding(e)
	case Revealing:
		b.endReveals(e)
	case Drawn, Validating:
		if b.Rules.Has(RuleSilentTriedAgain) && !b.awaitSeats(e) {
			b.conclude(e, TooFew, "too few of the drawn validators came back in time")
		}
	case Panel:
		b.seatPanel(e)
	}
}

// Dispatch releases a queued build to its auction or to the draw of its builder. others are the builds that still wait
// behind it in the queue.
func (b *Build) Dispatch(others []*Build) {
	b.Dispatched = true
	b.setPriorityCharge(others)
}

// setPriorityCharge sets the amount that the build pays for its place in the queue, if it is awarded. That is the highest
// priority fee among the builds behind it, but at most its own (a generalised second price).
func (b *Build) setPriorityCharge(others []*Build) {
	b.PriorityCharge = 0
	for _, o := range others {
		if o != b {
			b.PriorityCharge = max(b.PriorityCharge, min(b.Terms.Priority, o.Terms.Priority))
		}
	}
}

// Before reports whether b comes before o in the queue. The higher priority fee comes first, and then the earlier
// submission.
func (b *Build) Before(o *Build) bool {
	if b.Terms.Priority != o.Terms.Priority {
		return b.Terms.Priority > o.Terms.Priority
	}
	return b.Sequence < o.Sequence
}

// Clone returns a copy of the build that a reader can keep while the state changes. The copy shares the lists of
// workers, which grow with the pool. That is safe, because the state replaces such a list and never modifies it.
func (b *Build) Clone() *Build {
	c := *b
	c.Terms.Value.Steps = slices.Clone(b.Terms.Value.Steps)
	c.Bids = slices.Clone(b.Bids)
	c.Passed = slices.Clone(b.Passed)
	c.Penalties = slices.Clone(b.Penalties)
	c.Attempts = slices.Clone(b.Attempts)
	c.Draws = slices.Clone(b.Draws)
	c.Terms.Expect = slices.Clone(b.Terms.Expect)
	c.Transfers = slices.Clone(b.Transfers)
	c.Used = slices.Clone(b.Used)
	c.Left = slices.Clone(b.Left)
	if b.Contest != nil {
		contest := *b.Contest
		c.Contest = &contest
	}
	return &c
}

// State is a build's state. Numbers are append-only.
type State uint8

// These are the states of a build, in the order of its life.
const (
	Queued               State = 1  // waits for its turn, then for its auctioneer or, in a private pool, for a machine
	Bidding              State = 2  // sealed bids are taken
	Revealing            State = 3  // sealed bids are opened
	Awarded              State = 4  // assigned to the winner, which has not started
	Running              State = 5  // the winner builds
	Committed            State = 6  // the builder has committed; validators are not drawn yet
	Drawn                State = 7  // validators are drawn, none has started
	Validating           State = 8  // validators build
	Unsealing            State = 9  // all have committed; their results are opened
	Recheck              State = 10 // results differ: everybody builds again
	Panel                State = 11 // they still differ: a panel of other domains decides
	Agreed               State = 12
	Judged               State = 13
	NonDeterministic     State = 14
	EnvironmentDependent State = 15
	Unverified           State = 16
	Unsampled            State = 17
	TooFew               State = 18
	Failed               State = 19
	Cancelled            State = 20
	Expired              State = 21
	NoBids               State = 22
	Settled              State = 23
	Pricing              State = 24 // stored; the price is fixed when its batch epoch ends
	Challenged           State = 25 // a challenge whose panel is not drawn yet
	Upheld               State = 26 // a fresh panel has the old result
	Refuted              State = 27 // a fresh panel has another result, and the old one is withdrawn
	Undecided            State = 28 // a fresh panel did not decide
)

var stateNames = [...]string{
	Queued: "queued", Bidding: "bidding", Revealing: "revealing", Awarded: "awarded", Running: "running",
	Committed: "committed", Drawn: "drawn", Validating: "validating", Unsealing: "opening", Recheck: "recheck",
	Panel: "panel", Agreed: "agreed", Judged: "judged", NonDeterministic: "non-deterministic",
	EnvironmentDependent: "environment-dependent", Unverified: "unverified", Unsampled: "unsampled",
	TooFew: "too-few", Failed: "failed", Cancelled: "cancelled", Expired: "expired", NoBids: "no-bids", Settled: "settled", Pricing: "pricing",
	Challenged: "challenged", Upheld: "upheld", Refuted: "refuted", Undecided: "undecided",
}

func (s State) String() string {
	if int(s) < len(stateNames) && stateNames[s] != "" {
		return stateNames[s]
	}
	return fmt.Sprintf("state-%d", uint8(s))
}

// Delivering reports whether s is a verdict whose outputs are being uploaded.
func (s State) Delivering() bool {
	switch s {
	case Agreed, Judged, NonDeterministic, EnvironmentDependent, Unsampled:
		return true
	}
	return false
}
