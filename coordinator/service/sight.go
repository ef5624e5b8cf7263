package service

import (
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// sight is what a caller may know of who works on what. Until a build's verdict its seats are hidden, so that nobody
// can bribe a validator. A seat shows in its worker's load and held stake, so these are told without it.
type sight struct {
	st      *raftfsm.State
	caller  build.ID
	engaged map[build.ID]uint32         // by worker: its assignments that are not hidden
	held    map[build.ID]escrow.Credits // by worker: the stake that hidden seats hold
}

// seesAll reports whether a caller is the admin or a coordinator.
func seesAll(st *raftfsm.State, caller build.ID) bool {
	a, ok := st.Account(caller)
	return ok && a.Role == escrow.Admin || st.ShareIndex(caller) != 0
}

// insightOf returns how much of an undecided build a caller may see.
func insightOf(st *raftfsm.State, caller build.ID, b *build.Build) insight {
	return insight(caller == b.Requester || seesAll(st, caller))
}

// hidden reports whether an attempt is one that an outsider must not know of.
func hidden(b *build.Build, a *build.Attempt) bool {
	return b.Verdict == 0 && (a.Round != build.RoundFirst || a.Seat != 0)
}

// attemptFor finds an attempt as a caller may know it. Anybody can compute the id of a worker's assignment, so a
// call that names another's hidden one must fare as if there were none.
func attemptFor(b *build.Build, assignment, caller build.ID) *build.Attempt {
	a := b.Attempt(assignment)
	if a != nil && a.Worker != caller && hidden(b, a) {
		return nil
	}
	return a
}

// sightOf returns a caller's sight. It is valid while st is.
func sightOf(st *raftfsm.State, caller build.ID) *sight {
	s := &sight{st: st, caller: caller, engaged: map[build.ID]uint32{}, held: map[build.ID]escrow.Credits{}}
	for _, b := range st.Live() {
		for i := range b.Attempts {
			a := &b.Attempts[i]
			if hidden(b, a) && caller != b.Requester {
				hold, _ := st.Ledger().Pending(a.Hold)
				s.held[a.Worker] += hold.Amount
			} else if a.Active() && !a.Deferred {
				s.engaged[a.Worker]++
			}
		}
	}
	return s
}

// watches reports whether the caller sees all seats of a worker: its own, and those of its operator's workers. In a
// pool that counts machines, the workers of one operator check each other, and so they see none of each other's.
func (s *sight) watches(worker build.ID) bool {
	if s.caller == worker || seesAll(s.st, s.caller) {
		return true
	}
	w, registered := s.st.Worker(worker)
	a, known := s.st.Account(s.caller)
	if !registered || !known || a.Operator == "" || a.Operator != w.Operator {
		return false
	}
	pool, ok := s.st.Pool(w.Pool)
	return a.Role != escrow.Worker || ok && pool.Domain == build.DomainOperator
}

// load returns how many assignments of a worker the caller may know of, and whether these are all.
func (s *sight) load(w *build.Worker) (engaged uint32, all bool) {
	if s.watches(w.ID) {
		return w.Engaged, true
	}
	return min(w.Engaged, s.engaged[w.ID]), false
}

// hiddenStake returns how much of an account's held credits the caller is shown as free stake.
func (s *sight) hiddenStake(account build.ID) escrow.Credits {
	if held := s.held[account]; held > 0 && !s.watches(account) {
		return held
	}
	return 0
}
