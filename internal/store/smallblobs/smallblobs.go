// Package smallblobs stores blobs of up to MaxBytes, with their last-use times, in a store's key-value engine. It
// verifies each blob that it returns, but callers must verify the blobs that they add. Removing unused blobs never
// removes a blob for which a later use has been recorded.
package smallblobs

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"gavel/cas"
	"gavel/internal/base/caches"
	"gavel/internal/store/kv"
)

const (
	// MaxBytes is the size of the largest small blob. A larger blob is stored as a file, whose last block wastes less than
	// a sixteenth of its size.
	MaxBytes = 64 << 10
	// atOnce limits the blobs that are removed or marked as used in one batch, during which other callers may have to wait.
	atOnce = 512
	// maxUnrecorded limits the uses that a store keeps in memory while its disk is full. Each takes some 250 bytes.
	maxUnrecorded = 1 << 18
)

// Store has two rows for each blob, with its SHA-256 as their key. One has the content. The other says that the
// blob exists, and is short so that it stays in memory:
//
//	4 bytes  size
//	8 bytes  last use, in nanoseconds since 1970
//
// Numbers are big-endian.
type Store struct {
	db             *kv.DB
	uses, contents kv.Table
	recordUse      atomic.Int64                      // a time.Duration
	unrecorded     caches.LRU[cas.Digest, time.Time] // uses that the engine has refused
	unsynced       unsynced

	// removing is write-locked while blobs are checked and removed, and read-locked while they are added or used.
	removing sync.RWMutex
}

// New returns a Store that uses the tables t and t+1. Only one Store may use these tables at a time. A blob's use is
// recorded at most once per interval recordUse. If recordUse is zero, only the time at which a blob was added is
// recorded.
func New(db *kv.DB, t kv.Table, recordUse time.Duration) *Store {
	unrecorded := caches.NewLRU[cas.Digest, time.Time](maxUnrecorded)
	s := &Store{db: db, uses: t, contents: t + 1, unrecorded: unrecorded}
	s.SetRecordUse(recordUse)
	return s
}

// SetRecordUse changes the minimum interval between two recorded uses of a blob.
func (s *Store) SetRecordUse(every time.Duration) { s.recordUse.Store(int64(every)) }

type use struct {
	size int64
	last time.Time
}

const useBytes = 4 + 8

func (u use) encode() []byte {
	raw := binary.BigEndian.AppendUint32(make([]byte, 0, useBytes), uint32(u.size))
	return binary.BigEndian.AppendUint64(raw, uint64(u.last.UnixNano()))
}

func decodeUse(raw []byte) (u use, ok bool) {
	if len(raw) != useBytes {
		return u, false
	}
	u = use{int64(binary.BigEndian.Uint32(raw)), time.Unix(0, int64(binary.BigEndian.Uint64(raw[4:])))}
	return u, Takes(u.size)
}

// Takes reports whether a blob of this size belongs in a Store: it has at most MaxBytes, and is not empty.
func Takes(size int64) bool { return 0 < size && size <= MaxBytes }

func key(d cas.Digest) []byte {
	sum := d.Sum()
	return sum[:]
}

// lastUses returns the recorded use of each blob, which is zero if the store does not have it.
func (s *Store) lastUses(ds []cas.Digest) ([]time.Time, error) {
	keys, last := make([][]byte, len(ds)), make([]time.Time, len(ds))
	for i, d := range ds {
		if Takes(d.Size) && d.Validate() == nil {
			keys[i] = key(d)
		}
	}
	return last, s.db.GetAll(s.uses, keys, func(i int, raw []byte) {
		if u, ok := decodeUse(raw); ok && u.size == ds[i].Size {
			last[i] = u.last
		}
	})
}

// Add durably stores small blobs, which the caller has checked against their digests. It also rewrites blobs that
// exist, so that its duration does not reveal which blobs the store has.
func (s *Store) Add(blobs []cas.Content) error {
	var b kv.Batch
	now := time.Now()
	for _, c := range blobs {
		s.set(&b, c, now)
	}
	s.removing.RLock()
	defer s.removing.RUnlock()
	return s.unsynced.watch(func() error { return s.db.Write(&b) }, func(failed *span) { failed.cover(now) })
}

