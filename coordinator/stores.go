package coordinator

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"gavel/cas"
	"gavel/cas/blake3names"
	"gavel/cas/disk"
	"gavel/cas/visibility"
	"gavel/coordinator/actioncache"
	"gavel/coordinator/bazelruns"
	"gavel/coordinator/ciruns"
	"gavel/coordinator/downloadcache"
	"gavel/coordinator/images"
	"gavel/coordinator/mirror"
	"gavel/coordinator/service"
	"gavel/coordinator/storage"
	"gavel/internal/base/dataformat"
	"gavel/internal/base/uptimehistory"
	"gavel/internal/node/diskbudget"
	"gavel/internal/store/kv"
)

// stores holds the farm's blobs, images and logs, and the rules about who may read and write them.
type stores struct {
	dir    string
	keeper *storage.Keeper
	uptime *uptimehistory.Clock
	here   directory

	// served is the store from which the farm's blobs are served. Its data, like that of the stores in the following
	// fields, is mirrored between the coordinators or kept in a storage service.
	served     service.Store
	imageBlobs service.ImageStore
	accounts   visibility.Access
	swept      storage.Sweepable
	bucket     *storage.BucketStore // nil unless the blobs are in S3
	names      *blake3names.Table
	assets     *downloadcache.Records
	hits       *ciruns.Hits
	purposes   *ciruns.Purposes
	bazel      *bazelruns.Store
	registry   *images.Registry
	logs       *service.Logs

	budget  *diskbudget.Budget
	evictor *diskbudget.Evictor
	// sweep deletes the blobs and records that have been unused for longer than the farm's retention period.
	sweep     func(context.Context) (blobs int, bytes int64, err error)
	rowsSwept atomic.Int64 // the last sweep of records has removed those from before this time, in Unix milliseconds

	access  *service.Blobs
	mirror  *mirror.Mirror
	results *actioncache.Entries // the entries of the action cache
}

// directory holds the stores on this machine's disk.
type directory struct {
	db         *kv.DB
	blobs      *disk.Store // all blobs except those in kept
	kept       *disk.Store // the blobs that the transparency log needs
	imageBlobs *disk.Store
	accounts   *visibility.Accounts
}

// have reports whether any store has a blob, without recording a use.
func (d *directory) have(blob cas.Digest) bool {
	return d.blobs.Has(blob) || d.kept.Has(blob) || d.imageBlobs.Has(blob)
}

func (n *node) openStores(ctx context.Context, self [32]byte) (_ *stores, err error) {
	keys, err := n.config.retentionKeys()
	if err != nil {
		return nil, err
	}
	s := &stores{dir: n.config.StoreDir(), keeper: storage.NewKeeper(self, keys, n.everyMember)}
	if err := n.openBudget(s); err != nil {
		return nil, err
	}
	if s.here, err = n.openDirectory(ctx, s.dir, s.recordUseInterval(), s.budget); err != nil {
		return nil, err
	}
	n.uptime = uptimehistory.Open(filepath.Join(n.config.Dir, uptimehistory.File), n.log) // the engine's lock keeps a second process out
	s.uptime = n.uptime
	if err := s.keeper.Load(s.here.db, n.config.retentionFile(), n.members.joined() && !n.members.chain.Names(self)); err != nil {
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
	s.logs.Flat = true
	if err := s.logs.OpenJournal(filepath.Join(n.config.Dir, "logs.journal")); err != nil {
		n.log.Warn("the logs of the last builds before a power cut may be missing until the next start", "error", err)
	}
	n.startLoop(func(ctx context.Context) { s.logs.RunJournal(ctx, n.log) })
	s.served = service.Store{Store: s.here.blobs, Kept: s.here.kept}
	s.imageBlobs, s.accounts, s.names = s.here.imageBlobs, s.here.accounts, blake3names.New(s.here.db, s.dir)
	if err := n.openMirror(s); err != nil {
		return nil, err
	}
	s.results = actioncache.OpenEntries(s.here.db, s.mirror)
	s.assets = downloadcache.OpenRecords(s.here.db, s.mirror)
	s.hits = ciruns.OpenHits(ciruns.HitsConfig{
		DB: s.here.db, Mirror: s.mirror, Runs: ciruns.Runs{Kept: s.served.Kept}, Self: self, Log: n.log,
		Writers: func() [][32]byte { return ciruns.Coordinators(n.fsm) },
	})
	s.purposes = ciruns.OpenPurposes(s.here.db, s.mirror)
	room := s.budget.Config()
	s.bazel = bazelruns.Open(bazelruns.Config{DB: s.here.db, Mirror: s.mirror, BudgetBytes: room.Bytes / int64(room.Sharers), Retain: func() time.Duration { return s.uptime.Age(s.retained().Blobs) }})
	s.access = service.NewBlobs(s.served, s.accounts, s.registry, s.imageBlobs, n.fsm)
	s.access.Convicted = func(manifest [32]byte) ([32]byte, bool) { return n.standings.Convicted(manifest) }
	n.stores = s
	return s, nil
}

func (n *node) openDirectory(ctx context.Context, dir string, use time.Duration, gate disk.Gate) (d directory, err error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return d, fmt.Errorf("opening blob store (is %s writable?): %w", dir, err)
	}
	disk.Spread(dir)
	if d.db, err = n.openEngine(ctx, dir); err != nil {
		return d, err
	}
	n.onStop(d.db.Close)
	open := func(t kv.Table, name string, o disk.Options) (s *disk.Store) {
		if err == nil {
			if s, err = disk.OpenIn(d.db, t, dataformat.Files(dir, name), o); err == nil {
				n.onStop(s.Close)
			}
		}
		return s
	}
	d.blobs = open(kv.Blobs, "blobs", disk.Options{RecordUse: use, Gate: gate})
	d.kept = open(kv.KeptBlobs, "kept", disk.Options{})
	d.imageBlobs = open(kv.ImageLayers, "layers", disk.Options{RecordUse: tidyImagesEvery, Gate: gate}) // record uses, so that a layer is not removed just after an upload skipped it as already present
	d.accounts = visibility.NewAccounts(d.db)
	return d, err
}
