package consensus

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"gavel/raftfsm/build"
)

// FSM is the replicated state machine. Its Apply returns []build.Outcome, one for each
// command in the entry.
type FSM interface {
	raft.FSM
	// WaitApplied returns once the entry at index has been applied here.
	WaitApplied(ctx context.Context, index uint64) error
	// Changed is closed at the next Apply or Restore.
	Changed() <-chan struct{}
}

// Forwarder sends commands to the leader. In a farm it uses gRPC. An error that wraps
// ErrNoLeader or ErrBusy means that nothing was proposed. After any other error the outcome
// is unknown.
type Forwarder interface {
	Forward(ctx context.Context, leader Peer, commands []build.Command) (outcomes []build.Outcome, index uint64, err error)
}

// Peer is a member of the cluster.
type Peer struct {
	Name     string // the addresses may change, the name must not
	RaftAddr string // host:port at which the others reach the member's Raft
	GRPCAddr string // host:port of the member's API
	ID       string // the member's Raft server id, if it differs from Name
}

// RaftID returns the member's Raft server id.
func (p Peer) RaftID() string { return cmp.Or(p.ID, p.Name) }

// Config holds the arguments of Open.
type Config struct {
	// Dir holds the Raft log and the snapshots. It belongs to one process at a time.
	Dir string
	// Name is the name of this node in Peers.
	Name string
	// Bind is the host:port to listen on for Raft. The default is the RaftAddr of
	// this node's own entry in Peers.
	Bind string
	// Peers lists the founding members of the cluster, including this node. It must be the same
	// on each of them. A node that joins later lists only itself.
	Peers []Peer
	// Find returns the current member with the given Raft id. If Find is nil, the members are always Peers.
	Find func(id string) (Peer, bool)
	// Joins says that this node joins an existing cluster. The node waits for a leader to send the log.
	Joins bool
	// Prepared makes Open refuse an empty Dir that Prepare did not create. Joins implies Prepared.
	Prepared bool
	// Recovered says that the farm was recovered after a loss of coordinators. The node then refuses messages
	// from nodes that Find does not know, even over plain-text connections, where TLS does not check the
	// sender.
	Recovered bool
	// Discard drops the log and the snapshots, because the state derived from them is wrong. The leader
	// then resends the data.
	Discard bool
	// Synced, if set, is called with the duration of each write to the log.
	Synced func(time.Duration)
	FSM    FSM
	// Forwarder is used by a follower to reach the leader.
	Forwarder Forwarder
	// Pending reports whether the applied state has a deadline in farm time. The leader sends regular
	// ticks only while Pending returns true.
	Pending func() bool
	// Due, if set, returns the farm time left until the next deadline. The leader sends hardly any ticks
	// while the deadline is far off and no commands arrive.
	Due func() time.Duration
	// Unhurried, if set, reports whether these commands can be delayed because nothing waits for them. The leader then
	// holds them back briefly, so that they share a Raft entry with later commands.
	Unhurried func([]build.Command) bool
	// Paused, if set, reports whether farm time must stand still. Ticks then add no time. unwritten is the farm time
	// that has passed since the last tick.
	Paused func(unwritten time.Duration) bool
	// Doubt, if set, returns how much of the wall-clock time may come from jumps of the leader's clock. The results become
	// DoubtMillis and RecentDoubtMillis of build.Tick.
	Doubt func() (millis, recentMillis int64)
	// Unrenewed, if set, reports whether some worker has an assignment that it has not renewed since farm time (the clock
	// for deadlines) last advanced. After an outage of all coordinators, farm time stays paused while Unrenewed returns
	// true, for up to 15 s. That gives the workers time to reconnect.
	Unrenewed func() bool
	// Tick is the interval between ticks, the Raft entries that advance farm time. It limits how late a
	// deadline is noticed, and how far farm time can lag when a command is applied.
	Tick time.Duration
	// Timing is DefaultTiming unless set.
	Timing Timing
	// Log receives Raft's own log; nil discards it.
	Log hclog.Logger
	// Stream carries Raft's connections between nodes. The default is TCP. A simulation sets it.
	Stream raft.StreamLayer
	// OpenDisk opens the file with the log and the votes. The default is
	// raftboltdb.New. A simulation sets it.
	OpenDisk func(raftboltdb.Options) (Disk, error)
}

