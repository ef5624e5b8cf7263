// Package consensus runs one node's part in the Raft cluster: log, snapshots, transport,
// the batching and forwarding of proposals, and the ticks with which the leader advances
// farm time. It never looks into commands or state beyond the FSM interface, and never
// repeats a proposal by itself.
//
// Outcomes always come from an entry that a majority has on disk and this node has applied. After
// ErrNoLeader, ErrBusy or ErrRefused nothing was proposed. Only the leader sends ticks. It sends them
// while the state has a pending deadline, and before the first command after a pause.
package consensus

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// Node is a running member of the cluster.
type Node struct {
	config    Config
	raft      *raft.Raft
	store     *store
	gate      *gate
	undecided stallTimer
	founding  *founding
	counted   *countingFSM
	notifier  *notifier
	failed    chan error // buffered; gets at most one error each from founding and repay
	calls     chan *call
	barriers  barriers
	ctx       context.Context // ends when Close begins
	cancel    context.CancelFunc
	batching  chan struct{} // closed when batchLoop has ended
	stopped   chan struct{} // closed when raft has shut down
	loops     sync.WaitGroup
	ticks     atomic.Uint64 // ticks proposed by this process
	ticker    *ticker
	restart   restart
	currentIn atomic.Uint64 // the last term in which LeadsCurrent confirmed that this node is up to date

	observer     *raft.Observer
	observations chan raft.Observation

	mu      sync.Mutex
	changed chan struct{} // closed at the next change of leader; guarded by mu

	once   sync.Once
	closed error // the result of Close; set by once
}

// Open starts this node. It reads the files in Dir and forms a new cluster if none exists yet. A crash
// during Open leaves either no cluster or the one in Peers, which is the same on every node. The error
// wraps ErrForgotten if Dir is empty although the peers already have a cluster. If no peer answers
// yet, this error comes later through Failed.
func Open(c Config) (*Node, error) {
	if c.Timing == (Timing{}) {
		c.Timing = DefaultTiming
	}
	if c.Log == nil {
		c.Log = hclog.NewNullLogger()
	}
	if c.OpenDisk == nil {
		c.OpenDisk = openBolt
	}
	if err := c.validate(); err != nil {
		return nil, fmt.Errorf("starting node %s: %w", c.Name, err)
	}
	st, err := openStore(c.Dir, c.OpenDisk, c.Log)
	if err != nil {
		return nil, fmt.Errorf("starting node %s: %w", c.Name, err)
	}
	st.bolt.synced = c.Synced
	if err := st.repair(&c); err != nil {
		return nil, errors.Join(fmt.Errorf("starting node %s: %w", c.Name, err), st.bolt.Close())
	}
	trans, err := newTransport(&c, c.Log)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("starting node %s: %w", c.Name, err), st.bolt.Close())
	}
	f, err := bootstrapCluster(&c, st, trans)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("starting node %s: %w", c.Name, err), trans.Close(), st.bolt.Close())
	}
	g := newGate(trans, f, st)
	if err := f.pollOnce(trans); err != nil {
		return nil, errors.Join(fmt.Errorf("starting node %s: %w", c.Name, err), g.Close(), st.bolt.Close())
	}
	fsm := newCountingFSM(c.FSM, trans.notifyCommitted)
	rc := c.raft()
	if g.owing.Load() {
		rc.HeartbeatTimeout, rc.ElectionTimeout = noElectionTimeout, noElectionTimeout
	}
	r, err := raft.NewRaft(rc, fsm, st.log, st.stable, st.snapshots, g)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("starting node %s: starting raft: %w", c.Name, err), g.Close(), st.bolt.Close())
	}
	g.attach(r)
	n := &Node{
		config: c, raft: r, store: st, gate: g, founding: f, counted: fsm, notifier: trans.notifier, failed: make(chan error, 2),
		barriers: barriers{hurry: make(chan struct{}, 1)},
		calls:    make(chan *call, maxQueuedCalls), batching: make(chan struct{}), stopped: make(chan struct{}),
		observations: make(chan raft.Observation, 16), changed: make(chan struct{}),
	}
	n.ctx, n.cancel = context.WithCancel(context.Background())
	n.start(trans)
	return n, nil
}

// Failed receives an error, which wraps ErrForgotten, if this node finds out after Open
// that it must not take part. The caller must then close the node.
func (n *Node) Failed() <-chan error { return n.failed }

// Missing returns the members that have not answered yet. The cluster is founded when every member has
// started once.
func (n *Node) Missing() []string { return n.founding.missing() }

