package invocation

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/wire"
)

// Table has the rows of a store. It is safe for concurrent use.
type Table interface {
	// Put stores all rows or none.
	Put(keys, contents [][]byte) error
	// Spread sends rows to the other coordinators, as far as they answer.
	Spread(ctx context.Context, keys [][]byte)
	// Scan calls visit for the rows whose keys have a prefix. visit may keep a content, and must not use the table.
	Scan(ctx context.Context, prefix []byte, visit func(key, content []byte)) error
	// Sweep removes the unwanted rows.
	Sweep(ctx context.Context, unwanted func(key []byte) bool) error
}

// Config is what Open needs.
type Config struct {
	Table       Table         // nil keeps the runs in memory
	BudgetBytes int64         // of the whole store; 0 if it has none
	Retain      time.Duration // how long a run stays after its last note; 0 is as long as there is room
}

// Store has the runs of all accounts. It is safe for concurrent use.
type Store struct {
	table  Table
	limit  int64 // of all runs, in bytes
	retain time.Duration

	mu      sync.Mutex // is held by Take, and guards what follows
	written int64      // since the last trim
	trimmed time.Time
}

// Open returns a store.
func Open(c Config) *Store {
	s := &Store{table: c.Table, limit: maxBytes, retain: c.Retain}
	if c.Table == nil {
		s.table, s.limit = new(memory), maxMemoryBytes
	}
	if c.BudgetBytes > 0 {
		s.limit = min(s.limit, c.BudgetBytes/budgetShare)
	}
	return s
}

// Mirrored reports whether Take sends notes to the other coordinators.
func (s *Store) Mirrored() bool {
	_, alone := s.table.(*memory)
	return !alone
}

// Take stores a batch of bounded notes that a coordinator was given. It changes the notes. A batch that comes twice
// counts once.
func (s *Store) Take(ctx context.Context, from Teller, coordinator [32]byte, batch *gavelv1.InvocationNotes, now time.Time) error {
	byRun := map[string][]*gavelv1.InvocationNote{}
	for _, n := range batch.Notes {
		if id := n.Invocation; id != "" {
			byRun[id], n.Invocation = append(byRun[id], n), ""
		}
	}
	var written [][]byte
	defer func() { s.table.Spread(ctx, written) }() // after the lock is free
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, notes := range byRun {
		run := runKeyOf(id, from.Account)
		keys := [][]byte{run.row(headRow, coordinator[:8]), run.row(batchRow, binary.BigEndian.AppendUint64(nil, batch.Batch))}
		keys, err := s.write(ctx, keys, from, id, notes, now)
		if err != nil {
			return fmt.Errorf("storing notes about Bazel: %w", err)
		}
		written = append(written, keys...)
	}
	if s.written <= s.slack() && now.Sub(s.trimmed) < trimEvery {
		return nil
	}
	s.written, s.trimmed = 0, now
	return s.trim(ctx, now)
}

func (s *Store) read(ctx context.Context, key []byte) (found []byte, err error) {
	err = s.table.Scan(ctx, key, func(_, content []byte) { found = content })
	return found, err
}

// write replaces the head at keys[0] and stores the batch at keys[1], in one step, and returns the keys that it
// has written; s.mu is held.
func (s *Store) write(ctx context.Context, keys [][]byte, from Teller, id string, notes []*gavelv1.InvocationNote, now time.Time) ([][]byte, error) {
	if had, err := s.read(ctx, keys[1]); had != nil || err != nil {
		return nil, err
	}
	old, err := s.read(ctx, keys[0])
	if err != nil {
		return nil, err
	}
	h := readHead(old)
	h.Teller, h.ID = from, id
	batch, err := h.take(notes, now.UnixMilli())
	if err != nil {
		return nil, err
	}
	if batch == nil {
		keys = keys[:1]
	}
	if s.written += int64(len(batch)); old == nil {
		s.written += minRunBytes
	}
	return keys, s.table.Put(keys, [][]byte{wire.Encode(h), batch})
}

// List returns the runs with an id, or all runs if id is empty, without their lists. The newest comes first.
func (s *Store) List(ctx context.Context, id string) ([]*Run, error) {
	prefix := []byte{headRow}
	if id != "" {
		prefix = append(prefix, hashOf(id)...)
	}
	runs := map[runKey]*Run{}
	err := s.table.Scan(ctx, prefix, func(row, content []byte) {
		if h := readHead(content); h.Batches > 0 && len(row) == keyBytes {
			key := runKey(row[1:])
			if runs[key] == nil {
				runs[key] = new(Run)
			}
			runs[key].add(h)
		}
	})
	return slices.SortedFunc(maps.Values(runs), func(a, b *Run) int {
		return cmp.Or(b.First.Compare(a.First), cmp.Compare(a.ID, b.ID), wire.Compare32(a.Account, b.Account))
	}), err
}

// Load fills the lists of a run that List has returned.
func (s *Store) Load(ctx context.Context, r *Run) error {
	var batches [][]byte
	err := s.table.Scan(ctx, runKeyOf(r.ID, r.Account).prefix(batchRow), func(_, content []byte) { batches = append(batches, content) })
	r.list(notesOf(batches))
	return err
}
