package raftfsm

import (
	"cmp"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// joinWorker admits a worker that has an invitation. Repeating the command changes nothing.
func (s *State) joinWorker(id ID, m *build.JoinWorker) build.Outcome {
	if a, ok := s.participants.account(id); ok {
		if a.Role == escrow.Worker && a.Name == m.Name && s.participants.admitted(id, m.Proof.Invitation.Operator, m.Machine) {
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
			return s.participants.welcome(id, m, s.Rules(), false)
		}
		pool, _ := s.markets.pool(v.Pool)
		out := cmp.Or(s.attendance.roomUnder(v.ID()), s.markets.countsOperators(pool))
		if out.Code != build.Done {
			return out
		}
		if out = s.participants.welcome(id, m, s.Rules(), true); out.Code == build.Done {
			s.attendance.joined(id, v.ID())
		}
		return out
	})
}

// admitted reports whether an operator lists an account as its member on the given machine.
func (ps *participants) admitted(id ID, operator, machine string) bool {
	member, ok := cmp.Or(ps.operators[operator], &build.Admit{}).Member(id)
	return ok && member.Machine == machine
}

// welcome opens an invited worker's account, adds the worker to its operator and lends the worker its
// stake. It does all of that or nothing. If the name is taken or the operator has reached its worker
// limit, welcome may make room by expiring one of the operator's gone workers.
func (ps *participants) welcome(id ID, m *build.JoinWorker, rules build.Rules, reusable bool) build.Outcome {
	v := &m.Proof.Invitation
	pool, known := ps.markets.pool(v.Pool)
	operator, yielding := ps.invitedOperator(v, rules), ID{}
	if rules.Has(build.RuleAttendance) {
		yielding = ps.attendance.displaced(operator, m.Name, reusable)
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
	if out := cmp.Or(ps.keepsOut(pool, v.Operator), ps.mayAdmit(members), ps.mayLend(v.Sponsor, v.Stake), ps.mayOpen(id, m.Key, m.Name, yielding)); out.Code != build.Done {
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
