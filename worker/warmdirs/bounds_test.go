//go:build linux

package warmdirs

import (
	"errors"
	"os"
	"syscall"
	"testing"

	"gavel/internal/testkit/machineneeds"
)

func TestCachesAreApartAndBounded(t *testing.T) {
	machineneeds.Root(t)
	machineneeds.Programs(t, "mkfs.ext4")
	s, err := Open(t.TempDir(), 20<<20, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Umask(syscall.Umask(0o077))
	// use writes a file into an owner's cache, and says whether one was there.
	use := func(owner string, bytes int) (had bool, _ error) {
		c, err := s.Take(t.Context(), Key{Owner: owner, Dirs: []string{"c"}, Bytes: 16 << 20})
		if err != nil {
			t.Fatal(err)
		}
		dir := c.holder.(*image).dir(0)
		if info, err := os.Stat(dir); err != nil || info.Mode().Perm() != 0o755 {
			t.Errorf("the worker's umask shows in a cache: %v, %v", info, err)
		}
		_, absent := os.Stat(dir + "/file")
		return absent == nil, errors.Join(os.WriteFile(dir+"/file", make([]byte, bytes), 0o644), c.Keep(t.Context()))
	}
	for i, step := range []struct {
		owner     string
		bytes     int
		had, kept bool
	}{{"a", 12 << 20, false, true}, {"b", 1, false, true}, {"b", 12 << 20, true, true}, {"a", 1, false, true}, {"a", 17 << 20, true, false}, {"a", 1, false, true}} {
		if had, err := use(step.owner, step.bytes); had != step.had || (err == nil) != step.kept {
			t.Errorf("step %d, %+v: had %t: %v", i, step, had, err)
		}
	}
}
