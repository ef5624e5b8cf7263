package storage

import (
	"errors"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
)

func TestADirectoryTakesOnlyItsOwnFarm(t *testing.T) {
	for _, c := range []struct {
		name, has, mark string
		newFarm, used   bool // whether each is admitted
	}{
		{name: "empty", has: "lost+found", newFarm: true, used: true},
		{name: "a store without a mark", has: "engine", used: true},
		{name: "a shared directory without a mark", has: "coordinators/one/engine", used: true},
		{name: "a store from before the engine", has: "blobs", used: true},
		{name: "its own", has: "engine", mark: string(mark{Farm: idText(first)}.encode()), newFarm: true, used: true},
		{name: "another farm's", has: "engine", mark: string(mark{Farm: idText(second)}.encode())},
		{name: "a damaged mark", has: "engine", mark: "\x00", used: true},
	} {
		for used, admitted := range map[bool]bool{false: c.newFarm, true: c.used} {
			d := OwnedDirectory{Path: t.TempDir(), Farm: first, Used: used}
			checkOwner(t, os.MkdirAll(filepath.Join(d.Path, c.has), 0o700))
			if c.mark != "" {
				checkOwner(t, os.WriteFile(filepath.Join(d.Path, MarkName), []byte(c.mark), 0o600))
			}
			checked, marked := d.Check(), d.Mark()
			if (checked == nil) != admitted || (marked == nil) != admitted {
				t.Errorf("%s, used %v: Check says %v, and Mark %v", c.name, used, checked, marked)
			}
			want := c.mark
			if admitted {
				want = string(mark{Farm: idText(first)}.encode())
			}
			if got, _ := os.ReadFile(filepath.Join(d.Path, MarkName)); string(got) != want {
				t.Errorf("%s, used %v: the mark is %q, want %q", c.name, used, got, want)
			}
		}
	}
}

func TestOnlyOneOfSeveralFarmsMarksADirectory(t *testing.T) {
	dir := t.TempDir()
	var marked atomic.Int32
	var farms sync.WaitGroup
	for i := range byte(8) {
		farms.Go(func() {
			err := OwnedDirectory{Path: dir, Farm: [32]byte{1 + i}}.Mark()
			if err == nil {
				marked.Add(1)
			} else if !errors.Is(err, ErrRefused) {
				t.Error(err)
			}
		})
	}
	farms.Wait()
	if marked.Load() != 1 {
		t.Errorf("%d farms have marked the directory", marked.Load())
	}
}
