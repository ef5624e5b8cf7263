package coordinator

import (
	"context"
	"net"
	"slices"
	"sync"

	"google.golang.org/grpc/credentials"

	"gavel/coordinator/consensus"
	"gavel/coordinator/internal/vitals"
	"gavel/internal/watch"
)

// syncBounds are in seconds. The last ones are where a disk costs the lead.
var syncBounds = []float64{0.001, 0.005, 0.025, 0.1, 0.25, 0.5, 1, 2, 5}

// openVitals prepares the watch over this node and its peers.
func (n *node) openVitals(raft *consensus.Node) {
	n.vitals.Store(vitals.New(vitals.Config{
		Members: n.links.Set, Raft: raft, Hashes: &n.hashes, Mismatches: &n.found.mismatches,
		Dirs: []string{n.config.Dir, n.stores.dir}, Store: n.stores.Trouble, Started: n.catchUp.reached.Load,
		Fence: n.callers.cut, Log: n.log,
		Admit: func(ctx context.Context) error {
			_, err := n.service.Coordinator(ctx)
			return err
		},
	}))
	n.catchUp.fenced = n.vitals.Load().Fenced
	if r := n.metrics.registry; r != nil {
		n.vitals.Load().Measure(r)
		r.Total("gavel_damaged_blobs_total", "Blobs, tiles of the log and parts of Raft's log that this coordinator has found damaged.", nil, func(set watch.Set) {
			set(float64(n.found.damaged.Load() + raft.Damages()))
		})
	}
}

// watchVitals runs that watch. If it finds this node's state wrong, the node stops and starts again.
func (n *node) watchVitals(ctx context.Context) {
	if err := n.vitals.Load().Run(ctx); err != nil {
		select {
		case n.failed <- err:
		case <-ctx.Done():
		}
	}
}

// faults implements service.Config.Faults.
func (n *node) faults() (all []string, differs bool) {
	all, differs = n.vitals.Load().Faults()
	return slices.Concat(all, n.scrubber.faults(), n.evidence.Faults()), differs
}

// callers has the open connections of gRPC. A node that turns clients away closes them, because a call
// that waits for a hung disk cannot be cancelled. Its peers connect again at once.
type callers struct {
	credentials.TransportCredentials
	open sync.Map // of *caller
}

// caller is one of these connections.
type caller struct {
	net.Conn
	raw net.Conn // below TLS, so that closing it never waits
	of  *callers
}

// ServerHandshake implements credentials.TransportCredentials.
func (c *callers) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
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

func (c *callers) cut() {
	for conn := range c.open.Range {
		_ = conn.(*caller).raw.Close() // it may have broken before
	}
}
