package consensus

import (
	"errors"
	"fmt"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

// The stages of founding.go need a fixed list of peers. A node that joins has none, and neither has
// one that founds a cluster alone. Their log is therefore made once, before their key. A key whose
// log is missing has lost its disk, and no peer needs to be asked.

// preparedKey marks a stable store that Prepare made.
var preparedKey = []byte("GavelPrepared")

// Prepare makes the empty log of a node in dir. Call it only before the node's key is made.
func Prepare(dir string) error {
	st, err := openStore(dir, openBolt, hclog.NewNullLogger())
	if err != nil {
		return err
	}
	used, err := raft.HasExistingState(st.log, st.bolt, st.snapshots)
	if err == nil && used {
		err = fmt.Errorf("%s has the log of another coordinator", dir)
	}
	if err == nil {
		err = st.bolt.SetUint64(preparedKey, 1)
	}
	return errors.Join(err, st.bolt.Close())
}

// checkPrepared returns ErrForgotten unless Prepare made the store.
func checkPrepared(st *store) error {
	mark, err := st.bolt.GetUint64(preparedKey)
	if err != nil && !errors.Is(err, raftboltdb.ErrKeyNotFound) {
		return fmt.Errorf("reading the raft log: %w", err)
	}
	if mark == 0 {
		return ErrForgotten
	}
	return nil
}

var errUnlisted = errors.New("this node has no seat in the cluster, and does not vote")

// vote passes on a request for a vote or a pre-vote.
//
// A new node may have the address of a lost one, so it votes for nobody before it is in Raft's configuration.
//
// hashicorp/raft refuses candidates that are no voters in its own configuration. A node that was away
// while members changed would never vote for a new one, and a majority that needs it would stay
// without a leader. The Raft paper has no such rule. So a known member's request gets the id of a
// voter. Raft uses the id for this check alone, and records the vote by the address.
func (g *gate) vote(rpc raft.RPC, h *raft.RPCHeader) {
	select {
	case <-g.running:
	case <-g.closed:
		return
	}
	if g.voteOwing(rpc) {
		return
	}
	c, servers := g.founding.config, serversOf(g.raft)
	if _, listed := serverOf(servers, c.id()); c.Joins && !listed && !g.owing.Load() {
		rpc.Respond(nil, errUnlisted)
		return
	}
	asking, _ := serverOf(servers, string(h.ID))
	if _, known := c.find(string(h.ID)); known && !asking.Votes {
		for _, s := range servers {
			if s.Votes {
				h.ID = []byte(s.ID)
			}
		}
	}
	g.pass(rpc)
}
