// Package buildindex searches the settled builds of a coordinator's log, and counts them by worker, hour and project. It
// never runs on the path of a build and stores no command. Its rows are derived from the log and the builds' purposes, and
// are bounded in size or age. A search reads the log itself wherever a row is missing.
package buildindex

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"time"

	"gavel/cas"
	"gavel/coordinator/logpublisher"
	"gavel/coordinator/service"
	"gavel/internal/store/kv"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/tlog"
)

// The first byte of a key in kv.Builds.
const (
	stateKey  = 's' // → state
	entryKey  = 'e' // ‖ item of the log → entry
	workerKey = 'w' // ‖ worker → Worker
	hourKey   = 'h' // ‖ hours since 1970 → Totals
	costKey   = 'c' // ‖ account ‖ months since the year 0 ‖ project → ProjectCost
)

// layout changes with the encoding of any row. An index of another layout is made again.
const layout = 5

// Config holds the arguments of New.
type Config struct {
	Farm  *service.Server
	Files *tlog.Dir

	// DB stores the index. If DB is nil, nothing is indexed, and the fields after it are not used.
	DB     *kv.DB
	Logged func(from, to uint64) ([]logpublisher.LoggedBuild, error) // logpublisher.Publisher.LoggedBuilds
	Store  cas.Opener                                                // with the blobs of all accounts
	// BudgetBytes is the size limit of this coordinator's whole store, or 0 if it has no limit.
	BudgetBytes int64
	// Full, if set, reports whether the disk or the store takes no writes. The index then waits.
	Full func() bool
}

// Index is safe for concurrent use. Only Run writes to it.
type Index struct {
	Config
	asked chan chan bool // a page waits for the next round of Run, and learns whether it succeeded
	turns chan struct{}  // of maxSearches
}

// New returns an index for searching the farm's builds. Builds are added to the index only while Index.Run is running.
func New(c Config) *Index { return &Index{c, make(chan chan bool), make(chan struct{}, maxSearches)} }

// state records the indexer's progress. It is written together with each batch of rows, so a crash leaves both or
// neither.
type state struct {
	Layout uint8
	// Next is the log position after the newest indexed build. Newest is that build's id.
	Next   uint64
	Newest build.ID
	// Block is the first block of entries that was not removed, and Bytes is the size of all entries.
	Block uint64
	Bytes int64
}

// Code implements wire.Record.
func (s *state) Code(c *wire.Coder) {
	c.U8(&s.Layout)
	c.U64(&s.Next)
	c.Bytes32(&s.Newest)
	c.U64(&s.Block)
	c.I64(&s.Bytes)
}

func numbered(kind byte, n uint64) []byte { return binary.BigEndian.AppendUint64([]byte{kind}, n) }

// blockPrefix returns the beginning of the keys of a block's entries.
func blockPrefix(block uint64) []byte { return numbered(entryKey, block*blockItems)[:8] }

// get reads a row. A malformed one counts as missing.
func (x *Index) get(key []byte, into wire.Record) (found bool, _ error) {
	if x.DB == nil {
		return false, nil
	}
	raw, found, err := x.DB.Get(kv.Builds, key)
	return found && wire.Decode(raw, into) == nil, err
}

func (x *Index) scan(ctx context.Context, prefix []byte, visit func(key, value []byte)) error {
	if x.DB == nil {
		return nil
	}
	return x.DB.Scan(ctx, kv.Builds, prefix, func(key, value []byte) error {
		visit(key, value)
		return nil
	})
}

// Run follows the log until ctx ends. After a failure it tries again, and searches read the log meanwhile.
func (x *Index) Run(ctx context.Context, log *slog.Logger) {
	var tidied time.Time
	var asker chan bool
	for failing := false; ; {
		err := x.follow(ctx)
		if asker != nil {
			asker <- err == nil
		}
		if err == nil && time.Since(tidied) > tidyPause {
			tidied, err = time.Now(), x.tidy(ctx)
		}
		if err != nil && !failing && ctx.Err() == nil {
			log.Warn("the index of builds is not being updated", "error", err)
		}
		failing, asker = err != nil, nil
		select {
		case asker = <-x.asked:
		case <-time.After(followPause):
		case <-ctx.Done():
			return
		}
	}
}

// Current reports whether the index's counts include all builds of the transparency log. It first asks the goroutine in
// Index.Run to index the newest builds, and waits at most pageTimeout for that.
func (x *Index) Current(ctx context.Context) bool {
	if x.DB == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, pageTimeout)
	defer cancel()
	done := make(chan bool, 1)
	select {
	case x.asked <- done:
	case <-ctx.Done():
	}
	select {
	case ok := <-done:
		return ok
	case <-ctx.Done():
		return false
	}
}

// follow indexes the builds that were added to the log since its last call.
func (x *Index) follow(ctx context.Context) error {
	s, err := x.loadState(ctx)
	for err == nil {
		var builds []logpublisher.LoggedBuild
		if builds, err = x.Logged(s.Next, math.MaxUint64); err != nil || len(builds) == 0 {
			break
		}
		if x.Full != nil && x.Full() {
			return errors.New("the disk is full")
		}
		err = x.add(ctx, s, builds[:min(len(builds), blockItems)])
	}
	return err
}

