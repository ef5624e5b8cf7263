package diskbudget

import (
	"bytes"
	"context"
	"errors"
	"io"
	"testing"
	"time"

	"gavel/cas"
	files "gavel/cas/disk"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// counted is a service that counts its downloads.
type counted struct {
	*files.Store
	opened int
}

func (c *counted) Open(ctx context.Context, d cas.Digest) (io.ReadCloser, error) {
	c.opened++
	return c.Store.Open(ctx, d)
}

func TestTheCacheOfAService(t *testing.T) {
	ctx, dir, b := t.Context(), t.TempDir(), New(Config{Bytes: 1 << 20})
	there, err := files.Open(t.TempDir(), files.Options{})
	must(t, err)
	here, err := files.Open(dir, files.Options{Gate: b})
	must(t, err)
	service := &counted{Store: there}
	c := Cached{service, here, b}
	fits, second := bytes.Repeat([]byte("a"), 600<<10), bytes.Repeat([]byte("b"), 600<<10)
	for _, blob := range [][]byte{fits, second} {
		must(t, c.Put(ctx, cas.Of(blob), bytes.NewReader(blob)))
		for range 2 {
			if got, err := cas.ReadAll(ctx, c, cas.Of(blob)); err != nil || !bytes.Equal(got, blob) {
				t.Fatalf("%d bytes: %v", len(got), err)
			}
		}
	}
	if service.opened != 3 || here.Has(cas.Of(second)) {
		t.Errorf("%d downloads, want one of the blob that fits and two of the other", service.opened)
	}
	_, err = there.Evict(ctx, []cas.Digest{cas.Of(fits)}, time.Now().Add(time.Hour))
	must(t, err)
	if _, err := c.Open(ctx, cas.Of(fits)); !errors.Is(err, cas.ErrNotFound) {
		t.Errorf("a blob that has left the service: %v", err)
	}
}

func TestAReaderThatLeavesEarlyCachesNothing(t *testing.T) {
	ctx, b := t.Context(), New(Config{Bytes: 8 << 20})
	there, err := files.Open(t.TempDir(), files.Options{})
	must(t, err)
	here, err := files.Open(t.TempDir(), files.Options{Gate: b})
	must(t, err)
	blob := make([]byte, 1<<20)
	must(t, there.Put(ctx, cas.Of(blob), bytes.NewReader(blob)))
	r, err := Cached{there, here, b}.Open(ctx, cas.Of(blob))
	must(t, err)
	_, err = r.Read(make([]byte, 10))
	must(t, errors.Join(err, r.Close()))
	if here.Has(cas.Of(blob)) || b.writing != 0 {
		t.Errorf("the blob is cached, or %d bytes are still being written", b.writing)
	}
}
