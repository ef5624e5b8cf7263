package selfcheck

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"gavel/coordinator/consensus"
	"gavel/coordinator/members"
	"gavel/internal/base/retry"
	"gavel/internal/node/diskprobe"
	"gavel/internal/node/monitoring"
)

// ErrOdd means that this node's state differs from the state of a majority. The error of Run wraps it.
var ErrOdd = errors.New("this coordinator's state differs from that of the majority")

// Raft is the node's part in the cluster. consensus.Node implements it.
type Raft interface {
	Health() consensus.Health
	Seats() []consensus.Seat
	HandOver(suits func(id string) bool) bool
}

// Config configures New. None of its functions may wait for a disk.
type Config struct {
	Members    *members.Set
	Raft       Raft
	Hashes     *Hashes
	Mismatches *atomic.Uint64              // counts how often a peer's state began to differ
	Dirs       []string                    // that the node writes to
	Store      func() error                // why the node's store does not work
	Damaged    func() bool                 // whether the node may lack data that it had
	Started    func() bool                 // whether the node has caught up since its start
	Admit      func(context.Context) error // refuses callers that are no coordinators
	Fence      func()                      // ends the calls of clients, after Fenced has begun to refuse new ones
	Log        *slog.Logger
}

// Monitor watches one coordinator. It is safe for concurrent use.
type Monitor struct {
	config Config
	probes []*diskprobe.Probe
	now    atomic.Pointer[verdict]
	odd    atomic.Pointer[error]

	mu    sync.Mutex
	peers map[string]peer // by Raft id; guarded by mu
}

// New returns a monitor that has found no fault yet.
func New(c Config) *Monitor {
	m := &Monitor{config: c, peers: make(map[string]peer)}
	for _, dir := range c.Dirs {
		m.probes = append(m.probes, &diskprobe.Probe{Dir: dir})
	}
	m.now.Store(new(verdict))
	return m
}

// Run monitors the node until ctx ends. If the node's state turns out to be wrong, Run returns an error at once, and
// the node refuses clients from then on.
func (m *Monitor) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	var loops sync.WaitGroup
	defer loops.Wait()
	defer cancel()
	for _, p := range m.probes {
		loops.Go(func() { p.Run(ctx) })
	}
	loops.Go(func() { m.evaluateLoop(ctx) })
	loops.Go(func() { m.handOver(ctx) })
	loops.Go(func() { m.report(ctx) })
	for {
		index := m.config.Hashes.applied() // after the pause the peers have it too
		if !retry.Pause(ctx, pulseEvery) {
			return nil
		}
		if err := m.pulseRound(ctx, index); err != nil {
			m.odd.Store(&err)
			m.config.Fence()
			return err
		}
	}
}

func (m *Monitor) voters() map[string]bool {
	voters := make(map[string]bool)
	for _, s := range m.config.Raft.Seats() {
		if s.Votes {
			voters[s.ID] = true
		}
	}
	return voters
}

