package bazelruns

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
	"gavel/coordinator/mirror"
	"gavel/internal/base/caches"
	"gavel/internal/bazel/buildevents"
	"gavel/internal/store/kv"
	"gavel/raftfsm/wire"
)

// table stores the rows of a Store. It is safe for concurrent use.
type table interface {
	// put stores all rows or none.
	put(keys, contents [][]byte) error
	// spread sends rows to those other coordinators that answer.
	spread(ctx context.Context, keys [][]byte)
	// scan calls visit for the rows whose keys have a prefix. visit may keep its arguments, and must not use the table.
	scan(ctx context.Context, prefix []byte, visit func(key, content []byte)) error
	remove(keys [][]byte) error
}

// Config holds the arguments of Open.
type Config struct {
	DB          *kv.DB         // nil keeps the runs in memory
	Mirror      *mirror.Mirror // copies the runs in DB between coordinators; may be nil
	BudgetBytes int64          // of this coordinator's whole store; 0 if it has none
	// Retain returns how long a run is kept after its last note. If Retain is nil or returns 0, runs are kept as long as
	// there is room.
	Retain func() time.Duration
}

// Store holds the Bazel runs of all accounts. It is safe for concurrent use.
type Store struct {
	table  table
	limit  int64 // of all runs, in bytes
	retain func() time.Duration
	// projects caches the projects of runs. A head has no project, because older releases could not read such a head.
	projects caches.LockedLRU[runVersion, JobsSummary]

	mu      sync.Mutex // is held while notes are written or runs are removed, and guards written
	written int64      // since the last trim; an upper bound
}

// Open returns a store.
func Open(c Config) *Store {
	s := &Store{table: new(memory), limit: maxMemoryBytes, retain: c.Retain, projects: caches.NewLRU[runVersion, JobsSummary](maxBytes / minRunBytes)}
	if c.DB != nil {
		s.table, s.limit = openEngine(s, c.DB, c.Mirror), maxBytes
	}
	if c.BudgetBytes > 0 {
		s.limit = min(s.limit, c.BudgetBytes/budgetShare)
	}
	s.written = s.slack() // an earlier process may have written that much
	return s
}

// Mirrored reports whether Take sends notes to the other coordinators.
func (s *Store) Mirrored() bool {
	_, alone := s.table.(*memory)
	return !alone
}

// Take stores a batch of notes that a coordinator has received. The caller must have limited their size, and Take
// modifies them. A batch that arrives twice is counted once. Take continues even if ctx ends, because notes are never
// sent again.
func (s *Store) Take(ctx context.Context, from Teller, coordinator [32]byte, batch *gavelv1.InvocationNotes, now time.Time) error {
	byRun := map[string][]*gavelv1.InvocationNote{}
	for _, n := range batch.Notes {
		if id := n.Invocation; id != "" {
			byRun[id], n.Invocation = append(byRun[id], n), ""
		}
	}
	ctx = context.WithoutCancel(ctx)
	var written [][]byte
	defer func() { // after the lock is free
		ctx, cancel := context.WithTimeout(ctx, spreadTimeout)
		defer cancel()
		s.table.spread(ctx, written)
	}()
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
	return nil
}

// runLimit returns the maximum number of bytes that this coordinator stores for one run.
func (s *Store) runLimit() int64 { return min(maxRunBytes, s.limit/runShare) }

func (s *Store) read(ctx context.Context, key []byte) (found []byte, err error) {
	err = s.table.scan(ctx, key, func(_, content []byte) { found = content })
	return found, err
}

// write stores one batch of notes about a run, and updates the run's summary (its head), in one atomic step. keys[0] is
// the database key of the summary, and keys[1] is the key of the batch. write returns the keys that it has written. The
// caller must hold s.mu.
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
	batch, err := h.addBatch(notes, now.UnixMilli(), s.runLimit())
	if err != nil {
		return nil, err
	}
	if batch == nil {
		keys = keys[:1]
	}
	if err := s.table.put(keys, [][]byte{wire.Encode(h), batch}); err != nil {
		return nil, err
	}
	return keys, s.countWritten(ctx, minRunBytes+len(batch), now)
}

// List returns the runs with the given id, or all runs if id is empty, the newest first. It does not fill in their
// lists of notes.
func (s *Store) List(ctx context.Context, id string) ([]*Run, error) {
	prefix := []byte{headRow}
	if id != "" {
		prefix = append(prefix, hashOf(id)...)
	}
	runs := map[runKey]*Run{}
	err := s.table.scan(ctx, prefix, func(row, content []byte) {
		if h := readHead(content); h.Batches > 0 && len(row) == keyBytes {
			key := runKey(row[1:])
			if runs[key] == nil {
				runs[key] = new(Run)
			}
			runs[key].mergeHead(h)
			runs[key].Incomplete = runs[key].Incomplete || h.Bytes >= s.runLimit()/2 // see head.addNote
		}
	})
	for _, r := range runs {
		if r.State == buildevents.Running && time.Since(r.Last) > buildevents.Silence {
			r.State = buildevents.Ended // the proxy or the coordinator that Bazel spoke to has died
		}
	}
	return slices.SortedFunc(maps.Values(runs), NewestFirst), err
}

// NewestFirst orders runs by their first notes. It returns 0 only for the same run.
func NewestFirst(a, b *Run) int {
	return cmp.Or(b.First.Compare(a.First), cmp.Compare(a.ID, b.ID), wire.Compare32(a.Account, b.Account))
}

// Load fills the lists of a run that List has returned.
func (s *Store) Load(ctx context.Context, r *Run) error {
	var batches [][]byte
	err := s.table.scan(ctx, r.key().prefix(batchRow), func(_, content []byte) { batches = append(batches, content) })
	r.fillLists(notesOf(batches))
	if err == nil {
		s.cacheSummary(r)
	}
	return err
}
