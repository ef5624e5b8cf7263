package fsmtest

import (
	"bytes"
	"context"
	"crypto/hpke"
	"crypto/rand"
	"encoding/binary"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"gavel/raftfsm"
	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// Driver is the log of one farm. Each entry is applied to all replicas before the call returns. Its methods may be
// called concurrently, except Restart.
type Driver struct {
	Genesis *raftfsm.Genesis
	FSM     *raftfsm.FSM // the first replica, whose outcomes the driver returns
	// ValidMillis is how long a signed command is valid, in farm time. Start sets it to a minute.
	ValidMillis int64

	t        testing.TB
	requests atomic.Uint64 // how many request ids were used

	mu        sync.Mutex // guards what follows
	entries   [][]byte
	followers []*raftfsm.FSM
}

// Start signs a genesis with the key Admin, and starts a state machine from it.
func Start(t testing.TB, g *raftfsm.Genesis) *Driver {
	t.Helper()
	d := &Driver{Genesis: g, ValidMillis: 60_000, t: t}
	d.check(g.Sign(Admin.Sign))
	var err error
	d.FSM, err = raftfsm.New(g)
	d.check(err)
	return d
}

func (d *Driver) check(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

// Command returns a command with a new request id. It signs the command if commands of that type have a signature.
func (d *Driver) Command(by Key, kind build.Type, payload wire.Record) build.Command {
	return d.Sign(by, kind, wire.Encode(payload))
}

// Sign is Command for a payload that is already encoded.
func (d *Driver) Sign(by Key, kind build.Type, payload []byte) build.Command {
	m := build.Command{Version: build.Version, Type: kind, Payload: payload}
	if !kind.Signed() {
		return m
	}
	m.Sender = by.ID()
	m.Request = requestID(d.requests.Add(1))
	d.FSM.Read(func(s *raftfsm.State) {
		m.ValidUntilMillis = s.Now() + d.ValidMillis
		m.Signature, _ = by.Sign(m.SigningBytes(s.Cluster()))
	})
	return m
}

// NextRequest returns the request id that the next signed command will have.
func (d *Driver) NextRequest() [16]byte { return requestID(d.requests.Load() + 1) }

func requestID(n uint64) (id [16]byte) {
	binary.BigEndian.PutUint64(id[:], n)
	return id
}

// Propose applies the commands as one entry, and returns their outcomes and the entry's index. It has the signature of
// a consensus node's Propose, and never fails.
func (d *Driver) Propose(_ context.Context, commands []build.Command) ([]build.Outcome, uint64, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	entry := wire.Encode(&build.Batch{Commands: commands})
	d.entries = append(d.entries, entry)
	index := uint64(len(d.entries))
	outcomes := d.FSM.Apply(index, entry)
	for i, follower := range d.followers {
		if got := follower.Apply(index, entry); !slices.Equal(got, outcomes) {
			d.t.Errorf("entry %d: replica %d answers %v, replica 0 %v", index, i+1, got, outcomes)
		}
	}
	return outcomes, index, nil
}

// Apply applies the commands as one entry, and returns their outcomes.
func (d *Driver) Apply(commands ...build.Command) []build.Outcome {
	outcomes, _, _ := d.Propose(context.Background(), commands)
	return outcomes
}

// Must applies one command, and fails the test if the farm refuses it.
func (d *Driver) Must(m build.Command) build.Outcome {
	d.t.Helper()
	out := d.Apply(m)[0]
	if out.Code != build.Done {
		d.t.Fatalf("%v: code %d: %s", m.Type, out.Code, out.Detail)
	}
	return out
}

// Do signs and applies one command, and fails the test if the farm refuses it.
func (d *Driver) Do(by Key, kind build.Type, payload wire.Record) build.Outcome {
	d.t.Helper()
	return d.Must(d.Command(by, kind, payload))
}

// Tick advances farm time.
func (d *Driver) Tick(millis int64) {
	d.t.Helper()
	d.Do(Nobody, build.TypeTick, &build.Tick{ElapsedMillis: millis})
}

// Entries returns the log so far. The first entry has index 1.
func (d *Driver) Entries() [][]byte {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clip(d.entries)
}

// Index returns the index of the last entry.
func (d *Driver) Index() uint64 { return uint64(len(d.Entries())) }

// AddReplica starts another state machine from a snapshot. All later entries are applied to it too.
func (d *Driver) AddReplica() *raftfsm.FSM {
	d.t.Helper()
	d.mu.Lock()
	defer d.mu.Unlock()
	fsm := d.restored()
	d.followers = append(d.followers, fsm)
	return fsm
}

// Restart replaces the first replica by one that is restored from its snapshot.
func (d *Driver) Restart() {
	d.t.Helper()
	d.FSM = d.restored()
}

// restored returns a copy of the first replica, and fails the test if the snapshot changes the state hash.
func (d *Driver) restored() *raftfsm.FSM {
	d.t.Helper()
	_, before := d.FSM.Applied()
	_, snapshot := d.FSM.Snapshot()
	fsm, err := raftfsm.New(d.Genesis)
	d.check(err)
	d.check(fsm.Restore(bytes.NewReader(snapshot)))
	if _, after := fsm.Applied(); after != before {
		d.t.Fatal("the snapshot gives another state")
	}
	return fsm
}

// GenerateKeys runs the key generation of a farm with one coordinator, and returns that coordinator's share.
func (d *Driver) GenerateKeys(coordinator Key, sealKey hpke.PrivateKey) (share beacon.Share) {
	d.t.Helper()
	var c beacon.Ceremony
	d.FSM.Read(func(s *raftfsm.State) { c = s.Ceremony() })
	dealing, err := beacon.NewDealing(rand.Reader, c, 1)
	d.check(err)
	deal, err := dealing.Deal([]hpke.PublicKey{sealKey.PublicKey()})
	d.check(err)
	d.Do(coordinator, build.TypeDeal, &build.Deal{Deal: wire.Encode(deal)})
	d.Do(coordinator, build.TypeComplain, &build.Complain{})
	secret, err := beacon.OpenShare(c, deal, 1, sealKey)
	d.check(err)
	d.FSM.Read(func(s *raftfsm.State) {
		share, err = beacon.CombineShares(1, []beacon.Secret{secret}, s.Keys().Group.Shares[0])
	})
	d.check(err)
	return share
}
