package raftfsm

import (
	"gavel/internal/assurance"
	"gavel/raftfsm/build"
)

// Meets returns nil if a build's result has the assurance that o requires and is still valid. A result is
// valid if it was not withdrawn, and the build's pool still has its sandbox profile and a worker with its tools. The build
// need not be in the farm state any more.
func (s *State) Meets(b *build.Build, o assurance.Order) error { return s.MeetsRow(b, -1, o) }

// MeetsRow is Meets for one row of a shift. Row -1 stands for the whole result.
func (s *State) MeetsRow(b *build.Build, row int, o assurance.Order) error {
	a := b.RowAssurance(row)
	_, a.Withdrawn = s.withdrawals.withdrawalOf(b.ID)
	if b.State == build.Settled && !s.KnowsWithdrawalsSince(b.SettledAt) {
		a.Withdrawn = true // the result may have been withdrawn so long ago that the state no longer lists it
	}
	if s.otherProfile(b) {
		return assurance.ErrProfile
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
