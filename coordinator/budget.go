package coordinator

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"gavel/cas"
	"gavel/cas/disk"
	"gavel/cas/remote"
	"gavel/coordinator/actioncache"
	"gavel/coordinator/mirror"
	"gavel/coordinator/service"
	"gavel/coordinator/storage"
	"gavel/internal/base/dataformat"
	"gavel/internal/base/durable"
	"gavel/internal/base/retry"
	"gavel/internal/base/uptimehistory"
	"gavel/internal/base/userinput"
	"gavel/internal/node/diskbudget"
	"gavel/internal/store/kv"
)

const (
	// cacheLease is how long a blob is safe from eviction if it is only a cached copy from a storage service.
	cacheLease = time.Second
	// indexTimeout is how long the file index may take to catch up. indexWait is how long an eviction
	// waits for the index.
	indexTimeout = time.Minute
	indexWait    = time.Second
	// knownName is the name of an empty file in the node's directory. The file's modification time is the last time at
	// which the node knew all blobs that must stay in the store. That time becomes diskbudget.Needs.Known.
	knownName = "needs-known"
)

func (c *Config) storeSize() (diskbudget.Size, error) {
	size, err := diskbudget.ParseSize(c.StoreSize)
	if err != nil {
		return size, userinput.At("store_size", "is invalid: %v", err)
	}
	return size, nil
}

// reserves returns the space reserves on the node's disk and on the store's disk.
func (c *Config) reserves() []diskbudget.Reserve { return diskbudget.Reserves(c.Dir, c.StoreDir()) }

// reserved returns the total size of the disk reserves.
func (c *Config) reserved() (bytes int64) {
	for _, r := range c.reserves() {
		bytes += r.Bytes()
	}
	return bytes
}

// openBudget creates the store's budget (its size limit and blob lease). Call it before the store is
// opened. A lease is the time after a blob's last use in which the blob cannot be evicted. Without
// "store_size", the lease equals "retain", so even a full disk evicts only blobs that have expired anyway.
func (n *node) openBudget(s *stores) error {
	size, err := n.config.storeSize()
	if err != nil {
		return err
	}
	c := diskbudget.Config{Dir: s.dir, Lease: func() time.Duration { return s.retained().Lease }, KeepsLogs: func() bool { return n.config.keepsLogs(s.retained()) }}
	if c.Bytes, err = size.Bytes(s.dir); err != nil {
		return err
	}
	if remote.Is(n.config.Store) {
		c.Lease = func() time.Duration { return cacheLease }
	} else if c.Bytes == 0 {
		c.Lease = func() time.Duration { return s.retained().Blobs }
	}
	if n.config.sharedDir() != "" {
		c.Sharers = len(n.config.Peers)
	}
	s.budget = diskbudget.New(c)
	s.evictor = &diskbudget.Evictor{Budget: s.budget, Log: n.log}
	return nil
}

// keepsLogs reports whether build logs are kept forever, so that none may be evicted to free space. The farm's
// retention periods decide. While they are unknown, as during an upgrade, this node's RetainLogs setting decides.
func (c *Config) keepsLogs(farm storage.Periods) bool {
	if farm.Known {
		return farm.Logs == 0
	}
	own, _ := storage.ParseRetention(cmp.Or(strings.TrimSpace(c.RetainLogs), "forever")) // validate has checked it
	return own == 0
}

// recordUseInterval returns the interval at which the store must update the last-use time of a blob that is in
// use.
func (s *stores) recordUseInterval() time.Duration {
	return min(diskbudget.UseEvery(s.retained().Lease), storage.UseEvery(cmp.Or(s.retained().Blobs, storage.MinRetention)))
}

// bounded reports whether the local store has a size limit and is the farm's real blob store. It returns
// false if the local store is only a cache of a storage service.
func (n *node) bounded(s *stores) bool {
	return s.budget.Config().Bytes > 0 && !remote.Is(n.config.Store)
}

// neededBlobs returns the hashes of the blobs that a sweep must not delete. If the store has a size limit, the results of
// settled builds are not included, because eviction does not protect them either.
func (n *node) neededBlobs(ctx context.Context) (map[string]bool, error) {
	s := n.stores
	if !n.bounded(s) {
		return s.access.Needed(ctx)
	}
	blobs, err := s.access.InUse(ctx, s.served, false)
	hashes := make(map[string]bool, len(blobs))
	for d := range blobs {
		hashes[d.Hash] = true
	}
	return hashes, err
}

