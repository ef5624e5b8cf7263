package diskbudget

import (
	"context"
	"fmt"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"gavel/cas"
	"gavel/internal/base/caches"
	"gavel/internal/base/retry"
	"gavel/internal/display/words"
)

// Config configures a Budget.
type Config struct {
	// Dir is the store's directory. Everything below it counts against the budget, except evidence, BackupDir and
	// DamagedDir.
	Dir string
	// Bytes is the budget. With 0 there is none, and only the disk limits the store.
	Bytes int64
	// Lease returns the minimum time for which a blob is kept after its last use. The value may change between calls. 0
	// means for ever, and requires Bytes to be 0.
	Lease func() time.Duration
	// Sharers is the number of stores on this disk that together may use Config.Bytes. They share their large blobs as hard
	// links. 0 means 1.
	Sharers int
	// KeepsLogs reports whether build logs must never be removed to free space. Nil means false.
	KeepsLogs func() bool
}

// dirUsage is the running total of the disk space that one part of the store's directory uses.
type dirUsage struct {
	measure func(context.Context) (int64, error)
	bytes   int64 // as measured, with the writes and evictions since
	written int64 // by all writes that have ended
}

func (p *dirUsage) add(bytes int64) { p.bytes, p.written = p.bytes+bytes, p.written+bytes }

// Budget tracks how much disk space a store uses, and admits or refuses writes. It is safe for concurrent use.
type Budget struct {
	// ServiceFull reports whether the external blob service has recently been out of space. It is nil unless the blobs are
	// in such a service. Set it before the first call of a method.
	ServiceFull func() bool

	config Config
	claims caches.LRU[cas.Digest, claim] // of the large blobs between Check and Admit
	disk   func() disk
	wake   chan struct{} // has a token if the evictor should look
	owed   atomic.Int64  // free room that belongs to the reserve
	copies atomic.Int64  // writes of blobs that were last used in the past

	mu sync.Mutex // guards what follows

	files, engine, logs dirUsage

	held     map[Holder]int64 // as last counted, with the large writes since; nil unless room is short
	sending  map[Holder]int64 // by large writes under way
	starved  int64            // the largest write that waits because the store is at maxPercent
	lastDisk disk             // as last seen by a write

	counting   bool      // an Evictor runs that can count the holders
	countAsked time.Time // when a write last waited for that count

	evidence  int64         // the room that does not count, as last surveyed
	evictable int64         // as last surveyed, less the evictions since
	logWaits  bool          // a log was refused, because logs take too much
	writing   int64         // by writes under way
	wanted    int64         // by the largest write that waits for the next pass
	started   bool          // an Evictor has been run
	evicting  bool          // an Evictor runs
	begun     uint64        // passes
	ended     uint64        // passes
	dryUntil  time.Time     // before then no pass will find anything to evict
	refused   time.Time     // when a write was last refused
	refusals  uint64        // of writes
	changed   chan struct{} // closed and replaced when there is more room, or a pass has ended
}

// New returns the budget of a store. The store counts as empty until an Evictor has measured it.
func New(c Config) *Budget {
	c.Sharers = max(1, c.Sharers)
	if c.Lease == nil {
		c.Lease = func() time.Duration { return 0 }
	}
	if c.KeepsLogs == nil {
		c.KeepsLogs = func() bool { return false }
	}
	below := func(name string) dirUsage {
		return dirUsage{measure: func(ctx context.Context) (int64, error) {
			return measure(ctx, filepath.Join(c.Dir, name), int64(c.Sharers))
		}}
	}
	claims := caches.NewLRU[cas.Digest, claim](maxClaims)
	return &Budget{
		claims: claims, sending: map[Holder]int64{},
		config: c, wake: make(chan struct{}, 1), changed: make(chan struct{}),
		files: below(""), engine: below(engineDir), logs: below(logsDir),
		disk: func() disk {
			d, _ := diskOf(c.Dir) // the writes report a disk that fails
			return d
		},
	}
}

// Config returns what the budget was made with.
func (b *Budget) Config() Config { return b.config }

// Used returns how many bytes count against the budget.
func (b *Budget) Used() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.counted()
}

// total returns the bytes that the store's directory uses. counted returns the bytes that count against the budget. The
// caller of either must hold mu.
func (b *Budget) total() int64   { return b.files.bytes + b.engine.bytes + b.logs.bytes }
func (b *Budget) counted() int64 { return max(0, b.total()-b.evidence) + b.writing }

