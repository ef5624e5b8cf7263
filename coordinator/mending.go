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

	"gavel/coordinator/internal/vitals"
	"gavel/coordinator/members"
	"gavel/coordinator/publish"
	"gavel/internal/durable"
	"gavel/internal/retry"
)

// A node whose state differs from that of the majority notes this on disk, stops, and starts again in the
// same process. It then sets aside all that followed from its state, and gets it from the others as a new
// member does. Its keys, its shares, its votes and its blobs stay.

// findings counts what the nodes of one process have found wrong.
type findings struct{ mismatches, damaged atomic.Uint64 }

// oddMark is a file that says that the state in the node's directory is wrong.
func (c *Config) oddMark() string { return filepath.Join(c.Dir, "state-is-wrong") }

// StateIsWrong reports whether a stopped node will drop its state at its next start.
func (c *Config) StateIsWrong() bool { return exists(c.oddMark()) }

// runMending runs a node, and starts it again each time that its state was wrong.
func runMending(ctx context.Context, c Config, in Surroundings) error {
	var found findings
	var mended time.Time
	for {
		err := runOnce(ctx, c, in, &found)
		if !errors.Is(err, vitals.ErrOdd) || ctx.Err() != nil || !exists(c.oddMark()) {
			return err
		}
		if time.Since(mended) < mendedLasts {
			return fmt.Errorf("%w. It has just taken its state from the others and differs again: check this machine's memory, and that all run the same release", err)
		}
		mended = time.Now()
	}
}

// markOdd notes that the state is wrong, and gives the lead away.
func (n *node) markOdd(why error) error {
	n.members.raft.Load().Resign()
	n.log.Error("this coordinator sets its state aside, and takes that of the others", "why", why)
	if err := (durable.File{}).Write(n.config.oddMark(), []byte(why.Error()+"\n")); err != nil {
		return fmt.Errorf("noting that the state is wrong: %w", err)
	}
	return nil
}

// setAside moves files of the node's directory to damaged/, where they replace those of the last time.
func (c *Config) setAside(paths ...string) error {
	place := filepath.Join(c.Dir, "damaged")
	if err := os.MkdirAll(place, 0o700); err != nil {
		return fmt.Errorf("setting damaged files aside: %w", err)
	}
	for _, path := range paths {
		if !exists(path) {
			continue // a start that crashed has moved it
		}
		to := filepath.Join(place, filepath.Base(path))
		if err := errors.Join(os.RemoveAll(to), os.Rename(path, to), durable.SyncDir(c.Dir)); err != nil {
			return fmt.Errorf("setting damaged files aside: %w", err)
		}
	}
	return nil
}

// evidenceFiles are the index of files, the outbox and the log. The index goes first, because it was made from the
// others. After a crash between the last two moves the log is ahead of the outbox, which does no harm.
func (c *Config) evidenceFiles() []string {
	return []string{c.lineageFile(), filepath.Join(c.Dir, "evidence.db"), publish.LogDir(c.Dir)}
}

func (c *Config) archiveFile() string { return filepath.Join(c.Dir, "archive.db") }

// discardState sets aside what followed from a wrong state, but for Raft's files (consensus.Config.Discard).
func (n *node) discardState() error {
	if n.odd = exists(n.config.oddMark()); !n.odd {
		return nil
	}
	if !n.hasCompany() {
		return fmt.Errorf("%s says that the state is wrong, and no other coordinator has one: remove that file, or restore a backup", n.config.oddMark())
	}
	return n.config.setAside(append(n.config.evidenceFiles(), n.config.archiveFile())...)
}

// finishDiscard removes the mark once Raft's files are gone too, and copies the archive of builds again.
func (n *node) finishDiscard() error {
	if !n.odd {
		return nil
	}
	if err := os.Remove(n.config.oddMark()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	copyAll := n.archiveCopier()
	n.begin(func(ctx context.Context) {
		for retry.Pause(ctx, membersRest) && (!n.catchUp.reached.Load() || copyAll(ctx) != nil) {
		}
	})
	return durable.SyncDir(n.config.Dir)
}

// hasCompany reports whether another member has what this node has.
func (n *node) hasCompany() bool {
	for _, p := range n.links.Others() {
		if p.Standing == members.Counting {
			return true
		}
	}
	return false
}
