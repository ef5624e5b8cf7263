package mirror

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"maps"
	"slices"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/cas/disk"
)

// Blobs is a blob store that is mirrored on all coordinators.
type Blobs struct {
	mirrored *Store
	here     *disk.Store
}

var (
	_ cas.Batcher = (*Blobs)(nil)
	_ cas.Noter   = (*Blobs)(nil)
)

// Blobs starts to mirror the local store `here` between the coordinators, and returns the mirrored store.
//
// Coordinators regularly compare their stores, and copy the blobs that they lack. If `live` is not nil, only the blobs
// whose hashes it returns are offered to peers in those comparisons.
func (m *Mirror) Blobs(name string, here *disk.Store, retain time.Duration, live func() (map[string]bool, error)) *Blobs {
	return &Blobs{m.Add(name, localBlobs{here, live}, retain), here}
}

// Missing implements cas.Store. Every blob of ds that it does not return is stored on a majority of the coordinators.
func (b *Blobs) Missing(ctx context.Context, ds []cas.Digest) ([]cas.Digest, error) {
	ds = slices.DeleteFunc(cas.Unique(ds), func(d cas.Digest) bool { return d == cas.Empty })
	return b.mirrored.missing(ctx, ds, cas.Digest.String, b.here.Missing)
}

// Open implements cas.Store. If a blob is absent or damaged here, Open first copies it from a peer.
//
// A read for background work (cas.Routine) normally does not count as a use of the blob. But a new copy needs a
// time of last use, and the peer does not send one. The copy gets the time that ctx carries for the blob, or else the
// current time.
func (b *Blobs) Open(ctx context.Context, d cas.Digest) (io.ReadCloser, error) {
	times, routine := cas.LastUsesFrom(ctx)
	r, err := b.here.Open(ctx, d)
	if errors.Is(err, cas.ErrNotFound) && routine && times[d.String()].IsZero() {
		ctx = cas.Routine(ctx, cas.LastUses{d.String(): time.Now()})
	}
	if errors.Is(err, cas.ErrNotFound) && routine && b.mirrored.copyUnused(ctx, d.String()) {
		r, err = b.here.Open(ctx, d)
	}
	if errors.Is(err, cas.ErrNotFound) {
		// Wait for the slower peers too: now that the local copy is lost, only a minority may still have the blob.
		if err = b.mirrored.fetch(ctx, []string{d.String()}, true); err == nil {
			r, err = b.here.Open(ctx, d)
		}
	}
	if err == nil && !routine && d != cas.Empty {
		b.mirrored.used(d)
	}
	return r, b.mirrored.wrapLocalError(err)
}

// ReadMany implements cas.BulkReader. It reads only this machine's copies, and asks no peer.
func (b *Blobs) ReadMany(ctx context.Context, ds []cas.Digest) map[cas.Digest][]byte {
	found := b.here.ReadMany(ctx, ds)
	b.mirrored.used(slices.Collect(maps.Keys(found))...)
	return found
}

// Put implements cas.Store.
func (b *Blobs) Put(ctx context.Context, d cas.Digest, r io.Reader) error {
	return b.PutNoting(ctx, d, r, nil)
}

// PutNoting implements cas.Noter. It sends a small blob to the peers while it writes the blob to this machine's disk.
func (b *Blobs) PutNoting(ctx context.Context, d cas.Digest, r io.Reader, note func() error) error {
	if d.Validate() != nil || d.Size == 0 || d.Size > linkBytes {
		if err := b.here.PutNoting(ctx, d, r, note); err != nil || d == cas.Empty {
			return b.mirrored.wrapLocalError(err)
		}
		return b.mirrored.Spread(ctx, d.String())
	}
	content := make([]byte, d.Size) // use a new buffer, because a write to a slow peer may still read it after this call returns
	if _, err := io.ReadFull(cas.Verify(d, r), content); err != nil {
		return err
	}
	if note != nil { // first, so that a grant travels with the blob
		if err := note(); err != nil {
			return err
		}
	}
	batch := &gavelv1.MirrorItems{Shelf: b.mirrored.name, Items: []*gavelv1.MirrorItem{{Key: d.String(), Content: content}}}
	return b.mirrored.send(ctx, batch, func() error { return b.here.Put(ctx, d, bytes.NewBuffer(content)) })
}