// Staying returns how many of the bytes that count against the budget cannot be evicted. When that number reaches the
// budget, Check refuses uploads, except those of small accounts (see smallPercent).
func (b *Budget) Staying() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return max(0, b.counted()-b.evictable-b.evictableLogBytes())
}

func (b *Budget) evictableBytes() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.evictable
}

// bytesWritten returns how many bytes were written since the start.
func (b *Budget) bytesWritten() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.files.written + b.engine.written + b.logs.written
}

// Refusals returns how many writes were refused.
func (b *Budget) Refusals() uint64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.refusals
}

// Cost returns the estimated disk space of blobs in bytes, including the overhead of each and the copies of all
// sharers.
func (b *Budget) Cost(blobs ...cas.Digest) (bytes int64) {
	for _, d := range blobs {
		if d.Size > smallBytes {
			bytes += d.Size + rowBytes*int64(b.config.Sharers)
		} else {
			bytes += (d.Size + rowBytes) * int64(b.config.Sharers)
		}
	}
	return bytes
}

// costs returns the Cost of blobs, split into small blobs, which are in the storage engine, and large blobs, which are
// files.
func (b *Budget) costs(blobs []cas.Digest) (s costSplit) {
	for _, d := range blobs {
		s.add(d, b.Cost(d))
	}
	return s
}

// release subtracts removed blobs from the running totals, and returns the bytes that they used.
func (b *Budget) release(blobs []cas.Digest) int64 {
	s := b.costs(blobs)
	b.update(func() {
		b.engine.bytes, b.files.bytes = max(0, b.engine.bytes-s.small), max(0, b.files.bytes-s.large)
		b.evictable = max(0, b.evictable-s.small-s.large)
	})
	return s.small + s.large
}

// bytesOver returns by how many bytes the store would exceed percent of its budget after a write of `more` bytes. The
// result is zero or negative if the write fits. The caller must hold mu.
func (b *Budget) bytesOver(percent, more int64) int64 {
	if b.config.Bytes == 0 {
		return -1 << 62
	}
	return b.counted() + more - b.share(percent)
}

// exceedsSize reports whether a write is larger than the whole store.
func (b *Budget) exceedsSize(bytes int64) bool { return b.config.Bytes > 0 && bytes > b.config.Bytes }

func (b *Budget) advice(bytes int64) string {
	size := words.Size(b.config.Bytes)
	if b.exceedsSize(bytes) {
		return fmt.Sprintf("a file of %s is larger than the whole store of %s. Ask the farm's operator for a larger --store-size", words.Size(bytes), size)
	}
	return fmt.Sprintf("its %s hold images, logs, files of running builds, and files that were used in the last %v. Try again later, "+
		"or ask the farm's operator for a larger --store-size or a shorter --store-lease; gavel store status shows what must stay", size, b.config.Lease())
}

// noRoom is the error for a write that the budget refuses. It wraps ENOSPC, so callers treat it like a full disk.
type noRoom string

func (e noRoom) Error() string { return string(e) }
func (e noRoom) Unwrap() error { return syscall.ENOSPC }

// starving is the error for a write that does not fit now, but may fit after some blobs of the account that stores the
// most are evicted.
type starving struct{ noRoom }

