package coordinator

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"gavel/cas"
	"gavel/cas/disk"
	"gavel/cas/names"
	"gavel/cas/scope"
	"gavel/coordinator/consensus"
	"gavel/coordinator/images"
	"gavel/coordinator/internal/actioncache"
	"gavel/coordinator/internal/asset"
	"gavel/coordinator/internal/invocation"
	"gavel/coordinator/internal/runstore"
	"gavel/coordinator/mirror"
	"gavel/coordinator/retention"
	"gavel/coordinator/service"
	"gavel/internal/base/format"
	"gavel/internal/node/budget"
	"gavel/internal/store/kv"
)

// stores holds the farm's blobs, images and logs, and the rules about who may read and write them.
type stores struct {
	dir    string
	retain time.Duration
	here   directory

	// The following stores are mirrored, or kept in a storage service.
	served     service.Store
	imageBlobs service.ImageStore
	accounts   scope.Access
	swept      retention.Store
	names      *names.Table
	assets     *asset.Records
	hits       *runstore.Hits
	bazel      *invocation.Store
	registry   *images.Registry
	logs       *service.Logs

	budget     *budget.Budget
	evictor    *budget.Evictor
	sweeper    *retention.Sweeper // nil if blobs stay forever
	retainLogs time.Duration

	readsAtOnce int // how many blobs of a batch are read in parallel
	access      *service.Blobs
	mirror      *mirror.Mirror
	results     *actioncache.Entries // the entries of the action cache
}

// directory holds the stores on this machine's disk.
type directory struct {
	db         *kv.DB
	blobs      *disk.Store // all blobs except those in kept
	kept       *disk.Store // the blobs that the transparency log needs
	imageBlobs *disk.Store
	accounts   *scope.Accounts
}

// have reports whether any store has a blob, without recording a use.
func (d *directory) have(blob cas.Digest) bool {
	return d.blobs.Has(blob) || d.kept.Has(blob) || d.imageBlobs.Has(blob)
}

func (n *node) openStores(ctx context.Context, self [32]byte) (_ *stores, err error) {
	s := &stores{dir: n.config.StoreDir()}
	if s.retain, err = retention.Parse(n.config.Retain); err != nil {
		return nil, err
	}
	if err := n.openBudget(s); err != nil {
		return nil, err
	}
	if s.here, err = n.openDirectory(s.dir, s.recordUse(), s.budget); err != nil {
		return nil, err
	}
	if err := n.moveOldStore(ctx, s); err != nil {
		return nil, err
	}
	if s.registry, err = images.Open(filepath.Join(s.dir, "images")); err != nil {
		return nil, err
	}
	if s.logs, err = service.OpenLogs(filepath.Join(s.dir, "logs")); err != nil {
		return nil, err
	}
	s.logs.Retain, s.logs.Flat = s.retainLogs, true
	s.served, s.swept = service.Store{Store: s.here.blobs, Kept: s.here.kept}, s.here.blobs
	s.imageBlobs, s.accounts, s.names = s.here.imageBlobs, s.here.accounts, names.New(s.here.db, s.dir)
	if err := n.openMirror(s); err != nil {
		return nil, err
	}
	s.results = actioncache.OpenEntries(s.here.db, s.mirror, s.retain)
	s.assets = asset.OpenRecords(s.here.db, s.mirror, s.retain)
	proofs, err := n.config.proofsRetained()
	if err != nil {
		return nil, err
	}
	s.hits = runstore.OpenHits(runstore.HitsConfig{
		DB: s.here.db, Mirror: s.mirror, Retain: proofs, Runs: runstore.Runs{Kept: s.served.Kept}, Self: self, Log: n.log,
		Writers: func() [][32]byte { return runstore.Coordinators(n.fsm) },
	})
	room := s.budget.Config()
	s.bazel = invocation.Open(invocation.Config{DB: s.here.db, Mirror: s.mirror, BudgetBytes: room.Bytes / int64(room.Sharers), Retain: s.retain})
	s.access = service.NewBlobs(s.served, s.accounts, s.registry, s.imageBlobs, n.fsm)
	n.stores = s
	return s, nil
}

func (n *node) openDirectory(dir string, use time.Duration, gate disk.Gate) (d directory, err error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return d, fmt.Errorf("opening blob store (is %s writable?): %w", dir, err)
	}
	disk.Spread(dir)
	if d.db, err = kv.Open(format.Engine(dir), kv.Options{Log: n.log}); err != nil {
		return d, err
	}
	n.onStop(d.db.Close)
	open := func(t kv.Table, name string, o disk.Options) (s *disk.Store) {
		if err == nil {
			if s, err = disk.OpenIn(d.db, t, format.Files(dir, name), o); err == nil {
				n.onStop(s.Close)
			}
		}
		return s
	}
	d.blobs = open(kv.Blobs, "blobs", disk.Options{RecordUse: use, Gate: gate})
	d.kept = open(kv.KeptBlobs, "kept", disk.Options{})
	d.imageBlobs = open(kv.ImageLayers, "layers", disk.Options{RecordUse: tidyImagesEvery, Gate: gate}) // record uses, so that a layer is not removed just after an upload skipped it as already present
	d.accounts = scope.NewAccounts(d.db)
	return d, err
}

// beginSweeping starts the sweeper, which regularly deletes unused blobs and action results.
func (n *node) beginSweeping(files *stores, results *actioncache.Server, raft *consensus.Node) error {
	if files.retain == 0 {
		return nil
	}
	sweeper, err := retention.New(retention.Config{
		Retain: files.retain, Dir: files.dir, Store: files.swept, Log: n.log,
		Also: func(ctx context.Context, before time.Time) error {
			return errors.Join(results.Sweep(ctx, before), files.assets.Sweep(ctx, before), files.names.Sweep(ctx, before, files.here.have), files.sweepGrants(ctx, grantees(n.fsm), before))
		},
		Needed: func(ctx context.Context) (map[string]bool, error) {
			if err := files.mirror.LearnUses(ctx); err != nil {
				return nil, fmt.Errorf("cannot ask the other coordinators which blobs are in use: %w", err)
			}
			// Catch up with the leader first, so that the local state has every build that any coordinator has
			// accepted so far.
			if _, _, err := raft.Propose(ctx, nil); err != nil {
				return nil, fmt.Errorf("cannot confirm with the leader which builds are running: %w", err)
			}
			return n.unswept(ctx)
		},
	})
	if err == nil {
		files.sweeper = sweeper
		n.begin(sweeper.Run)
	}
	return err
}
