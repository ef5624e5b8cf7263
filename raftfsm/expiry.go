package raftfsm

import (
	"fmt"
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// A worker's record ends in two steps. When it expires, the worker loses its name and its place, and gets no new work.
// The record is closed when nothing involves the worker any more, so every duty and every fine is settled before.

// closeMillis is how long after its expiry, and after its last build, a record stays. The log has the build's
// transcript by then, from which coordinators tell who the worker was.
const closeMillis = 10_000

// expireWorkers takes the steps that are due.
func (s *State) expireWorkers() {
	var involved map[ID]bool
	for _, id := range s.attendance.overdue() {
		switch p := s.attendance.of(id); {
		case p.Expired:
			if involved == nil {
				involved = s.builds.involved(s.now - closeMillis)
			}
			// The bank may have paid its credits out in a history that a recovery has lost.
			if involved[id] || s.membership.awaitsBooks() || !s.closeWorker(&p) {
				s.attendance.change(id, func(p *Presence) { p.Due = s.now + closeMillis })
			}
		case !p.Gone:
			s.attendance.depart(id)
		case s.participants.suspended(id): // it stays until the admin reinstates or removes it
			s.attendance.change(id, func(p *Presence) { p.Due = 0 })
		default:
			s.attendance.expire(id)
		}
	}
	s.attendance.dropReusable(s.admits)
}

// reinstate ends a suspension. A gone worker's record expires as any other from now on.
func (s *State) reinstate(m *build.Reinstate) build.Outcome {
	out := s.participants.reinstate(m)
	if p := s.attendance.of(m.Worker); out.Code == build.Done && p.Gone && p.Due == 0 && p.ForgetMillis > 0 {
		s.attendance.change(m.Worker, func(p *Presence) { p.Due = s.now + p.ForgetMillis })
	}
	return out
}

// involved is the set of accounts that live builds involve, or builds that have settled since a farm time.
func (bs *builds) involved(since int64) map[ID]bool {
	set := map[ID]bool{}
	add := func(b *build.Build) {
		for _, id := range append(b.Named(), b.Allotted, b.Terms.Builder) {
			set[id] = true
		}
	}
	for _, b := range bs.live { // a set has no order
		add(b)
		for _, c := range b.Eligible {
			set[c.Worker] = true
		}
	}
	for _, id := range slices.Backward(bs.settled) {
		if bs.byID[id].SettledAt <= since {
			break
		}
		add(bs.byID[id])
	}
	return set
}

// expire takes a worker's name and its place.
func (at *attendance) expire(worker ID) {
	if !at.of(worker).Expired {
		at.participants.release(worker)
		at.change(worker, func(p *Presence) { p.Expired, p.Due = true, at.now+closeMillis })
	}
}

// yields says that a worker's record expires as soon as a newcomer needs its name or its place.
func (at *attendance) yields(worker ID) bool {
	a, ok := at.participants.account(worker)
	if !ok || a.Role != escrow.Worker || a.Founder || at.of(worker).Expired {
		return false
	}
	return at.keyrings.revoked(worker) || at.gone(worker) && !at.participants.suspended(worker)
}

// longestGone returns the first to have gone of those among some workers that yield, or zero.
func (at *attendance) longestGone(among []ID) (worker ID) {
	for _, id := range among {
		if at.yields(id) && (worker == ID{} || at.of(id).Since < at.of(worker).Since) {
			worker = id
		}
	}
	return worker
}

// displaced returns the gone worker of an operator whose name a newcomer wants, or else whose place it needs, or zero.
// The holder of a reusable invitation gets no name of a worker that the admin has invited by itself.
func (at *attendance) displaced(operator *build.Admit, name string, reusable bool) ID {
	var all, short []ID // short are those that came by reusable invitations
	for _, m := range operator.Members {
		passing := at.of(m.Account).Invitation != ID{}
		if at.participants.name(m.Account) == name && at.yields(m.Account) && (passing || !reusable) {
			return m.Account
		}
		if all = append(all, m.Account); passing {
			short = append(short, m.Account)
		}
	}
	if len(all) < build.MaxAtOnce {
		return ID{}
	}
	if first := at.longestGone(short); first != (ID{}) {
		return first
	}
	return at.longestGone(all)
}

// makeRoom says whether a pool with these workers on record has room for one more. If that takes the place of a gone
// worker, its record expires.
func (at *attendance) makeRoom(workers []*build.Worker) bool {
	var counted []ID
	for _, w := range workers {
		if !at.of(w.ID).Expired {
			counted = append(counted, w.ID)
		}
	}
	if len(counted) < build.MaxWorkers {
		return true
	}
	first := at.longestGone(counted)
	if first != (ID{}) {
		at.expire(first)
	}
	return first != ID{}
}

// release takes a worker off its operator's list, and gives its account another name. The worker's record keeps the
// name, which its statements have.
func (ps *participants) release(worker ID) {
	if operator := ps.operators[ps.owners.accounts[worker]]; operator != nil {
		ps.setMembers(operator.Without(worker))
	}
	a := ps.accounts[worker]
	stem := fmt.Sprintf("%s.%x", a.Name[:min(len(a.Name), 40)], worker[:4])
	name := stem
	for n := 2; ps.named(name) != nil; n++ {
		name = fmt.Sprintf("%s-%d", stem, n)
	}
	a.Name = name
	ps.touch(kindAccount, worker)
	must(ps.ledger.Rename(worker, name))
}

// closeWorker closes an expired record, unless a market still involves the worker. Its account stays if it has credits
// left, a history of keys or of payments, or loans to get back.
func (s *State) closeWorker(p *Presence) bool {
	id := p.Worker
	if w := s.participants.peek(id); w != nil {
		s.withdrawAsks(w)
	}
	a, _ := s.ledger.Account(id)
	if a.Held > s.participants.unbondingStake(id) || slices.ContainsFunc(s.markets.inOrder(), func(k *build.Market) bool { return k.Involves(id) }) {
		return false
	}
	s.participants.payOff(id, p.Payee)
	s.participants.deregister(id)
	s.attendance.forget(id)
	s.orders.endAll(id)
	if s.ledger.Empty(id) && len(s.keyrings.events(id)) == 0 && !s.books.knows(id) && !s.participants.sponsors(id) {
		s.orders.removeAll(id)
		s.participants.writeOff(id)
		s.participants.close(id)
	}
	return true
}

// payOff divides all that a worker has: first its fines, then its sponsor's loan, and the rest goes to the payee.
// Without a payee the rest stays the worker's, and its stake is withdrawn as usual.
func (ps *participants) payOff(worker, payee ID) {
	_, lent := ps.loanOf(worker)
	if lent > 0 || payee != (ID{}) {
		ps.stopUnbonding(worker)
	}
	a, _ := ps.ledger.Account(worker)
	freed := min(a.Stake, lent+ps.owed(worker))
	if payee != (ID{}) {
		freed = a.Stake
	}
	ps.recall(worker, freed)
	if fine := min(ps.owed(worker), a.Available+freed); fine > 0 {
		ps.move("debt", worker, ps.treasury, fine)
		ps.reduceDebt(worker, fine)
	}
	ps.repay(worker)
	if a, _ = ps.ledger.Account(worker); payee != (ID{}) {
		ps.move("worker's earnings", worker, payee, a.Available)
	} else if a.Stake > 0 {
		ps.stake(ID(ps.nextTransferID("expiry", worker, worker)), worker, -a.Stake) // if refused, the worker's key can still withdraw it
	}
}

// deregister drops all records of a worker but its account.
func (ps *participants) deregister(id ID) {
	is := func(w *build.Worker) bool { return w.ID == id }
	ps.roster = slices.DeleteFunc(ps.roster, is)
	for _, kind := range domainKinds {
		ps.inDomains[kind] = slices.DeleteFunc(ps.inDomains[kind], is)
	}
	delete(ps.workers, id)
	delete(ps.limits, id)
	delete(ps.kinds, id)
	delete(ps.hosts, id)
	delete(ps.penalties, id)
	for _, kind := range []recordKind{kindWorker, kindLimit, kindMachine, kindHost, kindPenalty} {
		ps.touch(kind, id)
	}
}

// sponsors says that a worker owes an account its stake.
func (ps *participants) sponsors(account ID) bool {
	for _, l := range ps.loans { // any match will do
		if l.Sponsor == account {
			return true
		}
	}
	return false
}

// writeOff forgets what an empty account still owes. No credit moves.
func (ps *participants) writeOff(id ID) {
	delete(ps.loans, id)
	delete(ps.debts, id)
	ps.touch(kindLoan, id)
	ps.touch(kindDebt, id)
}

// knows says that an account is the treasurer's, or has numbered payments. A number must never count twice.
func (bk *books) knows(account ID) bool {
	return bk.spenders[account] != nil || bk.treasurer() == account
}
