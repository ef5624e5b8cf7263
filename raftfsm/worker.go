package raftfsm

import (
	"bytes"
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/draw"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// worker returns a registered worker.
func (ps *participants) worker(id ID) (*build.Worker, bool) {
	w, ok := ps.workers[id]
	return w, ok
}

// peek returns a worker for reading, or nil if there is none.
func (ps *participants) peek(id ID) *build.Worker { return ps.workers[id] }

// everyWorker returns all workers, sorted by id. The list must not be changed.
func (ps *participants) everyWorker() []*build.Worker { return ps.roster }

// workersOfPool returns the workers that serve a pool, sorted by id.
func (ps *participants) workersOfPool(pool *build.Pool) []*build.Worker {
	return servingIn(ps.roster, pool)
}

// workersOfPoolByDomain returns the workers that serve a pool, sorted by domain and then by id. A worker's
// domain is its operator or its machine, depending on pool.Domain.
func (ps *participants) workersOfPoolByDomain(pool *build.Pool) []*build.Worker {
	return servingIn(ps.inDomains[pool.Domain], pool)
}

func servingIn(all []*build.Worker, pool *build.Pool) []*build.Worker {
	out := make([]*build.Worker, 0, len(all))
	for _, w := range all {
		if w.In(pool) {
			out = append(out, w)
		}
	}
	return out
}

// register creates a worker, or updates the registration of a known one.
func (ps *participants) register(id ID, m *build.Register, rules build.Rules) build.Outcome {
	pool, ok := ps.markets.pool(m.Pool)
	if !ok {
		return build.Refuse(build.CodeRefused, "there is no pool %q", m.Pool)
	}
	if out := ps.mayJoin(id, pool, m); out.Code != build.Done {
		return out
	}
	if w, ok := ps.workers[id]; ok {
		if w.Name != m.Name || w.Pool != m.Pool || w.Operator != m.Operator || w.Machine != m.Machine {
			return build.Refuse(build.CodeExists, "this key belongs to worker %q of operator %s in pool %q: a worker's name, operator, machine and pool cannot change", w.Name, w.Operator, w.Pool)
		}
		w.Class, w.Platforms, w.MinFee, w.Slots, w.Absent = m.Class, m.Platforms, m.MinFee, m.Slots, false
		ps.touch(kindWorker, id)
		return build.Outcome{Subject: id}
	}
	for _, p := range ps.markets.all() {
		if (p.Name == m.Pool || p.Shares == m.Pool) && len(ps.workersOfPool(p)) >= build.MaxWorkers && !(rules.Has(build.RuleAttendance) && ps.attendance.makeRoom(ps.workersOfPool(p))) {
			return build.Refuse(build.CodeBusy, "pool %q has reached its limit of %d workers", p.Name, build.MaxWorkers)
		}
	}
	if a, _ := ps.ledger.Account(id); m.Stake > a.Available {
		return build.Refuse(build.CodeFunds, "the stake of %s credits is not available: the balance is %s", m.Stake, a.Available)
	}
	if out := ps.open(id, m.Key, m.Name, m.Operator, escrow.Worker); out.Code != build.Done {
		return out
	}
	if a := ps.accounts[id]; a.Operator != m.Operator { // a founder's operator is set when it registers
		a.Operator = m.Operator
		ps.touch(kindAccount, id)
	}
	if m.Stake > 0 {
		if out := ps.stake(id, id, m.Stake); out.Code != build.Done {
			return out
		}
	}
	ps.workers[id] = &build.Worker{
		ID: id, Name: m.Name, Pool: m.Pool, Operator: m.Operator, Machine: m.Machine, Class: m.Class,
		Platforms: m.Platforms, MinFee: m.MinFee, Slots: m.Slots,
	}
	ps.enrol(ps.workers[id])
	ps.touch(kindWorker, id)
	return build.Outcome{Subject: id}
}

// mayJoin checks a registration's fields and whether the pool admits the worker.
func (ps *participants) mayJoin(id ID, pool *build.Pool, m *build.Register) build.Outcome {
	if out := offerable(m.Platforms, m.MinFee); out.Code != build.Done {
		return out
	}
	if m.Slots < 1 || m.Slots > 1024 || m.Stake < 0 {
		return build.Refuse(build.CodeMalformed, "the worker has %d slots and a stake of %s credits: want 1 to 1024 slots and a stake of at least 0", m.Slots, m.Stake)
	}
	if pool.Lane == build.LaneHouse && m.Stake != 0 && !ps.markets.sharedWithPricedPool(pool) {
		return build.Refuse(build.CodeRefused, "a private pool takes no stake")
	}
	admitted, ok := ps.operators[m.Operator]
	if !ok {
		return build.Refuse(build.CodeNotAllowed, "operator %q is not admitted: the admin must admit the operator first", m.Operator)
	}
	if !pool.TakesOperator(m.Operator) {
		return build.Refuse(build.CodeNotAllowed, "pool %q does not accept operator %q", pool.Name, m.Operator)
	}
	if out := ps.refuseOutsider(pool, m.Operator); out.Code != build.Done {
		return out
	}
	member, ok := admitted.Member(id)
	if !ok || member.Machine != m.Machine {
		return build.Refuse(build.CodeNotAllowed, "this key is not admitted for operator %q on machine %q: the admin must list the key (gavel account admit)", m.Operator, m.Machine)
	}
	if !pool.TakesClass(m.Class) {
		return build.Refuse(build.CodeNotAllowed, "pool %q admits only the class %q, but this worker's class is %q", pool.Name, pool.Class, m.Class)
	}
	switch a, ok := ps.accounts[id]; {
	case ok && !bytes.Equal(a.Key, m.Key):
		return build.Refuse(build.CodeNotAllowed, "the given key is not the current key of %q", a.Name)
	case ok && a.Role != escrow.Worker:
		return build.Refuse(build.CodeExists, "this key belongs to the %v %q and cannot also belong to a worker", a.Role, a.Name)
	}
	return build.Outcome{}
}

func offerable(platforms []string, fee escrow.Credits) build.Outcome {
	if !slices.IsSorted(platforms) || fee < 0 || fee > 1<<50 {
		return build.Refuse(build.CodeMalformed, "platforms must be sorted, and the minimum fee must be between 0 and 2^50 micro-credits")
	}
	return build.Outcome{}
}

var domainKinds = []build.Domain{build.DomainOperator, build.DomainMachine}

// byDomain returns a function that compares workers by operator or by machine, depending on kind, and then
// by id.
func byDomain(kind build.Domain) func(a, b *build.Worker) int {
	in := &build.Pool{Domain: kind}
	candidate := func(w *build.Worker) build.Candidate { return build.Candidate{Domain: w.DomainIn(in), Worker: w.ID} }
	return func(a, b *build.Worker) int { return draw.Compare(candidate(a), candidate(b)) }
}

// enrol adds a worker to the sorted lists of all workers. A worker's sort keys never change.
func (ps *participants) enrol(w *build.Worker) {
	ps.roster = inserted(ps.roster, w, func(a, b *build.Worker) int { return wire.Compare32(a.ID, b.ID) })
	for _, kind := range domainKinds {
		ps.inDomains[kind] = inserted(ps.inDomains[kind], w, byDomain(kind))
	}
}

func inserted(list []*build.Worker, w *build.Worker, compare func(a, b *build.Worker) int) []*build.Worker {
	at, _ := slices.BinarySearchFunc(list, w, compare)
	return slices.Insert(list, at, w)
}

// setOffer updates a worker's platforms, minimum fee and draining state.
func (ps *participants) setOffer(w *build.Worker, m *build.Update) build.Outcome {
	if out := offerable(m.Platforms, m.MinFee); out.Code != build.Done {
		return out
	}
	w.Platforms, w.MinFee, w.Draining = m.Platforms, m.MinFee, m.Draining
	ps.touch(kindWorker, w.ID)
	return build.Outcome{Subject: w.ID}
}

// setAbsent marks a worker as absent or present. An absent worker gets no work until
// it sends a command.
func (ps *participants) setAbsent(w *build.Worker, absent bool) {
	if w.Absent != absent {
		w.Absent = absent
		ps.touch(kindWorker, w.ID)
	}
}
