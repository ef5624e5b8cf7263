package raftfsm

import (
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// workerHost is the host that a worker says it runs on.
type workerHost struct {
	Worker ID
	Host   build.Host
}

// Code is the canonical encoding.
func (h *workerHost) Code(c *wire.Coder) {
	c.Bytes32(&h.Worker)
	h.Host.Code(c)
}

// setHost notes a worker's claim. Transcripts have the one that stands when their build settles.
func (ps *participants) setHost(worker ID, host build.Host) build.Outcome {
	if host == 0 {
		delete(ps.hosts, worker)
	} else {
		ps.hosts[worker] = &workerHost{worker, host}
	}
	ps.touch(kindHost, worker)
	return build.Outcome{Subject: worker}
}

func (ps *participants) codeHosts(c *wire.Coder) {
	codeByID(c, &ps.hosts, MaxAccounts, func(h *workerHost) ID { return h.Worker })
}
