package worker

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/raftfsm/build"
)

// A worker with a new key once left its images in the Docker engine for good, because their tags named the old key.
func TestTheSandboxOwnerOutlivesTheKey(t *testing.T) {
	dir, copied, log := t.TempDir(), t.TempDir(), slog.New(slog.DiscardHandler)
	want := func(what, dir string, key byte, begins string) {
		t.Helper()
		if got := sandboxOwner(dir, build.ID{key}, log); got != begins+strings.Repeat("0", 30) {
			t.Errorf("%s: %s", what, got)
		}
	}
	want("the first start, as in earlier releases", dir, 1, "01")
	want("with a new key", dir, 2, "01")
	if err := os.CopyFS(copied, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	want("another worker in a copy of the directory", copied, 3, "03")
	if err := os.WriteFile(filepath.Join(dir, ownerName), []byte("damaged "+dir), 0o600); err != nil {
		t.Fatal(err)
	}
	want("with a damaged file", dir, 4, "04")
	want("without a place for the file", filepath.Join(dir, ownerName, "below"), 5, "05")
}

// A second worker in the same directory once failed with an error about a lock on images,
// which did not name the first worker.
func TestSecondWorkerLearnsWhereTheFirstRuns(t *testing.T) {
	dir := t.TempDir()
	first, err := lockDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	_, err = lockDir(dir)
	if want := fmt.Sprintf("is already running as process %d in %s", os.Getpid(), dir); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("%v, want %q in it", err, want)
	}
	if err := first.Close(); err != nil {
		t.Fatal(err)
	}
	again, err := lockDir(dir)
	if err != nil {
		t.Fatalf("after the first has ended: %v", err)
	}
	_ = again.Close()
}
