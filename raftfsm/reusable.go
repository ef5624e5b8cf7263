package raftfsm

import (
	"cmp"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

const (
	// maxReusable bounds the reusable invitations that have not expired or still have workers.
	maxReusable = 1024
	// defaultWaitMillis is how long a build waits for workers that have stopped, in a pool without such invitations.
	defaultWaitMillis = 10 * 60_000
	// maxLingerMillis bounds how long builds wait for workers, and how long gone workers are kept.
	maxLingerMillis = 24 * 3_600_000
)

// setReusable makes an invitation reusable, or revokes one.
func (s *State) setReusable(m *build.Reusable) build.Outcome {
	v := &m.Invitation
	id := v.ID()
	_, spent := s.invitations.user(id)
	pool, known := s.markets.pool(v.Pool)
	payee, _ := s.participants.account(m.Payee)
	switch {
	case v.Cluster != s.cluster:
		return build.Refuse(build.CodeNotAllowed, "the invitation is for cluster %x, and this is cluster %x", v.Cluster[:8], s.cluster[:8])
	case m.AtOnce == 0:
		out := s.invitations.room("invitations")
		if out.Code == build.Done {
			s.invitations.add(id, s.adminID(), v.ExpiresWallMillis)
			out.Subject = id
		}
		return out
	case v.Role != escrow.Worker || m.AtOnce > build.MaxAtOnce:
		return build.Refuse(build.CodeMalformed, "a reusable invitation is for 1 to %d workers at once", build.MaxAtOnce)
	case min(m.WaitMillis, m.ForgetMillis) < 1000 || max(m.WaitMillis, m.ForgetMillis) > maxLingerMillis:
		return build.Refuse(build.CodeMalformed, "builds wait, and gone workers are kept, for 1s to 24h")
	case spent || s.invitations.expired(v.ExpiresWallMillis):
		return build.Refuse(build.CodeStale, "the invitation was used or revoked, or has expired")
	case !known:
		return build.Refuse(build.CodeRefused, "there is no pool %q", v.Pool)
	case !pool.TakesOperator(v.Operator):
		return build.Refuse(build.CodeNotAllowed, "pool %q does not take operator %q", v.Pool, v.Operator)
	case m.Payee != (ID{}) && m.Payee != s.treasury && (payee == nil || payee.Role == escrow.Worker || s.jobs.principal(m.Payee) != m.Payee):
		return build.Refuse(build.CodeUnknownAccount, "the payee needs a lasting account that is no worker's")
	}
	if out := cmp.Or(s.participants.keepsOut(pool, v.Operator), s.markets.countsOperators(pool)); out.Code != build.Done {
		return out
	}
	return s.attendance.addReusable(id, m)
}

// countsOperators refuses a pool whose workers serve a priced pool in which each machine is a party. The holder of
// a reusable invitation names the machines, so it could be all parties of a build there.
func (ms *markets) countsOperators(pool *build.Pool) build.Outcome {
	for _, p := range ms.all() {
		if (p.Name == pool.Name || p.Shares == pool.Name) && !isPrivate(p) && p.Domain == build.DomainMachine {
			return build.Refuse(build.CodeNotAllowed, "pool %q has prices and counts each machine as a party, so its workers cannot come by a reusable invitation: invite each one", p.Name)
		}
	}
	return build.Outcome{}
}

func (at *attendance) addReusable(id ID, m *build.Reusable) build.Outcome {
	if at.reusable[id] == nil && len(at.reusable) >= maxReusable {
		return build.Refuse(build.CodeBusy, "there are %d reusable invitations: revoke some (gavel cluster invite --revoke)", maxReusable)
	}
	at.reusable[id] = m
	at.touch(kindReusable, id)
	return build.Outcome{Subject: id}
}

func (at *attendance) isReusable(invitation ID) bool { return at.reusable[invitation] != nil }

// workersOf counts the workers of a reusable invitation whose records have not expired, and those of them that hold
// a place. A suspended one holds its place although it is gone, so that no new key clears a machine's record.
func (at *attendance) workersOf(invitation ID) (all, holding int) {
	for _, p := range at.byWorker { // counts have no order
		if p.Invitation == invitation && !p.Expired {
			if all++; !p.Gone || at.participants.suspended(p.Worker) {
				holding++
			}
		}
	}
	return all, holding
}

// roomUnder refuses one more worker of a reusable invitation that has all its workers.
func (at *attendance) roomUnder(invitation ID) build.Outcome {
	if r := at.reusable[invitation]; r != nil {
		if _, holding := at.workersOf(invitation); holding >= int(r.AtOnce) {
			return build.Refuse(build.CodeBusy, "the invitation admits %d workers at once, and so many are there or suspended (gavel worker list): try again when one has gone", r.AtOnce)
		}
	}
	return build.Outcome{}
}

// joined notes a worker that has come by a reusable invitation. If it never registers, it is soon gone.
func (at *attendance) joined(worker, invitation ID) {
	r := at.reusable[invitation]
	at.change(worker, func(p *Presence) {
		p.Invitation, p.ForgetMillis, p.Payee, p.Due = invitation, r.ForgetMillis, r.Payee, at.now+startMillis
	})
}

// dropReusable forgets the invitations that admit nobody any more and have no workers.
func (at *attendance) dropReusable(valid func(id ID, v *build.JoinInvitation) bool) {
	for id, r := range at.reusable { // each is judged alone
		if !valid(id, &r.Invitation) {
			if all, _ := at.workersOf(id); all == 0 {
				delete(at.reusable, id)
				at.touch(kindReusable, id)
			}
		}
	}
}

// admits says that an invitation has not expired and was neither used nor revoked.
func (s *State) admits(id ID, v *build.JoinInvitation) bool {
	_, spent := s.invitations.user(id)
	return !spent && !s.invitations.expired(v.ExpiresWallMillis)
}

// outlook returns the function for build.Env.Outlook, or nil if no pool expects a worker.
func (at *attendance) outlook(pool *build.Pool, valid func(ID, *build.JoinInvitation) bool) func() build.Outlook {
	if len(at.away)+len(at.reusable) == 0 {
		return nil
	}
	return func() build.Outlook {
		o, registered := build.Outlook{Empty: true}, map[ID]int{} // by invitation; one that has only joined is still to come
		for _, w := range at.participants.serving(pool) {
			if p := at.of(w.ID); !p.Expired && !at.keyrings.revoked(w.ID) {
				registered[p.Invitation]++
				if o.Empty = false; (at.away[w.ID] || w.Absent && p.Invitation != ID{}) && !p.Drains && !p.Held {
					o.Away = append(o.Away, w)
				}
			}
		}
		for id, r := range at.reusable { // places are only counted
			if v := &r.Invitation; valid(id, v) && (v.Pool == pool.Name || v.Pool == pool.Shares) && pool.TakesOperator(v.Operator) {
				o.Places = append(o.Places, build.Places{Operator: v.Operator, Free: max(0, int(r.AtOnce)-registered[id])})
				o.WaitMillis = max(o.WaitMillis, r.WaitMillis)
			}
		}
		o.WaitMillis = cmp.Or(o.WaitMillis, defaultWaitMillis)
		return o
	}
}

// LacksWorkers says that a queued build cannot begin, because too few workers of its pool take work.
func (s *State) LacksWorkers(b *build.Build) bool {
	pool, ok := s.markets.pool(b.Terms.Pool)
	return ok && b.LacksWorkers(s.reading(pool))
}