// Admit blocks until the blobs may be written, which may need an eviction. The caller must call done after the write,
// even if it failed. A refusal wraps ENOSPC. Admit refuses nothing until an Evictor runs, so that an old store can be
// migrated completely.
func (b *Budget) Admit(ctx context.Context, blobs []cas.Digest) (done func(), err error) {
	costs := b.costs(blobs)
	bytes := costs.small + costs.large
	var c claim
	var charged int64
	if len(blobs) == 1 && !cas.IsRoutine(ctx) {
		if known, ok := b.claims.Peek(blobs[0]); ok && b.claims.Remove(blobs[0]) {
			c, charged = known, bytes
		}
	}
	err = b.await(ctx, bytes, func(d disk) error {
		if charged > 0 {
			if err := b.checkShare(d, c, bytes); err != nil {
				return err
			}
		}
		if b.started && d.total > 0 && d.free-b.owed.Load()-bytes < d.reserve() {
			return noRoom(fmt.Sprintf("%v, and no more blobs may be evicted: free room on that disk", syscall.ENOSPC))
		}
		if b.started && d.outOfInodes() {
			return noRoom(fmt.Sprintf("%v: the disk has too few free inodes, and no more blobs may be evicted: delete files on that disk", syscall.ENOSPC))
		}
		if b.started && b.bytesOver(maxPercent, bytes) > 0 && bytes > tinyBytes {
			if 2*bytes <= b.config.Bytes && !cas.IsRoutine(ctx) {
				b.starved = max(b.starved, bytes)
				return starving{noRoom(b.advice(bytes))}
			}
			return noRoom(b.advice(bytes))
		}
		if charged > 0 {
			b.sending[c.holder] += charged
		}
		b.writing += bytes
		if b.bytesOver(highPercent, 0) > 0 {
			retry.Wake(b.wake)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.writing -= bytes
		if b.sending[c.holder] -= charged; b.sending[c.holder] == 0 {
			delete(b.sending, c.holder)
		}
		if charged > 0 && b.held != nil {
			b.held[c.holder] += charged
		}
		b.engine.add(costs.small)
		b.files.add(costs.large)
		if cas.IsRoutine(ctx) {
			b.copies.Add(1)
		}
	}, nil
}

// await calls the function `try`, with mu held, until it succeeds. It gives up if no eviction can free enough space, or
// after admitTimeout. Only the timeout ends a wait for the count of the holders.
//
// Recently used blobs are protected for Config.Lease. If that is shorter than admitTimeout and no write was refused
// within maxRest, await also waits for this protection to expire.
func (b *Budget) await(ctx context.Context, bytes int64, try func(disk) error) error {
	d := b.disk() // never under mu, because a disk may hang
	b.mu.Lock()
	defer b.mu.Unlock()
	b.lastDisk = d
	err := try(d)
	if err == nil {
		return nil
	}
	waiting, cancel := context.WithTimeout(ctx, admitTimeout)
	defer cancel()
	// The other blobs of a call that was just refused do not wait again.
	outlasts := b.config.Lease() < admitTimeout && time.Since(b.refused) > maxRest
	hopeless := !b.evicting || b.config.Lease() == 0 || b.exceedsSize(bytes)
	for pass := b.begun + 1; err != nil; err = try(d) {
		_, starves := err.(starving)
		futile := hopeless || !outlasts && (b.ended >= pass || !starves && time.Now().Before(b.dryUntil))
		if early, ok := err.(uncounted); ok {
			err = early.error
			futile = false
			b.countAsked = time.Now()
		}
		if futile || waiting.Err() != nil {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			b.refused = time.Now()
			b.refusals++
			return err
		}
		if b.begun < pass || b.ended >= pass { // a wish that outlived its pass would hide the smaller wishes of the next pass
			b.wanted = max(b.wanted, bytes)
			retry.Wake(b.wake)
		}
		changed := b.changed
		b.mu.Unlock()
		select {
		case <-changed:
		case <-waiting.Done():
		}
		d = b.disk()
		b.mu.Lock()
	}
	return nil
}

// update calls change with mu held, and then wakes the waiting writes.
func (b *Budget) update(change func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	change()
	close(b.changed)
	b.changed = make(chan struct{})
}

// remeasure measures parts on the disk and replaces their running totals. A write that ends meanwhile may be counted
// twice until the next measurement.
func (b *Budget) remeasure(ctx context.Context, parts ...*dirUsage) error {
	for _, p := range parts {
		b.mu.Lock()
		before := p.written
		b.mu.Unlock()
		bytes, err := p.measure(ctx)
		if err != nil {
			return err
		}
		b.update(func() { p.bytes = bytes + p.written - before })
	}
	return nil
}

// excess returns how many bytes must be evicted to meet two limits. The store may use at most `percent` of its budget.
// The disk must have `margins` times its safety margin free, both in bytes and in inodes. The constant diskParts
// defines that margin.
func (b *Budget) excess(percent, margins int64) int64 {
	d := b.disk()
	excess := b.byteExcess(d, percent, margins)
	if forInodes := d.inodeExcess(margins); forInodes > 0 {
		excess = max(excess, forInodes)
	}
	return excess
}

// byteExcess returns how many bytes must be evicted to meet two limits. The store may use at most `percent` of its
// budget, and the disk must have `margins` times d.margin() bytes free. Unlike Budget.excess, it ignores inodes.
func (b *Budget) byteExcess(d disk, percent, margins int64) int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	excess := b.bytesOver(percent, 0)
	if d.total > 0 {
		excess = max(excess, margins*d.margin()+b.owed.Load()-d.free)
	}
	return excess
}

// needsEviction reports whether the store or its disk is so full that eviction begins.
func (b *Budget) needsEviction() bool { return b.excess(highPercent, 2) > 0 }
