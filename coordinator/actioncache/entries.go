package actioncache

import (
	"cmp"
	"context"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/cas"
	"gavel/coordinator/mirror"
	"gavel/coordinator/mirroredrows"
	"gavel/internal/store/kv"
	"gavel/internal/store/rows"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

var actions = mirroredrows.Kind{
	Name: "actions", Keys: rows.ActionKeys,
	MaxBytes:  2 * maxResultBytes, // the list of blobs is shorter than the result
	TwinBytes: len(build.ID{}),    // a result stays for its owner, its team and strangers while one of them uses it
	// Only lists of uploads have versions above 1: a coordinator that misses a newer result of the farm still has one
	// that the farm delivered.
	Version: func(key string, content []byte) uint64 {
		switch {
		case isList(key):
			return parseList(content).Version
		case parseEntry(content) == nil:
			return 0
		}
		return 1
	},
	// The loss of an entry costs one more build. After the loss of a withdrawal a false upload would answer again.
	Volatile: func(content []byte) bool { return parseEntry(content).judgement().GetDiffers() == "" },
}

// Entries is the database table that holds the entries of an action cache.
type Entries = mirroredrows.Set

// OpenEntries returns the entries in a store's engine, and mirrors them unless m is nil.
func OpenEntries(db *kv.DB, m *mirror.Mirror) *Entries {
	return mirroredrows.Open(actions, rows.New(db, kv.Actions), m)
}

// entries gives access to the rows of the cache: it computes their keys, reads them and mirrors them.
type entries struct {
	config *Config
	set    *mirroredrows.Set
}

// parseEntry returns nil if there is no entry, or if it is damaged.
func parseEntry(raw []byte) *entry {
	if e := new(entry); raw != nil && wire.Decode(raw, e) == nil {
		return e
	}
	return nil
}

// read returns the content of a row, or nil, and records a use at the given time. A read error is only logged, so use
// read only for rows whose loss costs no more than a rebuild.
func (s entries) read(key string, used time.Time) []byte {
	raw, err := s.set.Read(key, used)
	if err != nil {
		s.config.Log.Warn("an entry of the action cache cannot be read", "key", key, "error", err)
	}
	return raw
}

// use sets the last-use time of an entry to now.
func (s entries) use(key string) { s.read(key, time.Now()) }

// writeError logs a failed write, and returns the error for the client.
func (s entries) writeError(err error) error {
	s.config.Log.Error("writing to the action cache", "error", err)
	return cmp.Or(s.set.Copies.Failed(err), status.Error(codes.Internal, "the action cache cannot be written; ask the farm's operator"))
}

// Sweep removes the entries that were last used before the given time.
func (s *Server) Sweep(ctx context.Context, before time.Time) error {
	return s.set.Table.Sweep(ctx, before, nil)
}

// SweepLost removes entries that were last used before the given time and whose blobs are gone. A result is removed if
// one of its outputs is missing. A list of uploads is removed if every upload misses an output. Judgements of uploads
// are kept. `has` must not update a blob's last-use time.
func (s entries) SweepLost(ctx context.Context, before time.Time, has func(cas.Digest) bool) error {
	whole := func(blobs []blob) bool {
		return !slices.ContainsFunc(digestsOf(blobs), func(d cas.Digest) bool { return d.Size > 0 && !has(d) })
	}
	return s.set.Table.Sweep(ctx, before, func(r rows.Row) bool {
		if key, _ := actions.Keys.Text(r.Key); isList(key) {
			return !slices.ContainsFunc(parseList(r.Content).Uploads, func(u upload) bool { return whole(u.Blobs) })
		}
		e := parseEntry(r.Content)
		return e == nil || !whole(e.Blobs)
	})
}
