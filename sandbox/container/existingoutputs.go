package container

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"gavel/sandbox"
)

// TreeAnew describes the build directory that s needs, as TreeOf does. If s.Anew is set, it also lists in Tree.Standing
// the declared outputs that already exist among the inputs. The command must produce those outputs again.
func TreeAnew(s sandbox.Spec, base int) (Tree, error) {
	t := TreeOf(s, base)
	standing, err := s.Standing()
	if len(standing.Paths) > 0 {
		t.Standing = &standing
	}
	return t, err
}

// standingBytes returns the space for the copies of the outputs that already exist among the inputs.
func (t Tree) standingBytes() int64 {
	if t.Standing == nil {
		return 0
	}
	return t.Standing.Bytes
}

// copyStanding copies the declared outputs that already exist among the inputs to the overlay's upper layer, where they hide
// the originals. The command then changes them in the same way as its own new files; see sandbox.Standing.
func (s Scratch) copyStanding(t Tree) error {
	if t.Standing == nil {
		return nil
	}
	newFirst, err := newestFirst(s.Dir)
	if err != nil {
		return err
	}
	c := copier{owner: t.Owner, newFirst: newFirst, onDisk: t.OnDisk}
	upper := s.path("upper")
	var above []string
	for _, p := range t.Standing.Paths {
		for i := range len(p) {
			if p[i] != '/' {
				continue
			}
			if err := os.Mkdir(filepath.Join(upper, p[:i]), 0o755); err == nil {
				above = append(above, p[:i])
			} else if !errors.Is(err, fs.ErrExist) {
				return err
			}
		}
		to := filepath.Join(upper, p)
		if err := c.entry(filepath.Join(t.InputDir, p), to); err != nil {
			return err
		}
		if info, err := os.Lstat(to); err != nil || !info.IsDir() {
			if err != nil {
				return err
			}
			continue
		}
		if err := unix.Setxattr(to, "trusted.overlay.opaque", []byte("y"), 0); err != nil {
			return fmt.Errorf("hiding the input directory behind its copy %s: %w", to, err)
		}
	}
	for _, dir := range slices.Backward(above) {
		if err := c.attributes(filepath.Join(t.InputDir, dir), filepath.Join(upper, dir)); err != nil {
			return err
		}
	}
	return nil
}

// grow enlarges a tmpfs that was mounted before its command was known. The added space is for copies of the declared
// outputs that already exist among the inputs (t.Standing).
func (s Scratch) grow(t Tree) error {
	if t.Standing == nil {
		return nil
	}
	size := fmt.Sprintf("size=%d", t.Bytes+namesBytes+t.standingBytes())
	if err := unix.Mount("", s.Dir, "", unix.MS_REMOUNT|unix.MS_NOSUID|unix.MS_NODEV, size); err != nil {
		return fmt.Errorf("enlarging a run's scratch directory: %w", err)
	}
	return nil
}

// Observed returns s with a record of its outputs before its command starts; see
// sandbox.Spec.Observed. Call it after Make or Fill.
func (s Scratch) Observed(spec sandbox.Spec) (sandbox.Spec, error) {
	if !spec.Anew {
		return spec, nil
	}
	dir, copied := s.Copy()
	if !copied {
		dir = s.path("upper")
	}
	work, err := os.Open(dir)
	if err != nil {
		return spec, Unavailable(err)
	}
	spec, err = spec.Observed(work)
	return spec, errors.Join(err, work.Close())
}
