package service

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"gavel/coordinator/mirror"
	"gavel/raftfsm/build"
)

func TestLogsExpire(t *testing.T) {
	l, err := OpenLogs(t.TempDir())
	check(t, err)
	now := time.Now()
	write := func(id, assignment byte, age time.Duration) string {
		path := l.path(build.ID{id}, build.ID{assignment})
		check(t, os.MkdirAll(filepath.Dir(path), 0o755))
		check(t, os.WriteFile(path, []byte("chunks"), 0o644))
		check(t, os.Chtimes(path, now.Add(-age), now.Add(-age)))
		return path
	}
	old, first, second := write(1, 1, 3*time.Hour), write(2, 1, 3*time.Hour), write(2, 2, time.Hour)
	if n, err := l.RemoveBefore(t.Context(), now.Add(-2*time.Hour)); n != 2 || err != nil {
		t.Errorf("%d logs have expired (%v), want 2", n, err)
	}
	for path, stays := range map[string]bool{filepath.Dir(old): false, first: false, second: true} {
		if _, err := os.Stat(path); (err == nil) != stays {
			t.Errorf("%s should stay: %v; %v", path, stays, err)
		}
	}
}

// A directory for each build took half of the inodes that a shift leaves.
func TestAFlatStoreHasOneFileForALogAndKeepsOldOnes(t *testing.T) {
	l, err := OpenLogs(t.TempDir())
	check(t, err)
	write := func(id byte, offset uint64) {
		w, err := l.writer(build.ID{id}, build.ID{id})
		check(t, err)
		defer w.close()
		check(t, w.append(offset, []byte("chunk")))
	}
	write(1, 0)
	l.Flat = true
	write(1, 1)
	write(2, 0)
	sizes := map[string]uint64{}
	check(t, l.Mirrored().List(t.Context(), func(s mirror.Stamp) error { sizes[s.Key] += s.Version; return nil }))
	if len(sizes) != 2 || sizes[logKey(build.ID{1}, build.ID{1})] != 18 || sizes[logKey(build.ID{2}, build.ID{2})] != 9 || filepath.Dir(l.path(build.ID{2}, build.ID{2})) != l.dir {
		t.Errorf("the logs are %v, and the new one is %s", sizes, l.path(build.ID{2}, build.ID{2}))
	}
	for hours, want := range []int{0, 2} {
		if got, err := l.RemoveBefore(t.Context(), time.Now().Add(time.Duration(2*hours-1)*time.Hour)); got != want || err != nil {
			t.Errorf("after %d hours %d logs go (%v), want %d", 2*hours, got, err, want)
		}
	}
}

func TestALogFromTheFutureExpires(t *testing.T) {
	l, err := OpenLogs(t.TempDir())
	check(t, err)
	path := filepath.Join(l.dir, "log")
	check(t, os.WriteFile(path, []byte("chunks"), 0o644))
	check(t, os.Chtimes(path, time.Time{}, time.Now().AddDate(1, 0, 0)))
	for hours, want := range []int{0, 1} {
		if got, err := l.RemoveBefore(t.Context(), time.Now().Add(time.Duration(2*hours-1)*time.Hour)); got != want || err != nil {
			t.Errorf("%d logs go (%v), want %d", got, err, want)
		}
	}
}
