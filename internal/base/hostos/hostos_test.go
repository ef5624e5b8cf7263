package hostos

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestALockLastsUntilItsFileIsClosed(t *testing.T) {
	path := filepath.Join(t.TempDir(), "lock")
	var files [2]*os.File
	for i := range files {
		var err error
		if files[i], err = os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600); err != nil {
			t.Fatal(err)
		}
		defer files[i].Close()
	}
	if first, second := TryLock(files[0]), TryLock(files[1]); first != nil || second == nil {
		t.Fatalf("the first gets %v, the second %v", first, second)
	}
	files[0].Close()
	if err := TryLock(files[1]); err != nil {
		t.Error(err)
	}
}

func TestLockFileWaitsForTheHolderUntilItsTimeout(t *testing.T) {
	path := filepath.Join(t.TempDir(), "lock")
	held, err := LockFile(path, 0o600, 0)
	if err != nil {
		t.Fatal(err)
	}
	for _, timeout := range []time.Duration{0, 10 * time.Millisecond} {
		if _, err := LockFile(path, 0o600, timeout); !errors.Is(err, ErrLocked) {
			t.Errorf("after %v: %v, want ErrLocked", timeout, err)
		}
	}
	time.AfterFunc(10*time.Millisecond, func() { held.Close() })
	next, err := LockFile(path, 0o600, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	next.Close()
}
