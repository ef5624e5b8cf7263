package raftfsm

import (
	"slices"

	"gavel/raftfsm/build"
)

// Under build.RuleSpareCapacity a farm may have both priced and private pools. A priced pool may share the
// workers of a private one. An operator may be admitted as an outsider, which means that its keys cannot
// use private pools.

// isPrivate reports whether p is a private pool.
func isPrivate(p *build.Pool) bool { return p.Lane == build.LaneHouse }

// sells reports whether a priced pool shares the workers of a private pool. If so, those workers need stake.
func (ms *markets) sells(private *build.Pool) bool {
	return slices.ContainsFunc(ms.all(), func(p *build.Pool) bool { return p.Shares == private.Name && !isPrivate(p) })
}

// outside reports whether an operator was admitted as an outsider, which may not use private pools.
func (ps *participants) outside(operator string) bool {
	a := ps.operators[operator]
	return a != nil && a.Outside
}

// keepsOut returns a refusal if the pool is private and the operator is an outsider. An outsider's workers
// may join only priced pools.
func (ps *participants) keepsOut(pool *build.Pool, operator string) build.Outcome {
	if isPrivate(pool) && ps.outside(operator) {
		return build.Refuse(build.CodeNotAllowed, "pool %q is private, and operator %q is an outsider: its workers can join only pools with prices (--pool)", pool.Name, operator)
	}
	return build.Outcome{}
}

// invitedOperator returns the record of the operator that an invitation names, or a new record if the
// operator is unknown. The new operator is marked as an outsider if the invitation is for a priced pool
// and the farm also has a private pool.
func (ps *participants) invitedOperator(v *build.JoinInvitation, rules build.Rules) *build.Admit {
	if known := ps.operators[v.Operator]; known != nil {
		return known
	}
	pool, ok := ps.markets.pool(v.Pool)
	return &build.Admit{Operator: v.Operator, Outside: rules.Has(build.RuleSpareCapacity) && ok && !isPrivate(pool) && slices.ContainsFunc(ps.markets.all(), isPrivate)}
}

// admitUnder applies the admin's command to admit an operator, or to update an admitted operator's key
// list. An update never changes whether the operator is an outsider. Otherwise an update that omits the
// Outside flag would give an outsider access to private pools by mistake.
func (ps *participants) admitUnder(rules build.Rules, m *build.Admit) build.Outcome {
	known := ps.operators[m.Operator]
	switch {
	case m.Outside && !rules.Has(build.RuleSpareCapacity): // the code must match that of older releases, which cannot decode the Outside flag
		return build.Refuse(build.CodeMalformed, "outsiders need rules %d or newer (gavel cluster rules)", build.RuleSpareCapacity.Since())
	case known == nil:
	case m.Outside && !known.Outside:
		return build.Refuse(build.CodeExists, "operator %q was admitted as one of the farm's own operators, and cannot become an outsider: choose another operator name", m.Operator)
	default:
		m.Outside = known.Outside
	}
	return ps.admit(m)
}

// insider reports whether an account may use private pools. The account must be a founder or listed under
// an operator, and that operator must not be an outsider.
func (s *State) insider(account ID) bool {
	a, ok := s.participants.account(s.jobs.principal(account))
	operator := s.participants.operatorOf(account)
	return (ok && a.Founder || operator != "") && !s.participants.outside(operator)
}

// privateRefusal returns the refusal for an account that may not use private pools, with the reason.
func (s *State) privateRefusal(account ID, as string) build.Outcome {
	if operator := s.participants.operatorOf(account); operator != "" {
		return build.Refuse(build.CodeNotAllowed, "this pool is private, and operator %q is an outsider: choose a pool with prices (--pool; gavel pool list shows them)", operator)
	}
	if s.trades() {
		return build.Refuse(build.CodeNotAllowed, "this pool is private: choose a pool with prices (--pool; gavel pool list shows them), or the admin must list the %s under an operator (gavel account admit)", as)
	}
	return build.Refuse(build.CodeNotAllowed, "this pool is private: the admin must list the %s under an operator (gavel account admit)", as)
}

// trades reports whether the farm started as a private farm and has since added a priced pool.
func (s *State) trades() bool {
	return s.Rules().Has(build.RuleSpareCapacity) && isPrivate(&s.genesis.Pools[0]) && slices.ContainsFunc(s.markets.all(), func(p *build.Pool) bool { return !isPrivate(p) })
}
