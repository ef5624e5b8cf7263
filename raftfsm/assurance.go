package raftfsm

import (
	"gavel/internal/assurance"
	"gavel/raftfsm/build"
)

// Meets returns nil if a build's result is checked as well as an order asks, and if the state has nothing
// against it now: it was not withdrawn, and some worker of its pool still has its tools. The build may have
// left the state.
func (s *State) Meets(b *build.Build, o assurance.Order) error { return s.MeetsRow(b, -1, o) }

// MeetsRow is Meets for one row of a shift. Row -1 stands for the whole result.
func (s *State) MeetsRow(b *build.Build, row int, o assurance.Order) error {
	a := b.RowAssurance(row)
	_, a.Withdrawn = s.withdrawals.of(b.ID)
	if b.State == build.Settled && !s.KnowsWithdrawalsSince(b.SettledAt) {
		a.Withdrawn = true // it may be among those that the state has forgotten
	}
	if pool, ok := s.markets.pool(b.Terms.Pool); ok && a.Image == "" {
		o.Tools = pool.Tools(s.participants.everyWorker(), s.Suspended)
	}
	return a.Meets(o)
}

// KnowsWithdrawalsSince reports whether the state lists every withdrawal since a farm time.
func (s *State) KnowsWithdrawalsSince(farmMillis int64) bool {
	return s.withdrawals.completeSince(farmMillis)
}
