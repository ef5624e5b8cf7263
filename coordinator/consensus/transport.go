package consensus

import (
	"fmt"
	"net"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// transport is raft's own transport with two changes. It has no separate path for
// heartbeats, and it drops redundant messages (see notifier).
//
// Raft gives NetworkTransport a handler that answers heartbeats on the connection's
// goroutine and not in the main loop (hashicorp/raft issue 695, open in v1.8.0). A
// heartbeat of a newer term then changes the term while the main loop still believes that
// this node leads. The next entry is written with a term that this node never led, and may
// be committed, so that logs differ. Without the handler, heartbeats wait in the main
// loop's queue, and the main loop steps down first. A heartbeat may then wait for a disk
// write, which takes far less than the election timeout.
//
// This struct embeds the concrete type instead of the interface, because raft finds pre-vote and Close
// by type assertion and would silently work without them.
type transport struct {
	*raft.NetworkTransport
	notifier *notifier
}

func newsOnly(n *raft.NetworkTransport) transport {
	return transport{n, &notifier{last: map[raft.ServerID]acceptedMessage{}}}
}

// SetHeartbeatHandler ignores the handler, so that heartbeats go through raft's main loop like all other messages. The
// comment of the type transport explains why handling them separately is unsafe.
func (transport) SetHeartbeatHandler(func(raft.RPC)) {}

// addressBook finds the addresses of members. The Raft log contains old addresses, which may now
// belong to other nodes.
type addressBook struct{ config *Config }

// ServerAddr implements raft.ServerAddressProvider. It never returns an error, because raft would then
// fall back to the old address in the Raft log.
func (b addressBook) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	if p, ok := b.config.find(string(id)); ok {
		return raft.ServerAddress(p.RaftAddr), nil
	}
	return raft.ServerAddress("the unknown address of " + id), nil
}

func newTransport(c *Config, log hclog.Logger) (transport, error) {
	config := &raft.NetworkTransportConfig{
		ServerAddressProvider: addressBook{c}, Logger: log, MaxPool: transportPool, Timeout: transportTimeout,
		// Send only one message at a time to a follower. With more, raft v1.7.3 can deadlock: if a
		// follower returns an error while the queue of answers is full, nobody empties the queue.
		// That follower then gets no more entries, and the node cannot stop. The limit costs
		// nothing, because a node proposes one entry at a time.
		MaxRPCsInFlight: 1,
	}
	if config.Stream = c.Stream; config.Stream != nil {
		return newsOnly(raft.NewNetworkTransportWithConfig(config)), nil
	}
	self, _ := c.peer(c.Name)
	bind := c.Bind
	if bind == "" {
		bind = self.RaftAddr
	}
	advertise, err := net.ResolveTCPAddr("tcp", self.RaftAddr)
	if err != nil {
		return transport{}, fmt.Errorf("resolving %s: %w", self.RaftAddr, err)
	}
	t, err := raft.NewTCPTransportWithConfig(bind, advertise, config)
	if err != nil {
		return transport{}, fmt.Errorf("listening for raft on %s: %w; is another node running on this address?", bind, err)
	}
	return newsOnly(t), nil
}
