package consensus

import (
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

// Stopped is the log of a node that is not running. No node can open the log until Close is called.
type Stopped struct{ st *store }

// OpenStopped opens the files in a node's Config.Dir.
func OpenStopped(dir string) (*Stopped, error) {
	st, err := openStore(dir, openBolt, hclog.NewNullLogger())
	if err != nil {
		return nil, err
	}
	if err := st.setAside(hclog.NewNullLogger()); err != nil {
		return nil, errors.Join(err, st.bolt.Close())
	}
	return &Stopped{st}, nil
}

// Close closes the files.
func (s *Stopped) Close() error { return s.st.bolt.Close() }

// Seed adds a snapshot to an empty log. The snapshot holds the state after the entry at index.
func (s *Stopped) Seed(self Peer, index uint64, state io.Reader) error {
	_, encoder := raft.NewInmemTransport("")
	sink, err := s.st.snapshots.Create(raft.SnapshotVersionMax, index, 1, alone(self), index, encoder)
	if err != nil {
		return fmt.Errorf("writing the snapshot: %w", err)
	}
	if _, err := io.Copy(sink, state); err != nil {
		return errors.Join(fmt.Errorf("writing the snapshot: %w", err), sink.Cancel())
	}
	return sink.Close()
}

func alone(self Peer) raft.Configuration {
	return raft.Configuration{Servers: []raft.Server{{ID: raft.ServerID(self.RaftID()), Address: raft.ServerAddress(self.RaftID() + "@" + self.RaftAddr)}}}
}

// Replay restores the newest snapshot and applies all later entries. It includes entries that this node does
// not know to be committed, because the farm may have acknowledged them. It returns the index and term of
// the log's end.
func (s *Stopped) Replay(restore func(io.Reader) error, apply func(index uint64, data []byte)) (index, term uint64, _ error) {
	kept, err := s.st.snapshots.List()
	if err != nil {
		return 0, 0, fmt.Errorf("listing the snapshots: %w", err)
	}
	if len(kept) > 0 {
		_, r, err := s.st.snapshots.Open(kept[0].ID)
		if err == nil {
			err = errors.Join(restore(r), r.Close())
		}
		if err != nil {
			return 0, 0, err
		}
		index, term = kept[0].Index, kept[0].Term
	}
	last, err := s.st.log.LastIndex()
	for ; err == nil && index < last; index++ {
		var l raft.Log
		if err = s.st.bolt.Disk.GetLog(index+1, &l); err == nil && l.Type == raft.LogCommand { // not s.st.log, which reports a damaged entry as missing
			apply(l.Index, l.Data)
		}
		term = l.Term
	}
	if err != nil {
		return 0, 0, fmt.Errorf("reading entry %d of the raft log: %w", index, err)
	}
	return index, term, nil
}

// GoOnAlone makes this node the cluster's only member. It appends two entries after the index that Replay
// returned: a Raft configuration with only this node, and an entry with the given data. A crash leaves
// both entries or neither. The node commits them at its next start.
func (s *Stopped) GoOnAlone(self Peer, index, term uint64, data []byte) error {
	seen, err := s.st.bolt.GetUint64(termKey)
	if err != nil && !errors.Is(err, raftboltdb.ErrKeyNotFound) {
		return fmt.Errorf("reading the term: %w", err)
	}
	term = max(term, seen) + 1
	if err = s.st.bolt.SetUint64(termKey, term); err == nil {
		err = s.st.log.StoreLogs([]*raft.Log{
			{Index: index + 1, Term: term, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(alone(self))},
			{Index: index + 2, Term: term, Type: raft.LogCommand, Data: data},
		})
	}
	if err != nil {
		return fmt.Errorf("writing the raft log: %w", err)
	}
	return nil
}

var errFormer = errors.New("the cluster was recovered without this node")

// fromFormerMember reports whether a message comes from a former member, which was left out when the farm
// was recovered. Former members may still form a majority of the old cluster, and their leader would
// overwrite the recovered log.
func (g *gate) fromFormerMember(rpc raft.RPC) bool {
	c := g.founding.config
	m, ok := rpc.Command.(raft.WithRPCHeader)
	if !c.Recovered || !ok {
		return false
	}
	_, known := c.find(string(m.GetRPCHeader().ID))
	return !known
}
