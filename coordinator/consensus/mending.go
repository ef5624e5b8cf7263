package consensus

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"

	"gavel/internal/durable"
	"gavel/internal/retry"
)

// A node drops what is damaged in its log, and the leader sends it again. But leaders have counted the
// dropped entries for their majorities. So the node first notes how far its log reached: it owes the
// cluster a log of that length. It never votes for a candidate with less, and it does not stand for
// election before it has as much again. Its term and its vote stay. See Alagappan et al., "Protocol-Aware
// Recovery for Consensus-Based Storage", FAST 2018.

// owedKey is the key in the stable store of the furthest position that the log had before entries were dropped.
var owedKey = []byte("GavelOwed")

// termKey is raft's own key of the present term.
var termKey = []byte("CurrentTerm")

// before reports whether a log that ends at p is older than one that ends at q (Raft, section 5.4.1).
func (p position) before(q position) bool {
	return p.term < q.term || p.term == q.term && p.index < q.index
}

func (p position) orLater(q position) position {
	if p.before(q) {
		return q
	}
	return p
}

// survey is what a reading of the whole log has found.
type survey struct {
	first, last uint64
	covered     uint64   // by the newest snapshot
	end         position // of the log or the snapshot; no earlier than the true one if the last entry is damaged
	old, fresh  uint64   // the last damaged entry that the snapshot covers and the first that it does not; 0 if none
	why         error    // of one of them
	others      int      // voters beside this node in the newest configuration that is readable; -1 without one
}

// readLog reads the entries from an index on. Those that raft deletes meanwhile are no damage.
func (s *store) readLog(from uint64, self string) (v survey, err error) {
	log := s.bolt.Disk
	kept, err := s.snapshots.List()
	if err != nil {
		return v, fmt.Errorf("listing the snapshots: %w", err)
	}
	if v.others = -1; len(kept) > 0 {
		v.covered, v.end, v.others = kept[0].Index, position{kept[0].Term, kept[0].Index}, otherVoters(kept[0].Configuration, self)
	}
	if v.first, v.last, err = bounds(log); err != nil {
		return v, err
	}
	if from == 0 && v.first > v.covered+1 {
		v.fresh, v.why = v.first, fmt.Errorf("%w %d: it is missing", errEntry, v.covered+1)
	}
	for i := max(min(from, v.last), v.first, 1); i <= v.last; i++ {
		var l raft.Log
		err := log.GetLog(i, &l)
		switch {
		case err == nil:
			v.end = v.end.orLater(position{l.Term, i})
			if l.Type == raft.LogConfiguration && i > v.covered {
				v.others = otherVoters(raft.DecodeConfiguration(l.Data), self)
			}
			continue
		case errors.Is(err, raft.ErrLogNotFound):
			if i <= v.covered { // a snapshot from the leader leaves a gap
				continue
			}
			err = fmt.Errorf("%w %d: it is missing", errEntry, i)
		case !errors.Is(err, errEntry):
			return v, fmt.Errorf("reading the raft log: %w", err)
		}
		if v.why = err; i <= v.covered {
			v.old = i
			continue
		}
		if v.fresh == 0 {
			v.fresh = i
		}
		if i == v.last {
			term, err := log.GetUint64(termKey)
			if err != nil {
				return v, fmt.Errorf("reading the term: %w", err)
			}
			v.end = position{term, i}
		} else if i-v.fresh > maxDamagedRun { // the last index itself may be damaged
			i = v.last - 1
		}
	}
	return v, nil
}

func bounds(log raft.LogStore) (first, last uint64, err error) {
	if first, err = log.FirstIndex(); err == nil {
		last, err = log.LastIndex()
	}
	if err != nil {
		err = fmt.Errorf("reading the raft log: %w", err)
	}
	return first, last, err
}

// mend checks the log and the snapshots before raft reads them, and drops what is damaged. A node that
// has no other voter to get it from changes nothing and fails. A crash at any step leaves damage that the
// next start finds again.
func (s *store) mend(c *Config) error {
	if raw, _ := s.bolt.Get(owedKey); len(raw) > 0 { // a missing key is an error
		if _, err := fmt.Sscan(string(raw), &s.owed.term, &s.owed.index); err != nil {
			return fmt.Errorf("reading how far the raft log once reached: %w", err)
		}
	}
	lost := setAside(c.Dir, s.files, s.bolt, c.Log)
	if lost != nil && !errors.Is(lost, errDamaged) {
		return lost
	}
	v, err := s.readLog(0, c.id())
	if err != nil {
		return err
	}
	alone := v.others == 0 || v.others < 0 && len(c.Peers) == 1 && !c.Joins
	switch {
	case lost != nil && alone:
		return lost
	case v.fresh > 0 && alone:
		return fmt.Errorf("%s has a %w. No other coordinator has a copy, so restore the farm from a backup", s.path, v.why)
	case lost != nil:
		c.Log.Error("the snapshots are damaged; the leader sends the state again")
		return s.drop(c, v, true)
	case c.Discard:
		return s.drop(c, v, true)
	case v.why != nil:
		c.Log.Error("the log is damaged; a snapshot or the leader replaces what is dropped", "why", v.why)
		return s.drop(c, v, false)
	}
	return nil
}

