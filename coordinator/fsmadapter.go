package coordinator

import (
	"fmt"
	"io"
	"os"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"gavel/coordinator/consensus"
	"gavel/coordinator/farmclock"
	"gavel/coordinator/selfcheck"
	"gavel/internal/proof/monthstate"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// machine makes raftfsm.FSM usable by hashicorp/raft.
type machine struct {
	*raftfsm.FSM
	// durable waits until everything that the Raft entries up to index added to the transparency log is on
	// disk. It is called before each snapshot, because Raft deletes the entries that a snapshot covers.
	durable func(index uint64) error
	hashes  *selfcheck.Hashes
	states  *monthstate.Keeper
	outage  *farmclock.Outage
}

var _ consensus.FSM = machine{}

// Apply applies one entry and returns []build.Outcome, one for each command.
func (m machine) Apply(l *raft.Log) any {
	defer exitAtOtherDraft()
	runAll(m.SignatureChecks(l.Data))
	outcomes := m.FSM.Apply(l.Index, l.Data)
	m.hashes.Add(m.Applied())
	m.Read(func(s *raftfsm.State) { m.outage.Hear(s, l.Data, outcomes) })
	m.states.Capture(m.FSM.Snapshot)
	return outcomes
}

// runAll runs functions on all processors, one of them the caller's. Entries are applied one at a time, but their
// signatures can be verified side by side, and while others read the state.
func runAll(all []func()) {
	var next atomic.Int64
	work := func() {
		for i := next.Add(1) - 1; i < int64(len(all)); i = next.Add(1) - 1 {
			all[i]()
		}
	}
	var others sync.WaitGroup
	for range min(len(all), runtime.GOMAXPROCS(0)) - 1 {
		others.Go(work)
	}
	work()
	others.Wait()
}

// exitAtOtherDraft recovers a raftfsm.OtherDraft panic, prints it as a one-line error, and exits the process at once.
// An orderly stop would be wrong: it would take a snapshot that treats the failed entry as applied, because Raft cannot
// be told that applying an entry failed.
func exitAtOtherDraft() {
	switch p := recover().(type) {
	case nil:
	case raftfsm.OtherDraft:
		fmt.Fprintln(os.Stderr, "gavel:", p)
		os.Exit(1)
	default:
		panic(p)
	}
}

// Snapshot encodes the present state.
func (m machine) Snapshot() (raft.FSMSnapshot, error) {
	index, raw := m.FSM.Snapshot()
	return encodedSnapshot{raw, func() error { return m.durable(index) }}, nil
}

// Restore replaces the state with that of a snapshot.
func (m machine) Restore(r io.ReadCloser) error {
	defer r.Close()
	err := m.FSM.Restore(r)
	m.hashes.Add(m.Applied())
	return err
}

// encodedSnapshot is an encoded snapshot that is not written yet.
type encodedSnapshot struct {
	raw     []byte
	durable func() error
}

// Persist calls p.durable, which waits until the transparency log's data is on disk, and then writes the
// snapshot.
func (p encodedSnapshot) Persist(sink raft.SnapshotSink) error {
	err := p.durable()
	if err == nil {
		_, err = sink.Write(p.raw)
	}
	if err != nil {
		sink.Cancel()
		return fmt.Errorf("writing snapshot: %w", err)
	}
	return sink.Close()
}

// Release does nothing; the garbage collector frees the bytes.
func (p encodedSnapshot) Release() {}

// expiresBefore reports whether an assignment of b expires before the farm time at, unless its worker renews it.
func expiresBefore(b *build.Build, at int64) bool {
	for i := range b.Attempts {
		a := &b.Attempts[i]
		if held := a.Active() && !a.Deferred || b.State.Delivering() && i == int(b.Uploader); held && a.LeaseUntil < at {
			return true
		}
	}
	return false
}