// Disk stores the log, the term and the votes. A write is on disk when its method returns.
type Disk interface {
	raft.LogStore
	raft.StableStore
	io.Closer
}

func openBolt(o raftboltdb.Options) (Disk, error) { return raftboltdb.New(o) }

// Timing holds Raft's election timeout and leader lease.
type Timing struct {
	// Election is how long a follower waits for the leader before it starts an election. It is also how
	// long the node then waits for votes. Each wait is a random time between Election and twice Election.
	Election time.Duration
	// Lease is how long a leader continues without an answer from a majority.
	Lease time.Duration
}

// DefaultTiming suits nodes on one machine or in one building. Builds may take processor time from the
// nodes, so shorter times would cause needless elections, and each election costs a second without
// decisions.
var DefaultTiming = Timing{Election: time.Second, Lease: 750 * time.Millisecond}

func (c *Config) validate() error {
	self := false
	seen := make(map[string]bool)
	for _, p := range c.Peers {
		if p.Name == "" || seen[p.Name] {
			return fmt.Errorf("peer name %q is empty or occurs twice", p.Name)
		}
		seen[p.Name] = true
		if _, _, err := net.SplitHostPort(p.RaftAddr); err != nil { // only split the address, because the name of a lost machine may not resolve
			return fmt.Errorf("raft address of peer %s: %w", p.Name, err)
		}
		self = self || p.Name == c.Name
	}
	switch {
	case !self:
		return fmt.Errorf("node %q is missing from the list of peers, which must include the node itself", c.Name)
	case len(c.Peers) > maxPeers:
		return fmt.Errorf("%d peers, at most %d are allowed", len(c.Peers), maxPeers)
	case c.Dir == "" || c.FSM == nil || c.Forwarder == nil || c.Pending == nil:
		return errors.New("the Raft configuration needs a directory, a state machine, a Pending function and a forwarder")
	case c.Tick <= 0:
		return fmt.Errorf("the tick interval is %v, but must be positive", c.Tick)
	}
	return nil
}

// peer finds a member by name.
func (c *Config) peer(name string) (Peer, bool) {
	for _, p := range c.Peers {
		if p.Name == name {
			return p, true
		}
	}
	return Peer{}, false
}

// find returns the current member with the given Raft id.
func (c *Config) find(id string) (Peer, bool) {
	if c.Find != nil {
		return c.Find(id)
	}
	return c.peer(id)
}

// id returns this node's Raft id.
func (c *Config) id() string {
	self, _ := c.peer(c.Name)
	return cmp.Or(self.ID, c.Name)
}

// raft returns the configuration in raft's form.
func (c *Config) raft() *raft.Config {
	rc := raft.DefaultConfig()
	rc.LocalID = raft.ServerID(c.id())
	rc.Logger = c.Log
	rc.HeartbeatTimeout = c.Timing.Election
	rc.ElectionTimeout = c.Timing.Election
	rc.LeaderLeaseTimeout = c.Timing.Lease
	rc.CommitTimeout = c.Timing.Lease / commitsInLease
	rc.MaxAppendEntries = maxAppendEntries
	rc.SnapshotInterval = snapshotInterval
	rc.SnapshotThreshold = snapshotThreshold
	rc.TrailingLogs = trailingLogs
	rc.NoLegacyTelemetry = true
	return rc
}

// members returns the first Raft configuration, for a new cluster.
func (c *Config) members() raft.Configuration {
	var out raft.Configuration
	for _, p := range c.Peers {
		out.Servers = append(out.Servers, raft.Server{ID: raft.ServerID(p.Name), Address: raft.ServerAddress(p.RaftAddr)})
	}
	return out
}
