package members

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"gavel/internal/farmdir"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// Chain is the longest sequence of rosters (lists of coordinators) that a node has seen. It may be ahead of the node's
// farm state, because a node that was offline must know the current leader before it accepts that leader's log. It is
// safe for concurrent use.
type Chain struct {
	path     string
	cluster  build.ID
	founders []build.Coordinator

	mu      sync.Mutex
	rosters build.Rosters // guarded by mu; replaced, never changed
	unsaved bool          // the file lacks some of them; guarded by mu
}

const chainName = "rosters.bin"

// WriteChain replaces the rosters in the directory of a stopped node. This is the only way for a node to get the roster
// of a recovery, because Extend and Take refuse it.
func WriteChain(dir string, rosters build.Rosters) error {
	return farmdir.WriteFile(filepath.Join(dir, chainName), wire.Encode(&rosters), 0o644)
}

// OpenChain reads the rosters in a node's directory, if there are any.
func OpenChain(dir string, g *raftfsm.Genesis) (*Chain, error) {
	c := &Chain{path: filepath.Join(dir, chainName), cluster: g.Digest(), founders: g.Coordinators}
	raw, err := os.ReadFile(c.path)
	if errors.Is(err, fs.ErrNotExist) {
		return c, nil
	}
	if err == nil {
		err = wire.Decode(raw, &c.rosters)
	}
	if err == nil {
		err = c.rosters.CheckAccepting(0, c.cluster, c.founders, c.rosters.RecoveryID(c.cluster))
	}
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w. Replace it with a copy from another coordinator", c.path, err)
	}
	return c, nil
}

// Rosters returns the chain. The caller must not change it.
func (c *Chain) Rosters() build.Rosters {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.rosters
}

// Encode returns the chain in the encoding that Take accepts.
func (c *Chain) Encode() []byte {
	rosters := c.Rosters()
	return wire.Encode(&rosters)
}

// Take decodes a chain and passes it to Extend. It returns only errors in that chain. If the file cannot be written,
// the next call of Extend reports that.
func (c *Chain) Take(raw []byte) error {
	var rosters build.Rosters
	if err := wire.Decode(raw, &rosters); err != nil {
		return fmt.Errorf("reading rosters: %w", err)
	}
	if err := c.Extend(rosters); !errors.Is(err, errUnsaved) {
		return err
	}
	return nil
}

// Extend appends and saves those rosters of another chain that are newer than this chain's last roster. They must be
// valid successors of that roster, so removed members cannot offer a different history.
func (c *Chain) Extend(other build.Rosters) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(other) > len(c.rosters) {
		longer := slices.Concat(c.rosters, other[len(c.rosters):])
		if err := longer.CheckAfter(len(c.rosters), c.cluster, c.founders); err != nil {
			return err
		}
		c.rosters, c.unsaved = longer, true // also if the disk is full
	}
	if !c.unsaved {
		return nil
	}
	if err := farmdir.WriteFile(c.path, wire.Encode(&c.rosters), 0o644); err != nil {
		return fmt.Errorf("%w: %w", errUnsaved, err)
	}
	c.unsaved = false
	return nil
}

// errUnsaved is wrapped if the file could not be written. Each later Extend tries again.
var errUnsaved = errors.New("storing the rosters")

// Names reports whether a coordinator is in the genesis or in any roster.
func (c *Chain) Names(id build.ID) bool {
	return c.Rosters().Names(id, c.founders)
}
