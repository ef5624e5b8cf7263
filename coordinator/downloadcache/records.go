package downloadcache

import (
	"context"
	"fmt"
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

const (
	// maxReferences limits how many blobs and directories a push may reference in addition to its content.
	maxReferences = 1000
	// maxRecordBytes limits the size of a record. It is more than a record with maxReferences references needs.
	maxRecordBytes = 64 << 10
	// maxPerShard limits the pushed assets of one account, user or team. Their records are spread over 256 shards, and each
	// shard may hold this many.
	maxPerShard = 1000
	// shardBytes is the length of the key prefix that identifies a shard: the namespace and one byte of the name.
	shardBytes = len(build.ID{}) + 1
)

// record describes the content that was pushed under a name.
type record struct {
	pusher, account    build.ID
	rule               string // of the pusher, if it is a CI job
	pushedMicros       int64  // its version: a later push replaces an earlier one
	expiresMicros      int64  // 0 for never
	content            cas.Digest
	blobs, directories []cas.Digest // references
}

// Code is the encoding of a record's row.
func (r *record) Code(c *wire.Coder) {
	c.Bytes32(&r.pusher)
	c.Bytes32(&r.account)
	c.String(&r.rule, build.MaxCITextBytes)
	c.I64(&r.pushedMicros)
	c.I64(&r.expiresMicros)
	codeDigest(c, &r.content)
	wire.List(c, &r.blobs, maxReferences, codeDigest)
	wire.List(c, &r.directories, maxReferences, codeDigest)
	if r.pushedMicros <= 0 {
		c.Refuse("the record has no push time")
	}
}

func codeDigest(c *wire.Coder, d *cas.Digest) {
	sum, size := [32]byte{}, d.Size
	if !c.Decoding() {
		sum = d.Sum()
	}
	c.Bytes32(&sum)
	c.I64(&size)
	if c.Decoding() {
		*d = cas.OfSum(sum, size)
		if d.Validate() != nil {
			c.Refuse("%s is not a digest", d)
		}
	}
}

// keysOf returns the row key of each name in each namespace, grouped by namespace.
func keysOf(spaces, names []build.ID) (keys []string) {
	for _, space := range spaces {
		for _, name := range names {
			keys = append(keys, fmt.Sprintf("%x/%x/%x", space[:], name[:1], name[:]))
		}
	}
	return keys
}

// parseRecord returns nil if there is no record, or if it is damaged.
func parseRecord(raw []byte) *record {
	if r := new(record); wire.Decode(raw, r) == nil {
		return r
	}
	return nil
}

var assets = mirroredrows.Kind{
	Name: "assets", Keys: rows.AssetKeys, MaxBytes: maxRecordBytes,
	Version: func(_ string, content []byte) uint64 {
		if r := parseRecord(content); r != nil {
			return uint64(r.pushedMicros)
		}
		return 0
	},
}

// Records is the table of pushed assets, with one row for each name.
type Records struct{ set *mirroredrows.Set }

// OpenRecords returns the records in a store's engine, and mirrors them unless m is nil.
func OpenRecords(db *kv.DB, m *mirror.Mirror) *Records {
	return &Records{mirroredrows.Open(assets, rows.New(db, kv.Assets), m)}
}

// get returns the record of each key, or nil, and notes their use.
func (rs *Records) get(ctx context.Context, keys []string) ([]*record, error) {
	if err := rs.set.Fetch(ctx, keys...); err != nil {
		return nil, err
	}
	records := make([]*record, len(keys))
	for i, key := range keys {
		raw, err := rs.set.Read(key, time.Now())
		if err != nil {
			return nil, err
		}
		records[i] = parseRecord(raw)
	}
	return records, nil
}

// put stores a record under each of the keys. The record always replaces an existing one, even if that was written by a
// machine whose clock was ahead.
func (rs *Records) put(ctx context.Context, keys []string, r *record) error {
	keys = slices.Compact(slices.Sorted(slices.Values(keys)))
	old, err := rs.get(ctx, keys)
	if err != nil {
		return err
	}
	for i, had := range old {
		if had != nil {
			r.pushedMicros = max(r.pushedMicros, had.pushedMicros+1)
		} else if err := rs.hasRoom(ctx, keys[i]); err != nil {
			return err
		}
	}
	if err := rs.set.Write(wire.Encode(r), keys...); err != nil {
		return err
	}
	return rs.set.Spread(ctx, keys...)
}

// hasRoom returns an error if the limit of records does not allow another one with this key. The names of each account
// or team are spread over 256 shards by their first byte, and each shard may hold maxPerShard records.
func (rs *Records) hasRoom(ctx context.Context, key string) error {
	raw, _ := assets.Keys.Parse(key)
	n := 0
	return rs.set.Table.Scan(ctx, raw[:shardBytes], func(rows.Row) error {
		if n++; n >= maxPerShard {
			return status.Errorf(codes.ResourceExhausted, "the account or its team has reached the limit of about %d pushed asset names. An unused name is removed when its blobs are removed", 256*maxPerShard)
		}
		return nil
	})
}

// Sweep removes the records that were last used before the given time. Using a record also marks its blobs as used.
func (rs *Records) Sweep(ctx context.Context, before time.Time) error {
	return rs.set.Table.Sweep(ctx, before, nil)
}
