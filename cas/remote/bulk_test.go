package remote

import (
	"bytes"
	"context"
	"fmt"
	"sync/atomic"
	"testing"

	"gavel/cas"
	"gavel/cas/health"
)

// batched counts the batches that a server reads.
type batched struct {
	cas.Store
	count atomic.Int64
}

func (b *batched) ReadMany(context.Context, []cas.Digest) map[cas.Digest][]byte {
	b.count.Add(1)
	return nil
}

func TestSmallBlobsComeFromACASInBatches(t *testing.T) {
	ctx, behind, watch := t.Context(), &batched{Store: newFaulty(t)}, health.New("NAME", quiet)
	service, _ := serve(t, behind)
	store := New(service, watch, t.TempDir())
	var blobs []cas.Content
	var ds []cas.Digest
	for i := range 300 {
		data := bytes.Repeat(fmt.Appendf(nil, "%07d\n", i), 1000)
		blobs, ds = append(blobs, cas.Content{Digest: cas.Of(data), Data: data}), append(ds, cas.Of(data))
	}
	for _, err := range store.PutAll(ctx, blobs) {
		check(t, err)
	}
	found := store.ReadMany(ctx, ds)
	for _, b := range blobs {
		if !bytes.Equal(found[b.Digest], b.Data) {
			t.Fatalf("blob %s came with %d bytes", b.Digest, len(found[b.Digest]))
		}
	}
	if n := behind.count.Load(); n != 3 {
		t.Errorf("2.4 MB came in %d batches, want 3 of at most 1 MiB", n)
	}
	absent := cas.Of([]byte("absent"))
	if found := store.ReadMany(ctx, []cas.Digest{ds[0], absent}); found[absent] != nil || watch.Trouble() != nil {
		t.Errorf("an absent blob: %q; trouble: %v", found[absent], watch.Trouble())
	}
}
