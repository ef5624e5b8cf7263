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

// operatorOf returns the operator that the admin listed an account under, or
// "". For a CI job it returns the payer's operator.
func (ps *participants) operatorOf(account ID) string {
	return ps.owners.accounts[ps.jobs.principal(account)]
}

// machineOwner returns the operator that owns a machine, or "".
func (ps *participants) machineOwner(machine string) string { return ps.owners.machines[machine] }
