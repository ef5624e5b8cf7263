package coordinator

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"time"

	"gavel/cas"
	"gavel/cas/disk"
	"gavel/cas/remote"
	"gavel/coordinator/mirror"
	"gavel/coordinator/retention"
	"gavel/coordinator/service"
	"gavel/internal/budget"
	"gavel/internal/format"
	"gavel/internal/kv"
	"gavel/internal/reapi/actioncache"
	"gavel/internal/retry"
	"gavel/verify/typed"
)

const (
	// cacheLease is the lease of a blob that is only a copy of one in a service.
	cacheLease = time.Second
	// indexPatience is how long the index of files may take to catch up, and indexWait how long an eviction waits for that.
	indexPatience = time.Minute
	indexWait     = time.Second
	// knownName is an empty file in the node's directory. Its modification time is budget.Needs.Known.
	knownName = "needs-known"
)

// limits are the keys of a configuration that bound the store.
type limits struct {
	size        budget.Size
	lease, logs time.Duration
}

func (c *Config) limits() (l limits, err error) {
	if l.size, err = budget.ParseSize(c.StoreSize); err != nil {
		return l, typed.At("store_size", "is invalid: %v", err)
	}
	if l.lease, err = budget.ParseLease(c.StoreLease); err != nil {
		return l, typed.At("store_lease", "is invalid: %v", err)
	}
	if l.logs, err = retention.Parse(firstOf(c.RetainLogs, "forever")); err != nil {
		return l, typed.At("retain_logs", "is invalid: %v", err)
	}
	return l, nil
}

// reserves returns the reserves for the disks of the node and of its store.
func (c *Config) reserves() []budget.Reserve { return budget.Reserves(c.Dir, c.StoreDir()) }

// reserved returns how much room the reserves hold.
func (c *Config) reserved() (bytes int64) {
	for _, r := range c.reserves() {
		bytes += r.Bytes()
	}
	return bytes
}

// openBudget makes the budget of a store that is about to be opened. Without "store_size" a blob is leased for as
// long as "retain" says, so a full disk evicts only what a sweep would remove.
func (n *node) openBudget(s *stores) error {
	l, err := n.config.limits()
	if err != nil {
		return err
	}
	c := budget.Config{Dir: s.dir, Lease: l.lease}
	if c.Bytes, err = l.size.Bytes(s.dir); err != nil {
		return err
	}
	if remote.Is(n.config.Store) {
		c.Lease = cacheLease
	} else if c.Bytes == 0 {
		c.Lease = s.retain
	}
	if n.config.sharedDir() != "" {
		c.Sharers = len(n.config.Peers)
	}
	s.budget, s.retainLogs = budget.New(c), l.logs
	s.evictor = &budget.Evictor{Budget: s.budget, Log: n.log}
	return nil
}

// recordUse returns how often the store must record that a blob is used.
func (s *stores) recordUse() time.Duration {
	every := budget.UseEvery(s.budget.Config().Lease)
	if s.retain > 0 {
		every = min(every, retention.UseEvery(s.retain))
	}
	return every
}

// bounded reports whether the budget decides which of the farm's blobs stay.
func (n *node) bounded(s *stores) bool {
	return s.budget.Config().Bytes > 0 && !remote.Is(n.config.Store)
}

