package raftfsm

import (
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// workerHost is the host that a worker says it runs on.
type workerHost struct {
	Worker ID
	build.NameHost
}

// Code encodes or decodes the value in its canonical form.
func (h *workerHost) Code(c *wire.Coder) {
	c.Bytes32(&h.Worker)
	h.NameHost.Code(c)
}

// setHost records the host that a worker reports. A build's transcript uses whichever host the worker had
// last reported when the build settled.
func (ps *participants) setHost(worker ID, host build.NameHost) build.Outcome {
	if host == (build.NameHost{}) {
		delete(ps.hosts, worker)
	} else {
		ps.hosts[worker] = &workerHost{worker, host}
	}
	ps.touch(kindHost, worker)
	return build.Outcome{Subject: worker}
}

// Host returns the host that a worker has last reported, or 0.
func (s *State) Host(worker ID) build.Host { return s.participants.party(worker).Host }

// Memory returns how much memory a worker says it has for builds, or 0.
func (s *State) Memory(worker ID) uint64 { return s.participants.memoryOf(worker) }

func (ps *participants) memoryOf(worker ID) uint64 {
	if h := ps.hosts[worker]; h != nil {
		return h.MemoryBytes
	}
	return 0
}

func (ps *participants) codeHosts(c *wire.Coder) {
	codeByID(c, &ps.hosts, MaxAccounts, func(h *workerHost) ID { return h.Worker })
}

// machineKind is the kind of machine that the admin has assigned to a worker.
type machineKind struct {
	Worker ID
	Kind   string
}

// Code encodes or decodes the value in its canonical form.
func (k *machineKind) Code(c *wire.Coder) {
	c.Bytes32(&k.Worker)
	c.String(&k.Kind, build.MaxNameBytes)
}

// setKind sets or removes the machine kind of the listed workers. The change does not affect builds that
// have already recorded their list of eligible workers.
func (ps *participants) setKind(m *build.SetKind) build.Outcome {
	if len(m.Workers) == 0 || m.Kind != "" && !ValidName(m.Kind) {
		return build.Refuse(build.CodeMalformed, `specify at least one worker, and a kind name of 1 to 64 letters, digits, ".", "_" or "-"`)
	}
	for _, id := range m.Workers {
		if ps.workers[id] == nil {
			return build.Refuse(build.CodeUnknownAccount, "%s is not a registered worker (gavel worker list shows the workers)", ps.name(id))
		}
	}
	for _, id := range m.Workers {
		if m.Kind == "" {
			delete(ps.kinds, id)
		} else {
			ps.kinds[id] = &machineKind{id, m.Kind}
		}
		ps.touch(kindMachine, id)
	}
	return build.Outcome{Subject: m.Workers[0]}
}

func (ps *participants) kindOf(worker ID) string {
	if k := ps.kinds[worker]; k != nil {
		return k.Kind
	}
	return ""
}

// kindLookup returns the function kindOf, or nil if no worker has a kind. If it returns nil, builds skip
// all checks of machine kinds.
func (ps *participants) kindLookup() func(ID) string {
	if len(ps.kinds) == 0 {
		return nil
	}
	return ps.kindOf
}

func (ps *participants) codeKinds(c *wire.Coder) {
	codeByID(c, &ps.kinds, MaxAccounts, func(k *machineKind) ID { return k.Worker })
}

// Kind returns the kind of machine that the admin has assigned to a worker, or "".
func (s *State) Kind(worker ID) string { return s.participants.kindOf(worker) }

// Census counts a pool's independent parties (operators or machines) for each machine kind.
func (s *State) Census(pool *build.Pool) *build.Census {
	return build.TakeCensus(s.genesis.Params.In(pool), pool, s.participants.workersOfPool(pool), s.participants.kindOf)
}
