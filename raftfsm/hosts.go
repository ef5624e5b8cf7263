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

// Code is the canonical encoding.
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
