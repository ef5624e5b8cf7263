package coordinator

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"gavel/api/secure"
	"gavel/coordinator/members"
)

// raftStream connects this node's Raft with the others over TCP, in TLS between machines.
type raftStream struct {
	net.Listener
	address    net.Addr // at which the others reach this node
	mux        *secure.Door
	caller     secure.Caller
	encryption *encryption
	peers      *members.Set
	warned     sync.Map // has the ids of the peers whose plain text is in the log
}

// advertised is an address as others dial it. A name in it is not resolved: a pod's name resolves only
// some time after its start, and then to another address than before.
type advertised string

func (advertised) Network() string  { return "tcp" }
func (a advertised) String() string { return string(a) }

// listenRaft listens for the Rafts of the other coordinators.
func listenRaft(c *Config, e *encryption, peers *members.Set) (*raftStream, error) {
	self := c.self().RaftAddress
	host, _, err := net.SplitHostPort(self)
	if err != nil || host == "" || net.ParseIP(host).IsUnspecified() {
		return nil, fmt.Errorf("others cannot reach this node at the raft_address %s: write the address of this machine, and what to listen on into raft_listen", self)
	}
	s := &raftStream{address: advertised(self), encryption: e, peers: peers}
	s.mux = e.mux(secure.Raft, s.accept)
	s.caller = secure.Caller{Protocol: secure.Raft, Certificate: e.certificate, Open: func(ctx context.Context, address string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}}
	bind := firstOf(c.RaftListen, self)
	if s.Listener, err = net.Listen("tcp", bind); err != nil {
		return nil, fmt.Errorf("listening for raft on %s: %w; is another node running on this address?", bind, err)
	}
	return s, nil
}

// Addr implements net.Listener. Raft tells it to the others.
func (s *raftStream) Addr() net.Addr { return s.address }

// Accept implements net.Listener. It never waits for what the other side says.
func (s *raftStream) Accept() (net.Conn, error) {
	conn, err := s.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return s.mux.Accepted(conn), nil
}

// Dial implements raft.StreamLayer.
func (s *raftStream) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	others := s.peers.Others()
	i := slices.IndexFunc(others, func(p members.Peer) bool { return p.RaftAddress == string(to) })
	if i < 0 {
		return nil, errors.New("no coordinator is known to have its Raft at " + string(to))
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return s.caller.Connect(ctx, string(to), secure.Only(s.encryption.cluster, others[i].ID), s.plain(others[i].Member))
}

// plain reports once that a peer speaks plain text. It is nil if the peer must speak TLS.
func (s *raftStream) plain(m members.Member) func() {
	report := s.encryption.plain(m.Name, "Raft")
	if report == nil {
		return nil
	}
	return func() {
		if _, before := s.warned.LoadOrStore(m.ID, true); !before {
			report()
		}
	}
}

// accept admits the coordinators that this node knows now.
func (s *raftStream) accept(who secure.Identity) error {
	if _, known := s.peers.Peer(who.Coordinator); !known || who.Cluster != s.encryption.cluster {
		return fmt.Errorf("%w: the key %x is none of this cluster's present coordinators", secure.ErrStranger, who.Coordinator[:4])
	}
	return nil
}
