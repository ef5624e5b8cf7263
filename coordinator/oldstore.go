package coordinator

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"gavel/coordinator/storage"
	"gavel/internal/base/retry"
	"gavel/internal/farmdir"
	"gavel/internal/node/daemon"
	"gavel/internal/store/oldstore"
)

const (
	// movedMark is a file in a coordinator's store. It says that the coordinator no longer needs the old
	// store in the shared directory.
	movedMark = "moved"
	// leaveEvery is how often a node checks whether the others have stopped using the old store. leaveAgain is the
	// pause after a failure.
	leaveEvery = time.Second
	leaveAgain = time.Minute
)

func (n *node) moveTarget(d *directory) oldstore.Target {
	return oldstore.Target{DB: d.db, Blobs: d.blobs, Kept: d.kept, Layers: d.imageBlobs, Log: n.log}
}

// moveOldStore migrates the data that an earlier release stored. It runs before
// the node serves anything.
func (n *node) moveOldStore(ctx context.Context, s *stores) error {
	to := n.moveTarget(&s.here)
	to.Progress = func(files int, path string) {
		step := fmt.Sprintf("it converts its store: %d files are done since this start, and the next is in %s", files, filepath.Dir(path))
		n.starting.setStep(step)
		if files == 0 {
			n.progress.Set(daemon.Starting, step)
		}
	}
	if err := oldstore.Move(ctx, s.dir, to); err != nil {
		return err
	}
	n.starting.setStep("it removes the old files of its store")
	if err := oldstore.Remove(s.dir); err != nil {
		n.log.Warn("the old files of the store stay until the next start", "why", err)
	}
	if !n.config.needsSharedStore() {
		return nil
	}
	if err := oldstore.Move(ctx, n.config.Store, to); err != nil {
		return err
	}
	return n.linkSharedFiles()
}

// needsSharedStore reports whether the shared directory has an old store that this node has not left yet.
func (c *Config) needsSharedStore() bool {
	return c.sharedDir() != "" && oldstore.Present(c.Store) && !exists(filepath.Join(c.StoreDir(), movedMark))
}

func (n *node) linkSharedFiles() error {
	if err := storage.LinkFiles(n.config.Store, n.config.StoreDir()); err != nil {
		return fmt.Errorf("migrating the logs and images in %s: %w", n.config.Store, err)
	}
	return nil
}

// migrateNewData migrates the data that earlier releases have written to the shared
// directory since this node started.
func (n *node) migrateNewData(ctx context.Context, s *stores) error {
	if !n.config.needsSharedStore() {
		return nil
	}
	return errors.Join(oldstore.MoveAgain(ctx, n.config.Store, n.moveTarget(&s.here)), n.linkSharedFiles())
}

// leaveOldStore runs until the old store in the shared directory is removed.
func (n *node) leaveOldStore(ctx context.Context) {
	said := ""
	for pause := leaveEvery; n.config.sharedDir() != "" && oldstore.Present(n.config.Store) && retry.Pause(ctx, pause); {
		awaited, err := n.advanceMigration(ctx)
		pause = leaveEvery
		if err != nil && ctx.Err() == nil {
			n.log.Warn("the old files of the store stay for now", "why", err)
			pause = leaveAgain
		} else if who := strings.Join(awaited, ", "); who != said && who != "" {
			n.log.Info("the old files of the store stay until these coordinators run this release", "coordinators", who)
			said = who
		}
	}
}

// advanceMigration takes the next steps of the move from one store that all coordinators share to a mirrored store for
// each. It returns the names of the coordinators for which the move must wait.
//
// Once every coordinator has answered, each has a store of its own, and none writes to the shared store. The shared store
// is removed when every coordinator has made its last copy from it.
func (n *node) advanceMigration(ctx context.Context) (awaited []string, err error) {
	c, s := &n.config, n.stores
	if c.needsSharedStore() {
		if awaited = s.mirror.NeverAnswered(); len(awaited) > 0 {
			return awaited, nil
		}
		if err := n.migrateNewData(ctx, s); err != nil {
			return nil, err
		}
		if err := farmdir.WriteFile(filepath.Join(s.dir, movedMark), []byte("This store has all that the shared one had.\n"), 0o644); err != nil {
			return nil, err
		}
	}
	for _, p := range n.links.Others() {
		if theirs := c.storeOf(p.Name); exists(theirs) && !exists(filepath.Join(theirs, movedMark)) {
			awaited = append(awaited, p.Name)
		}
	}
	if len(awaited) > 0 {
		return awaited, nil
	}
	n.log.Info("removes the old files of the store", "dir", c.Store)
	return nil, storage.RemoveShared(c.Store)
}
