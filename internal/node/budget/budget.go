package budget

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api/words"
	"gavel/cas"
	"gavel/internal/base/retry"
)

// Config is what New needs.
type Config struct {
	// Dir is the store's directory. Everything below it counts, but evidence.
	Dir string
	// Bytes is the budget. With 0 there is none, and only the disk limits the store.
	Bytes int64
	// Lease is how long a blob stays at least after its last use. 0 is for ever, and needs Bytes to be 0.
	Lease time.Duration
	// Sharers is how many stores lie side by side within Bytes, and share their large blobs. 0 means 1.
	Sharers int
}

// Budget knows how much room a store takes, and admits writes. It is safe for concurrent use.
type Budget struct {
	config  Config
	disk    func() disk
	measure func(context.Context) (int64, error)
	wake    chan struct{} // has a token if the evictor should look
	owed    atomic.Int64  // free room that belongs to the reserve

	mu       sync.Mutex    // guards what follows
	used     int64         // as measured, with the writes and evictions since
	evidence int64         // the part of used that does not count, as last surveyed
	written  int64         // by all writes that have ended
	writing  int64         // by writes under way
	wanted   int64         // by the largest write that waits for the next pass
	started  bool          // an Evictor has been run
	evicting bool          // an Evictor runs
	begun    uint64        // passes
	ended    uint64        // passes
	dryUntil time.Time     // before then no pass will find anything to evict
	refused  time.Time     // when a write was last refused
	refusals uint64        // of writes
	changed  chan struct{} // closed and replaced when there is more room, or a pass has ended
}

// New returns the budget of a store. The store counts as empty until an Evictor has measured it.
func New(c Config) *Budget {
	c.Sharers = max(1, c.Sharers)
	return &Budget{
		config: c, wake: make(chan struct{}, 1), changed: make(chan struct{}),
		measure: func(ctx context.Context) (int64, error) { return measure(ctx, c.Dir, int64(c.Sharers)) },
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
	return max(0, b.used-b.evidence) + b.writing
}

// writes returns how many bytes were written since the start.
func (b *Budget) writes() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.written
}

// Refusals returns how many writes were refused.
func (b *Budget) Refusals() uint64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.refusals
}

// Cost returns the room that blobs take.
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

// over returns by how much the store would exceed a percentage of the budget with more bytes. It needs mu.
func (b *Budget) over(percent, more int64) int64 {
	if b.config.Bytes == 0 {
		return -1 << 62
	}
	return max(0, b.used-b.evidence) + b.writing + more - b.config.Bytes*percent/100
}

// Check returns nil if the budget has room for a client's upload, perhaps after an eviction. Otherwise the error is
// RESOURCE_EXHAUSTED. The upload must still be admitted.
func (b *Budget) Check(ctx context.Context, blob cas.Digest) error {
	bytes := b.Cost(blob)
	if b.config.Bytes == 0 || b.Used()+bytes <= b.config.Bytes { // await would ask the disk for each blob of a batch
		return nil
	}
	return b.await(ctx, bytes, func(disk) error {
		if b.over(100, bytes) <= 0 {
			return nil
		}
		return status.Error(codes.ResourceExhausted, "the farm's blob store is full: "+b.advice(bytes))
	})
}

func (b *Budget) advice(bytes int64) string {
	size := words.Size(b.config.Bytes)
	if bytes > b.config.Bytes {
		return fmt.Sprintf("a file of %s is larger than the whole store of %s. Ask the farm's operator for a larger --store-size", words.Size(bytes), size)
	}
	return fmt.Sprintf("its %s hold images, logs, files of running builds, and files that were used in the last %v. Try again later, "+
		"or ask the farm's operator for a larger --store-size or a shorter --store-lease; gavel store status shows what must stay", size, b.config.Lease)
}

// noRoom is a refusal that everybody treats as they treat a full disk.
type noRoom string

func (e noRoom) Error() string { return string(e) }
func (e noRoom) Unwrap() error { return syscall.ENOSPC }

// Admit returns when blobs may be written, perhaps after an eviction. Call done when the write has ended, however
// it ended. A refusal wraps ENOSPC. Nothing is refused before an Evictor runs, so that an old store is moved whole.
func (b *Budget) Admit(ctx context.Context, blobs []cas.Digest) (done func(), err error) {
	bytes := b.Cost(blobs...)
	err = b.await(ctx, bytes, func(d disk) error {
		if b.started && d.total > 0 && d.free-b.owed.Load()-bytes < d.reserve() {
			return noRoom(fmt.Sprintf("%v, and no more blobs may be evicted: free room on that disk", syscall.ENOSPC))
		}
		if b.started && b.over(mostPercent, bytes) > 0 && bytes > tinyBytes {
			return noRoom(b.advice(bytes))
		}
		if b.writing += bytes; b.over(highPercent, 0) > 0 {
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
		b.writing, b.used, b.written = b.writing-bytes, b.used+bytes, b.written+bytes
	}, nil
}

// await calls try under mu until it succeeds, or no eviction can help. Where leases are short it waits for their end.
func (b *Budget) await(ctx context.Context, bytes int64, try func(disk) error) error {
	d := b.disk() // never under mu, because a disk may hang
	b.mu.Lock()
	defer b.mu.Unlock()
	err := try(d)
	if err == nil {
		return nil
	}
	waiting, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	// The other blobs of a call that was just refused do not wait again.
	outlasts := b.config.Lease < patience && time.Since(b.refused) > restMost
	hopeless := !b.evicting || b.config.Bytes > 0 && bytes > b.config.Bytes
	for pass := b.begun + 1; err != nil; err = try(d) {
		if hopeless || waiting.Err() != nil || !outlasts && (b.ended >= pass || time.Now().Before(b.dryUntil)) {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			b.refused = time.Now()
			b.refusals++
			return err
		}
		b.wanted = max(b.wanted, bytes)
		retry.Wake(b.wake)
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

// update calls change under mu, and lets the writes that wait try again.
func (b *Budget) update(change func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	change()
	close(b.changed)
	b.changed = make(chan struct{})
}

// remeasure replaces the estimate by a measurement. Writes that end meanwhile may count twice until the next one.
func (b *Budget) remeasure(ctx context.Context) error {
	before := b.writes()
	bytes, err := b.measure(ctx)
	if err == nil {
		b.update(func() { b.used = bytes + b.written - before })
	}
	return err
}

// excess returns how many bytes must go until the store has a percentage of the budget, and the disk so many margins free.
func (b *Budget) excess(percent, margins int64) int64 {
	d := b.disk()
	b.mu.Lock()
	defer b.mu.Unlock()
	if d.total == 0 {
		return b.over(percent, 0)
	}
	return max(b.over(percent, 0), margins*d.margin()+b.owed.Load()-d.free)
}

// pressed reports whether the store or its disk is so full that eviction begins.
func (b *Budget) pressed() bool { return b.excess(highPercent, 2) > 0 }