func (m *Monitor) observe() observation {
	self, others := m.config.Members.Now()
	voters := m.voters()
	s := observation{self: self.RaftID, voters: len(voters), raft: m.config.Raft.Health(), applied: m.config.Hashes.applied(), store: m.config.Store()}
	for _, p := range m.probes {
		s.hung = cmp.Or(s.hung, p.Hung(stallLimit))
		s.failed = cmp.Or(s.failed, p.Failure())
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, of := range others {
		if p, asked := m.peers[of.RaftID]; asked {
			p.votes = voters[p.id]
			s.peers = append(s.peers, p)
		}
	}
	return s
}

// evaluateLoop checks the node's health periodically, and stores each verdict. It does not log, because the log file may be on
// the disk that hangs.
func (m *Monitor) evaluateLoop(ctx context.Context) {
	var j judge
	for retry.Pause(ctx, lookEvery) {
		started := m.config.Started()
		if !started {
			j = judge{} // the node refuses clients anyway, and its wait for a leader is no fault
		}
		v := j.evaluate(m.observe())
		v.well = v.well && started
		if before := m.now.Swap(v); v.fenced != nil && before.fenced == nil {
			m.config.Fence()
		}
	}
}

// handOver transfers leadership whenever the current verdict says that this node should resign.
func (m *Monitor) handOver(ctx context.Context) {
	var last time.Time
	rests := retry.Backoff{First: restFirst, Most: maxRest}
	for retry.Pause(ctx, lookEvery) {
		v := m.now.Load()
		if v.resign == nil || !m.config.Raft.HandOver(func(id string) bool { return slices.Contains(v.successors, id) }) {
			continue
		}
		m.config.Log.Warn("another coordinator has taken the lead", "why", v.resign)
		if time.Since(last) > 2*maxRest {
			rests.Reset()
		}
		last = time.Now()
		rests.Pause(ctx)
	}
}

// report logs each fault once when it appears. It also logs when no fault is left.
func (m *Monitor) report(ctx context.Context) {
	var before []string
	for retry.Pause(ctx, lookEvery) {
		now := m.now.Load().remarks()
		for _, remark := range now {
			if !slices.Contains(before, remark) {
				m.config.Log.Warn("this coordinator has a fault", "what", remark)
			}
		}
		if len(now) == 0 && len(before) > 0 {
			m.config.Log.Info("this coordinator has no fault any more")
		}
		before = now
	}
}

// Fenced returns why the node must turn clients away, or nil.
func (m *Monitor) Fenced() error {
	if odd := m.odd.Load(); odd != nil {
		return *odd
	}
	return m.now.Load().fenced
}

// Fault returns why the node is not ready, or nil.
func (m *Monitor) Fault() error { return cmp.Or(m.Fenced(), m.now.Load().fault) }

// Deaf reports whether the node leads although its followers cannot send it commands.
func (m *Monitor) Deaf() bool { return m.now.Load().deaf }

// Full reports whether the node's disk or store takes no writes. It goes on serving reads then.
func (m *Monitor) Full() bool { return m.now.Load().full }

// Silent reports whether a peer has not answered its last pulse.
func (m *Monitor) Silent(p members.Peer) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.peers[p.RaftID].silent != nil
}

// Faults returns a sentence for each fault that the node sees, and whether a peer has another state.
func (m *Monitor) Faults() (all []string, differs bool) {
	v := m.now.Load()
	all = v.remarks()
	for _, p := range v.peers {
		differs = differs || p.differs
		if p.silent != nil && p.votes {
			all = append(all, p.silence())
		}
	}
	return all, differs
}

// Measure adds the monitor's metrics.
func (m *Monitor) Measure(r *monitoring.Registry) {
	r.Gauge("gavel_peer_up", "1 if the other coordinator answered this one's last pulse, otherwise 0.", []string{"peer"}, func(set monitoring.Set) {
		for _, p := range m.peersByName() {
			if p.silent == nil {
				set(1, p.name)
			} else {
				set(0, p.name)
			}
		}
	})
	r.Gauge("gavel_clock_offset_seconds", "By how much the other coordinator's clock is ahead of this one's.", []string{"peer"}, func(set monitoring.Set) {
		for _, p := range m.peersByName() {
			if p.timed {
				set(p.offset.Seconds(), p.name)
			}
		}
	})
	r.Total("gavel_state_mismatches_total", "How often another coordinator began to have another state hash after the same entry.", nil, func(set monitoring.Set) {
		set(float64(m.config.Mismatches.Load()))
	})
}

// peersByName returns the peers by name. A new coordinator may have the same name as one that is leaving, and the voter is
// then preferred.
func (m *Monitor) peersByName() map[string]peer {
	all := make(map[string]peer)
	for _, p := range m.now.Load().peers {
		if !all[p.name].votes {
			all[p.name] = p
		}
	}
	return all
}
