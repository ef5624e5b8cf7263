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
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"gavel/internal/base/durable"
	"gavel/internal/base/machinefault"
	"gavel/internal/base/retry"
)

// A node drops the damaged part of its log, and the leader resends that part. But leaders have already
// counted the dropped entries toward their majorities. So the node first records how far its log reached,
// and it "owes" the cluster a log of that length. The node never votes for a candidate with a shorter
// log, and does not stand for election until its own log is that long again. It keeps its term and its
// vote. See Alagappan et al., "Protocol-Aware Recovery for Consensus-Based Storage", FAST 2018.

// owedKey is a key in raft's stable store. Its value is the furthest position that the Raft log had reached before this
// node dropped damaged entries.
var owedKey = []byte("GavelOwed")

// termKey is raft's own key for the current term.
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

// survey is the result of checking the log for damage; see readLog.
type survey struct {
	first, last uint64
	covered     uint64   // the last index that the newest snapshot covers
	end         position // the end of the log or the snapshot; an upper bound if the last entry is damaged
	old, fresh  uint64   // the last damaged entry that the snapshot covers, and the first damaged entry after the snapshot; 0 if none
	why         error    // the error of one of those entries
	others      int      // other voters in the newest readable configuration; -1 if there is no such configuration
}

// readLog reads the entries starting at the given index. Entries that raft
// deletes meanwhile do not count as damaged.
func (s *store) readLog(from uint64, self string) (v survey, err error) {
	log := s.bolt.Disk
	kept, err := s.snapshots.List()
	if err != nil {
		return v, fmt.Errorf("listing the snapshots: %w", err)
	}
	v.others = -1
	if len(kept) > 0 {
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
			if i <= v.covered { // not damage: installing a snapshot from the leader leaves a gap in the log
				continue
			}
			err = fmt.Errorf("%w %d: it is missing", errEntry, i)
		case !errors.Is(err, errEntry):
			return v, fmt.Errorf("reading the raft log: %w", err)
		}
		v.why = err
		if i <= v.covered {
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

// repair checks the log and the snapshots before raft reads them, and drops the damaged parts. If no other
// voter can resend those parts, repair changes nothing and fails. After a crash at any step, the next
// start finds the damage again.
func (s *store) repair(c *Config) error {
	if raw, _ := s.bolt.Get(owedKey); len(raw) > 0 { // Get returns an error for a missing key, so ignore it
		if _, err := fmt.Sscan(string(raw), &s.owed.term, &s.owed.index); err != nil {
			return fmt.Errorf("reading the raft log's former last index: %w", err)
		}
	}
	lost := s.setAside(c.Log)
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
		return fmt.Errorf("%s has a %w. No other coordinator has a copy, so restore the farm from a backup with `gavel restore`", s.path, v.why)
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
		return fmt.Errorf("saving the raft log's last index: %w", err)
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
		return fmt.Errorf("dropping the damaged part of the raft log: %w", err)
	}
	return nil
}

// ReplaceLog replaces a damaged or missing raft.db with an empty one. That file also held the node's term and vote. So
// the caller must ask all other voters for their terms after the loss, and pass the highest as `term`. This node cannot
// have voted in a later term than that.
//
// The node continues in the following term, which deposes the current leader. It then waits until it has received an
// entry of that term. Only a leader that was elected without this node can send such an entry, and that leader has all
// committed entries. The other voters must therefore be able to form a majority by themselves.
func ReplaceLog(dir string, term uint64) error {
	path, fresh, place := filepath.Join(dir, "raft.db"), filepath.Join(dir, "raft.db.new"), filepath.Join(dir, "damaged")
	err := errors.Join(os.RemoveAll(fresh), os.MkdirAll(place, 0o700))
	var log Disk
	if err == nil {
		log, err = openBolt(raftboltdb.Options{Path: fresh})
	}
	if err == nil {
		err = errors.Join(log.SetUint64(termKey, term+1), log.Set(owedKey, fmt.Append(nil, term+1, 0)), log.Close())
	}
	if err == nil {
		_ = os.Rename(path, filepath.Join(place, "raft.db")) // it may be gone
		err = errors.Join(os.Rename(fresh, path), durable.SyncDir(dir))
	}
	if err != nil {
		return fmt.Errorf("replacing the raft log %s: %w", path, err)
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

// replaceDir renames dir to aside, and creates an empty dir in its place.
func replaceDir(dir, aside string) error {
	if err := os.RemoveAll(aside); err != nil {
		return err
	}
	return errors.Join(os.Rename(dir, aside), os.Mkdir(dir, 0o755), durable.SyncDir(filepath.Dir(dir)))
}

// lacksDroppedEntries reports whether the node is still missing entries that it dropped as damaged, that is, whether its
// log is still shorter than before.
func (s *store) lacksDroppedEntries() bool {
	if s.owed == (position{}) {
		return false
	}
	v, err := s.readLog(^uint64(0), "")
	return err != nil || v.fresh > 0 || v.end.before(s.owed)
}

// awaitDroppedEntries waits until the log is as long as it was before damaged entries were dropped, and then lets raft
// stand for election again. Until then, raft's election timeouts are disabled. Blocking only this node's
// vote requests would not be enough: an old configuration in the log may name this node as the only voter,
// and the node would then elect itself.
func (n *Node) awaitDroppedEntries(ctx context.Context) {
	for n.store.lacksDroppedEntries() {
		if !retry.Pause(ctx, repayEvery) {
			return
		}
	}
	rc := n.raft.ReloadableConfig()
	rc.HeartbeatTimeout, rc.ElectionTimeout = n.config.Timing.Election, n.config.Timing.Election
	if err := n.raft.ReloadConfig(rc); err != nil {
		n.failed <- fmt.Errorf("re-enabling elections: %w", err)
		return
	}
	n.gate.owing.Store(false)
	n.config.Log.Info("the log is whole again")
}

var errOwed = errors.New("this node has dropped damaged log entries, so it votes only for a candidate whose log also covers those entries")

// voteOwing checks a request for a vote on a node that has dropped damaged log entries. It reports whether it has
// answered the request itself. It refuses a candidate whose log is older than this node's log was before the drop.
//
// Such a node runs with its election timeout disabled. So raft never notices that the leader is gone, and would refuse
// all other candidates. voteOwing therefore checks the leader's silence itself, and lets a suitable candidate through.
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

// scrub checks the log and the newest snapshot regularly, and whenever raft has read a damaged entry.
// The state in memory is still correct, so a new snapshot replaces the damaged data.
func (n *Node) scrub(ctx context.Context) {
	for retry.PauseOr(ctx, scrubEvery, n.store.bolt.rotten) {
		if why := n.store.damage(); machinefault.Is(why) {
			n.config.Log.Warn("the check of the log and the snapshot could not finish", "why", why)
		} else if why != nil && ctx.Err() == nil {
			n.store.damaged.Add(1)
			n.config.Log.Error("the disk has damaged data; a new snapshot replaces it", "why", why)
			n.snapshot(ctx)
		}
		retry.Pause(ctx, n.config.Timing.Election) // limit the rate of checks, because raft may report the same damaged entry again and again
	}
}

// damage returns the reason why a restart could not restore the state from the
// newest snapshot and the log, or nil.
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
		return nil // raft has taken a snapshot meanwhile, and deleted the entries that it covers
	}
	if _, last, _ := bounds(s.bolt); err == nil && v.fresh > 0 && v.fresh <= last { // a new leader may have truncated the log
		return v.why
	}
	return err
}

// Damages returns how many times this node has found its log or its snapshots damaged since Open.
func (n *Node) Damages() uint64 { return n.store.damaged.Load() }
