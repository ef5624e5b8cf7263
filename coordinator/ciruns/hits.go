package ciruns

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"gavel/coordinator/mirror"
	"gavel/coordinator/mirroredrows"
	"gavel/internal/base/retry"
	"gavel/internal/store/kv"
	"gavel/internal/store/rows"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

const (
	// FlushEvery is how long cache hits are buffered before they are written, so that a single hit causes no disk write.
	FlushEvery = time.Second
	// flushTimeout bounds the last write of a coordinator that stops.
	flushTimeout = 5 * time.Second
	// hitBytes is the length of the hash prefix that identifies a result. A CI job gains nothing from a collision, because
	// it could request the result anyway.
	hitBytes = 16
	// maxPending bounds the hits that wait while the store fails.
	maxPending = 1 << 20
)

// HitsConfig holds the arguments of OpenHits.
type HitsConfig struct {
	DB      *kv.DB
	Mirror  *mirror.Mirror // nil if the hits are not mirrored
	Runs    Runs
	Self    build.ID
	Writers func() []build.ID // all that have ever written; see Coordinators
	Log     *slog.Logger
}

// Hits records which results CI jobs got from a cache, because the transparency log does not. A crash loses the hits of
// the last FlushEvery. Provenance then names the job that originally requested the result.
type Hits struct {
	config   HitsConfig
	lists    lists
	flushing sync.Mutex    // is held by Flush
	noted    chan struct{} // wakes Run

	mu      sync.Mutex // guards what follows
	pending map[build.ID][]string
	count   int // of pending hits
}

// OpenHits returns the record of cache hits that is kept in a store's database.
func OpenHits(c HitsConfig) *Hits {
	all := lists{mirroredrows.Open(jobs, rows.New(c.DB, kv.JobHits), c.Mirror)}
	return &Hits{config: c, lists: all, noted: make(chan struct{}, 1), pending: map[build.ID][]string{}}
}

// Sweep removes the lists that were last written before a time.
func (h *Hits) Sweep(ctx context.Context, before time.Time) error {
	return h.lists.set.Table.Sweep(ctx, before, nil)
}

func hitOf(of build.ID, row int) string {
	sum := wire.NewHasher("job-hit").Fixed(of).I64(int64(row)).Sum()
	return string(sum[:hitBytes])
}

// listOf returns the name of the stored list of the CI jobs that ran for a commit. The cache hits of each job are in
// another list, whose name is the digest of that job's record.
func listOf(commit string) build.ID { return wire.NewHasher("jobs-of-commit").Text(commit).Sum() }

// Note records that the CI job `run` got the result of the build `of` from the cache. If that build is a shift (a build
// of many short actions), row is the action's index in it. Otherwise row is -1.
func (h *Hits) Note(run, of build.ID, row int) { h.keep(run, hitOf(of, row)) }

func (h *Hits) keep(run build.ID, hits ...string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.count < maxPending {
		h.pending[run], h.count = append(h.pending[run], hits...), h.count+len(hits)
	}
	retry.Wake(h.noted)
}

// Run writes the buffered hits periodically until ctx ends, and then once more.
func (h *Hits) Run(ctx context.Context) {
	for last := false; !last; {
		select {
		case <-h.noted:
			retry.Pause(ctx, FlushEvery)
		case <-ctx.Done():
		}
		last = ctx.Err() != nil
		writing, cancel := context.WithTimeout(context.WithoutCancel(ctx), flushTimeout)
		if err := h.Flush(writing); err != nil {
			h.config.Log.Warn("cache hits of CI jobs are not recorded yet", "error", err)
		}
		cancel()
	}
}

// Flush writes this coordinator's buffered hits. Hits that cannot be written stay in the buffer.
func (h *Hits) Flush(ctx context.Context) (err error) {
	h.flushing.Lock()
	defer h.flushing.Unlock()
	h.mu.Lock()
	all := h.pending
	h.pending, h.count = map[build.ID][]string{}, 0
	h.mu.Unlock()
	for run, hits := range all {
		switch failed := h.write(ctx, run, hits); {
		case errors.Is(failed, errFull):
			h.config.Log.Warn("a CI job has had too many cache hits, so further ones are not recorded")
		case failed != nil:
			h.keep(run, hits...)
			err = failed
		}
	}
	return err
}

func (h *Hits) write(ctx context.Context, run build.ID, hits []string) error {
	r, err := h.config.Runs.Get(ctx, run)
	if err == nil {
		err = h.lists.add(ctx, run, h.config.Self, hits...)
	}
	if err != nil || r.Commit == "" {
		return err
	}
	return h.lists.add(ctx, listOf(r.Commit), h.config.Self, string(run[:]))
}

// Coordinators returns all coordinators that a farm has had, for HitsConfig.Writers.
func Coordinators(fsm *raftfsm.FSM) []build.ID {
	all := map[build.ID]bool{}
	add := func(members []build.Coordinator) {
		for i := range members {
			all[members[i].ID] = true
		}
	}
	fsm.Read(func(st *raftfsm.State) {
		add(st.Genesis().Coordinators)
		add(st.NextCoordinators())
		for _, r := range st.Rosters() {
			add(r.Members)
		}
	})
	return slices.SortedFunc(maps.Keys(all), wire.Compare32)
}

// Of returns a function that reports whether a CI job got a result from a cache. It knows only the hits that the
// coordinators have already written.
func (h *Hits) Of(ctx context.Context, run build.ID) (got func(of build.ID, row int) bool, err error) {
	_, hits, err := h.lists.read(ctx, run, hitBytes, h.config.Writers()...)
	return func(of build.ID, row int) bool { return hits[hitOf(of, row)] }, err
}

// JobsOf returns the CI jobs that ran for a commit and got at least one result from the cache. Each job is given by the
// digest of its record. The list is sorted.
func (h *Hits) JobsOf(ctx context.Context, commit string) (runs []build.ID, err error) {
	_, all, err := h.lists.read(ctx, listOf(commit), len(build.ID{}), h.config.Writers()...)
	for _, run := range slices.Sorted(maps.Keys(all)) {
		runs = append(runs, build.ID([]byte(run)))
	}
	return runs, err
}
