package farmtasks

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"gavel/api/seal"
	"gavel/coordinator/consensus"
	"gavel/internal/testkit/fsmtest"
	"gavel/raftfsm"
	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// The real types implement the interfaces.
var _ Proposer = (*consensus.Node)(nil)

// member is a coordinator of the bench.
type member struct {
	fsmtest.Key
	bench   *bench
	index   int
	seal    *seal.PrivateKey
	dir     string
	fsm     *raftfsm.FSM
	archive *Archive
	duties  *Duties
	stop    func()
}

// bench is a cluster of coordinators in one process: real state machines behind
// one shared log in place of Raft, and direct calls in place of the network.
type bench struct {
	t       *testing.T
	driver  *fsmtest.Driver
	members []*member
	worker  []fsmtest.Key
	asker   fsmtest.Key
	store   fakeStore
	nonce   ID // what openings are lodged with instead of their own, if set

	mu      sync.Mutex
	leader  int
	counts  map[build.Type]int // commands proposed
	refused []string
	silent  map[int]bool // members that peers cannot reach
	liars   map[int]bool // members whose vouches are signed over something else
	forge   func(from int, p beacon.Partial) beacon.Partial
}

// newBench makes a cluster with a private pool of machines.
func newBench(t *testing.T, coordinators, machines int) *bench {
	b := &bench{t: t, counts: map[build.Type]int{}, silent: map[int]bool{}, liars: map[int]bool{}, asker: "asker"}
	for i := range coordinators {
		b.members = append(b.members, b.newMember(i))
	}
	slices.SortFunc(b.members, func(x, y *member) int { return wire.Compare32(x.ID(), y.ID()) })
	g := fsmtest.NewGenesis(build.Pool{Name: "pool", Lane: build.LaneHouse, Domain: build.DomainMachine})
	g.Rules = 0 // the first rules
	g.Operators = []build.Admit{{Operator: "house"}}
	fsmtest.AddFounders(g, escrow.Requester, b.asker)
	for i, m := range b.members {
		m.index = i
		fsmtest.AddCoordinator(g, m.Key, fmt.Sprint("c", i+1), "house", m.seal.Public())
	}
	for i := range machines {
		b.worker = append(b.worker, fsmtest.Key(fmt.Sprint("w", i)))
		fsmtest.Admit(g, b.worker[i].ID(), "house", fmt.Sprint("m", i))
	}
	b.driver = fsmtest.Start(t, g)
	b.members[0].fsm = b.driver.FSM
	for _, m := range b.members[1:] {
		m.fsm = b.driver.AddReplica()
	}
	return b
}

// newMember makes the keys and the directory of a coordinator.
func (b *bench) newMember(index int) *member {
	b.t.Helper()
	key, err := seal.GenerateKey()
	b.check(err)
	return &member{Key: fsmtest.Key(fmt.Sprint("coordinator-", index)), bench: b, index: index, seal: key, dir: b.t.TempDir()}
}

// start begins a member's duties, as after a start of its process.
func (m *member) start() {
	m.bench.t.Helper()
	var err error
	m.duties, err = New(Config{
		Genesis: m.bench.driver.Genesis, Self: m.ID(), Dir: m.dir, SealKey: m.seal, Source: NewSource(m.fsm, m.ID()),
		Propose: m, Peers: m, Sign: m, Store: &m.bench.store, Archive: m.archive, Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		m.bench.t.Fatal(err)
	}
	m.stop = run(m.duties)
}

func run(d *Duties) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() { d.Run(ctx); close(done) }()
	return func() { cancel(); <-done }
}

func (b *bench) start() (stop func()) {
	for _, m := range b.members {
		m.start()
	}
	return func() {
		for _, m := range b.members {
			m.stop()
		}
	}
}

// Propose applies to every state machine, as a log that is never behind. It counts the commands and the refusals.
func (m *member) Propose(ctx context.Context, commands []build.Command) ([]build.Outcome, uint64, error) {
	b := m.bench
	b.mu.Lock()
	defer b.mu.Unlock()
	out, index, err := b.driver.Propose(ctx, commands)
	for i := range commands {
		b.counts[commands[i].Type]++
		if out[i].Code != build.Done {
			b.refused = append(b.refused, fmt.Sprintf("%v: %s", commands[i].Type, out[i].Detail))
		}
	}
	return out, index, err
}

func (m *member) Leads() bool {
	m.bench.mu.Lock()
	defer m.bench.mu.Unlock()
	return m.bench.leader == m.index
}

func (m *member) peer(to ID) (*member, error) {
	m.bench.mu.Lock()
	defer m.bench.mu.Unlock()
	for _, p := range m.bench.members {
		if p.ID() == to {
			if m.bench.silent[p.index] || m.bench.silent[m.index] || p.duties == nil {
				return nil, errors.New("unreachable")
			}
			return p, nil
		}
	}
	return nil, errors.New("nobody")
}

func (m *member) Partial(_ context.Context, to ID, d raftfsm.Demand, p beacon.Partial) error {
	peer, err := m.peer(to)
	if err != nil {
		return err
	}
	m.bench.mu.Lock()
	forge := m.bench.forge
	m.bench.mu.Unlock()
	if forge != nil {
		p = forge(m.index, p)
	}
	return peer.duties.TakePartial(m.ID(), d, p)
}

func (m *member) Vouch(ctx context.Context, to ID, kind build.Type, buildID, assignment ID) ([]byte, error) {
	peer, err := m.peer(to)
	if err != nil {
		return nil, err
	}
	m.bench.mu.Lock()
	lies := m.bench.liars[peer.index]
	m.bench.mu.Unlock()
	if lies {
		return peer.Sign([]byte("something else"))
	}
	if kind == build.TypeMismatch {
		return peer.duties.VouchMismatch(ctx, buildID, assignment)
	}
	return peer.duties.VouchStored(ctx, buildID, assignment)
}

// fakeStore lists the assignments whose outputs it has.
type fakeStore struct {
	mu   sync.Mutex
	held map[ID]bool // by assignment
}

func (s *fakeStore) Stored(_ context.Context, b *build.Build, attempt int) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.held[b.Attempts[attempt].Lease(b.ID)] {
		return errors.New("manifest is missing")
	}
	return nil
}

func (s *fakeStore) put(assignment ID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.held == nil {
		s.held = map[ID]bool{}
	}
	s.held[assignment] = true
}

func (b *bench) read(fn func(s *raftfsm.State)) { b.members[0].fsm.Read(fn) }

func (b *bench) ready() (ok bool) {
	b.read(func(s *raftfsm.State) { ok = s.Ready() })
	return ok
}

func (b *bench) count(t build.Type) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.counts[t]
}

// build returns a copy of a build's record.
func (b *bench) build(id ID) *build.Build {
	b.t.Helper()
	out, ok := NewSource(b.members[0].fsm, ID{}).Build(id)
	if !ok {
		b.t.Fatal("no such build")
	}
	return out
}

// settle waits until all goroutines wait for time to pass.
func settle() { synctest.Wait() }

// pass lets time go by.
func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}
