package consensus

import (
	"errors"
	"fmt"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

// founding.go detects a lost disk by asking a fixed list of peers. A node that joins has no such list, and
// neither does a node that founds a cluster alone. Such a node uses another check: it creates its log
// once, before it creates its key. So if the key exists and the log is missing, the node knows that it has
// lost its disk, without asking any peer.

// preparedKey marks a stable store that Prepare made.
var preparedKey = []byte("GavelPrepared")

// Prepare creates a node's empty log in dir. Call it only before the node's key is created.
func Prepare(dir string) error {
	st, err := openStore(dir, openBolt, hclog.NewNullLogger())
	if err != nil {
		return err
	}
	used, err := raft.HasExistingState(st.log, st.bolt, st.snapshots)
	if err == nil && used {
		err = fmt.Errorf("%s already contains another coordinator's Raft log", dir)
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

var errUnlisted = errors.New("this node is not a Raft member of the cluster, and does not vote")

// vote forwards a vote or pre-vote request to raft.
//
// A node that joins does not vote until it is in Raft's configuration. It may have taken over the address
// of a lost node, and receive requests that are meant for that node.
//
// hashicorp/raft refuses candidates that are not voters in its own configuration. A node that was offline
// while members changed would then never vote for a new member, and a majority that needs its vote would have
// no leader. The Raft paper has no such rule. So if a known member sends the request, this method replaces
// the sender's id with a voter's id. Raft uses the id only for this check, and records the vote by address.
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
