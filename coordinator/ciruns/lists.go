package ciruns

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"gavel/coordinator/mirroredrows"
	"gavel/internal/store/rows"
	"gavel/raftfsm/build"
)

// maxListBytes limits the list of cache hits that one coordinator records for one CI job. That is room for a million
// hits.
const maxListBytes = 16 << 20

var errFull = errors.New("the list is full")

// lists stores append-only sets. Each coordinator writes its part of a set to its own row, so the longer of two copies
// of a row is the newer one.
type lists struct{ set *mirroredrows.Set }

var jobs = mirroredrows.Kind{
	Name: "jobs", Keys: rows.HitKeys, MaxBytes: maxListBytes,
	Version: func(_ string, content []byte) uint64 { return uint64(len(content)) },
}

func keyOf(name, writer build.ID) string {
	return fmt.Sprintf("%x/%x.%x", name[:1], name[:], writer[:8])
}

// read returns the entries that the given writers have added to a list, both concatenated and as a set. Each entry has
// entryBytes bytes.
func (l lists) read(ctx context.Context, name build.ID, entryBytes int, writers ...build.ID) (raw []byte, _ map[string]bool, _ error) {
	var keys []string
	for _, w := range writers {
		keys = append(keys, keyOf(name, w))
	}
	if err := l.set.Fetch(ctx, keys...); err != nil {
		return nil, nil, err
	}
	for _, key := range keys {
		part, err := l.set.Read(key, time.Time{})
		if err == nil && len(part)%entryBytes != 0 {
			err = fmt.Errorf("the list of hits %s is damaged", key)
		}
		if err != nil {
			return nil, nil, err
		}
		raw = append(raw, part...)
	}
	all := map[string]bool{}
	for entry := range slices.Chunk(raw, entryBytes) {
		all[string(entry)] = true
	}
	return raw, all, nil
}

// add appends entries to the list with the given name, skipping duplicates. All entries of a list must have the same
// length. Each coordinator has its own part of a list, and `writer` is the coordinator whose part is changed. Only that
// coordinator may call add for its part, and only one call at a time.
func (l lists) add(ctx context.Context, name, writer build.ID, entries ...string) error {
	raw, had, err := l.read(ctx, name, len(entries[0]), writer) // this machine may have lost its copy
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if !had[entry] {
			raw, had[entry] = append(raw, entry...), true
		}
	}
	if len(raw) > maxListBytes {
		return errFull
	}
	key := keyOf(name, writer)
	if err := l.set.Write(raw, key); err != nil {
		return err
	}
	return l.set.Spread(ctx, key)
}
