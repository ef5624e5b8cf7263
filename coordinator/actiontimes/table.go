// Package actiontimes stores how long actions took, so that a team's next gavel proxy need not measure them again.
//
// The times come from front ends, the parts of a proxy or a coordinator that serve Bazel. A front end measures the
// times, and declares them in the builds that it submits, up to the limits that its account has set.
//
// The times are not part of the farm state. If a time is lost, one action may have to be started a second time. An
// account sees only its own team's times, and each time is keyed by a hash.
package actiontimes

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/caches"
	"gavel/internal/base/durable"
	"gavel/internal/base/retry"
	"gavel/internal/reapi/batch"
)

const (
	// maxPerGroup limits the times of one team, so that those of two groups fit into one message.
	maxPerGroup = 25_000
	// maxInAll limits the times of all teams to some 60 MB of memory.
	maxInAll = 200_000
	// saveEvery is how often the table is saved, and therefore how much a crash can lose.
	saveEvery = time.Minute
)

type group = caches.LRU[batch.TimesID, *gavelv1.RunTime]

// Table holds the times of all groups of accounts. The zero value is an empty table without a file. It is safe for
// concurrent use.
type Table struct {
	path string

	mu      sync.Mutex // guards the fields below
	groups  map[string]group
	count   int  // of the times in all groups
	changed bool // since the last save
}

// Open reads a table from its file. It starts with an empty table if the file is missing or damaged.
func Open(path string, log *slog.Logger) *Table {
	t := &Table{path: path}
	raw, err := os.ReadFile(path)
	if err == nil {
		err = t.load(raw)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warn("the run times of earlier actions are lost", "file", path, "error", err)
	}
	return t
}

func (t *Table) load(raw []byte) error {
	var saved gavelv1.SavedRunTimes
	if err := proto.Unmarshal(raw, &saved); err != nil {
		return err
	}
	for name, list := range saved.Groups {
		t.put(name, list.GetTimes())
	}
	t.changed = false
	return nil
}

// put replaces times of a group. If the table is full, the largest group loses its oldest times. So no account can
// push out the times of a smaller team.
func (t *Table) put(name string, times []*gavelv1.RunTime) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, one := range times {
		if len(one.GetId()) != len(batch.TimesID{}) {
			continue
		}
		g := t.groupNamed(name)
		t.count -= g.Len()
		g.Add(batch.TimesID(one.Id), knownFields(one))
		t.count += g.Len()
		t.changed = true
	}
	for t.count > maxInAll {
		t.trimLargest()
	}
}

// knownFields copies a run time record, and drops the fields that only later releases know, because their size has no
// limit.
func knownFields(t *gavelv1.RunTime) *gavelv1.RunTime {
	known := proto.CloneOf(t)
	known.ProtoReflect().SetUnknown(nil)
	return known
}

func (t *Table) groupNamed(name string) group {
	if t.groups == nil {
		t.groups = map[string]group{}
	}
	if t.groups[name] == nil {
		t.groups[name] = caches.NewUnlockedLRU[batch.TimesID, *gavelv1.RunTime](maxPerGroup, nil)
	}
	return t.groups[name]
}

// trimLargest removes the oldest tenth of the largest group.
func (t *Table) trimLargest() {
	var name string
	var largest group
	for n, g := range t.groups {
		if largest == nil || g.Len() > largest.Len() {
			name, largest = n, g
		}
	}
	for range max(1, largest.Len()/10) {
		largest.RemoveOldest()
		t.count--
	}
	if largest.Len() == 0 {
		delete(t.groups, name)
	}
}

// list returns the times of a group, the oldest report first. Callers must not change them.
func (t *Table) list(name string) []*gavelv1.RunTime {
	t.mu.Lock()
	defer t.mu.Unlock()
	if g := t.groups[name]; g != nil {
		return g.Values()
	}
	return nil
}

// Run saves the table until ctx ends, and then once more.
func (t *Table) Run(ctx context.Context, log *slog.Logger) {
	for last := false; !last; {
		last = !retry.Pause(ctx, saveEvery)
		if err := t.save(); err != nil {
			log.Warn("the run times of actions are not saved", "file", t.path, "error", err)
		}
	}
}

func (t *Table) save() error {
	saved := t.unsaved()
	if saved == nil {
		return nil
	}
	raw, err := proto.Marshal(saved)
	if err != nil {
		return err
	}
	return durable.File{Temp: ".run-times-*"}.Write(t.path, raw)
}

// unsaved returns all times, or nil if none has changed since the last call.
func (t *Table) unsaved() *gavelv1.SavedRunTimes {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.changed {
		return nil
	}
	t.changed = false
	saved := &gavelv1.SavedRunTimes{Groups: map[string]*gavelv1.RunTimeList{}}
	for name, g := range t.groups {
		saved.Groups[name] = &gavelv1.RunTimeList{Times: g.Values()}
	}
	return saved
}