// unswept returns the hashes of the blobs that a sweep leaves, and counts as used. With a budget these are not the
// results of settled builds, whose leases would never end.
func (n *node) unswept(ctx context.Context) (map[string]bool, error) {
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

// wanted returns mirror.Mirror.Wanted. What the store has evicted is not copied back from those that still have it.
func (n *node) wanted(s *stores) func(shelf string) func(mirror.Stamp) bool {
	if !n.bounded(s) {
		return nil
	}
	return func(shelf string) func(mirror.Stamp) bool {
		switch shelf {
		case "blobs":
			wanted := s.evictor.Wanted()
			return func(of mirror.Stamp) bool {
				d, err := cas.ParseDigest(of.Key)
				return err != nil || wanted(d, of.Used)
			}
		case "actions", "names":
			return func(of mirror.Stamp) bool { return !s.evictor.Evicts(of.Used) }
		}
		return func(mirror.Stamp) bool { return true }
	}
}

// beginEvicting starts the evictor and the reserves. It needs the index of files, and must come before the mirror runs.
func (n *node) beginEvicting(s *stores, results *actioncache.Server) {
	e := s.evictor
	e.Store = linked{s.here.blobs, n.config.linkedBlobs()}
	e.Rooms = s.rooms
	if remote.Is(n.config.Store) {
		e.Needs = func(context.Context) (budget.Needs, error) { return budget.Needs{Known: time.Now()}, nil }
		e.Evidence = func(cas.Digest) bool { return false }
		e.Tidy = func(context.Context, time.Time, bool) error { return nil }
	} else {
		e.Needs, e.Evidence = n.needs(s), n.lineage.IsEvidence
		e.Tidy = func(ctx context.Context, before time.Time, small bool) error {
			have := s.here.have
			err := errors.Join(results.SweepLost(ctx, before, have), s.names.Sweep(ctx, before, have), s.here.accounts.SweepLost(ctx, before, have))
			if small {
				err = errors.Join(err, s.here.db.Reclaim(ctx))
			}
			return err
		}
	}
	if n.bounded(s) {
		s.access.Room = s.budget.Check
	}
	n.begin(e.Run)
	for _, r := range n.config.reserves() {
		n.begin(func(ctx context.Context) { r.Run(ctx, s.budget, s.here.db.RoomToReclaim, n.log) })
	}
}

// rooms is budget.Evictor.Rooms. What the log needs is evidence, and so are the cache hits of CI jobs.
func (s *stores) rooms(ctx context.Context) (kept, small int64, err error) {
	sharers := int64(s.budget.Config().Sharers)
	rows := func(first, last kv.Table) int64 {
		size, failed := s.here.db.TablesSize(first, last)
		err = errors.Join(err, failed)
		return size * sharers
	}
	kept, err = sizedDir(format.Files(s.dir, "kept")).Size(ctx)
	kept += rows(kv.KeptBlobs, kv.KeptBlobs+1) + rows(kv.JobHits, kv.JobHits)
	small = rows(kv.Blobs, kv.Blobs+1)
	return kept, small, err
}

// needs returns the function that says what must stay in a store. It proposes nothing and calls nobody. While the
// node is behind or its index is, the time of its last complete knowledge stands still, and with it the end of leases.
func (n *node) needs(s *stores) func(context.Context) (budget.Needs, error) {
	if s.budget.Config().Lease == 0 { // every blob stays for ever
		return func(context.Context) (budget.Needs, error) { return budget.Needs{}, nil }
	}
	k := &knowledge{path: filepath.Join(n.config.Dir, knownName), asked: make(chan struct{}, 1), moved: make(chan struct{}, 1)}
	n.begin(func(ctx context.Context) {
		k.run(ctx, func() bool { return n.catchUp.reached.Load() && n.lineage.AwaitIndexed(ctx, indexPatience) == nil })
	})
	here := service.Store{Store: s.here.blobs, Kept: s.here.kept}
	return func(ctx context.Context) (needs budget.Needs, err error) {
		needs.Known = k.refresh(ctx)
		needs.Builds, err = s.access.InUse(ctx, here, !n.bounded(s))
		return needs, err
	}
}

// knowledge is when a node last knew all builds and their evidence. It lasts over a start, and needs no room on the disk.
type knowledge struct {
	path         string
	asked, moved chan struct{} // each has at most one token

	mu sync.Mutex
	at time.Time // guarded by mu
}

// run moves the time whenever it is asked to and complete agrees, until ctx ends.
func (k *knowledge) run(ctx context.Context, complete func() bool) {
	if info, err := os.Stat(k.path); err == nil && info.ModTime().Before(time.Now()) {
		k.set(info.ModTime())
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-k.asked:
		}
		if began := time.Now(); complete() {
			k.set(began)
			if os.WriteFile(k.path, nil, 0o600) == nil { // without the file a start only evicts later
				_ = os.Chtimes(k.path, began, began)
			}
		}
		retry.Wake(k.moved)
	}
}

func (k *knowledge) set(at time.Time) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.at = at
}

// refresh returns the time, after a short wait for a newer one.
func (k *knowledge) refresh(ctx context.Context) time.Time {
	select {
	case <-k.moved:
	default:
	}
	retry.Wake(k.asked)
	retry.PauseOr(ctx, indexWait, k.moved)
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.at
}

// linkedBlobs returns the directories in which other coordinators have hard links of this one's large blobs.
func (c *Config) linkedBlobs() (dirs []string) {
	if c.sharedDir() == "" {
		return nil
	}
	for _, p := range c.Peers {
		if p.Name != c.Name {
			dirs = append(dirs, format.Files(c.storeOf(p.Name), "blobs"))
		}
	}
	return dirs
}

// linked is a store whose large blobs leave the other stores with it. Their room is free only then, also if one of
// those coordinators is stopped. All links of a file have the same last use.
type linked struct {
	*disk.Store
	others []string
}

// Evict implements budget.Store.
func (l linked) Evict(ctx context.Context, blobs []cas.Digest, before time.Time) ([]cas.Digest, error) {
	gone, err := l.Store.Evict(ctx, blobs, before)
	for _, dir := range l.others {
		err = errors.Join(err, disk.EvictLinks(ctx, dir, gone, before))
	}
	return gone, err
}
