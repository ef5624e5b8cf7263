package mirror

import (
	"cmp"
	"context"
	"io"
	"time"

	"gavel/cas"
	"gavel/cas/blake3names"
)

// Names mirrors the table that maps a blob's BLAKE3 digest to its SHA-256 digest.
func (m *Mirror) Names(here *blake3names.Table, retain time.Duration) *blake3names.Table {
	return here.WithCopies(nameCopies{m.Add("names", localNames{here}, retain)})
}

type nameCopies struct{ store *Store }

func (c nameCopies) Fetch(ctx context.Context, others []cas.Digest) error {
	return c.store.Fetch(ctx, keysOf(others, cas.Digest.String)...)
}

func (c nameCopies) Spread(ctx context.Context, other cas.Digest) error {
	return c.store.Spread(ctx, other.String())
}

// localNames is the Local of the name table. An item's key is a blob's BLAKE3 digest, and its content is the blob's SHA-256 in hex.
type localNames struct{ table *blake3names.Table }

func (l localNames) own(key string) (cas.Digest, bool, error) {
	other, err := cas.ParseDigest(key)
	if err != nil {
		return other, false, err
	}
	return l.table.Own(other)
}

func (l localNames) Version(key string, _ time.Time) (uint64, error) {
	_, ok, err := l.own(key)
	return present(ok, err)
}

func (l localNames) Open(_ context.Context, key string, _ uint64) (io.ReadCloser, int64, error) {
	own, ok, err := l.own(key)
	if !ok {
		return nil, 0, cmp.Or(err, cas.ErrNotFound)
	}
	return Bytes([]byte(own.Hash))
}

func (l localNames) Put(_ context.Context, items []Item) error {
	for _, item := range items {
		other, err := cas.ParseDigest(item.Key)
		if err != nil {
			return err
		}
		hash, err := item.ReadAll(int64(len(other.Hash)))
		if err != nil {
			return err
		}
		own, err := cas.NewDigest(string(hash), other.Size)
		if err == nil {
			err = l.table.Add(other, own)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (l localNames) List(ctx context.Context, visit func(Stamp) error) error {
	return l.table.Each(ctx, func(other cas.Digest, made time.Time) error { return visit(Stamp{other.String(), 1, made}) })
}
