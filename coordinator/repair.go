package coordinator

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"gavel/coordinator/logpublisher"
	"gavel/coordinator/members"
	"gavel/coordinator/selfcheck"
	"gavel/internal/base/durable"
	"gavel/internal/store/kv"
	"gavel/verify/tlog"
)

// If a node's state differs from the majority's, the node writes a marker file and restarts within the
// same process. The node then moves aside all data derived from its state, and copies that data from its
// peers as a new member would. It keeps its keys, shares, votes and blobs.

// findings counts state mismatches and damaged items, across all restarts of
// the node within one process.
type findings struct {
	mismatches, damaged atomic.Uint64
	opened              atomic.Pointer[kv.DB]     // the engine of the last start
	engine              atomic.Pointer[kv.Damage] // why the next start must set the engine aside
}

// wrongStateMarker returns the path of the file that marks the node's state as wrong.
func (c *Config) wrongStateMarker() string { return filepath.Join(c.Dir, "state-is-wrong") }

// StateIsWrong reports whether a stopped node will drop its state at its next start.
func (c *Config) StateIsWrong() bool { return exists(c.wrongStateMarker()) }

// runWithRepairs runs a node, and restarts the node whenever its state is found to be wrong or its engine damaged.
func runWithRepairs(ctx context.Context, c Config, in Surroundings) error {
	var found findings
	var repaired time.Time
	for {
		err := runOnce(ctx, c, in, &found)
		// A start can also fail on damage that the engine's inspection has not reached.
		if db := found.opened.Swap(nil); err != nil && ctx.Err() == nil && db != nil && db.Damage() != nil {
			found.engine.Store(db.Damage())
			continue
		}
		if !errors.Is(err, selfcheck.ErrOdd) || ctx.Err() != nil || !exists(c.wrongStateMarker()) {
			return err
		}
		if time.Since(repaired) < minRepairGap {
			return fmt.Errorf("%w. The state was just copied from the other coordinators and differs again: check this machine's memory, and check that all coordinators run the same release", err)
		}
		repaired = time.Now()
	}
}

// markStateWrong marks the state as wrong on disk and gives up Raft's leadership.
func (n *node) markStateWrong(why error) error {
	n.members.raft.Load().Resign()
	n.log.Error("this coordinator sets its state aside, and takes that of the others", "why", why)
	if err := (durable.File{}).Write(n.config.wrongStateMarker(), []byte(why.Error()+"\n")); err != nil {
		return fmt.Errorf("marking the state as wrong: %w", err)
	}
	return nil
}

// damagedPath returns the path to which a damaged file of the node's directory is moved.
func (c *Config) damagedPath(path string) string {
	return filepath.Join(c.Dir, asideName, filepath.Base(path))
}

// setAside moves files from the node's directory to damaged/, replacing older files of the same names.
func (c *Config) setAside(paths ...string) error {
	if err := markIncomplete(c.Dir); err != nil {
		return fmt.Errorf("setting damaged files aside: %w", err)
	}
	for _, path := range paths {
		if !exists(path) {
			continue // an earlier start moved the file and then crashed
		}
		to := c.damagedPath(path)
		if err := errors.Join(os.RemoveAll(to), os.Rename(path, to), durable.SyncDir(c.Dir)); err != nil {
			return fmt.Errorf("setting damaged files aside: %w", err)
		}
	}
	return nil
}

// evidenceFiles returns the paths of the lineage index, the outbox (evidence.db), the transparency log's journal and
// the transparency log. They must be moved aside in that order, so that a crash in between is harmless.
//
// The index is first, because it is derived from the others. The outbox is next, because a log that is ahead of a new,
// empty outbox does no harm. The journal goes before its log, or it would be replayed into an empty log.
func (c *Config) evidenceFiles() []string {
	return []string{c.lineageFile(), c.outboxFile(), tlog.JournalPath(logpublisher.LogDir(c.Dir)), logpublisher.LogDir(c.Dir)}
}

func (c *Config) archiveFile() string { return filepath.Join(c.Dir, "archive.db") }
func (c *Config) outboxFile() string  { return filepath.Join(c.Dir, "evidence.db") }
func (c *Config) answersFile() string { return filepath.Join(c.Dir, "answers.db") }
func (c *Config) raftDir() string     { return filepath.Join(c.Dir, "raft") }

// discardState moves aside the files derived from a wrong state. Raft's files
// are handled by consensus.Config.Discard.
func (n *node) discardState() error {
	if n.odd = exists(n.config.wrongStateMarker()); !n.odd {
		return nil
	}
	if !n.hasOtherMember() {
		return fmt.Errorf("the file %s marks this node's state as corrupt, and no other coordinator has a copy: remove that file, or restore a backup", n.config.wrongStateMarker())
	}
	return n.config.setAside(append(n.config.evidenceFiles(), n.config.archiveFile())...)
}

// finishDiscard removes the file that marks the state as wrong. Call it after Raft has discarded its files too.
func (n *node) finishDiscard() error {
	if !n.odd {
		return nil
	}
	if err := os.Remove(n.config.wrongStateMarker()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return durable.SyncDir(n.config.Dir)
}

// hasOtherMember reports whether there is another member to copy the state from.
func (n *node) hasOtherMember() bool {
	for _, p := range n.links.Others() {
		if p.Standing == members.Counting {
			return true
		}
	}
	return false
}
