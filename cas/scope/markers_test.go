package scope

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

func TestMarkersOfOneMomentShareAFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m markers
		dir := t.TempDir()
		create := func(name string) fs.FileInfo {
			t.Helper()
			err := m.create(filepath.Join(dir, name))
			info, absent := os.Stat(filepath.Join(dir, name))
			if err != nil || absent != nil {
				t.Fatal(err, absent)
			}
			return info
		}
		first := create("first")
		if !os.SameFile(first, create("second")) {
			t.Error("two markers of one moment are two files")
		}
		if err := m.create(filepath.Join(dir, "second")); !errors.Is(err, fs.ErrExist) {
			t.Errorf("a marker that is there: %v", err)
		}
		time.Sleep(markerShared)
		if os.SameFile(first, create("later")) {
			t.Error("a later marker has the time of the first")
		}
		if err := os.Remove(filepath.Join(dir, "later")); err != nil {
			t.Fatal(err)
		}
		create("after a sweep")
	})
}
