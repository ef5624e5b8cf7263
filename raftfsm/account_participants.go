package raftfsm

import (
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// participants holds the accounts, the operators with their members, the workers, and
// the stake that is being withdrawn.
type participants struct {
	*basis
	keyrings   *keyrings
	markets    *markets
	jobs       *jobs
	attendance *attendance
	books      *treasuryBooks

	accounts  map[ID]*Account
	operators map[string]*build.Admit // by name
	workers   map[ID]*build.Worker
	unbonds   []unbonding // in order of At
	limits    map[ID]*stakeLimit
	debts     map[ID]*debt // fines that a worker still owes, because no stake was held to cover them
	loans     map[ID]*loan // by worker: what the worker owes the sponsor that provided its stake
	kinds     map[ID]*machineKind
	hosts     map[ID]*workerHost
	rates     map[ID]*statedRate
	penalties map[ID]*penalty

	incurred []escrow.Booking // the debts of the current entry; not encoded

	// The fields below are derived from the stored records, and are rebuilt when a snapshot is restored.
	roster      []*build.Worker                  // all workers, sorted by id
	inDomains   map[build.Domain][]*build.Worker // for each domain kind, all workers sorted by domain, then by id
	owners      owners
	operatorBy  map[ID]*build.Admit   // by operatorID
	unbondingOf map[ID]escrow.Credits // how much of an account's held stake is being withdrawn
}

// initFromGenesis opens the accounts that the genesis lists, and gives the founders their initial credits.
func (ps *participants) initFromGenesis() error {
	g := ps.genesis
	for i := range g.Operators {
		admit := g.Operators[i]
		ps.operators[admit.Operator] = &admit
	}
	ps.findOwners()
	if err := ps.openFounder(g.AdminKey, "admin", "", escrow.Admin); err != nil {
		return err
	}
	for i := range g.Coordinators {
		m := &g.Coordinators[i]
		if err := ps.openFounder(m.Key, m.Name, m.Operator, escrow.Coordinator); err != nil {
			return err
		}
	}
	for i := range g.Founders {
		f := g.Founders[i]
		if g.isTreasurer(f) {
			f.Role = escrow.Requester
		}
		if err := ps.openFounder(f.Key, f.Name, ps.operatorOf(build.AccountID(f.Key)), f.Role); err != nil {
			return err
		}
	}
	return nil
}

func (ps *participants) openFounder(key []byte, name, operator string, role escrow.Role) error {
	id := build.AccountID(key)
	if out := ps.open(id, key, name, operator, role); out.Code != build.Done {
		return build.Failure(out)
	}
	ps.accounts[id].Founder = true
	if role == escrow.Admin || ps.genesis.treasurer() != (ID{}) {
		return nil
	}
	return ps.mintInitialCredits(id)
}

func (ps *participants) record(k recordKey) wire.Record {
	switch k.kind {
	case kindAccount:
		return recordIn(ps.accounts, k.id)
	case kindWorker:
		return recordIn(ps.workers, k.id)
	case kindUnbonding:
		return unbondings{ps}
	case kindLimit:
		return recordIn(ps.limits, k.id)
	case kindMachine:
		return recordIn(ps.kinds, k.id)
	case kindHost:
		return recordIn(ps.hosts, k.id)
	case kindRate:
		return recordIn(ps.rates, k.id)
	case kindPenalty:
		return recordIn(ps.penalties, k.id)
	case kindLoan:
		return recordIn(ps.loans, k.id)
	case kindDebt:
		return recordIn(ps.debts, k.id)
	}
	return recordIn(ps.operatorBy, k.id)
}

func (ps *participants) codeAccounts(c *wire.Coder) {
	codeByID(c, &ps.accounts, MaxAccounts, func(a *Account) ID { return a.ID })
}

func (ps *participants) codeWorkers(c *wire.Coder) {
	codeByID(c, &ps.workers, MaxAccounts, func(w *build.Worker) ID { return w.ID })
}

func (ps *participants) codeOperators(c *wire.Coder) { codeByName(c, &ps.operators, MaxAccounts) }

func (ps *participants) codeUnbonds(c *wire.Coder) { unbondings{ps}.Code(c) }

func (ps *participants) rebuild() {
	ps.roster, ps.inDomains = sortedValues(ps.workers), map[build.Domain][]*build.Worker{}
	for _, kind := range domainKinds {
		ps.inDomains[kind] = slices.SortedFunc(slices.Values(ps.roster), byDomain(kind))
	}
	ps.findOwners()
	ps.unbondingOf = map[ID]escrow.Credits{}
	for i := range ps.unbonds {
		ps.unbondingOf[ps.unbonds[i].Account] += ps.unbonds[i].Amount
	}
	for id := range ps.accounts { // touch only adds to a set, so the order does not matter
		ps.touch(kindAccount, id)
	}
	for id := range ps.workers {
		ps.touch(kindWorker, id)
	}
	for id := range ps.limits {
		ps.touch(kindLimit, id)
	}
	for id := range ps.kinds {
		ps.touch(kindMachine, id)
	}
	for id := range ps.hosts {
		ps.touch(kindHost, id)
	}
	for id := range ps.rates {
		ps.touch(kindRate, id)
	}
	for id := range ps.penalties {
		ps.touch(kindPenalty, id)
	}
	for id := range ps.loans {
		ps.touch(kindLoan, id)
	}
	for id := range ps.debts {
		ps.touch(kindDebt, id)
	}
	ps.operatorBy = map[ID]*build.Admit{}
	for name, a := range ps.operators {
		ps.operatorBy[operatorID(name)] = a
		ps.touch(kindOperator, operatorID(name))
	}
	ps.touch(kindUnbonding, ID{})
}

func sortedValues[V any](m map[ID]*V) []*V {
	out := make([]*V, 0, len(m))
	for _, id := range wire.SortedKeys(m, wire.Compare32) {
		out = append(out, m[id])
	}
	return out
}
