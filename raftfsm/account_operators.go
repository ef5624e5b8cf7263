package raftfsm

import (
	"cmp"
	"maps"
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

func operatorID(name string) ID { return wire.NewHasher("operator").Text(name).Sum() }

// admit admits an operator or replaces its members. An account and a machine can belong
// to only one operator.
func (ps *participants) admit(m *build.Admit) build.Outcome {
	if out := ps.mayAdmit(m); out.Code != build.Done {
		return out
	}
	ps.setMembers(m)
	return build.Outcome{Subject: operatorID(m.Operator)}
}

func (ps *participants) setMembers(m *build.Admit) {
	if old := ps.operators[m.Operator]; old != nil {
		ps.owners.remove(old)
	}
	ps.operators[m.Operator], ps.operatorBy[operatorID(m.Operator)] = m, m
	ps.owners.add(m)
	if ps.owners.shared {
		ps.findOwners()
	}
	ps.touch(kindOperator, operatorID(m.Operator))
}

func (ps *participants) mayAdmit(m *build.Admit) build.Outcome {
	if !ValidName(m.Operator) {
		return build.Refuse(build.CodeMalformed, "an operator needs a name of letters, digits, '.', '_' and '-'")
	}
	for i := range m.Members {
		if i > 0 && wire.Compare32(m.Members[i-1].Account, m.Members[i].Account) >= 0 {
			return build.Refuse(build.CodeMalformed, "an operator's members must be sorted by account, without duplicates")
		}
		if other := ps.operatorOf(m.Members[i].Account); other != "" && other != m.Operator {
			return build.Refuse(build.CodeExists, "account %x already belongs to operator %q", m.Members[i].Account[:8], other)
		}
		if other := ps.machineOwner(m.Members[i].Machine); other != "" && other != m.Operator {
			return build.Refuse(build.CodeExists, "machine %q already belongs to operator %q", m.Members[i].Machine, other)
		}
	}
	return build.Outcome{}
}

// owners maps each account and each machine to its operator.
type owners struct {
	accounts map[ID]string
	machines map[string]string
	shared   bool // two operators list one account or machine, so only findOwners gives the right owners
}

func (o *owners) add(a *build.Admit) {
	for _, m := range a.Members {
		o.shared = o.shared || cmp.Or(o.accounts[m.Account], a.Operator) != a.Operator || cmp.Or(o.machines[m.Machine], a.Operator) != a.Operator
		o.accounts[m.Account] = a.Operator
		if m.Machine != "" {
			o.machines[m.Machine] = a.Operator
		}
	}
}

func (o *owners) remove(a *build.Admit) {
	for _, m := range a.Members {
		delete(o.accounts, m.Account)
		delete(o.machines, m.Machine)
	}
}

// findOwners rebuilds ps.owners. Only a genesis can list an account or a machine under two operators. Such
// an account or machine belongs to the operator whose name sorts first.
func (ps *participants) findOwners() {
	ps.owners = owners{accounts: map[ID]string{}, machines: map[string]string{}}
	for _, name := range slices.Backward(slices.Sorted(maps.Keys(ps.operators))) {
		ps.owners.add(ps.operators[name])
	}
}

// allOperators returns each operator's list of keys, sorted by operator.
func (ps *participants) allOperators() (all []*build.Admit) {
	for _, name := range slices.Sorted(maps.Keys(ps.operators)) {
		all = append(all, ps.operators[name])
	}
	return all
}

// operatorOf returns the operator that the admin listed an account under, or
// "". For a CI job it returns the payer's operator.
func (ps *participants) operatorOf(account ID) string {
	return ps.owners.accounts[ps.jobs.principal(account)]
}

// machineOwner returns the operator that owns a machine, or "".
func (ps *participants) machineOwner(machine string) string { return ps.owners.machines[machine] }

// Under build.RuleSpareCapacity a farm may have both priced and private pools. A priced pool may share the
// workers of a private one. An operator may be admitted as an outsider, which means that its keys cannot
// use private pools.

// isPrivate reports whether p is a private pool.
func isPrivate(p *build.Pool) bool { return p.Lane == build.LaneHouse }

// sharedWithPricedPool reports whether a priced pool shares the workers of a private pool. If so, those workers need stake.
func (ms *markets) sharedWithPricedPool(private *build.Pool) bool {
	return slices.ContainsFunc(ms.all(), func(p *build.Pool) bool { return p.Shares == private.Name && !isPrivate(p) })
}

// outside reports whether an operator was admitted as an outsider, which may not use private pools.
func (ps *participants) outside(operator string) bool {
	a := ps.operators[operator]
	return a != nil && a.Outside
}

// refuseOutsider returns a refusal if the pool is private and the operator was admitted as an outsider. An outsider's workers
// may join only pools with prices.
func (ps *participants) refuseOutsider(pool *build.Pool, operator string) build.Outcome {
	if isPrivate(pool) && ps.outside(operator) {
		return build.Refuse(build.CodeNotAllowed, "pool %q is private, and operator %q is an outsider: its workers can join only pools with prices (--pool)", pool.Name, operator)
	}
	return build.Outcome{}
}

// invitedOperator returns the record of the operator that an invitation names, or a new record if the operator is
// unknown. Under build.RuleSpareCapacity, a new operator is marked as an outsider if the invitation is for a priced
// pool and the farm also has a private pool. An outsider may not use private pools.
func (ps *participants) invitedOperator(v *build.JoinInvitation, rules build.Rules) *build.Admit {
	if known := ps.operators[v.Operator]; known != nil {
		return known
	}
	pool, ok := ps.markets.pool(v.Pool)
	return &build.Admit{Operator: v.Operator, Outside: rules.Has(build.RuleSpareCapacity) && ok && !isPrivate(pool) && slices.ContainsFunc(ps.markets.all(), isPrivate)}
}

// admitUnder applies the admin's command to admit an operator, or to update an admitted operator's key list. An update
// never changes whether the operator is an outsider, which may not use private pools. Otherwise an update that omits
// the Outside flag would grant that access by mistake.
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

// mayUsePrivatePools reports whether an account may use private pools. The account must be a founder or listed under
// an operator, and that operator must not be an outsider.
func (s *State) mayUsePrivatePools(account ID) bool {
	a, ok := s.participants.account(s.jobs.principal(account))
	operator := s.participants.operatorOf(account)
	return (ok && a.Founder || operator != "") && !s.participants.outside(operator)
}

// privateRefusal returns the refusal for an account that may not use private pools, with the reason.
func (s *State) privateRefusal(account ID, as string) build.Outcome {
	if operator := s.participants.operatorOf(account); operator != "" {
		return build.Refuse(build.CodeNotAllowed, "this pool is private, and operator %q is an outsider: choose a pool with prices (--pool; gavel pool list shows them)", operator)
	}
	if s.addedPricedPool() {
		return build.Refuse(build.CodeNotAllowed, "this pool is private: choose a pool with prices (--pool; gavel pool list shows them), or the admin must list the %s under an operator (gavel account admit)", as)
	}
	return build.Refuse(build.CodeNotAllowed, "this pool is private: the admin must list the %s under an operator (gavel account admit)", as)
}

// addedPricedPool reports whether the farm started as a private farm and has since added a priced pool.
func (s *State) addedPricedPool() bool {
	return s.Rules().Has(build.RuleSpareCapacity) && isPrivate(&s.genesis.Pools[0]) && slices.ContainsFunc(s.markets.all(), func(p *build.Pool) bool { return !isPrivate(p) })
}
