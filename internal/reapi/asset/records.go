package asset

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/cas"
	"gavel/coordinator/mirror"
	"gavel/internal/durable"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

const (
	// maxReferences bounds the blobs and directories that a push names beside its content.
	maxReferences = 1000
	// maxRecordBytes is more than a record with that many references has.
	maxRecordBytes = 64 << 10
	// maxPerDirectory bounds the records of a reader or a team, which are spread over 256 directories.
	maxPerDirectory = 1000
	// useEvery is how often the use of a record is noted in its file's time.
	useEvery = 10 * time.Minute
)

// record says what was pushed under a name.
type record struct {
	pusher, account    build.ID
	rule               string // of the pusher, if it is a CI job
	pushedMicros       int64  // its version: a later push replaces an earlier one
	expiresMicros      int64  // 0 for never
	content            cas.Digest
	blobs, directories []cas.Digest // references
}

// Code is the encoding of a record's file.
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
		c.Refuse("a record needs the time of its push")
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
		if *d = cas.OfSum(sum, size); d.Validate() != nil {
			c.Refuse("%s is no digest", d)
		}
	}
}

// keysOf returns the keys of all names in the first space, then in the next. A key is also the path of a file.
func keysOf(spaces, names []build.ID) (keys []string) {
	for _, space := range spaces {
		for _, name := range names {
			keys = append(keys, fmt.Sprintf("%x/%x/%x", space[:], name[:1], name[:]))
		}
	}
	return keys
}

var keyForm = regexp.MustCompile(`^[0-9a-f]{64}/[0-9a-f]{2}/[0-9a-f]{64}$`)

// Records are the pushed names, a file for each. Coordinators share its directory or mirror it. It implements mirror.Local.
type Records struct {
	dir    string
	copies *mirror.Shelf // nil in a shared directory
	mu     sync.Mutex    // is held while a file is compared and replaced
}

// OpenRecords returns the records in dir. m is nil in a shared directory.
func OpenRecords(dir string, m *mirror.Mirror, retain time.Duration) *Records {
	rs := &Records{dir: dir}
	if m != nil {
		rs.copies = m.Add("assets", rs, retain)
	}
	return rs
}

// get returns the record of each key, or nil, and notes their use.
func (rs *Records) get(ctx context.Context, keys []string) (records []*record, err error) {
	if rs.copies != nil {
		err = rs.copies.Fetch(ctx, keys...)
	}
	records = make([]*record, len(keys))
	for i := 0; i < len(keys) && err == nil; i++ {
		records[i], err = rs.read(keys[i], time.Now())
	}
	return records, err
}

// put stores a record under keys. It replaces what they have, also if another machine's clock was ahead.
func (rs *Records) put(ctx context.Context, keys []string, r *record) error {
	old, err := rs.get(ctx, keys)
	if err != nil {
		return err
	}
	for i, had := range old {
		if had != nil {
			r.pushedMicros = max(r.pushedMicros, had.pushedMicros+1)
		} else if others, _ := os.ReadDir(filepath.Join(rs.dir, filepath.Dir(keys[i]))); len(others) >= maxPerDirectory {
			return status.Errorf(codes.ResourceExhausted, "the account or its team has pushed some %d names, which is the limit; unused ones go with their blobs", 256*maxPerDirectory)
		}
	}
	for _, key := range keys {
		if err := rs.write(key, r); err != nil {
			return err
		}
	}
	if rs.copies == nil {
		return nil
	}
	return rs.copies.Spread(ctx, slices.Compact(slices.Sorted(slices.Values(keys)))...)
}

// read returns a record, or nil if there is none or its file is damaged. It notes a use at the given time.
func (rs *Records) read(key string, used time.Time) (*record, error) {
	if !keyForm.MatchString(key) {
		return nil, fmt.Errorf("%.80q is not the key of an asset", key)
	}
	path, r := filepath.Join(rs.dir, key), new(record)
	raw, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) || err == nil && wire.Decode(raw, r) != nil {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	if info, err := os.Stat(path); err == nil && used.Sub(info.ModTime()) > useEvery {
		_ = os.Chtimes(path, used, used) // the record is right, even if a sweep takes it too early
	}
	return r, nil
}

// write stores a record, unless a later one is there.
func (rs *Records) write(key string, r *record) error {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if had, err := rs.read(key, time.Time{}); err != nil || had != nil && had.pushedMicros >= r.pushedMicros {
		return err
	}
	path := filepath.Join(rs.dir, key)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return durable.File{Temp: ".new-*"}.Write(path, wire.Encode(r))
}

// each calls visit for every file.
func (rs *Records) each(ctx context.Context, visit func(key string, used time.Time) error) error {
	return fs.WalkDir(os.DirFS(rs.dir), ".", func(key string, e fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil && !e.IsDir() {
			if info, err = e.Info(); err == nil {
				err = visit(key, info.ModTime())
			}
		}
		if errors.Is(err, fs.ErrNotExist) { // nothing was pushed, or another coordinator sweeps too
			err = nil
		}
		return errors.Join(err, ctx.Err())
	})
}

// Sweep removes the records that were not used since a time. Their blobs were used when they were.
func (rs *Records) Sweep(ctx context.Context, before time.Time) error {
	return rs.each(ctx, func(key string, used time.Time) error {
		if !used.Before(before) {
			return nil
		}
		rs.mu.Lock()
		defer rs.mu.Unlock()
		path := filepath.Join(rs.dir, key)
		err := os.Remove(path)
		if shard := filepath.Dir(path); os.Remove(shard) == nil { // both fail unless they are empty
			_ = os.Remove(filepath.Dir(shard))
		}
		return err
	})
}

// Version implements mirror.Local.
func (rs *Records) Version(key string, used time.Time) (uint64, error) {
	r, err := rs.read(key, used)
	if r == nil {
		return 0, err
	}
	return uint64(r.pushedMicros), nil
}

// Open implements mirror.Local.
func (rs *Records) Open(_ context.Context, key string, _ uint64) (io.ReadCloser, int64, error) {
	r, err := rs.read(key, time.Time{})
	if r == nil {
		return nil, 0, errors.Join(err, cas.ErrNotFound)
	}
	return mirror.Bytes(wire.Encode(r))
}

// Put implements mirror.Local.
func (rs *Records) Put(_ context.Context, items []mirror.Item) error {
	for _, item := range items {
		var r record
		raw, err := item.ReadAll(maxRecordBytes)
		if err == nil {
			err = wire.Decode(raw, &r)
		}
		if err == nil {
			err = rs.write(item.Key, &r)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// List implements mirror.Local.
func (rs *Records) List(ctx context.Context, visit func(mirror.Stamp) error) error {
	return rs.each(ctx, func(key string, used time.Time) error {
		if !keyForm.MatchString(key) {
			return nil
		}
		version, err := rs.Version(key, time.Time{})
		if version == 0 {
			return err
		}
		return visit(mirror.Stamp{Key: key, Version: version, Used: used})
	})
}
