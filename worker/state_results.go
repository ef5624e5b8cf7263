package worker

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"gavel/cas/disk"
	"gavel/internal/base/retry"
	"gavel/internal/store/du"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/worker/engine"
)

// These are the file names in a work directory. They stay the same when the directory moves to
// DIR/kept.
const (
	outputsName = "outputs"
	variedName  = "varied" // a varied build's outputs, deleted when that build ends
	spoolName   = "spool"  // the blobs of the annex
	packName    = "pack"
)

// keptResults is the worker's result store. It holds the outputs of builds that the worker committed to, for
// as long as the farm may ask for them. Each result is made in DIR/work and then stored as DIR/kept/ASSIGNMENT;
// see pack. A crash after that, but before the record is written to the state database, leaves a result without
// a record. The next start deletes the result, and the worker builds again.
type keptResults struct {
	dir     string
	limit   int64 // bytes of disk
	used    atomic.Int64
	full    chan struct{} // asks for tidy, because used exceeds limit
	stateDB records
	log     *slog.Logger
	early   sync.Map // by assignment whose result is being delivered early: a channel that is closed at the end

	// mu is held while the worker chooses a stored result to offer in a bid, and while tidy chooses results
	// and deletes their records. Otherwise tidy could delete a result that a bid has just offered.
	mu      sync.Mutex
	gone    map[build.ID]time.Time // when the farm stopped listing each assignment; guarded by mu
	awarded map[build.ID]time.Time // by auction won with a stored result: when the farm last listed the award; guarded by mu
}

// openKept creates the directories and deletes leftovers from a crash.
func openKept(dir string, limit int64, rs records, log *slog.Logger) (*keptResults, error) {
	k := &keptResults{dir: dir, limit: limit, full: make(chan struct{}, 1), stateDB: rs, log: log}
	if err := engine.ClearDir(filepath.Join(dir, "work")); err != nil {
		return nil, err
	}
	disk.Spread(filepath.Join(dir, "work"))
	if err := os.MkdirAll(filepath.Join(dir, "kept"), 0o700); err != nil {
		return nil, fmt.Errorf("creating the directory for kept outputs: %w", err)
	}
	records, measured := make(map[string]bool), make(map[build.ID]wire.Record)
	err := rs.Each(bucketAttempts, func(key build.ID, raw []byte) error {
		records[hex.EncodeToString(key[:])] = true
		var r attemptRecord
		if wire.Decode(raw, &r) == nil && r.DiskBytes == 0 { // an earlier release wrote it; tidy reports a damaged one
			k.measure(key, &r)
			measured[key] = &r
		}
		k.used.Add(r.DiskBytes)
		return nil
	})
	if err != nil {
		return nil, err
	}
	if err := rs.PutAll(bucketAttempts, measured); err != nil { // a worker must start on a full disk
		log.Warn("the sizes of kept results are not saved", "why", err)
	}
	entries, err := os.ReadDir(filepath.Join(dir, "kept"))
	if err != nil {
		return nil, fmt.Errorf("reading the directory of kept outputs: %w", err)
	}
	for _, e := range entries {
		if !records[e.Name()] {
			if err := os.RemoveAll(filepath.Join(dir, "kept", e.Name())); err != nil {
				return nil, fmt.Errorf("removing an orphaned result: %w", err)
			}
		}
	}
	return k, nil
}

// measure sets r.DiskBytes to the disk space of a stored result and its record. The record counts twice, because the
// state database's pages may be only half full.
func (k *keptResults) measure(assignment build.ID, r *attemptRecord) {
	r.DiskBytes = du.Bytes(k.path(assignment)) + 2*int64(len(wire.Encode(r)))
}

// workDir returns the directory in which an assignment is built.
func (k *keptResults) workDir(assignment build.ID) string {
	return filepath.Join(k.dir, "work", hex.EncodeToString(assignment[:]))
}

func (k *keptResults) path(assignment build.ID) string {
	return filepath.Join(k.dir, "kept", hex.EncodeToString(assignment[:]))
}

// save stores a job's result on disk, and then its record in the state database.
func (k *keptResults) save(assignment build.ID, p localResult, r *attemptRecord) error {
	if err := p.store(k.path(assignment)); err != nil {
		return fmt.Errorf("storing the outputs: %w", err)
	}
	k.measure(assignment, r)
	if err := k.stateDB.Put(bucketAttempts, assignment, r); err != nil {
		return err
	}
	if k.used.Add(r.DiskBytes) > k.limit {
		retry.Wake(k.full)
	}
	return nil
}

// result is one kept result with its assignment's id.
type result struct {
	assignment build.ID
	attemptRecord
}

// tidy deletes the results that the farm can no longer ask for. It then deletes the oldest remaining results
// until the rest fit the limits. A result is kept if the farm still lists its assignment or build, or if a bid
// has offered the result. The lists were read at now, so a later result is kept too. Files are deleted after the records and
// without the lock, so that bids need not wait. A crash in between leaves results without records, which the next start deletes.
func (k *keptResults) tidy(now time.Time, asked, busy map[build.ID]bool) error {
	dropped, err := k.drop(now, asked, busy)
	for i := range dropped {
		r := &dropped[i]
		if e := os.RemoveAll(k.path(r.assignment)); e != nil {
			err = errors.Join(err, fmt.Errorf("removing kept outputs: %w", e))
			continue
		}
		k.log.Info("outputs are no longer kept", "build", full(r.Build), "lease", short(r.assignment))
	}
	return err
}

// drop chooses the results to remove, deletes their records, and returns them.
func (k *keptResults) drop(now time.Time, asked, busy map[build.ID]bool) (dropped []result, err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if err := k.release(now, busy); err != nil {
		return nil, err
	}
	promised, err := k.reservedAssignments(now)
	if err != nil {
		return nil, err
	}
	var free []result
	var bytes int64
	count := 0
	gone := make(map[build.ID]time.Time)
	err = k.stateDB.Each(bucketAttempts, func(key build.ID, raw []byte) error {
		r := result{assignment: key}
		if err := wire.Decode(raw, &r.attemptRecord); err != nil {
			return err
		}
		bytes += r.DiskBytes
		count++
		if asked[key] || busy[r.Build] || promised[key] || now.UnixMilli() < r.WallMillis && r.WallMillis <= time.Now().UnixMilli() {
			return nil
		}
		since, known := k.gone[key]
		if !known {
			since = now
		}
		gone[key] = since
		free = append(free, r)
		return nil
	})
	if err != nil {
		return nil, err
	}
	k.gone = gone
	slices.SortFunc(free, func(a, b result) int { return cmp.Compare(a.WallMillis, b.WallMillis) })
	var keys []build.ID
	before, limit := bytes, k.limit
	if bytes > limit {
		limit -= limit / 8 // or each further result would ask for another round
	}
	for i := range free {
		r := &free[i]
		if now.Sub(gone[r.assignment]) < keptAfterSettled && bytes <= limit && count <= keptBuilds {
			continue
		}
		dropped, keys = append(dropped, *r), append(keys, r.assignment)
		bytes -= r.DiskBytes
		count--
	}
	if err := k.stateDB.Delete(bucketAttempts, keys...); err != nil {
		return nil, err
	}
	k.used.Add(bytes - before)
	return dropped, nil
}
