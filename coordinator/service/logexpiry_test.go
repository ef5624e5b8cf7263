package service

import (
	"os"
	"path/filepath"
	"testing"
	"time"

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
	if n, err := l.Expire(t.Context(), now); n != 0 || err != nil {
		t.Errorf("%d logs have expired that stay for ever (%v)", n, err)
	}
	l.Retain = 2 * time.Hour
	if n, err := l.Expire(t.Context(), now); n != 2 || err != nil {
		t.Errorf("%d logs have expired (%v), want 2", n, err)
	}
	for path, stays := range map[string]bool{filepath.Dir(old): false, first: false, second: true} {
		if _, err := os.Stat(path); (err == nil) != stays {
			t.Errorf("%s should stay: %v; %v", path, stays, err)
		}
	}
}
