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
	"time"

	"gavel/cas/disk"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/worker/engine"
)

// These are the file names in a work directory. They stay the same when the directory moves to
// DIR/kept.
const (
	outputsName  = "outputs"
	variedName   = "varied" // a varied build's outputs, deleted when that build ends
	manifestName = "manifest"
	annexName    = "annex"
	spoolName    = "spool" // the blobs of the annex
)

// keptResults is the worker's result store. It holds the outputs of builds that the worker committed to, for
// as long as the farm may ask for them. Each result is made in DIR/work and then moved to DIR/kept/ASSIGNMENT.
// A crash after this move, but before the record is written to the state database, leaves a directory without
// a record. The next start deletes the directory, and the worker builds again.
type keptResults struct {
	dir     string
	limit   int64 // bytes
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
	k := &keptResults{dir: dir, limit: limit, stateDB: rs, log: log}
	if err := engine.ClearDir(filepath.Join(dir, "work")); err != nil {
		return nil, err
	}
	disk.Spread(filepath.Join(dir, "work"))
	if err := os.MkdirAll(filepath.Join(dir, "kept"), 0o700); err != nil {
		return nil, fmt.Errorf("creating the directory for kept outputs: %w", err)
	}
	records := make(map[string]bool)
	err := rs.Each(shelfAttempts, func(key build.ID, _ []byte) error {
		records[hex.EncodeToString(key[:])] = true
		return nil
	})
	if err != nil {
		return nil, err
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

// bytes returns the size of all kept outputs.
func (k *keptResults) bytes() (sum int64, err error) {
	err = k.stateDB.Each(shelfAttempts, func(key build.ID, raw []byte) error {
		r := result{assignment: key}
		err := wire.Decode(raw, &r.attemptRecord)
		sum += r.bytes()
		return err
	})
	return sum, err
}

// workDir returns the directory in which an assignment is built.
func (k *keptResults) workDir(assignment build.ID) string {
	return filepath.Join(k.dir, "work", hex.EncodeToString(assignment[:]))
}

func (k *keptResults) path(assignment build.ID) string {
	return filepath.Join(k.dir, "kept", hex.EncodeToString(assignment[:]))
}

// keep stores the manifest beside the outputs and moves the work directory to DIR/kept.
func (k *keptResults) keep(assignment build.ID, m *build.Manifest) error {
	work, place := k.workDir(assignment), k.path(assignment)
	if err := os.WriteFile(filepath.Join(work, manifestName), m.Bytes(), 0o600); err != nil {
		return fmt.Errorf("storing the manifest: %w", err)
	}
	if err := os.RemoveAll(place); err != nil {
		return fmt.Errorf("replacing an earlier result: %w", err)
	}
	if err := os.Rename(work, place); err != nil {
		return fmt.Errorf("storing the outputs: %w", err)
	}
	return nil
}

// open returns the manifest that is kept for an assignment, and the directory of its outputs.
func (k *keptResults) open(assignment build.ID) (*build.Manifest, string, error) {
	raw, err := os.ReadFile(filepath.Join(k.path(assignment), manifestName))
	if err != nil {
		return nil, "", fmt.Errorf("reading the kept manifest: %w", err)
	}
	var m build.Manifest
	if err := wire.Decode(raw, &m); err != nil {
		return nil, "", fmt.Errorf("reading the kept manifest: %w", err)
	}
	return &m, filepath.Join(k.path(assignment), outputsName), nil
}

// result is one kept result with its assignment's id.
type result struct {
	assignment build.ID
	attemptRecord
}

// tidy deletes the results that the farm can no longer ask for. It then deletes the oldest remaining results
// until the rest fit the limits. A result is kept if the farm still lists its assignment or build, or if a bid
// has offered the result. Files are deleted after the records and without the lock, so that bids need not
// wait. A crash in between leaves directories without records, which the next start deletes.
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
	err = k.stateDB.Each(shelfAttempts, func(key build.ID, raw []byte) error {
		r := result{assignment: key}
		if err := wire.Decode(raw, &r.attemptRecord); err != nil {
			return err
		}
		bytes += r.bytes()
		count++
		if asked[key] || busy[r.Build] || promised[key] {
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
	for i := range free {
		r := &free[i]
		if now.Sub(gone[r.assignment]) < keptAfterSettled && bytes <= k.limit && count <= keptBuilds {
			continue
		}
		dropped, keys = append(dropped, *r), append(keys, r.assignment)
		bytes -= r.bytes()
		count--
	}
	if err := k.stateDB.Delete(shelfAttempts, keys...); err != nil {
		return nil, err
	}
	return dropped, nil
}
