package raftfsm

import (
	"cmp"
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// joinWorker admits a worker that has an invitation. A worker that keeps its invitation repeats the command at each start.
func (s *State) joinWorker(id ID, m *build.JoinWorker) build.Outcome {
	if a, ok := s.participants.account(id); ok {
		if a.Role == escrow.Worker && a.Name == m.Name && s.participants.admitted(id, m.Proof.Invitation.Operator, m.Machine) {
			if s.Rules().Has(build.RuleJoinKeepsRecord) {
				s.attendance.awaitReturn(id)
			}
			return build.Outcome{Subject: id}
		}
		if s.attendance.presenceOf(id).Expired {
			return build.Refuse(build.CodeBusy, "this worker's record has expired and will be removed when the worker's last build ends: try again then, or join with a new key")
		}
		return build.Refuse(build.CodeExists, "this key already has the account %q, with another name, operator or machine: a new worker needs a new key", a.Name)
	}
	return s.withInvitation(&m.Proof, escrow.Worker, id, func() build.Outcome {
		v := &m.Proof.Invitation
		if !s.attendance.isReusable(v.ID()) {
			return s.participants.admitInvited(id, m, s.Rules(), false)
		}
		pool, _ := s.markets.pool(v.Pool)
		out := cmp.Or(s.attendance.checkInvitationLimit(v.ID()), s.markets.checkCountsOperators(pool))
		if out.Code != build.Done {
			return out
		}
		if out = s.participants.admitInvited(id, m, s.Rules(), true); out.Code == build.Done {
			s.attendance.recordJoin(id, v.ID())
		}
		return out
	})
}

// admitted reports whether an operator lists an account as its member on the given machine.
func (ps *participants) admitted(id ID, operator, machine string) bool {
	member, ok := cmp.Or(ps.operators[operator], &build.Admit{}).Member(id)
	return ok && member.Machine == machine
}

// admitInvited opens an invited worker's account, adds the worker to its operator and lends the worker its
// stake. It does all of that or nothing. If the name is taken or the operator has reached its worker
// limit, admitInvited may make room by expiring one of the operator's gone workers.
func (ps *participants) admitInvited(id ID, m *build.JoinWorker, rules build.Rules, reusable bool) build.Outcome {
	v := &m.Proof.Invitation
	pool, known := ps.markets.pool(v.Pool)
	operator, yielding := ps.invitedOperator(v, rules), ID{}
	if rules.Has(build.RuleAttendance) {
		yielding = ps.attendance.workerToDisplace(operator, m.Name, reusable)
	}
	if yielding != (ID{}) {
		operator = operator.Without(yielding)
	}
	members, room := operator.With(build.Member{Account: id, Machine: m.Machine})
	switch {
	case !known:
		return build.Refuse(build.CodeRefused, "there is no pool %q", v.Pool)
	case !pool.TakesOperator(v.Operator):
		return build.Refuse(build.CodeNotAllowed, "pool %q does not accept operator %q", v.Pool, v.Operator)
	case pool.Lane == build.LaneHouse && v.Stake != 0:
		return build.Refuse(build.CodeRefused, "a private pool takes no stake")
	case !ValidName(m.Machine):
		return build.Refuse(build.CodeMalformed, "a machine needs a name of letters, digits, '.', '_' and '-'")
	case !room:
		return build.Refuse(build.CodeRefused, "operator %q has reached its limit of %d keys", v.Operator, len(members.Members)-1)
	}
	if out := cmp.Or(ps.refuseOutsider(pool, v.Operator), ps.mayAdmit(members), ps.mayLend(v.Sponsor, v.Stake), ps.checkKeyAndName(id, m.Key, m.Name, yielding)); out.Code != build.Done {
		return out
	}
	if yielding != (ID{}) {
		ps.attendance.expire(yielding)
	}
	out := ps.open(id, m.Key, m.Name, v.Operator, escrow.Worker)
	if out.Code == build.Done {
		must(build.Failure(ps.admit(members)))
		ps.lend(v.Sponsor, id, v.Stake)
	}
	return out
}

const (
	// maxReusable is the maximum number of reusable invitations that the state stores. An expired invitation
	// still counts while it has workers.
	maxReusable = 1024
	// maxSingleUse is the maximum number of unused invitations for one machine. Each tick checks all of them.
	maxSingleUse = 4096
	// defaultWaitMillis is how long a build waits for stopped workers to come back. If the pool has reusable
	// invitations, their WaitMillis is used instead.
	defaultWaitMillis = build.DefaultWaitMillis
	// sickWaitMillis is how long a build waits for workers if the only ones that may come back are sick. A container engine
	// restarts within that time. A longer failure needs a person's attention, so the requester should be told. If the pool
	// has reusable invitations that set WaitMillis, that time is used instead.
	sickWaitMillis = 60_000
	// maxLingerMillis is the upper limit for two settings of a reusable invitation: how long builds wait for
	// workers, and how long a worker's record is kept after the worker has gone.
	maxLingerMillis = 24 * 3_600_000
)

// setReusable makes an invitation reusable. If m.AtOnce is 0, it revokes the invitation. If it is
// build.SingleUse, it only records the invitation.
func (s *State) setReusable(m *build.Reusable) build.Outcome {
	v := &m.Invitation
	id := v.ID()
	_, spent := s.invitations.usedBy(id)
	pool, known := s.markets.pool(v.Pool)
	payee, _ := s.participants.account(m.Payee)
	switch {
	case v.Cluster != s.cluster:
		return build.Refuse(build.CodeNotAllowed, "the invitation is for cluster %x, but this is cluster %x", v.Cluster[:8], s.cluster[:8])
	case m.AtOnce == 0:
		out := s.invitations.checkCapacity("invitations")
		if out.Code == build.Done {
			s.invitations.add(id, s.adminID(), v.ExpiresWallMillis)
			out.Subject = id
		}
		return out
	case m.AtOnce == build.SingleUse && s.Rules().Has(build.RuleInvitationsListed):
		return s.attendance.addSingleUse(id, v)
	case v.Role != escrow.Worker || m.AtOnce > build.MaxAtOnce:
		return build.Refuse(build.CodeMalformed, "a reusable invitation must be for workers, and must admit 1 to %d workers at once", build.MaxAtOnce)
	case min(m.WaitMillis, m.ForgetMillis) < 1000 || max(m.WaitMillis, m.ForgetMillis) > maxLingerMillis:
		return build.Refuse(build.CodeMalformed, "the invitation's --wait and --forget-after must be between 1s and 24h")
	case spent || s.invitations.expired(v.ExpiresWallMillis):
		return build.Refuse(build.CodeStale, "the invitation was used or revoked, or has expired")
	case !known:
		return build.Refuse(build.CodeRefused, "there is no pool %q", v.Pool)
	case !pool.TakesOperator(v.Operator):
		return build.Refuse(build.CodeNotAllowed, "pool %q does not accept operator %q", v.Pool, v.Operator)
	case m.Payee != (ID{}) && m.Payee != s.treasury && (payee == nil || payee.Role == escrow.Worker || s.jobs.principal(m.Payee) != m.Payee):
		return build.Refuse(build.CodeUnknownAccount, "the payee needs a permanent account that is not a worker's")
	}
	if out := cmp.Or(s.participants.refuseOutsider(pool, v.Operator), s.markets.checkCountsOperators(pool)); out.Code != build.Done {
		return out
	}
	return s.attendance.addReusable(id, m)
}

// checkCountsOperators checks that a reusable invitation is safe for pool. It returns a refusal if the pool's
// workers would serve a priced pool that counts each machine, rather than each operator, as an independent
// party. Whoever holds a reusable invitation chooses the machine names. In such a pool, one person could
// therefore pose as both the builder and all validators of a build.
func (ms *markets) checkCountsOperators(pool *build.Pool) build.Outcome {
	for _, p := range ms.all() {
		if (p.Name == pool.Name || p.Shares == pool.Name) && !isPrivate(p) && p.Domain == build.DomainMachine {
			return build.Refuse(build.CodeNotAllowed, "pool %q has prices and counts each machine as an independent party, so workers cannot join it with a reusable invitation: invite each one", p.Name)
		}
	}
	return build.Outcome{}
}

func (at *attendance) addReusable(id ID, m *build.Reusable) build.Outcome {
	if at.reusable[id] == nil && len(at.reusable) >= maxReusable {
		return build.Refuse(build.CodeBusy, "the limit of %d reusable invitations is reached: revoke some (gavel cluster invite --revoke)", maxReusable)
	}
	at.storeInvitation(id, m)
	return build.Outcome{Subject: id}
}

// addSingleUse records an invitation for one machine. The record decides no join, and the next tick drops it if the
// invitation is not valid.
func (at *attendance) addSingleUse(id ID, v *build.JoinInvitation) build.Outcome {
	switch {
	case at.isReusable(id):
		return build.Refuse(build.CodeExists, "the invitation is reusable already")
	case at.invited[id] == nil && len(at.invited)-len(at.reusable) >= maxSingleUse:
		return build.Refuse(build.CodeBusy, "the limit of %d unused invitations is reached: revoke some (gavel cluster invite --list)", maxSingleUse)
	}
	at.storeInvitation(id, &build.Reusable{Invitation: *v, AtOnce: build.SingleUse})
	return build.Outcome{Subject: id}
}

func (at *attendance) storeInvitation(id ID, m *build.Reusable) {
	at.invited[id] = m
	if m.AtOnce != build.SingleUse {
		at.reusable[id] = m
	}
	at.touch(kindReusable, id)
}

func (at *attendance) isReusable(invitation ID) bool { return at.reusable[invitation] != nil }

func (at *attendance) allReusable() []*build.Reusable { return sortedValues(at.reusable) }

func (at *attendance) allInvitations() []*build.Reusable { return sortedValues(at.invited) }

// workersOf counts the unexpired workers that joined with a reusable invitation. `holding` is how many of
// them count towards the invitation's limit of simultaneous workers. A worker that has gone normally does
// not count. A suspended one still does, so that its machine cannot escape the suspension by joining with
// a new key.
func (at *attendance) workersOf(invitation ID) (all, holding int) {
	for _, p := range at.byWorker { // the loop only counts, so the order does not matter
		if p.Invitation == invitation && !p.Expired {
			all++
			if !p.Gone || at.participants.suspended(p.Worker) {
				holding++
			}
		}
	}
	return all, holding
}

// checkInvitationLimit refuses a new worker if its reusable invitation has reached its
// limit of workers.
func (at *attendance) checkInvitationLimit(invitation ID) build.Outcome {
	if r := at.reusable[invitation]; r != nil {
		if _, holding := at.workersOf(invitation); holding >= int(r.AtOnce) {
			return build.Refuse(build.CodeBusy, "the invitation admits %d workers at once, and that many are present or suspended (gavel worker list): try again when a worker has left", r.AtOnce)
		}
	}
	return build.Outcome{}
}

// recordJoin records a worker that has joined with a reusable invitation. If the
// worker does not register within startMillis, it is marked gone.
func (at *attendance) recordJoin(worker, invitation ID) {
	r := at.reusable[invitation]
	at.change(worker, func(p *Presence) {
		p.Invitation, p.ForgetMillis, p.Payee, p.Due = invitation, r.ForgetMillis, r.Payee, at.now+startMillis
	})
}

// awaitReturn keeps the record of a gone worker for at least startMillis, so that it does not expire between the
// worker's join and its registration.
func (at *attendance) awaitReturn(worker ID) {
	if p := at.presenceOf(worker); p.Gone && !p.Expired && p.Due != 0 {
		at.change(worker, func(p *Presence) { p.Due = max(p.Due, at.now+startMillis) })
	}
}

// dropInvitations deletes the invitations that are no longer valid and have no workers left.
func (at *attendance) dropInvitations(valid func(id ID, v *build.JoinInvitation) bool) {
	for id, r := range at.invited { // invitations are independent, so the order does not matter
		if !valid(id, &r.Invitation) {
			if all, _ := at.workersOf(id); all == 0 {
				delete(at.invited, id)
				delete(at.reusable, id)
				at.touch(kindReusable, id)
			}
		}
	}
}

// invitationValid reports whether an invitation has not expired and was neither used nor revoked.
func (s *State) invitationValid(id ID, v *build.JoinInvitation) bool {
	return s.admitsAt(s.wall, id, v)
}

func (s *State) admitsAt(wall int64, id ID, v *build.JoinInvitation) bool {
	_, spent := s.invitations.usedBy(id)
	return !spent && !s.invitations.expiredAt(wall, v.ExpiresWallMillis)
}

// outlook returns the function for build.Env.Outlook, which lists the workers that pool may still get:
// stopped workers that may restart, sick ones that may recover, and new workers that reusable invitations may
// admit. Under build.RuleDrainedAwaited it also lists drained workers. outlook may return nil if the farm has none of
// these.
func (at *attendance) outlook(pool *build.Pool, rules build.Rules, valid func(ID, *build.JoinInvitation) bool) func() build.Outlook {
	onlyDrained, awaitsDrained := len(at.away)+len(at.sick)+len(at.reusable) == 0, rules.Has(build.RuleDrainedAwaited)
	if onlyDrained && !awaitsDrained {
		return nil
	}
	return func() build.Outlook {
		if onlyDrained && !slices.ContainsFunc(at.participants.everyWorker(), func(w *build.Worker) bool { return w.Draining }) {
			return build.Outlook{}
		}
		o, registered := build.Outlook{Empty: true}, map[ID]int{} // registered counts workers by invitation; a worker that has joined but not registered is still expected
		var sick []*build.Worker
		for _, w := range at.participants.workersOfPool(pool) {
			p := at.presenceOf(w.ID)
			if p.Expired || at.keyrings.revoked(w.ID) {
				continue
			}
			registered[p.Invitation]++
			o.Empty = false
			switch {
			case p.Drains || p.Held:
				if awaitsDrained && len(w.Platforms) > 0 { // a worker that its owner has removed offers nothing
					o.Away = append(o.Away, w)
				}
			case at.away[w.ID] || w.Absent && p.Invitation != ID{}:
				o.Away = append(o.Away, w)
			case at.sick[w.ID]:
				sick = append(sick, w)
			}
		}
		for id, r := range at.reusable { // the results are only counted, so the order does not matter
			if v := &r.Invitation; valid(id, v) && (v.Pool == pool.Name || v.Pool == pool.Shares) && pool.TakesOperator(v.Operator) {
				o.Places = append(o.Places, build.Places{Operator: v.Operator, Free: max(0, int(r.AtOnce)-registered[id])})
				o.WaitMillis = max(o.WaitMillis, r.WaitMillis)
			}
		}
		if len(o.Away) == 0 && len(sick) > 0 {
			o.WaitMillis = cmp.Or(o.WaitMillis, sickWaitMillis)
		}
		o.Away = append(o.Away, sick...)
		o.WaitMillis = cmp.Or(o.WaitMillis, defaultWaitMillis)
		return o
	}
}

// LacksWorkers reports whether a queued build cannot begin because too few of its pool's workers accept work.
func (s *State) LacksWorkers(b *build.Build) bool {
	pool, ok := s.markets.pool(b.Terms.Pool)
	return ok && b.LacksWorkers(s.readOnlyEnv(pool))
}
