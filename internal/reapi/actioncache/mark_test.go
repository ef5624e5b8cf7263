package actioncache

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"gavel/coordinator/mirror"
	"gavel/internal/format"
)

// The mark of the data format is no entry: a sweep keeps it, and mirrors do not copy it.
func TestTheFormatMarkIsNoEntry(t *testing.T) {
	dir := t.TempDir()
	if err := format.Mark(dir); err != nil {
		t.Fatal(err)
	}
	if err := New(Config{Dir: dir}).Sweep(t.Context(), time.Now().Add(time.Hour)); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(dir, format.Name)); err != nil {
		t.Errorf("after a sweep: %v", err)
	}
	if err := local(dir).List(t.Context(), func(s mirror.Stamp) error {
		t.Errorf("%s is listed", s.Key)
		return nil
	}); err != nil {
		t.Error(err)
	}
}
