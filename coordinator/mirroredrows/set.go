// Package mirroredrows stores database rows that coordinators copy to each other: cache entries, pushed assets and the
// cache hits of CI jobs. It interprets only a row's version, which the row's Kind extracts. A row's version never
// decreases. A row without a version counts as absent, so a damaged row is copied again.
package mirroredrows

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"gavel/cas"
	"gavel/coordinator/mirror"
	"gavel/internal/store/rows"
)

// useEvery is how often the use of a row is recorded.
const useEvery = 10 * time.Minute

// Kind describes the rows of a set.
type Kind struct {
	Name     string // between coordinators
	Keys     rows.Form
	MaxBytes int64 // of a content
	// Version extracts the version from a row's content. It returns 0 if the content is damaged.
	Version func(key string, content []byte) uint64
	// Volatile reports whether a row with this content may be lost in a power cut, so that its write needs no sync. If
	// Volatile is nil, every write is synced.
	Volatile func(content []byte) bool
	// TwinBytes, if not 0, makes related rows expire together. When a row is used, the last-use time of its twins is
	// updated too. A twin is a row with the same content whose key has the same first TwinBytes bytes.
	TwinBytes int
}

// Set holds the rows of one kind. It is safe for concurrent use, and implements mirror.Local.
type Set struct {
	Kind
	Table  *rows.Table
	Copies *mirror.Store // nil if the rows are not mirrored
}

// Open returns the set that is stored in a table. If m is not nil, the set is mirrored, and Mirror.Retain says how long
// unused rows are kept.
func Open(k Kind, t *rows.Table, m *mirror.Mirror) *Set {
	s := &Set{Kind: k, Table: t}
	if m != nil {
		s.Copies = m.Add(k.Name, s, 0)
	}
	return s
}

// Fetch updates this machine's copies of the given rows, so that they include every write that has completed at any
// coordinator.
func (s *Set) Fetch(ctx context.Context, keys ...string) error {
	if s.Copies == nil {
		return nil
	}
	return s.Copies.Fetch(ctx, keys...)
}

// Spread sends rows to the other coordinators.
func (s *Set) Spread(ctx context.Context, keys ...string) error {
	if s.Copies == nil {
		return nil
	}
	return s.Copies.Spread(ctx, keys...)
}

func (s *Set) parse(key string) ([]byte, error) {
	raw, ok := s.Keys.Parse(key)
	if !ok {
		return nil, fmt.Errorf("%.80q is not a valid key for %s", key, s.Name)
	}
	return raw, nil
}

// Read returns the content of a row on this machine, or nil. The content may be damaged. Read also sets the row's
// last-use time to the given time, unless the recorded time is later or only slightly earlier.
func (s *Set) Read(key string, used time.Time) ([]byte, error) {
	raw, err := s.parse(key)
	if err != nil {
		return nil, err
	}
	r, err := s.Table.Get(raw)
	if r == nil {
		return nil, err
	}
	if used.Sub(r.Time) > useEvery {
		_ = s.renew(r, used) // a full disk must answer and sweep, even if a sweep takes this row too early
	}
	return r.Content, nil
}

func (s *Set) renew(r *rows.Row, used time.Time) (err error) {
	keys := [][]byte{r.Key}
	if s.TwinBytes > 0 {
		err = s.Table.Scan(context.Background(), r.Key[:s.TwinBytes], func(twin rows.Row) error {
			if !bytes.Equal(twin.Key, r.Key) && bytes.Equal(twin.Content, r.Content) {
				keys = append(keys, twin.Key)
			}
			return nil
		})
	}
	return cmp.Or(err, s.Table.Change(keys, func(_ int, old *rows.Row) *rows.Row {
		if old == nil || !old.Time.Before(used) {
			return old
		}
		return &rows.Row{Content: old.Content, Time: used}
	}))
}

// Write stores the same content under each of the keys on this machine. It skips rows that already have a higher
// version.
func (s *Set) Write(content []byte, keys ...string) error {
	return s.Change(keys, func(int, []byte) []byte { return content })
}

// Change atomically replaces the content of each row with the result of `change`. That function receives the key's
// index and the row's current content, or nil, and must not use the set. As in Write, a row with a higher version is
// left unchanged.
func (s *Set) Change(keys []string, change func(i int, old []byte) []byte) error {
	return s.change(keys, func(string) time.Time { return time.Now() }, change)
}

// change is like Change, but takes each row's last-use time from `used`. A later time that is already recorded is kept.
func (s *Set) change(keys []string, used func(key string) time.Time, change func(i int, old []byte) []byte) (err error) {
	raw := make([][]byte, len(keys))
	for i, key := range keys {
		if raw[i], err = s.parse(key); err != nil {
			return err
		}
	}
	sync := false
	err = s.Table.Change(raw, func(i int, old *rows.Row) *rows.Row {
		var had []byte
		if old != nil {
			had = old.Content
		}
		next := change(i, had)
		sync = sync || s.Volatile == nil || !s.Volatile(next)
		if old != nil && s.Kind.Version(keys[i], had) > s.Kind.Version(keys[i], next) {
			return old
		}
		r := &rows.Row{Content: next, Time: used(keys[i])}
		if old != nil && old.Time.After(r.Time) {
			r.Time = old.Time
		}
		return r
	})
	if err != nil || !sync {
		return err
	}
	return s.Table.Sync()
}

// Version implements mirror.Local.
func (s *Set) Version(key string, used time.Time) (uint64, error) {
	content, err := s.Read(key, used)
	if content == nil {
		return 0, err
	}
	return s.Kind.Version(key, content), nil
}

// Open implements mirror.Local.
func (s *Set) Open(_ context.Context, key string, _ uint64) (io.ReadCloser, int64, error) {
	content, err := s.Read(key, time.Time{})
	if content == nil || s.Kind.Version(key, content) == 0 {
		return nil, 0, cmp.Or(err, cas.ErrNotFound)
	}
	return mirror.Bytes(content)
}

// Put implements mirror.Local.
func (s *Set) Put(ctx context.Context, items []mirror.Item) (err error) {
	keys, contents := make([]string, len(items)), make([][]byte, len(items))
	for i, item := range items {
		if contents[i], err = item.ReadAll(s.MaxBytes); err != nil {
			return err
		}
		keys[i] = item.Key
		if s.Kind.Version(item.Key, contents[i]) == 0 {
			return fmt.Errorf("the copy of %.140q in %s is damaged", item.Key, s.Name)
		}
	}
	content := func(i int, _ []byte) []byte { return contents[i] }
	if times, _ := cas.LastUsesFrom(ctx); times != nil { // a comparison
		return s.change(keys, times.Of, content)
	}
	return s.Change(keys, content)
}

// List implements mirror.Local.
func (s *Set) List(ctx context.Context, visit func(mirror.Stamp) error) error {
	return s.Table.Scan(ctx, nil, func(r rows.Row) error {
		key, ok := s.Keys.Text(r.Key)
		if version := s.Kind.Version(key, r.Content); ok && version > 0 {
			return visit(mirror.Stamp{Key: key, Version: version, Used: r.Time})
		}
		return nil
	})
}
