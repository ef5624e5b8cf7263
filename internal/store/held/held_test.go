package held

import (
	"bytes"
	"context"
	"io"
	"slices"
	"testing"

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