// PutAll implements cas.Batcher. It writes all blobs to this machine's disk. Meanwhile it sends the peers as many small
// blobs as fit into one message.
func (b *Blobs) PutAll(ctx context.Context, blobs []cas.Content) (errs []error) {
	batch, total, sent := &gavelv1.MirrorItems{Shelf: b.mirrored.name}, 0, make([]bool, len(blobs))
	for i, c := range blobs {
		if n := len(c.Data); n > 0 && n <= linkBytes && total < batchBytes && len(batch.Items) < maxKeys && cas.Of(c.Data) == c.Digest {
			batch.Items = append(batch.Items, &gavelv1.MirrorItem{Key: c.Digest.String(), Content: bytes.Clone(c.Data)})
			total, sent[i] = total+n, true
		}
	}
	var rest []string
	here := func() (failed error) {
		errs = b.here.PutAll(ctx, blobs)
		for i, c := range blobs {
			if sent[i] {
				failed = cmp.Or(failed, errs[i])
			} else if errs[i] == nil && c.Digest != cas.Empty {
				rest = append(rest, c.Digest.String())
			}
		}
		return failed
	}
	var err error
	if len(batch.Items) > 0 {
		err = b.mirrored.send(ctx, batch, here)
	} else {
		err = here()
	}
	if err == nil {
		err = b.mirrored.Spread(ctx, rest...)
	}
	for i := range errs {
		errs[i] = cmp.Or(b.mirrored.wrapLocalError(errs[i]), err)
	}
	return errs
}

// Collect is like disk.Store.Collect, and affects only this machine.
func (b *Blobs) Collect(ctx context.Context, unwanted func(hash string, info fs.FileInfo) bool, dry bool) (blobs int, bytes int64, err error) {
	return b.here.Collect(ctx, unwanted, dry)
}

// localBlobs is a Local whose keys are digests. The store verifies each blob against its digest.
type localBlobs struct {
	store *disk.Store
	live  func() (map[string]bool, error)
}

// present returns the version of an immutable item: 1 if it exists, and otherwise 0.
func present(there bool, err error) (uint64, error) {
	if there {
		return 1, err
	}
	return 0, err
}

func (l localBlobs) Version(key string, used time.Time) (uint64, error) {
	d, err := cas.ParseDigest(key)
	if err != nil {
		return 0, err
	}
	return present(l.store.UsedAt(d, used))
}

func (l localBlobs) Open(ctx context.Context, key string, _ uint64) (io.ReadCloser, int64, error) {
	d, err := cas.ParseDigest(key)
	if err != nil {
		return nil, 0, err
	}
	r, err := l.store.Open(cas.Routine(ctx, nil), d)
	return r, d.Size, err
}

func (l localBlobs) Put(ctx context.Context, items []Item) error {
	var small []cas.Content
	for _, item := range items {
		d, err := cas.ParseDigest(item.Key)
		if err != nil {
			return err
		}
		if held, ok := item.Content.(*bytes.Buffer); ok {
			small = append(small, cas.Content{Digest: d, Data: held.Bytes()})
		} else if err := l.store.Put(ctx, d, item.Content); err != nil {
			return err
		}
	}
	return cmp.Or(l.store.PutAll(ctx, small)...)
}

func (l localBlobs) List(ctx context.Context, visit func(Stamp) error) (err error) {
	var live map[string]bool
	if l.live != nil {
		if live, err = l.live(); err != nil {
			return err
		}
	}
	return l.store.Each(ctx, func(d cas.Digest, used time.Time) error {
		if l.live != nil && !live[d.Hash] {
			return nil
		}
		return visit(Stamp{d.String(), 1, used})
	})
}