// limitCopies tells the mirror which data to copy from the other coordinators. The mirror copies all evidence, and
// never copies evicted data back. Of the remaining data it copies the most recently used items that fit into the store.
func (n *node) limitCopies(s *stores, m *mirror.Mirror) {
	type stamps = func(visit func(mirror.Stamp))
	e := s.evictor
	digest := func(key string) cas.Digest {
		d, _ := cas.ParseDigest(key) // the store has checked it
		return d
	}
	m.Evidence = func(mirrored, key string) bool { return mirrored == "blobs" && e.Evidence(digest(key)) }
	if s.budget.Config().Bytes == 0 {
		return
	}
	m.Wanted = func(mirrored string) func(mirror.Stamp) bool {
		return func(of mirror.Stamp) bool {
			return !n.bounded(s) || mirrored != "actions" && mirrored != "names" || !e.Evicts(of.Used)
		}
	}
	m.Choose = map[string]func(context.Context, stamps) func(mirror.Stamp) bool{
		"blobs": func(_ context.Context, lacking stamps) func(mirror.Stamp) bool {
			chosen := e.ChooseBlobs(func(visit func(cas.Digest, time.Time)) {
				lacking(func(of mirror.Stamp) { visit(digest(of.Key), of.Used) })
			})
			if chosen == nil {
				return nil
			}
			return func(of mirror.Stamp) bool { return chosen(digest(of.Key), of.Used) }
		},
		"logs": func(ctx context.Context, lacking stamps) func(mirror.Stamp) bool {
			chosen := e.ChooseLogs(ctx, func(visit func(int64, time.Time)) {
				lacking(func(of mirror.Stamp) { visit(int64(of.Version), of.Used) })
			})
			if chosen == nil {
				return nil
			}
			return func(of mirror.Stamp) bool { return chosen(int64(of.Version), of.Used) }
		},
	}
}

// copyEvidence makes a joining coordinator copy the members' stores a second time, if the first copy skipped blobs for
// lack of space. Blobs that proofs need must never be skipped. But they are known only from the lineage index, which
// may have been incomplete during the first copy. So copyEvidence first waits for that index.
func (n *node) copyEvidence(ctx context.Context) error {
	if !n.stores.evictor.LeftOut() {
		return nil
	}
	if err := n.lineage.AwaitIndexed(ctx, indexTimeout); err != nil {
		return err
	}
	return n.stores.mirror.CopyAll(ctx)
}

// asMaintenance wraps a background loop so that its reads do not update the last-use time of blobs.
func asMaintenance(loop func(context.Context)) func(context.Context) {
	return func(ctx context.Context) { loop(cas.Routine(ctx, nil)) }
}

// evictedLogs adapts the store of build logs to diskbudget.Logs, so that the evictor can delete logs.
type evictedLogs struct{ *service.Logs }

func (l evictedLogs) Each(ctx context.Context, visit func(bytes int64, written time.Time)) error {
	return l.Mirrored().List(ctx, func(of mirror.Stamp) error {
		visit(int64(of.Version), of.Used)
		return nil
	})
}

// startEvictor starts the evictor and the disk reserves. Call it after the file index is open and
// before the mirror runs.
func (n *node) startEvictor(s *stores, results *actioncache.Server) {
	e := s.evictor
	s.here.blobs.SetRecordUse(s.recordUseInterval()) // the store was opened before the farm's retention was read
	e.Store = hardLinkedStore{s.here.blobs, n.config.linkedBlobs()}
	e.Rooms, e.Reclaim, e.Logs = s.diskUsage, s.here.db.ReclaimDead, evictedLogs{s.logs}
	_ = os.RemoveAll(filepath.Join(s.dir, diskbudget.BackupDir)) // of a backup that a crash has ended; the next one tries again
	if remote.Is(n.config.Store) {
		e.Needs = func(context.Context) (diskbudget.Needs, error) { return diskbudget.Needs{Known: time.Now()}, nil }
		e.Evidence = func(cas.Digest) bool { return false }
		e.Tidy = func(context.Context, time.Time) error { return nil }
	} else {
		e.Needs, e.Evidence = n.needs(s), n.lineage.IsEvidence
		e.Tidy = func(ctx context.Context, before time.Time) error {
			have := s.here.have
			return errors.Join(results.SweepLost(ctx, before, have), s.names.Sweep(ctx, before, have), s.here.accounts.SweepLost(ctx, before, have))
		}
	}
	e.Holdings, s.access.RoomFor = n.holdings, s.budget.Check
	e.Elsewhere = func(d cas.Digest) bool { return s.budget.ServiceFull != nil || s.here.imageBlobs.Has(d) }
	n.startLoop(e.Run)
	for _, r := range n.config.reserves() {
		n.startLoop(func(ctx context.Context) { r.Run(ctx, s.budget, s.here.db.RoomToReclaim, n.log) })
	}
}

// diskUsage returns disk usage in bytes for diskbudget.Evictor.Rooms. `kept` is the size of the blobs that the
// transparency log needs, plus the recorded cache hits of CI jobs and the purposes of builds. `small` is the size of the small blobs
// in the database.
func (s *stores) diskUsage(ctx context.Context) (kept, small int64, err error) {
	sharers := int64(s.budget.Config().Sharers)
	rows := func(first, last kv.Table) int64 {
		size, failed := s.here.db.TablesSize(first, last)
		err = errors.Join(err, failed)
		return size * sharers
	}
	kept, err = sizedDir(dataformat.Files(s.dir, "kept")).Size(ctx)
	kept += rows(kv.KeptBlobs, kv.KeptBlobs+1) + rows(kv.JobHits, kv.JobHits) + rows(kv.Purposes, kv.Purposes)
	small = rows(kv.Blobs, kv.Blobs+1)
	return kept, small, err
}

