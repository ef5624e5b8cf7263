package coordinator

import (
	"context"
	"net"
	"slices"
	"sync"

	"google.golang.org/grpc/credentials"

	"gavel/coordinator/consensus"
	"gavel/coordinator/selfcheck"
	"gavel/internal/node/monitoring"
)

// syncBounds are the histogram bounds for disk syncs, in seconds. A sync as slow as the highest bounds
// can cost the node its Raft leadership.
var syncBounds = []float64{0.001, 0.005, 0.025, 0.1, 0.25, 0.5, 1, 2, 5}

// openVitals creates the monitor that checks the health of this node and its peers.
func (n *node) openVitals(raft *consensus.Node) {
	n.vitals.Store(selfcheck.New(selfcheck.Config{
		Members: n.links.Set, Raft: raft, Hashes: &n.hashes, Mismatches: &n.found.mismatches,
		Dirs: []string{n.config.Dir, n.stores.dir}, Store: n.stores.Trouble, Started: n.catchUp.reached.Load,
		Damaged: n.damaged, Fence: n.callers.cut, Log: n.log,
		Admit: func(ctx context.Context) error {
			_, err := n.service.Coordinator(ctx)
			return err
		},
	}))
	n.catchUp.fenced = n.vitals.Load().Fenced
	if r := n.metrics.registry; r != nil {
		n.vitals.Load().Measure(r)
		r.Total("gavel_damaged_blobs_total", "Blobs and other files that this coordinator has found damaged.", nil, func(set monitoring.Set) {
			set(float64(n.found.damaged.Load() + raft.Damages()))
		})
		r.Gauge("gavel_damage_unmended", "1 while this coordinator has damage that is not repaired, otherwise 0.", nil, func(set monitoring.Set) {
			set(float64(min(1, len(n.damages()))))
		})
	}
}

// watchVitals runs the health monitor. If the monitor finds that this node's
// state is wrong, the node restarts.
func (n *node) watchVitals(ctx context.Context) {
	if err := n.vitals.Load().Run(ctx); err != nil {
		select {
		case n.failed <- err:
		case <-ctx.Done():
		}
	}
}

// faults describes the node's current faults, and reports whether its state differs from its peers' state. It is used
// as service.Config.Faults.
func (n *node) faults() (all []string, differs bool) {
	all, differs = n.vitals.Load().Faults()
	return slices.Concat(all, n.damages(), n.evidence.Faults()), differs
}

// callerConns tracks the open gRPC connections, so that the node can close them all when it starts
// refusing clients. Closing is the only way to release a client whose call waits for a hung disk, because
// such a call cannot be cancelled. The node's peers are disconnected too, but reconnect at once.
type callerConns struct {
	credentials.TransportCredentials
	open sync.Map // the keys are *caller
}

// caller is one open gRPC connection.
type caller struct {
	net.Conn
	raw net.Conn // the connection below TLS; closing it never blocks
	of  *callerConns
}

// ServerHandshake implements credentials.TransportCredentials.
func (c *callerConns) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	conn, info, err := c.TransportCredentials.ServerHandshake(raw)
	if err != nil {
		return conn, info, err
	}
	kept := &caller{conn, raw, c}
	c.open.Store(kept, nil)
	return kept, info, nil
}

func (c *caller) Close() error {
	c.of.open.Delete(c)
	return c.Conn.Close()
}

func (c *callerConns) cut() {
	for conn := range c.open.Range {
		_ = conn.(*caller).raw.Close() // the connection may already be broken
	}
}
