package raftfsm

import (
	"fmt"
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// A worker's record ends in two steps. First the record expires: the worker loses its name, stops counting
// towards the worker limits of its operator and pool, and gets no new work. Later, when no build or market
// involves the worker any more, the record is closed (deleted). So all of the worker's duties and fines
// are settled before the record is closed.

// closeMillis is how long a worker's record is kept after it has expired and the worker's last build has
// settled. By then the log has the build's transcript, which identifies the worker.
const closeMillis = 10_000

// expireWorkers advances the workers whose Presence.Due has passed to their next stage: it marks them gone, expires
// their records, or deletes the records.
func (s *State) expireWorkers() {
	var involved map[ID]bool
	for _, id := range s.attendance.overdue() {
		switch p := s.attendance.presenceOf(id); {
		case p.Expired:
			if involved == nil {
				involved = s.builds.involved(s.now - closeMillis)
			}
			// A recovery can lose the newest entries, including a payout that the bank has already made to this
			// worker. So the record stays until the treasurer has booked the lost payouts.
			if involved[id] || s.membership.awaitsReconciliation() || !s.closeWorker(&p) {
				s.attendance.change(id, func(p *Presence) { p.Due = s.now + closeMillis })
			}
		case !p.Gone:
			s.attendance.markGone(id)
		case s.participants.suspended(id): // the record stays until the admin reinstates or removes the worker
			s.attendance.change(id, func(p *Presence) { p.Due = 0 })
		default:
			s.attendance.expire(id)
		}
	}
}

// reinstate ends a suspension. The record of a suspended worker does not expire, so if the worker is gone,
// reinstate schedules the expiry now.
func (s *State) reinstate(m *build.Reinstate) build.Outcome {
	out := s.participants.reinstate(m)
	if p := s.attendance.presenceOf(m.Worker); out.Code == build.Done && p.Gone && p.Due == 0 && p.ForgetMillis > 0 {
		s.attendance.change(m.Worker, func(p *Presence) { p.Due = s.now + p.ForgetMillis })
	}
	return out
}

// involved returns the accounts that take part in live builds, or in builds
// that have settled since the given farm time.
func (bs *builds) involved(since int64) map[ID]bool {
	set := map[ID]bool{}
	add := func(b *build.Build) {
		for _, id := range append(b.Named(), b.Allotted, b.Terms.Builder) {
			set[id] = true
		}
	}
	for _, b := range bs.live { // the loop only fills a set, so the order does not matter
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

// expire marks a worker's record as expired. Another worker can then use the name, and the expired worker
// no longer counts towards worker limits.
func (at *attendance) expire(worker ID) {
	if !at.presenceOf(worker).Expired {
		at.participants.releaseName(worker)
		at.change(worker, func(p *Presence) { p.Expired, p.Due = true, at.now+closeMillis })
	}
}

// mayExpireEarly reports whether a worker's record may be expired early, to free its name or to make room for a
// new worker.
func (at *attendance) mayExpireEarly(worker ID) bool {
	a, ok := at.participants.account(worker)
	if !ok || a.Role != escrow.Worker || a.Founder || at.presenceOf(worker).Expired {
		return false
	}
	return at.keyrings.revoked(worker) || at.gone(worker) && !at.participants.suspended(worker)
}

// longestGone returns which of the given workers has been gone for the longest time. It considers only workers whose
// records may be removed early (see mayExpireEarly), and returns zero if there are none.
func (at *attendance) longestGone(among []ID) (worker ID) {
	for _, id := range among {
		if at.mayExpireEarly(id) && (worker == ID{} || at.presenceOf(id).Since < at.presenceOf(worker).Since) {
			worker = id
		}
	}
	return worker
}

// workerToDisplace returns which of an operator's departed workers must be removed to make room for a new worker, or
// zero for none.
//
// Its first choice is the worker that has the name which the new worker wants. However, a new worker with a reusable
// invitation cannot take the name of an individually invited one.
//
// Otherwise it picks a worker only if the operator has at least build.MaxAtOnce keys. It picks the one that has been
// gone longest, and prefers those that joined with a reusable invitation.
func (at *attendance) workerToDisplace(operator *build.Admit, name string, reusable bool) ID {
	var all, short []ID // short lists the workers that joined with reusable invitations
	for _, m := range operator.Members {
		passing := at.presenceOf(m.Account).Invitation != ID{}
		if at.participants.name(m.Account) == name && at.mayExpireEarly(m.Account) && (passing || !reusable) {
			return m.Account
		}
		all = append(all, m.Account)
		if passing {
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

// makeRoom reports whether a pool with these workers has room for one more. If the pool is full, makeRoom
// tries to free a place by expiring a gone worker's record.
func (at *attendance) makeRoom(workers []*build.Worker) bool {
	var counted []ID
	for _, w := range workers {
		if !at.presenceOf(w.ID).Expired {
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

// releaseName removes a worker from its operator's member list and renames its account, so that the name is
// free again. The build.Worker record keeps the old name, because the worker's signed statements contain
// that name.
func (ps *participants) releaseName(worker ID) {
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

// closeWorker deletes the records of an expired worker. It returns false, and keeps them, if the worker
// still has credits on hold or takes part in a market. The worker's account is kept if it still has
// credits, has a history of key changes or payments, or has lent stake that is not yet repaid.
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
	s.profiles.state(id, build.Sandbox{})
	s.attendance.forget(id)
	s.orders.endAll(id)
	if s.ledger.Empty(id) && len(s.keyrings.events(id)) == 0 && !s.books.needsAccount(id) && !s.participants.isSponsor(id) {
		s.orders.removeAll(id)
		s.participants.writeOff(id)
		s.participants.close(id)
	}
	return true
}

// payOff settles the account of a worker that is leaving the farm. The worker's credits first pay its fines. Next they
// repay the loan of its stake, and any money that the bank has overpaid to it. The rest goes to the account `payee`. If
// payee is zero, the worker keeps the rest, and its remaining stake is withdrawn as usual.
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
	ps.releaseStake(worker, freed)
	if fine := min(ps.owed(worker), a.Available+freed); fine > 0 {
		ps.move("debt", worker, ps.treasury, fine)
		ps.reduceDebt(worker, fine)
	}
	ps.repay(worker)
	ps.books.takeOverpaid(worker)
	a, _ = ps.ledger.Account(worker)
	if payee != (ID{}) {
		ps.move("worker's earnings", worker, payee, a.Available)
	} else if a.Stake > 0 {
		ps.stake(ID(ps.nextTransferID("expiry", worker, worker)), worker, -a.Stake) // if this is refused, the stake can still be withdrawn with the worker's key
	}
}

// deregister drops all records of a worker except its account.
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
	ps.setRate(id, 0)
	for _, kind := range []recordKind{kindWorker, kindLimit, kindMachine, kindHost, kindPenalty} {
		ps.touch(kind, id)
	}
}

// isSponsor reports whether any worker still owes the account a loan.
func (ps *participants) isSponsor(account ID) bool {
	for _, l := range ps.loans { // any match is enough, so the order does not matter
		if l.Sponsor == account {
			return true
		}
	}
	return false
}

// writeOff cancels the loan and the debt of an empty account. No credits move.
func (ps *participants) writeOff(id ID) {
	delete(ps.loans, id)
	delete(ps.debts, id)
	ps.touch(kindLoan, id)
	ps.touch(kindDebt, id)
}

// needsAccount reports whether an account must be kept because it is the treasurer's, has made a transfer or payout, or owes
// an overpayment. Keeping it ensures that a payment's sequence number is never used twice.
func (bk *treasuryBooks) needsAccount(account ID) bool {
	return bk.spenders[account] != nil || bk.treasurer() == account || bk.overpaidTo(account) > 0
}