// Restore is like Add, but sets each blob's last use to the corresponding time in used. If a later use is already
// recorded, it is kept.
func (s *Store) Restore(blobs []cas.Content, used []time.Time) error {
	if len(blobs) == 0 {
		return nil
	}
	var fresh []cas.Digest
	return s.unsynced.watch(func() (err error) {
		if fresh, err = s.noteCopies(blobs, used); err != nil {
			return err
		}
		return s.db.Sync() // without the lock, so that uploads and lookups go on
	}, func(failed *span) {
		for _, d := range fresh {
			if s.Has(d) {
				failed.copies[d] = true
			}
		}
	})
}

// noteCopies writes blobs that were copied from another store, with the given last-use times, and does not wait for the
// disk. It returns the digests of those that were not safely stored before.
func (s *Store) noteCopies(blobs []cas.Content, used []time.Time) (fresh []cas.Digest, err error) {
	ds := make([]cas.Digest, len(blobs))
	for i, c := range blobs {
		ds[i] = c.Digest
	}
	s.removing.Lock()
	defer s.removing.Unlock()
	last, err := s.lastUses(ds)
	if err != nil {
		return nil, err
	}
	var b kv.Batch
	for i, c := range blobs {
		if last[i].IsZero() || s.unsynced.has(c.Digest, last[i]) {
			fresh = append(fresh, c.Digest)
		}
		if used[i].After(last[i]) {
			last[i] = used[i]
		}
		s.set(&b, c, last[i])
	}
	return fresh, s.db.Note(&b)
}

func (s *Store) set(b *kv.Batch, c cas.Content, used time.Time) {
	k := key(c.Digest)
	b.Set(s.contents, k, c.Data)
	b.Set(s.uses, k, use{c.Digest.Size, used}.encode())
}

// Has reports whether the store has a blob, without recording a use.
func (s *Store) Has(d cas.Digest) bool {
	last, err := s.lastUses([]cas.Digest{d})
	return err == nil && !last[0].IsZero()
}

// SizeOf returns the size of the blob with a SHA-256 sum, if the store has it.
func (s *Store) SizeOf(sum [sha256.Size]byte) (size int64, found bool, err error) {
	raw, _, err := s.db.Get(s.uses, sum[:])
	u, found := decodeUse(raw)
	return u.size, found, err
}

// Missing returns the digests that the store does not have, in their given order. For the blobs that it has, it records
// a use at the time `used`, unless a later or nearly as recent use is recorded. A blob from a failed Add counts as
// missing, even if it can be read.
func (s *Store) Missing(ds []cas.Digest, used time.Time) (missing []cas.Digest, err error) {
	// A use of the past, as a peer reports it, must not replace one that is being recorded. So it is written
	// while nobody else writes.
	past := time.Since(used) >= time.Duration(s.recordUse.Load())
	missing, due, err := s.findMissing(s.removing.RLocker(), ds, used, !past)
	if due && past {
		missing, _, err = s.findMissing(&s.removing, ds, used, true)
	}
	return missing, err
}

// findMissing returns those of ds that the store does not have. It holds the given lock while it works.
//
// The result `due` is true if the store has one of the blobs, and its recorded last use should be updated to the time
// `used`. The update is written only if the argument `record` is true.
func (s *Store) findMissing(lock sync.Locker, ds []cas.Digest, used time.Time, record bool) (missing []cas.Digest, due bool, err error) {
	lock.Lock()
	defer lock.Unlock()
	last, err := s.lastUses(ds)
	if err != nil {
		return nil, false, err
	}
	var b kv.Batch
	for i, d := range ds {
		if last[i].IsZero() || s.unsynced.has(d, last[i]) {
			missing = append(missing, d)
		} else if every := time.Duration(s.recordUse.Load()); every > 0 && used.Sub(last[i]) >= every {
			b.Set(s.uses, key(d), use{d.Size, used}.encode())
		}
	}
	if record && s.db.Note(&b) != nil { // a full disk must not end reading
		s.rememberUses(ds, last, used)
	}
	return missing, b.Len() > 0, nil
}

