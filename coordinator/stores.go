package coordinator

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"gavel/cas"
	"gavel/cas/disk"
	"gavel/cas/names"
	"gavel/cas/scope"
	"gavel/coordinator/actions"
	"gavel/coordinator/consensus"
	"gavel/coordinator/images"
	"gavel/coordinator/retention"
	"gavel/coordinator/service"
)

// stores holds the farm's blobs and images, and the rules about who may read and write
// them.
type stores struct {
	blobs      *disk.Store // without the blobs that are kept for the log
	kept       *disk.Store // what the log needs
	served     service.Store
	imageBlobs *disk.Store
	access     *service.Blobs
	names      *names.Table
}

// have reports whether any store has a blob, without recording a use.
func (s *stores) have(d cas.Digest) bool {
	return s.blobs.Has(d) || s.kept.Has(d) || s.imageBlobs.Has(d)
}

func (n *node) openStores() (*stores, error) {
	dir := n.config.Store
	retain, err := retention.Parse(n.config.Retain)
	if err != nil {
		return nil, err
	}
	blobs, err := disk.Open(filepath.Join(dir, "blobs"), disk.Options{RecordUse: retention.UseEvery(retain)})
	if err != nil {
		return nil, err
	}
	n.onStop(blobs.Close)
	kept, err := disk.Open(filepath.Join(dir, "kept"), disk.Options{})
	if err != nil {
		return nil, err
	}
	n.onStop(kept.Close)
	accounts, err := scope.OpenAccounts(filepath.Join(dir, "accounts"))
	if err != nil {
		return nil, err
	}
	registry, err := images.Open(filepath.Join(dir, "images"))
	if err != nil {
		return nil, err
	}
	imageBlobs, err := disk.Open(filepath.Join(dir, "images", "blobs"), disk.Options{})
	if err != nil {
		return nil, err
	}
	n.onStop(imageBlobs.Close)
	served := service.Store{Store: blobs, Kept: kept}
	return &stores{blobs, kept, served, imageBlobs, service.NewBlobs(served, accounts, registry, imageBlobs, n.fsm), names.Open(filepath.Join(dir, "names"))}, nil
}

// copyLive copies to this node what the other coordinators store. A candidate calls it until it
// succeeds, before it says that it is ready. In a shared directory there is nothing to copy.
func (s *stores) copyLive(ctx context.Context) error { return ctx.Err() }

// beginSweeping starts the sweeper, which regularly deletes unused blobs and results of actions.
func (n *node) beginSweeping(files *stores, results *actions.Server, raft *consensus.Node) error {
	retain, err := retention.Parse(n.config.Retain)
	if err != nil || retain == 0 {
		return err
	}
	sweeper, err := retention.New(retention.Config{
		Retain: retain, Dir: n.config.Store, Store: files.blobs, Log: n.log,
		Also: func(ctx context.Context, before time.Time) error {
			return errors.Join(results.Sweep(ctx, before), files.names.Sweep(ctx, before, files.have))
		},
		Needed: func(ctx context.Context) (map[string]bool, error) {
			// The state must contain everything that any coordinator has confirmed before
			// now.
			if _, _, err := raft.Propose(ctx, nil); err != nil {
				return nil, fmt.Errorf("cannot confirm with the leader which builds are running: %w", err)
			}
			return files.access.Needed(ctx)
		},
	})
	if err == nil {
		n.begin(sweeper.Run)
	}
	return err
}
