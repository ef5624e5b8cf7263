package sim

import (
	"slices"
	"sync/atomic"

	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// meter counts the steps of a farm that take time on a real disk.
type meter struct {
	rounds      atomic.Int64 // Raft entries that advance a build
	storeSyncs  atomic.Int64 // of all coordinators, without Raft's log
	workerSyncs atomic.Int64 // of all real workers
}

// applied takes the entries of one coordinator.
func (m *meter) applied(a raftfsm.Applied) {
	var e raftfsm.Entry
	var b build.Batch
	if wire.Decode(a.Record, &e) != nil || wire.Decode(e.Data, &b) != nil {
		return // history reports it
	}
	if slices.ContainsFunc(b.Commands, advances) {
		m.rounds.Add(1)
	}
}

// advances reports whether a build waits for a command. Nobody waits for a tick, a heartbeat or a certificate.
func advances(c build.Command) bool {
	var b build.Beacon
	certificate := c.Type == build.TypeBeacon && wire.Decode(c.Payload, &b) == nil && b.Purpose == build.PurposeCertificate
	return c.Type != build.TypeTick && c.Type != build.TypeHeartbeat && !certificate
}