// drop deletes the damaged entries, or all entries and snapshots. Copies stay in damaged/.
func (s *store) drop(c *Config, v survey, all bool) error {
	if !c.Discard {
		s.damaged.Add(1)
	}
	place := filepath.Join(c.Dir, "damaged")
	if err := os.MkdirAll(place, 0o700); err != nil {
		return fmt.Errorf("setting the damaged log aside: %w", err)
	}
	if err := copyFile(s.path, filepath.Join(place, "raft.db")); err != nil {
		return fmt.Errorf("setting the damaged log aside: %w", err)
	}
	s.owed = s.owed.orLater(v.end)
	if err := s.bolt.Set(owedKey, fmt.Append(nil, s.owed.term, s.owed.index)); err != nil {
		return fmt.Errorf("noting how far the raft log reached: %w", err)
	}
	if all {
		v.fresh, v.old = v.first, 0
	}
	var err error
	if v.fresh > 0 {
		err = s.bolt.DeleteRange(v.fresh, ^uint64(0))
	}
	if v.old > 0 && err == nil {
		err = s.bolt.DeleteRange(0, v.old)
	}
	if all && err == nil {
		err = replaceDir(filepath.Join(c.Dir, "snapshots"), filepath.Join(place, "snapshots"))
	}
	if err != nil {
		return fmt.Errorf("dropping what is damaged of the raft log: %w", err)
	}
	return nil
}

func copyFile(from, to string) error {
	f, err := os.Open(from)
	if err != nil {
		return err
	}
	defer f.Close()
	return durable.File{Mode: 0o600}.Stream(to, func(w io.Writer) error {
		_, err := io.Copy(w, f)
		return err
	})
}

// replaceDir moves a directory to another place, and leaves an empty one.
func replaceDir(dir, aside string) error {
	if err := os.RemoveAll(aside); err != nil {
		return err
	}
	return errors.Join(os.Rename(dir, aside), os.Mkdir(dir, 0o755), durable.SyncDir(filepath.Dir(dir)))
}

// owes reports whether the log is shorter than it once was.
func (s *store) owes() bool {
	if s.owed == (position{}) {
		return false
	}
	v, err := s.readLog(^uint64(0), "")
	return err != nil || v.fresh > 0 || v.end.before(s.owed)
}

// repay lets raft stand for elections again when the log is as long as it was. Until then its timeouts
// never end. To hold back its requests would not do: in an old part of the log it may be the only voter.
func (n *Node) repay(ctx context.Context) {
	for n.store.owes() {
		if !retry.Pause(ctx, repayEvery) {
			return
		}
	}
	rc := n.raft.ReloadableConfig()
	rc.HeartbeatTimeout, rc.ElectionTimeout = n.config.Timing.Election, n.config.Timing.Election
	if err := n.raft.ReloadConfig(rc); err != nil {
		n.failed <- fmt.Errorf("taking part in elections again: %w", err)
		return
	}
	n.gate.owing.Store(false)
	n.config.Log.Info("the log is whole again")
}

var errOwed = errors.New("this node has dropped damaged entries, and votes only for a log that reaches as far as its own did")

// voteOwing answers a request for a vote if raft cannot judge it, and reports whether it did. While its
// timeouts never end, raft keeps its last leader for ever, and would refuse all others for that reason.
func (g *gate) voteOwing(rpc raft.RPC) bool {
	leaderless := g.owing.Load() && time.Since(g.raft.LastContact()) > g.founding.config.Timing.Election
	var theirs position
	switch m := rpc.Command.(type) {
	case *raft.RequestVoteRequest:
		theirs = position{m.LastLogTerm, m.LastLogIndex}
		m.LeadershipTransfer = m.LeadershipTransfer || leaderless
	case *raft.RequestPreVoteRequest:
		theirs = position{m.LastLogTerm, m.LastLogIndex}
		if leaderless && !theirs.before(g.store.owed) {
			term := g.raft.CurrentTerm()
			rpc.Respond(&raft.RequestPreVoteResponse{RPCHeader: header(), Term: max(term, m.Term), Granted: m.Term >= term}, nil)
			return true
		}
	}
	if theirs.before(g.store.owed) {
		rpc.Respond(nil, errOwed)
		return true
	}
	return false
}

// scrub reads the log and the newest snapshot now and then, and when raft has met a damaged entry. The
// state in memory is still right, so a new snapshot replaces what is damaged.
func (n *Node) scrub(ctx context.Context) {
	for retry.PauseOr(ctx, scrubEvery, n.store.bolt.rotten) {
		if why := n.store.damage(); why != nil && ctx.Err() == nil {
			n.store.damaged.Add(1)
			n.config.Log.Error("the disk has damaged data; a new snapshot replaces it", "why", why)
			n.snapshot(ctx)
		}
		retry.Pause(ctx, n.config.Timing.Election) // raft meets the same entry again and again
	}
}

// damage returns why a start would not get the state from the newest snapshot and the log, or nil.
func (s *store) damage() error {
	kept, err := s.snapshots.List()
	var covered uint64
	if err == nil && len(kept) > 0 {
		covered = kept[0].Index
		var r io.ReadCloser
		if _, r, err = s.snapshots.Open(kept[0].ID); err == nil { // Open checks every byte
			err = r.Close()
		}
	}
	var v survey
	if err == nil {
		v, err = s.readLog(covered+1, "")
	}
	if now, _ := s.snapshots.List(); len(now) > 0 && now[0].Index != covered {
		return nil // raft has taken a snapshot meanwhile, and deleted what it covers
	}
	if _, last, _ := bounds(s.bolt); err == nil && v.fresh > 0 && v.fresh <= last { // a new leader may have cut the log
		return v.why
	}
	return err
}

// Damages counts how often this node has found its log or its snapshots damaged since Open.
func (n *Node) Damages() uint64 { return n.store.damaged.Load() }
