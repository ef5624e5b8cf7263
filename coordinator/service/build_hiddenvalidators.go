package service

import (
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// seatVisibility holds which of the workers' assignments one caller may see. A build's validator assignments (seats) are hidden
// until its verdict, so that nobody can bribe a validator. A worker's load and held stake would reveal that it is
// validating, so both numbers omit hidden seats.
type seatVisibility struct {
	st      *raftfsm.State
	caller  build.ID
	engaged map[build.ID]uint32         // the number of visible assignments, by worker
	held    map[build.ID]escrow.Credits // the stake held for hidden seats, by worker
	running map[build.ID][]runningSize  // all assignments that take a slot, by worker
}

// seesAll reports whether a caller is the admin or a coordinator.
func seesAll(st *raftfsm.State, caller build.ID) bool {
	a, ok := st.Account(caller)
	return ok && a.Role == escrow.Admin || st.ShareIndex(caller) != 0
}

// accessLevelOf returns how much of an undecided build a caller may see.
func accessLevelOf(st *raftfsm.State, caller build.ID, b *build.Build) accessLevel {
	return accessLevel(caller == b.Requester || seesAll(st, caller))
}

// hidden reports whether a worker's attempt at a build must be hidden from outsiders. Until the build has a verdict,
// every attempt except a builder's is hidden.
func hidden(b *build.Build, a *build.Attempt) bool {
	return b.Verdict == 0 && (a.Round != build.RoundFirst || a.Seat != 0)
}

// attemptFor finds an attempt, if the caller may know of it. Anybody can compute the id of a worker's
// assignment. So a call that names another worker's hidden assignment must behave as if that assignment
// did not exist.
func attemptFor(b *build.Build, assignment, caller build.ID) *build.Attempt {
	a := b.Attempt(assignment)
	if a != nil && a.Worker != caller && hidden(b, a) {
		return nil
	}
	return a
}

// seatVisibilityOf computes what a caller may see of the workers' assignments. The result is valid only while st is locked.
func seatVisibilityOf(st *raftfsm.State, caller build.ID) *seatVisibility {
	s := &seatVisibility{st: st, caller: caller, engaged: map[build.ID]uint32{}, held: map[build.ID]escrow.Credits{}, running: map[build.ID][]runningSize{}}
	for _, b := range st.Live() {
		for i := range b.Attempts {
			a := &b.Attempts[i]
			if hidden(b, a) && caller != b.Requester {
				hold, _ := st.Ledger().Pending(a.Hold)
				s.held[a.Worker] += hold.Amount
			} else if a.Active() && !a.Deferred {
				s.engaged[a.Worker]++
			}
			if a.Active() && !a.Deferred {
				s.running[a.Worker] = append(s.running[a.Worker], runningSize{b.Terms.Size, hidden(b, a) && caller != b.Requester})
			}
		}
	}
	return s
}

// watches reports whether the caller may see every build for which the given worker was drawn. A worker may see this
// about itself, and normally about the other workers of its operator. The exception is a pool that counts each machine
// as an independent party. There the workers of one operator validate each other's builds, so a worker sees only its
// own draws.
func (s *seatVisibility) watches(worker build.ID) bool {
	if s.caller == worker || seesAll(s.st, s.caller) {
		return true
	}
	w, registered := s.st.Worker(worker)
	a, known := s.st.Account(s.caller)
	if !registered || !known || s.st.OperatorOf(s.caller) != w.Operator {
		return false
	}
	pool, ok := s.st.Pool(w.Pool)
	return a.Role != escrow.Worker || ok && pool.Domain == build.DomainOperator
}

// load returns how many of a worker's assignments the caller may know of, and whether that count
// includes all assignments.
func (s *seatVisibility) load(w *build.Worker) (engaged uint32, all bool) {
	if s.watches(w.ID) {
		return w.Engaged, true
	}
	return min(w.Engaged, s.engaged[w.ID]), false
}

// hiddenStake returns how many of an account's locked credits must be shown to the caller as free stake. These credits
// are locked for builds for which the account's worker was secretly drawn, so showing them would reveal the draw. It
// returns 0 if the caller may see that worker's draws.
func (s *seatVisibility) hiddenStake(account build.ID) escrow.Credits {
	if held := s.held[account]; held > 0 && !s.watches(account) {
		return held
	}
	return 0
}
