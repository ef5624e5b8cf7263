// Package members tracks the other coordinators of a running node: who they are, their membership status, and a
// connection to each. The farm state decides who is a member, and this package never does. The set changes while the
// node runs, so callers must ask for it each time and not keep a copy.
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

// Standing is a coordinator's membership status in the cluster.
type Standing uint8

// These are the membership statuses, in the order in which a coordinator passes through them.
const (
	// Outside means that the coordinator is not known to have joined, or has left.
	Outside Standing = iota
	// Candidate means that the coordinator has joined and is copying the members' data. It does not count towards
	// majorities.
	Candidate
	// Counting means that the coordinator is in the current roster, and counts towards majorities.
	Counting
	// Leaving means that the coordinator was removed, but still serves the builds that began while it was in the roster.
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
	// Conn is the connection to the coordinator. It verifies the coordinator's identity, and adds to each call a token that
	// is valid only there. It is closed when the coordinator leaves the set.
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

// NewSet returns an empty set for a node. dial must return without waiting for the connection.
func NewSet(self Member, dial func(Member) (*grpc.ClientConn, error)) *Set {
	return &Set{dial: dial, self: self, changed: make(chan struct{})}
}

// Now returns a consistent snapshot of this node and all other coordinators. The caller must not change the slice.
// Majorities are counted among the members whose standing is Counting, and this node need not be one of them.
func (s *Set) Now() (self Member, others []Peer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.self, s.others
}

// Others returns all other coordinators, whatever their membership status. The caller must not change the slice.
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

// Replace sets the members to `all`. If this node is not among them, its standing becomes Outside. A member for which
// no connection can be created is left out, and named in the error.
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
