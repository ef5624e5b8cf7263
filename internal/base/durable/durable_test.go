package durable_test

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"gavel/internal/base/durable"
)

// holds checks that path is alone in its directory, with this content and mode.
func holds(t *testing.T, path, content string, mode fs.FileMode) {
	t.Helper()
	entries, err := os.ReadDir(filepath.Dir(path))
	if err != nil || len(entries) != 1 {
		t.Fatalf("the directory has %v: %v", entries, err)
	}
	if got, err := os.ReadFile(path); err != nil || string(got) != content {
		t.Errorf("the file has %q, want %q: %v", got, content, err)
	}
	if info, err := os.Stat(path); err != nil || runtime.GOOS != "windows" && info.Mode() != mode {
		t.Errorf("the file is %v, want mode %v: %v", info, mode, err)
	}
}

func TestAFileIsReplacedWholeOrStays(t *testing.T) {
	for _, sync := range []durable.Sync{durable.SyncAll, durable.SyncContent, durable.SyncNothing} {
		dir := t.TempDir()
		path, full := filepath.Join(dir, "file"), errors.New("the disk is full")
		if err := (durable.File{Sync: sync}).Write(path, []byte("old")); err != nil {
			t.Fatal(err)
		}
		holds(t, path, "old", 0o600)
		file := durable.File{Temp: ".part-*", Mode: 0o664, Sync: sync}
		err := file.Stream(path, func(w io.Writer) error {
			if parts, _ := filepath.Glob(filepath.Join(dir, ".part-*")); len(parts) != 1 {
				t.Errorf("temporary files: %q", parts)
			}
			_, err := io.WriteString(w, "ne")
			return errors.Join(err, full)
		})
		if !errors.Is(err, full) {
			t.Errorf("a write that fails: %v", err)
		}
		holds(t, path, "old", 0o600)
		if err := file.Write(path, []byte("new")); err != nil {
			t.Fatal(err)
		}
		holds(t, path, "new", 0o664)
	}
}

func TestANewFileReplacesNothing(t *testing.T) {
	path, file := filepath.Join(t.TempDir(), "key"), durable.File{New: true}
	if err := file.Write(path, []byte("first")); err != nil {
		t.Fatal(err)
	}
	if err := file.Write(path, []byte("second")); !errors.Is(err, fs.ErrExist) {
		t.Errorf("the second write: %v", err)
	}
	holds(t, path, "first", 0o600)
}

func TestOutputLeavesNoPartOfAFile(t *testing.T) {
	path, full := filepath.Join(t.TempDir(), "page"), errors.New("the disk is full")
	err := durable.Output(path, func(w io.Writer) error { _, err := io.WriteString(w, "half"); return errors.Join(err, full) })
	if _, absent := os.Lstat(path); !errors.Is(err, full) || !errors.Is(absent, fs.ErrNotExist) {
		t.Errorf("got %v, and the file: %v", err, absent)
	}
	err = durable.Output(path, func(w io.Writer) error { _, err := io.WriteString(w, "whole"); return err })
	if got, _ := os.ReadFile(path); err != nil || string(got) != "whole" {
		t.Errorf("got %q, %v", got, err)
	}
}
