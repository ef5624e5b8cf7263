package raftfsm

import (
	"slices"

	"gavel/raftfsm/build"
)

// Under build.RuleSpareCapacity a farm has priced pools beside private ones. A priced pool may share the workers of
// a private one, and an operator may be an outsider, whose keys have no part in private pools.

func isPrivate(p *build.Pool) bool { return p.Lane == build.LaneHouse }

// sells says that a priced pool shares the workers of a private pool, so they need stake.
func (ms *markets) sells(private *build.Pool) bool {
	return slices.ContainsFunc(ms.all(), func(p *build.Pool) bool { return p.Shares == private.Name && !isPrivate(p) })
}

// outside says that an operator is an outsider.
func (ps *participants) outside(operator string) bool {
	a := ps.operators[operator]
	return a != nil && a.Outside
}

// keepsOut refuses an outsider's worker in a private pool.
func (ps *participants) keepsOut(pool *build.Pool, operator string) build.Outcome {
	if isPrivate(pool) && ps.outside(operator) {
		return build.Refuse(build.CodeNotAllowed, "pool %q is private, and operator %q is an outsider: its workers can join only pools with prices (--pool)", pool.Name, operator)
	}
	return build.Outcome{}
}

// invitedOperator returns the operator that an invitation names. A new one is an outsider if it is invited
// to a priced pool of a farm that has a private pool.
func (ps *participants) invitedOperator(v *build.JoinInvitation, rules build.Rules) *build.Admit {
	if known := ps.operators[v.Operator]; known != nil {
		return known
	}
	pool, ok := ps.markets.pool(v.Pool)
	return &build.Admit{Operator: v.Operator, Outside: rules.Has(build.RuleSpareCapacity) && ok && !isPrivate(pool) && slices.ContainsFunc(ps.markets.all(), isPrivate)}
}

// admitUnder carries out the admin's command. An operator stays what it was at first, so that a new list of
// its keys cannot let an outsider in by mistake.
func (ps *participants) admitUnder(rules build.Rules, m *build.Admit) build.Outcome {
	known := ps.operators[m.Operator]
	switch {
	case m.Outside && !rules.Has(build.RuleSpareCapacity): // releases read a name that is not valid, and give this code
		return build.Refuse(build.CodeMalformed, "outsiders need rules %d or newer (gavel cluster rules)", build.RuleSpareCapacity.Since())
	case known == nil:
	case m.Outside && !known.Outside:
		return build.Refuse(build.CodeExists, "operator %q was admitted as one of the farm's own, and cannot become an outsider: choose another name", m.Operator)
	default:
		m.Outside = known.Outside
	}
	return ps.admit(m)
}

// insider says that an account may use private pools: it is a founder or listed under an operator, and no outsider's.
func (s *State) insider(account ID) bool {
	a, ok := s.participants.account(s.jobs.principal(account))
	operator := s.participants.operatorOf(account)
	return (ok && a.Founder || operator != "") && !s.participants.outside(operator)
}

// privateRefusal tells an account that is no insider why it may not use a private pool.
func (s *State) privateRefusal(account ID, as string) build.Outcome {
	if operator := s.participants.operatorOf(account); operator != "" {
		return build.Refuse(build.CodeNotAllowed, "this pool is private, and operator %q is an outsider: choose a pool with prices (--pool; gavel pool list shows them)", operator)
	}
	if s.trades() {
		return build.Refuse(build.CodeNotAllowed, "this pool is private: choose a pool with prices (--pool; gavel pool list shows them), or the admin must list the %s under an operator (gavel account admit)", as)
	}
	return build.Refuse(build.CodeNotAllowed, "this pool is private: the admin must list the %s under an operator (gavel account admit)", as)
}

// trades says that a farm was founded private, and has opened a priced pool.
func (s *State) trades() bool {
	return s.Rules().Has(build.RuleSpareCapacity) && isPrivate(&s.genesis.Pools[0]) && slices.ContainsFunc(s.markets.all(), func(p *build.Pool) bool { return !isPrivate(p) })
}
