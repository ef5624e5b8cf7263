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

// raftStream connects this node's Raft with the others over TCP. Connections between machines use TLS.
type raftStream struct {
	net.Listener
	address    net.Addr // the address at which the others reach this node
	mux        *secure.Door
	caller     secure.Caller
	encryption *encryption
	peers      *members.Set
	warned     sync.Map // ids of the peers whose use of plain text was already logged
}

// advertised is an address in the form that other nodes dial. Its host name stays unresolved, because
// a pod's name starts to resolve only some time after the pod starts, and its address changes with
// each restart.
type advertised string

func (advertised) Network() string  { return "tcp" }
func (a advertised) String() string { return string(a) }

// listenRaft listens for Raft connections from the other coordinators.
func listenRaft(c *Config, e *encryption, peers *members.Set) (*raftStream, error) {
	self := c.self().RaftAddress
	host, _, err := net.SplitHostPort(self)
	if err != nil || host == "" || net.ParseIP(host).IsUnspecified() {
		return nil, fmt.Errorf("others cannot reach this node at the raft_address %s: set raft_address to this machine's address, and raft_listen to the address to listen on", self)
	}
	s := &raftStream{address: advertised(self), encryption: e, peers: peers}
	s.mux = e.mux(secure.Raft, s.accept)
	// Raft in plain text proves no identity. Coordinators use it only for loopback addresses.
	s.mux.OnlyTLS = c.Secure && !slices.ContainsFunc(c.Peers, func(p Peer) bool { return secure.Loopback(p.RaftAddress) })
	s.caller = secure.Caller{Protocol: secure.Raft, Certificate: e.certificate, Open: func(ctx context.Context, address string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}}
	bind := firstOf(c.RaftListen, self)
	if s.Listener, err = net.Listen("tcp", bind); err != nil {
		return nil, fmt.Errorf("listening for raft on %s: %w; is another node running on this address?", bind, err)
	}
	return s, nil
}

// Addr implements net.Listener. Raft advertises this address to the other nodes.
func (s *raftStream) Addr() net.Addr { return s.address }

// Accept implements net.Listener. It never waits for data from the other side.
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
		return nil, errors.New("no known coordinator has the Raft address " + string(to))
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return s.caller.Connect(ctx, string(to), secure.Only(s.encryption.cluster, others[i].ID), s.plainTextWarner(others[i].Member))
}

// plainTextWarner returns a function that logs, once per peer, that the connection to the peer is not encrypted. It returns nil
// if the peer must use TLS.
func (s *raftStream) plainTextWarner(m members.Member) func() {
	report := s.encryption.plainTextWarner(m.Name, "Raft")
	if report == nil {
		return nil
	}
	return func() {
		if _, before := s.warned.LoadOrStore(m.ID, true); !before {
			report()
		}
	}
}

// accept returns an error unless the TLS caller is a coordinator of this cluster that this node currently knows.
func (s *raftStream) accept(who secure.Identity) error {
	if _, known := s.peers.Peer(who.Coordinator); !known || who.Cluster != s.encryption.cluster {
		return fmt.Errorf("%w: the key %x does not belong to a current coordinator of this cluster", secure.ErrStranger, who.Coordinator[:4])
	}
	return nil
}
