package coordinator

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"gavel/api/farmtls"
	"gavel/coordinator/members"
)

// raftStream connects this node's Raft with the others over TLS.
type raftStream struct {
	net.Listener
	address    net.Addr // the address at which the others reach this node
	mux        *farmtls.Door
	encryption *encryption
	peers      *members.Set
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
	s.mux = e.mux(farmtls.Raft, s.accept)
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
	return farmtls.DialRaft(ctx, string(to), s.encryption.certificate, farmtls.Only(s.encryption.cluster, others[i].ID))
}

// accept returns an error unless the TLS caller is a coordinator of this cluster that this node currently knows.
func (s *raftStream) accept(who farmtls.Identity) error {
	if _, known := s.peers.Peer(who.Coordinator); !known || who.Cluster != s.encryption.cluster {
		return fmt.Errorf("%w: the key %x does not belong to a current coordinator of this cluster", farmtls.ErrStranger, who.Coordinator[:4])
	}
	return nil
}
