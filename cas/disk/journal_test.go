package disk

import (
	"encoding/hex"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"gavel/cas/smallfile"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestAJournalRestoresTheSegmentsOfDeadProcesses(t *testing.T) {
	const stored = "1ad789cc030004000000612f627465787426f2c81d050000000000656d707479"
	raw, err := hex.DecodeString(stored)
	must(t, err)
	root := t.TempDir()
	segment := filepath.Join(root, "journal", "A.1")
	must(t, os.Mkdir(filepath.Dir(segment), 0o755))
	must(t, os.WriteFile(segment, append(raw, make([]byte, 11)...), 0o644))
	j, err := OpenJournal(root, slog.New(slog.NewTextHandler(t.Output(), nil)))
	must(t, err)
	defer j.Close()

	process, err := smallfile.Lock(segment, os.O_RDONLY, syscall.LOCK_EX)
	must(t, err)
	j.Restore()
	if _, err := os.Stat(segment); err != nil {
		t.Errorf("the segment of a process that lives: %v", err)
	}
	must(t, process.Close())
	j.Restore()
	for path, want := range map[string]string{"a/b": "text", "empty": ""} {
		if got, err := fs.ReadFile(os.DirFS(root), path); err != nil || string(got) != want {
			t.Errorf("%s has %q (%v)", path, got, err)
		}
	}
	if _, err := os.Stat(segment); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the segment stays: %v", err)
	}
}

func TestAJournalPlacesOnlyFilesBelowItsRoot(t *testing.T) {
	root := t.TempDir()
	j, err := OpenJournal(root, slog.Default())
	must(t, err)
	for path, want := range map[string]bool{root + "/a": true, root + "/../a": false, root + "a": false} {
		placed := false
		err := j.Write([]File{{Path: path}}, func() error { placed = true; return os.WriteFile(root+"/a", nil, 0o644) })
		if placed != want || (err == nil) != want {
			t.Errorf("%s: placed %v, %v", path, placed, err)
		}
	}
}
