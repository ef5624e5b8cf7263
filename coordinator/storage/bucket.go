package storage

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/cas/remote"
	"gavel/internal/base/caches"
	"gavel/internal/store/kv"
	"gavel/internal/store/rows"
	"gavel/raftfsm/build"
)

// A BucketStore reduces the requests to an S3 bucket, because each request costs money. The local database has a row
// for each blob whose use was recently recorded in the bucket. No sweep may remove such a blob yet, so it is known to
// be present without a request. The rows are only a cache. Only the bucket's own times decide what a sweep may remove,
// so a restore, a join or a lost database loses no blob.

const (
	// NoUses is the value to pass as recordUse to s3.Open. With it, the bucket never updates last-use times by itself, but
	// can still be swept.
	NoUses = 200 * 365 * 24 * time.Hour
	// After a use of a blob has been recorded, the store assumes for a while that the blob is still in the bucket. That
	// time is the retention period divided by trustsPerRetain. longestTrust is its upper limit.
	trustsPerRetain = 8
	longestTrust    = 4 * 24 * time.Hour
)

// Bucket is an S3 bucket, as s3.Open returns it.
type Bucket interface {
	remote.Service
	Sweepable
	Objects
	// Written returns when a blob was written, or the zero time if it is absent. The readers of Open have a method
	// Written() time.Time too.
	Written(ctx context.Context, d cas.Digest) (time.Time, error)
	// Use records that a blob is used now.
	Use(ctx context.Context, hash string) error
	Size(ctx context.Context) (bytes int64, err error)
}

// BucketConfig holds the arguments of New.
type BucketConfig struct {
	Bucket Bucket
	// Owner says whether the farm may write to the bucket, and which blobs a sweep may remove.
	Owner *Prefix
	// Place identifies the bucket. Rows that were written for a different Place are ignored.
	Place    string
	DB       *kv.DB
	Retained func() Periods
	// Leads reports whether this coordinator is the one that removes blobs.
	Leads func() bool
	// Peers returns the other coordinators, which serve BucketStore.Mirrored.
	Peers func() map[build.ID]gavelv1.MirrorClient
}

// BucketStore is a bucket with a local cache of which blobs it contains. It is safe for concurrent use.
type BucketStore struct {
	BucketConfig
	// known has a row for each blob that is known to be in the bucket. The key is the blob's hash, the content is its size
	// and Place, and the time is the last use recorded in the bucket.
	known  *rows.Table
	small  *memory
	writes sync.Map // the *write under way, by a blob's digest, or by its hash for a use
	wrote  caches.LRU[cas.Digest, ownWrite]
	probed atomic.Value // the hash of the blob that checks the bucket's health

	listing  atomic.Pointer[listing] // the last one
	relist   atomic.Bool
	doubting sync.Mutex   // is held by dropAllRows
	doubted  atomic.Int64 // when doubt last ran, in Unix nanoseconds
	slow     sync.Map     // by build.ID, the time.Time when a peer last took too long

	added     atomic.Int64 // bytes, since the last measurement
	measuring sync.Mutex   // guards what follows
	size      int64
	measured  time.Time
}

// NewBucketStore returns a store that keeps its blobs in a bucket. The bucket must have been opened with the constant NoUses, so
// that it does not update the blobs' last-use times by itself.
func NewBucketStore(c BucketConfig) *BucketStore {
	c.Bucket = admitted{c.Bucket, c.Owner}
	wrote := caches.NewLRU[cas.Digest, ownWrite](maxWrote)
	return &BucketStore{BucketConfig: c, wrote: wrote, known: rows.New(c.DB, kv.BucketBlobs), small: newMemory()}
}

// Close implements remote.Service.
func (s *BucketStore) Close() error { return s.Bucket.Close() }

// trustPeriod returns how old a blob's last-use time in the bucket may get before it must be renewed. Normally that is
// an eighth of the farm's retention period, and at most longestTrust.
//
// While the retention period is unknown, trustPeriod assumes the shortest possible one. A coordinator of an earlier
// release may be deleting blobs by that period, and allows the last-use times to lag by only an eighth of it.
func (s *BucketStore) trustPeriod() time.Duration {
	switch p := s.Retained(); {
	case !p.Known:
		return UseEvery(MinRetention)
	case p.Blobs == 0:
		return longestTrust
	default:
		return min(longestTrust, p.Blobs/trustsPerRetain)
	}
}

func key(hash string) []byte {
	sum, _ := hex.DecodeString(hash) // it is of a valid digest
	return sum
}

func (s *BucketStore) content(d cas.Digest) []byte { return fmt.Appendf(nil, "%d %s", d.Size, s.Place) }

// freshRow returns the content of a blob's row, or nil if the row is missing or too old. A database error also gives
// nil, so that the caller asks the bucket.
func (s *BucketStore) freshRow(hash string) []byte {
	if r, _ := s.known.Get(key(hash)); r != nil && time.Since(r.Time).Abs() < s.trustPeriod() {
		return r.Content
	}
	return nil
}

func (s *BucketStore) has(d cas.Digest) bool { return bytes.Equal(s.freshRow(d.Hash), s.content(d)) }

