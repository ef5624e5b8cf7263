package memcache

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"gavel/cas"
)

type askedFor []cas.Digest

func (a *askedFor) Fetch(_ context.Context, ds []cas.Digest, _ func(cas.Digest, io.Reader) error) error {
	*a = append(*a, ds...)
	return nil
}

func TestOnlyForgottenBlobsAreFetched(t *testing.T) {
	blob := func(i int) []byte { return bytes.Repeat([]byte{byte(i)}, MaxBlobBytes) }
	b, large := New(), make([]byte, MaxBlobBytes+1)
	for i := range maxBytes / MaxBlobBytes { // one too many
		b.Add(blob(i), blob(0), large)
	}
	var next askedFor
	var got []cas.Digest
	used, oldest := cas.Of(blob(0)), cas.Of(blob(1))
	err := b.Before(&next).Fetch(t.Context(), []cas.Digest{used, oldest, used, cas.Of(large)}, func(_ cas.Digest, r io.Reader) error {
		raw, err := io.ReadAll(r)
		got = append(got, cas.Of(raw))
		return err
	})
	if err != nil || !slices.Equal(got, []cas.Digest{used}) || !slices.Equal(next, askedFor{oldest, cas.Of(large)}) {
		t.Errorf("from memory %v, fetched %v, %v", got, next, err)
	}
}

// A long build passes many blobs through once, and uses a few all the time.
func TestMemoryFollowsTheBlobsInUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const minBytes = 1 << 20
		b, shared := NewShrinking(minBytes), []byte("a directory of every action")
		b.Add(shared)
		for i := range 50_000 {
			time.Sleep(10 * time.Millisecond)
			b.Add(fmt.Append(nil, i))
			if _, ok := b.Get(cas.Of(shared)); !ok || b.bytes > minBytes {
				t.Fatalf("after %d blobs %d bytes are kept, and the shared blob is kept: %v", i, b.bytes, ok)
			}
		}
	})
}
