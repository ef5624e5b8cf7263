// Package members knows the other coordinators of a running node: who they are, where they stand,
// and a connection to each. It never decides who is a member; the farm state does. The set changes
// while the node runs, so users ask for it each time and keep no copy.
package members

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"google.golang.org/grpc"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
)

// Standing is how far a coordinator belongs to the cluster.
type Standing uint8

// The standings, in the order in which a coordinator has them.
const (
	// Outside is a coordinator that is not known to have joined, or that has left.
	Outside Standing = iota
	// Candidate has joined and copies what the others have. It counts for no majority.
	Candidate
	// Counting is in the present roster.
	Counting
	// Leaving was removed, and still serves the builds that began under its roster.
	Leaving
)

// Member is a coordinator.
type Member struct {
	ID          build.ID
	Name        string // a new member may have the name of one that leaves
	Address     string // HOST:PORT of its gRPC
	RaftID      string
	RaftAddress string
	Standing    Standing
}

// Peer is another coordinator with the connection to it.
type Peer struct {
	Member
	// Conn checks that this coordinator is at the other end, and gives each call a token for it
	// alone. It is closed when the coordinator leaves the set.
	Conn *grpc.ClientConn
	Node gavelv1.NodeClient
}

// Set is the coordinators that one node knows now. It is safe for concurrent use.
type Set struct {
	dial func(Member) (*grpc.ClientConn, error)

	mu      sync.Mutex // guards what follows
	self    Member
	others  []Peer // replaced, never changed
	changed chan struct{}
}

// NewSet returns the set of a node that knows nobody yet. dial must not wait for the other side.
func NewSet(self Member, dial func(Member) (*grpc.ClientConn, error)) *Set {
	return &Set{dial: dial, self: self, changed: make(chan struct{})}
}

// Now returns this node and all others as they stand at one moment. The caller must not change
// the slice. A majority is one of those that are Counting, which this node need not be.
func (s *Set) Now() (self Member, others []Peer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.self, s.others
}

// Others returns the other coordinators of every standing. The caller must not change the slice.
func (s *Set) Others() []Peer {
	_, others := s.Now()
	return others
}

// Peer finds another coordinator.
func (s *Set) Peer(id build.ID) (Peer, bool) {
	for _, p := range s.Others() {
		if p.ID == id {
			return p, true
		}
	}
	return Peer{}, false
}

// Changed returns a channel that is closed at the next change. Call it before Now, so that no
// change is missed.
func (s *Set) Changed() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.changed
}

// Replace makes all the members. This node is Outside if it is not among them. A member to which
// no connection can be prepared is left out, and named in the error.
func (s *Set) Replace(all []Member) error {
	gone, err := s.replace(all)
	for _, p := range gone {
		err = errors.Join(err, p.Conn.Close())
	}
	return err
}

func (s *Set) replace(all []Member) (gone []Peer, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	self := s.self
	self.Standing = Outside
	gone = slices.Clone(s.others)
	var others []Peer
	for _, m := range all {
		if m.ID == self.ID {
			self = m
		} else if i := slices.IndexFunc(gone, func(p Peer) bool { return p.ID == m.ID && p.Address == m.Address }); i >= 0 {
			others = append(others, Peer{m, gone[i].Conn, gone[i].Node})
			gone = slices.Delete(gone, i, i+1)
		} else if conn, failed := s.dial(m); failed == nil {
			others = append(others, Peer{m, conn, gavelv1.NewNodeClient(conn)})
		} else {
			err = errors.Join(err, fmt.Errorf("connecting to coordinator %s: %w", m.Name, failed))
		}
	}
	if self != s.self || !slices.Equal(others, s.others) {
		s.self, s.others = self, others
		close(s.changed)
		s.changed = make(chan struct{})
	}
	return gone, err
}

// Close closes all connections.
func (s *Set) Close() error { return s.Replace(nil) }