// SetBack sets a blob's last use to the current time, even if a later time is recorded.
func (s *Store) SetBack(d cas.Digest) error {
	s.removing.Lock()
	defer s.removing.Unlock()
	last, err := s.lastUses([]cas.Digest{d})
	if err != nil || last[0].IsZero() || s.unsynced.has(d, last[0]) {
		return err
	}
	var b kv.Batch
	b.Set(s.uses, key(d), use{d.Size, time.Now()}.encode())
	return s.db.Note(&b)
}

// rememberUses saves the uses of existing blobs in memory after the engine has refused to write them. Remove respects these
// uses too.
func (s *Store) rememberUses(ds []cas.Digest, last []time.Time, used time.Time) {
	for i, d := range ds {
		if known, _ := s.unrecorded.Get(d); !last[i].IsZero() && used.After(known) {
			s.unrecorded.Add(d, used)
		}
	}
}

// errDamaged says that a blob has left the store, because its content was wrong or gone.
var errDamaged = fmt.Errorf("it was damaged on disk and has been removed: %w", cas.ErrNotFound)

// Get returns a verified blob and records its use. If the store does not have it, the error wraps
// cas.ErrNotFound. A damaged blob leaves the store.
func (s *Store) Get(d cas.Digest) ([]byte, error) {
	if missing, err := s.Missing([]cas.Digest{d}, time.Now()); err != nil {
		return nil, fmt.Errorf("reading blob %s: %w", d, err)
	} else if len(missing) > 0 && !s.Has(d) {
		return nil, cas.NotFound(d)
	}
	return s.read(d)
}

// Peek is Get, but records no use.
func (s *Store) Peek(d cas.Digest) ([]byte, error) {
	if last, err := s.lastUses([]cas.Digest{d}); err == nil && last[0].IsZero() {
		return nil, cas.NotFound(d)
	}
	return s.read(d)
}

// GetMany is Get for many blobs. It leaves out those that are missing, damaged or unreadable.
func (s *Store) GetMany(ds []cas.Digest) map[cas.Digest][]byte {
	missing, err := s.Missing(ds, time.Now())
	if err != nil {
		return nil
	}
	keys, found := make([][]byte, len(ds)), make(map[cas.Digest][]byte, len(ds))
	for i, d := range ds {
		keys[i] = key(d)
	}
	_ = s.db.GetAll(s.contents, keys, func(i int, content []byte) {
		if int64(len(content)) == ds[i].Size && sha256.Sum256(content) == [sha256.Size]byte(keys[i]) {
			found[ds[i]] = bytes.Clone(content)
		}
	})
	for _, d := range missing {
		delete(found, d)
	}
	return found
}

func (s *Store) read(d cas.Digest) ([]byte, error) {
	content, right, err := s.verified(d)
	if err == nil && !right {
		// It may have been removed or added again meanwhile.
		s.removing.Lock()
		defer s.removing.Unlock()
		if !s.Has(d) {
			return nil, cas.NotFound(d)
		}
		if content, right, err = s.verified(d); err == nil && !right {
			err = errors.Join(errDamaged, s.remove([]cas.Digest{d}))
		}
	}
	if err != nil {
		return nil, fmt.Errorf("reading blob %s: %w", d, err)
	}
	return content, nil
}

func (s *Store) verified(d cas.Digest) (content []byte, right bool, err error) {
	sum := d.Sum()
	content, _, err = s.db.Get(s.contents, sum[:])
	return content, sha256.Sum256(content) == sum, err
}

// Each calls visit for every blob with the time of its last recorded use, until visit fails. visit may use the store.
func (s *Store) Each(visit func(d cas.Digest, used time.Time) error) error {
	return s.db.Scan(context.Background(), s.uses, nil, func(key, raw []byte) error {
		if u, ok := decodeUse(raw); ok && len(key) == sha256.Size {
			return visit(cas.OfSum([sha256.Size]byte(key), u.size), u.last)
		}
		return nil
	})
}