// recordAccess records that a blob was used. `written` is the blob's last write time in the bucket. If that time is
// recent, recordAccess only notes it in the local database. If it is old, recordAccess renews it in the bucket, unless
// the read was for maintenance.
//
// Errors are ignored, because blobs must stay readable when the bucket or the disk is full. The next use of the blob
// then tries again.
func (s *BucketStore) recordAccess(ctx context.Context, d cas.Digest, written time.Time) {
	if time.Since(written) <= s.trustPeriod()/2 {
		s.writeRow(d, written)
	} else if !cas.IsRoutine(ctx) {
		_ = s.writeOnce(ctx, d.Hash, d, func() error { return s.Bucket.Use(ctx, d.Hash) })
	}
}

// writeRow records in the local database that blob d is in the bucket, and that its last use there was at the given
// time. It ignores errors.
func (s *BucketStore) writeRow(d cas.Digest, used time.Time) {
	_ = s.known.Put(rows.Row{Key: key(d.Hash), Content: s.content(d), Time: used})
}

// dropAllRows deletes all cached rows. Call it when somebody else has removed a blob from the bucket, because more blobs may
// be gone.
func (s *BucketStore) dropAllRows(ctx context.Context) {
	s.doubting.Lock()
	defer s.doubting.Unlock()
	s.doubted.Store(time.Now().UnixNano())
	_ = s.known.Sweep(context.WithoutCancel(ctx), time.Now().Add(NoUses), nil) // an engine that fails answers no lookup either
}

// checkReadError inspects the error from reading blob d, and returns it unchanged. The store keeps a local record of
// each blob that it knows to be in the bucket. If d has such a record but was not found, the records cannot be trusted,
// so checkReadError deletes them all.
func (s *BucketStore) checkReadError(ctx context.Context, d cas.Digest, err error) error {
	if errors.Is(err, cas.ErrNotFound) && s.has(d) {
		s.dropAllRows(ctx)
	}
	return err
}

// Missing implements remote.Service.
func (s *BucketStore) Missing(ctx context.Context, ds []cas.Digest) ([]cas.Digest, error) {
	unknown := slices.DeleteFunc(slices.Clone(ds), s.has)
	s.askPeers(ctx, askNote, unknown)
	unknown = slices.DeleteFunc(unknown, s.has)
	var there sync.Map
	err := cas.Parallel(ctx, remote.AtOnce, unknown, func(ctx context.Context, d cas.Digest) error {
		written, err := s.Bucket.Written(ctx, d)
		if err == nil && !written.IsZero() {
			there.Store(d, true)
			s.recordAccess(ctx, d, written)
		}
		return err
	})
	missing := slices.DeleteFunc(unknown, func(d cas.Digest) bool { _, ok := there.Load(d); return ok })
	if err != nil || len(missing) == 0 {
		return nil, err
	}
	_, err = s.Bucket.Missing(ctx, missing[:1]) // fails if the whole bucket is absent
	return missing, err
}

// Open implements remote.Service.
func (s *BucketStore) Open(ctx context.Context, d cas.Digest) (io.ReadCloser, error) {
	known := s.has(d)
	content, ok := s.small.get(d)
	if d.Size <= cas.MaxBulkBytes && !(ok && (known || cas.IsRoutine(ctx))) {
		s.askPeers(ctx, askContent, []cas.Digest{d})
		known = s.has(d)
		content, ok = s.small.get(d)
	}
	if ok && (known || cas.IsRoutine(ctx)) {
		return io.NopCloser(bytes.NewReader(content)), nil
	}
	r, err := s.Bucket.Open(ctx, d)
	if err != nil {
		return nil, s.checkReadError(ctx, d, err)
	}
	if !known {
		s.recordAccess(ctx, d, r.(interface{ Written() time.Time }).Written())
	}
	if d.Size > cas.MaxBulkBytes {
		return download{r, func(err error) error { return s.checkReadError(ctx, d, err) }}, nil
	}
	defer r.Close()
	if content, err = io.ReadAll(r); err != nil {
		return nil, s.checkReadError(ctx, d, err)
	}
	s.small.add(d, content)
	return io.NopCloser(bytes.NewReader(content)), nil
}

// download reads a large blob from the bucket, and passes read errors to `failed`. The bucket removes a blob that turns
// out to be damaged.
type download struct {
	io.ReadCloser
	failed func(error) error
}

func (d download) Read(p []byte) (int, error) {
	n, err := d.ReadCloser.Read(p)
	return n, d.failed(err)
}

// Put implements remote.Service. It writes even a known blob if the blob's row is older than sameWrite, so that a later
// upload repairs a lost or damaged copy in the bucket.
func (s *BucketStore) Put(ctx context.Context, d cas.Digest, r io.Reader) (err error) {
	var content []byte
	if d.Size <= cas.MaxBulkBytes {
		if content, err = io.ReadAll(r); err != nil {
			return err
		}
		r = bytes.NewReader(content)
	}
	err = s.writeOnce(ctx, d, d, func() error {
		err := s.Bucket.Put(ctx, d, r)
		if err == nil {
			s.added.Add(d.Size)
		}
		return err
	})
	if err == nil && content != nil {
		s.small.add(d, content)
	}
	return err
}

// Probed returns the bucket for the health check, health.Watch.Run. If the check finds its probe blob missing, the
// cached rows are dropped, because other blobs may be gone too.
func (s *BucketStore) Probed() cas.Store { return probed{s.Bucket, s} }

type probed struct {
	cas.Store
	of *BucketStore
}

func (p probed) Missing(ctx context.Context, ds []cas.Digest) ([]cas.Digest, error) {
	p.of.probed.Store(ds[0].Hash)
	missing, err := p.Store.Missing(ctx, ds)
	if err == nil && len(missing) > 0 {
		p.of.dropAllRows(ctx)
	}
	return missing, err
}