// needs returns a function that lists the blobs that must stay in the store. The function makes no Raft proposal and no
// remote call.
//
// The list may be incomplete while the node or its lineage index is catching up. That is safe because the result
// includes Needs.Known, the last time at which the list was complete. A blob's age is measured up to that time, so no
// further blob becomes old enough to evict meanwhile.
func (n *node) needs(s *stores) func(context.Context) (diskbudget.Needs, error) {
	k := &upToDateTime{path: filepath.Join(n.config.Dir, knownName), asked: make(chan struct{}, 1), moved: make(chan struct{}, 1)}
	n.startLoop(func(ctx context.Context) {
		k.run(ctx, func() bool { return n.catchUp.reached.Load() && n.lineage.AwaitIndexed(ctx, indexTimeout) == nil })
	})
	here := service.Store{Store: s.here.blobs, Kept: s.here.kept}
	return func(ctx context.Context) (needs diskbudget.Needs, err error) {
		if s.budget.Config().Lease() == 0 { // every blob stays forever
			return needs, nil
		}
		needs.Known, needs.Doubt = k.refresh(ctx), s.uptime.Doubt(s.budget.Config().Lease())
		needs.Builds, err = s.access.InUse(ctx, here, !n.bounded(s))
		return needs, err
	}
}

// upToDateTime records the last time at which this node was up to date, that is, knew all builds and the
// blobs that their proofs need. The time is saved as an empty file's modification time, so it survives a
// restart and needs no disk space.
type upToDateTime struct {
	path         string
	asked, moved chan struct{} // each buffers at most one signal

	mu sync.Mutex
	at time.Time // guarded by mu
}

// forgetKnown removes the file that stores diskbudget.Needs.Known, the time at which the list of needed blobs was complete.
// Call it before an empty file index gets its first item. An empty index lists no blob as evidence, so no blob may be
// evicted until the index has caught up.
func (c *Config) forgetKnown() error {
	err := os.Remove(filepath.Join(c.Dir, knownName))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return cmp.Or(err, durable.SyncDir(c.Dir))
}

// run keeps k.at up to date until ctx ends. Each time that k.refresh asks for an update, run calls the function
// `complete`. If that returns true, run sets k.at to the time at which the call began.
func (k *upToDateTime) run(ctx context.Context, complete func() bool) {
	if info, err := os.Stat(k.path); err == nil && info.ModTime().Before(time.Now()) {
		k.set(info.ModTime())
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-k.asked:
		}
		began := time.Now()
		if complete() {
			k.set(began)
			if os.WriteFile(k.path, nil, 0o600) == nil { // if this fails, eviction only starts later after a restart
				_ = os.Chtimes(k.path, began, began)
			}
		}
		retry.Wake(k.moved)
	}
}

func (k *upToDateTime) set(at time.Time) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.at = at
}

// refresh returns the last time at which this node was up to date. It first asks the goroutine in k.run to update that
// time, and waits at most indexWait for the update.
func (k *upToDateTime) refresh(ctx context.Context) time.Time {
	select {
	case <-k.moved:
	default:
	}
	retry.Wake(k.asked)
	retry.PauseOr(ctx, indexWait, k.moved)
	k.mu.Lock()
	defer k.mu.Unlock()
	if uptimehistory.Ahead(k.at.Round(0)) { // the clock has gone back since
		return time.Time{}
	}
	return k.at
}

// linkedBlobs returns the directories in which other coordinators have hard links to this coordinator's large blobs.
func (c *Config) linkedBlobs() (dirs []string) {
	if c.sharedDir() == "" {
		return nil
	}
	for _, p := range c.Peers {
		if p.Name != c.Name {
			dirs = append(dirs, dataformat.Files(c.storeOf(p.Name), "blobs"))
		}
	}
	return dirs
}

// hardLinkedStore is a store that also removes other coordinators' hard links when it evicts a large blob. Disk space is
// freed only when all links are gone, and a stopped coordinator cannot remove its own link. All links of a file
// share one last-use time.
type hardLinkedStore struct {
	*disk.Store
	others []string
}

// Evict implements diskbudget.Store.
func (l hardLinkedStore) Evict(ctx context.Context, blobs []cas.Digest, before time.Time) ([]cas.Digest, error) {
	gone, err := l.Store.Evict(ctx, blobs, before)
	for _, dir := range l.others {
		err = errors.Join(err, disk.EvictLinks(ctx, dir, gone, before))
	}
	return gone, err
}
