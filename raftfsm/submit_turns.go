package raftfsm

import (
	"cmp"
	"slices"

	"gavel/raftfsm/build"
)

// Accounts take turns in the queue of a private pool (build.RuleAccountsTakeTurns). Other pools have no turns, because
// anybody can open many accounts there.

// turnsRemembered is how many of the farm's newest settled builds show which account was served last. It bounds the
// work of one dispatch.
const turnsRemembered = 256

// share describes how much of a pool an account has had.
type share struct {
	builds  int // that are under way, or stand earlier in the queue
	settled int // position of its newest build among the remembered settled ones, from 1; 0 for none
}

// inTurns returns a private pool's waiting builds in the order in which they may start. waiting must be in queue order.
//
// The account with the fewest builds under way goes first. Among equal accounts, the one whose last build settled
// longest ago goes first. Without that second key, a pool that runs one build at a time would serve the oldest build.
// A CI job counts as the account that it acts for.
func (s *State) inTurns(pool *build.Pool, waiting []*build.Build) []*build.Build {
	shares := map[ID]*share{}
	for _, b := range waiting {
		if account := s.jobs.principal(b.Requester); shares[account] == nil {
			shares[account] = new(share)
		}
	}
	if len(shares) < 2 {
		return waiting
	}
	shareOf := func(b *build.Build) *share {
		if b.Terms.Pool != pool.Name {
			return nil
		}
		return shares[s.jobs.principal(b.Requester)]
	}
	for _, b := range s.builds.underWay() {
		if has := shareOf(b); has != nil {
			has.builds++
		}
	}
	for i, b := range s.builds.lastSettled(turnsRemembered) {
		if has := shareOf(b); has != nil && len(b.Attempts) > 0 {
			has.settled = i + 1
		}
	}
	type turn struct {
		share
		build *build.Build
	}
	turns := make([]turn, len(waiting))
	for i, b := range waiting {
		has := shareOf(b)
		turns[i] = turn{*has, b}
		has.builds++
	}
	slices.SortStableFunc(turns, func(a, b turn) int {
		return cmp.Or(cmp.Compare(a.builds, b.builds), cmp.Compare(a.settled, b.settled))
	})
	ordered := make([]*build.Build, len(turns))
	for i := range turns {
		ordered[i] = turns[i].build
	}
	return ordered
}

// lastSettled returns the newest n settled builds, oldest first.
func (bs *builds) lastSettled(n int) []*build.Build {
	ids := bs.settled[max(0, len(bs.settled)-n):]
	last := make([]*build.Build, len(ids))
	for i, id := range ids {
		last[i] = bs.byID[id]
	}
	return last
}
