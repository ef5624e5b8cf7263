package sim

import (
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// The steps that are counted between an action's first call and the arrival of its output.
const (
	trips       = iota // between the sites, one after the other
	rounds             // Raft entries that advance a build
	storeSyncs         // writes that wait for a store, of all coordinators
	workerSyncs        // of all real workers
	entries            // of Raft, also those with only a tick or a heartbeat
	sent               // commands other than ticks and heartbeats
	signatures         // of those commands; each coordinator verifies them
	beacons            // rounds of the beacon
	syncs              // system calls of the coordinator that makes the most, for all of its files
)

// steps has a count for each kind of step.
type steps [syncs + 1]int64

var stepNames = [len(steps{})]string{
	"round trips", "Raft rounds", "syncs of the coordinators' stores", "syncs of the workers",
	"Raft entries", "commands", "signatures of commands", "rounds of the beacon", "syncs of one coordinator",
}

// meter counts the steps of a farm that take time on a real machine.
type meter struct {
	calls atomic.Int64 // of gRPC that have ended, at all coordinators

	mu     sync.Mutex
	steps  steps
	synced map[string]map[string]int64 // by coordinator, and by the first name below its directory
}

func (m *meter) add(kind int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.steps[kind]++
}

// applied takes the entries of one coordinator.
func (m *meter) applied(a raftfsm.Applied) {
	var e raftfsm.Entry
	var b build.Batch
	if wire.Decode(a.Record, &e) != nil || wire.Decode(e.Data, &b) != nil {
		return // history reports it
	}
	m.add(entries)
	if slices.ContainsFunc(b.Commands, advances) {
		m.add(rounds)
	}
	for _, c := range slices.DeleteFunc(b.Commands, periodic) {
		m.add(sent)
		if len(c.Signature) > 0 {
			m.add(signatures)
		}
		if c.Type == build.TypeBeacon {
			m.add(beacons)
		}
	}
}

func periodic(c build.Command) bool { return c.Type == build.TypeTick || c.Type == build.TypeHeartbeat }

// advances reports whether a build waits for a command. Nobody waits for a tick, a heartbeat or a certificate.
func advances(c build.Command) bool {
	var b build.Beacon
	certificate := c.Type == build.TypeBeacon && wire.Decode(c.Payload, &b) == nil && b.Purpose == build.PurposeCertificate
	return !periodic(c) && !certificate
}

// countSync takes a sync of the process from powercut.WatchSyncs, and counts it if it is a coordinator's.
func (f *farm) countSync(link string) {
	path, _ := os.Readlink(link) // the descriptor is open during the sync
	below, ok := strings.CutPrefix(path, f.dir+"/coordinator-")
	if !ok {
		return
	}
	node, below, _ := strings.Cut(below, "/")
	name, _, _ := strings.Cut(below, "/")
	m := &f.meter
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.synced == nil {
		m.synced = map[string]map[string]int64{}
	}
	if m.synced[node] == nil {
		m.synced[node] = map[string]int64{}
	}
	m.synced[node][name]++
}

// count returns the steps of an action, and the syncs of the coordinator that makes the most by its files.
func (m *meter) count(action func() error) (all steps, files map[string]int64, _ error) {
	m.mu.Lock()
	m.steps, m.synced = steps{}, nil
	m.mu.Unlock()
	began := time.Now()
	err := action()
	m.mu.Lock()
	defer m.mu.Unlock()
	all = m.steps
	all[trips] = int64(time.Since(began) / trip)
	for _, node := range m.synced {
		var sum int64
		for _, n := range node {
			sum += n
		}
		if sum > all[syncs] {
			all[syncs], files = sum, node
		}
	}
	m.synced = nil // the caller owns files
	return all, files, err
}