// loadState loads the indexer's progress. It first clears an index that has a different layout, or that belongs to a
// different log, as happens after a restore.
func (x *Index) loadState(ctx context.Context) (*state, error) {
	s := new(state)
	found, err := x.get([]byte{stateKey}, s)
	if err != nil {
		return nil, err
	}
	if found && s.Layout == layout && s.Next > 0 {
		if last, err := x.Logged(s.Next-1, s.Next); err != nil || len(last) == 1 && last[0].Build == s.Newest {
			return s, err
		}
	}
	var b kv.Batch
	b.Delete(kv.Builds, []byte{stateKey}) // first, so that the removal goes on after a crash
	err = x.DB.Scan(ctx, kv.Builds, nil, func(key, _ []byte) (err error) {
		b.Delete(kv.Builds, key)
		if b.Len() >= blockItems {
			err, b = x.DB.Note(&b), kv.Batch{}
		}
		found = true
		return err
	})
	if err == nil && found {
		err = x.DB.Note(&b)
	}
	return &state{Layout: layout}, err
}

// add indexes the next builds of the log in one batch.
func (x *Index) add(ctx context.Context, s *state, builds []logpublisher.LoggedBuild) error {
	var b kv.Batch
	counts := &counts{x, map[build.ID]*Worker{}, map[uint64]*Totals{}, nil}
	if err := x.makeRoom(ctx, s, &b); err != nil {
		return err
	}
	for _, l := range builds {
		e, err := x.derive(ctx, l, s.Next, counts)
		if err != nil {
			return fmt.Errorf("build %x: %w", l.Build, err)
		}
		key, value := numbered(entryKey, l.Item), wire.Encode(e)
		b.Set(kv.Builds, key, value)
		s.Next, s.Newest, s.Bytes = l.Item+1, l.Build, s.Bytes+int64(len(key)+len(value))
	}
	for id, w := range counts.workers {
		b.Set(kv.Builds, keyOfWorker(id), wire.Encode(w))
	}
	for hour, t := range counts.hours {
		b.Set(kv.Builds, numbered(hourKey, hour), wire.Encode(t))
	}
	if err := x.addCosts(ctx, counts.charges, &b); err != nil {
		return err
	}
	b.Set(kv.Builds, []byte{stateKey}, wire.Encode(s))
	return x.DB.Note(&b)
}

// counts holds the worker records and hourly totals that the current batch modifies.
type counts struct {
	*Index
	workers map[build.ID]*Worker
	hours   map[uint64]*Totals
	charges []charge
}

// derive returns the index entry of a build, and adds the build to the totals of its workers and its hour.
func (x *Index) derive(ctx context.Context, l logpublisher.LoggedBuild, older uint64, c *counts) (*entry, error) {
	t, err := x.Farm.SettledBuild(l.Build)
	if err != nil {
		return nil, err
	}
	if t == nil {
		return nil, errors.New("its transcript is missing from the log")
	}
	store := x.Store
	if t.Build.Inputs() != t.Build.Requester { // a challenger may not read the command
		store = nil
	}
	f, err := readFacts(ctx, x.Farm.ViewFor(t.Build.Requester, &t.Build), store)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(c.addRuns(l.Item, t, f.Build), c.addRefuted(&t.Build), c.addToHour(l.Item, t, f.Build)); err != nil {
		return nil, err
	}
	c.charges = append(c.charges, x.chargeOf(t))
	return x.entryOf(ctx, t, f, older)
}

// makeRoom removes the oldest blocks of entries while the index exceeds its size limit.
func (x *Index) makeRoom(ctx context.Context, s *state, b *kv.Batch) error {
	limit := int64(maxBytes)
	if x.BudgetBytes > 0 {
		limit = min(limit, x.BudgetBytes/budgetShare)
	}
	for ; s.Bytes > limit && s.Block < s.Next/blockItems; s.Block++ {
		err := x.scan(ctx, blockPrefix(s.Block), func(key, value []byte) {
			b.Delete(kv.Builds, key)
			s.Bytes -= int64(len(key) + len(value))
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// tidy removes the oldest hours, workers and costs.
func (x *Index) tidy(ctx context.Context) error {
	workers, err := x.Workers(ctx)
	if err != nil {
		return err
	}
	hours, err := x.Hours(ctx)
	var b kv.Batch
	for _, w := range workers[min(len(workers), maxWorkers):] {
		b.Delete(kv.Builds, keyOfWorker(w.ID))
	}
	for _, h := range hours[:max(0, len(hours)-maxHours)] {
		b.Delete(kv.Builds, numbered(hourKey, hourOf(h.Start.UnixMilli())))
	}
	return errors.Join(err, x.removeOldCosts(ctx, hours, &b), x.DB.Note(&b))
}