// bootstrapCluster writes the first Raft configuration if this node has none. It returns ErrForgotten if the
// node's files show that the node has lost its log.
func bootstrapCluster(c *Config, st *store, trans transport) (*founding, error) {
	f, err := newFounding(c, st.bolt)
	if err != nil {
		return nil, err
	}
	known, err := raft.HasExistingState(st.log, st.bolt, st.snapshots)
	if err != nil {
		return nil, fmt.Errorf("reading the raft log: %w", err)
	}
	last, err := st.log.LastIndex()
	if err != nil {
		return nil, fmt.Errorf("reading the raft log: %w", err)
	}
	if st.owed != (position{}) { // damaged entries were dropped; even if the log is now empty, the term and the vote are intact
		return f, nil
	}
	if last == 0 && (c.Joins || c.Prepared) {
		if err := checkPrepared(st); err != nil {
			return nil, err
		}
	}
	if known && last == 0 && len(f.peers) > 0 {
		kept, err := st.snapshots.List()
		if err != nil {
			return nil, fmt.Errorf("listing the snapshots: %w", err)
		}
		if len(kept) > 0 {
			return nil, fmt.Errorf("%w (there are snapshots, but the log is gone)", ErrForgotten)
		}
	}
	if !known && !c.Joins {
		// The stage must be written first, because a node with a configuration and without
		// a stage counts as founded.
		if err := f.enterBlank(); err != nil {
			return nil, err
		}
		if err := raft.BootstrapCluster(c.raft(), st.log, st.bolt, st.snapshots, trans, c.members()); err != nil {
			return nil, fmt.Errorf("forming the cluster: %w", err)
		}
	}
	return f, nil
}

// start launches the node's background goroutines.
func (n *Node) start(trans transport) {
	follow := func(_ raft.ServerAddress, leader raft.ServerID) {
		if leader != "" && n.raft.State() != raft.Leader {
			n.restart.followed.Store(true)
		}
	}
	n.observer = raft.NewObserver(n.observations, false, func(o *raft.Observation) bool {
		seen, ok := o.Data.(raft.LeaderObservation)
		follow(seen.LeaderAddr, seen.LeaderID)
		return ok
	})
	n.raft.RegisterObserver(n.observer)
	follow(n.raft.LeaderWithID()) // Raft has been running without the observer
	n.restart.unrenewed = n.config.Unrenewed
	n.ticker = &ticker{
		interval: n.config.Tick, pending: n.config.Pending, due: n.config.Due, changed: n.config.FSM.Changed,
		paused: func(unwritten time.Duration) bool {
			return n.restart.pausesTime() || n.config.Paused != nil && n.config.Paused(unwritten)
		},
		leading: n.raft.LeaderCh(), propose: n.tick, flush: n.flushTime, doubt: n.config.Doubt,
	}
	n.loops.Go(n.batchLoop)
	n.loops.Go(n.watchLeader)
	n.loops.Go(func() {
		if err := n.founding.run(n.ctx, trans); err != nil {
			n.failed <- err
		}
	})
	n.loops.Go(func() { n.ticker.run(n.ctx) })
	n.loops.Go(func() { n.compact(n.ctx) })
	n.loops.Go(func() { n.scrub(n.ctx) })
	if n.gate.owing.Load() {
		n.loops.Go(func() { n.awaitDroppedEntries(n.ctx) })
	}
}

// LeaderName returns the name of the leader, or "" if none is known.
func (n *Node) LeaderName() string {
	leader, _ := n.Leader()
	return leader.Name
}

// watchLeader wakes the goroutines that wait for a change of leader. If raft drops an observation
// because the channel is full, nothing is lost, because the queued observations wake the same
// goroutines.
func (n *Node) watchLeader() {
	for {
		select {
		case <-n.observations:
			n.mu.Lock()
			close(n.changed)
			n.changed = make(chan struct{})
			n.mu.Unlock()
		case <-n.ctx.Done():
			return
		}
	}
}

// LeaderChanged returns a channel that is closed at the next change of leader. Call it
// before Leader, so that no change is missed.
func (n *Node) LeaderChanged() <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.changed
}

// Leader returns the present leader, as far as this node knows.
func (n *Node) Leader() (Peer, bool) {
	_, id := n.raft.LeaderWithID()
	if n.gate.mustStopLeading() {
		return Peer{}, false
	}
	return n.config.find(string(id))
}

// Leads reports whether this node believes that it is the leader. Another node may already have become
// leader.
func (n *Node) Leads() bool { return n.raft.State() == raft.Leader && !n.gate.mustStopLeading() }

// Status is this node's own view of the cluster. It has no applied index, because raft counts an entry as
// applied before the FSM has finished applying it. Get the applied index from the FSM.
type Status struct {
	State  string // leader, follower, candidate or shutdown
	Term   uint64
	Leader Peer // empty if unknown
}

// Status returns this node's own view.
func (n *Node) Status() Status {
	leader, _ := n.Leader()
	s := Status{Term: n.raft.CurrentTerm(), Leader: leader}
	switch n.raft.State() {
	case raft.Leader:
		s.State = "leader"
		if n.gate.mustStopLeading() {
			s.State = "follower" // this node will step down once its disk responds
		}
	case raft.Follower:
		s.State = "follower"
	case raft.Candidate:
		s.State = "candidate"
	default:
		s.State = "shutdown"
	}
	return s
}

// Close stops the node. Proposals that were sent to raft end with ErrOutcomeUnknown; those
// still in the queue are not proposed. Everything that was confirmed is on disk.
func (n *Node) Close() error {
	n.once.Do(func() {
		n.snapshotBeforeStop()
		n.cancel()
		n.store.stable.close()
		n.raft.DeregisterObserver(n.observer)
		// Raft must stop first, because batchLoop may be waiting for raft to answer an entry. Shutdown also
		// closes the transport.
		err := n.raft.Shutdown().Error()
		close(n.stopped)
		n.loops.Wait()
		n.closed = errors.Join(err, n.store.bolt.Close())
	})
	return n.closed
}
