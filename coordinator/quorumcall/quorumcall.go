// Package quorumcall asks the other coordinators, and counts their answers towards a majority. It never
// repeats a call, and its caller decides how long to wait. Only a coordinator of the present roster
// has a vote, and one round counts against one snapshot of the members.
package quorumcall

import (
	"context"
	"slices"

	"gavel/coordinator/members"
	"gavel/raftfsm/build"
)

// Roster is a snapshot of the coordinators.
type Roster struct {
	Others   []members.Peer  // all other coordinators, with a vote or without
	Own      int             // this node's vote, 1 or 0; a caller sets it to 0 if this node has failed
	Majority int             // the number of votes that are a majority
	Changed  <-chan struct{} // closed when the members change
}

// RosterOf returns a snapshot of the current coordinators.
func RosterOf(set *members.Set) Roster {
	changed := set.Changed() // first, so that no change after the snapshot is missed
	self, others := set.Now()
	all := Vote(self)
	for _, p := range others {
		all += Vote(p.Member)
	}
	return Roster{Others: others, Own: Vote(self), Majority: all/2 + 1, Changed: changed}
}

// Vote returns 1 for a coordinator that counts towards majorities, and 0 for any other.
func Vote(m members.Member) int {
	if m.Standing == members.Counting {
		return 1
	}
	return 0
}

// Alone reports whether this node is the only member, and nobody is joining.
func (r Roster) Alone() bool { return len(r.Others) == 0 && r.Own > 0 }

// Voters returns the other coordinators that have a vote.
func (r Roster) Voters() []members.Peer {
	return slices.DeleteFunc(slices.Clone(r.Others), func(p members.Peer) bool { return Vote(p.Member) == 0 })
}

// Answer is the outcome of the call to one peer.
type Answer[T any] struct {
	From  members.Peer
	Value T
	Err   error
}

// Round tracks one call that is sent to several peers. One goroutine owns it.
type Round[T any] struct {
	Roster
	// Answers receives the peers' answers. It has a buffer for one answer per peer, so a sender never blocks.
	Answers chan Answer[T]
	// Open holds a cancel function for each peer whose answer has not been passed to Take yet.
	Open map[build.ID]context.CancelFunc
	// Good and Failed hold the successful and the failed answers that were passed to Take, oldest first.
	Good, Failed []Answer[T]
}

// NewRound returns a Round that has made no calls. The caller makes the calls itself, and announces each with Expect.
func NewRound[T any](of Roster) *Round[T] {
	return &Round[T]{Roster: of, Answers: make(chan Answer[T], len(of.Others)), Open: map[build.ID]context.CancelFunc{}}
}

// Expect notes that one answer of p will arrive on r.Answers, from a call that the caller makes itself. Stop cannot
// cancel such a call.
func (r *Round[T]) Expect(p members.Peer) { r.Open[p.ID] = func() {} }

// Ask starts the call to all peers concurrently, and returns without waiting.
func Ask[T any](ctx context.Context, of Roster, call func(context.Context, members.Peer) (T, error)) *Round[T] {
	r := NewRound[T](of)
	for _, p := range of.Others {
		ctx, cancel := context.WithCancel(ctx)
		r.Open[p.ID] = cancel
		go func() {
			defer cancel()
			value, err := call(ctx, p)
			r.Answers <- Answer[T]{p, value, err}
		}()
	}
	return r
}

// Take counts an answer that was received from r.Answers.
func (r *Round[T]) Take(a Answer[T]) {
	delete(r.Open, a.From.ID)
	if a.Err != nil {
		r.Failed = append(r.Failed, a)
		return
	}
	r.Good = append(r.Good, a)
}

// Votes returns the votes so far: this node's, and those of the peers that have succeeded.
func (r *Round[T]) Votes() int {
	votes := r.Own
	for _, a := range r.Good {
		votes += Vote(a.From.Member)
	}
	return votes
}

// Lacking returns how many more votes a majority needs.
func (r *Round[T]) Lacking() int { return max(0, r.Majority-r.Votes()) }

// While receives and counts answers until `more` returns false or all calls have answered. It returns an error only if
// ctx ends first.
func (r *Round[T]) While(ctx context.Context, more func() bool) error {
	for len(r.Open) > 0 && more() {
		select {
		case a := <-r.Answers:
			r.Take(a)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// Stop cancels the open calls.
func (r *Round[T]) Stop() {
	for _, cancel := range r.Open {
		cancel()
	}
}
