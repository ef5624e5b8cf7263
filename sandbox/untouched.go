//go:build linux

package sandbox

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// With Spec.Anew, a runner must find the outputs that the command left untouched. All runners take the same
// three steps, so that they get the same result. First, the runner copies the paths from Spec.Standing to the
// command's writable tmpfs. Without this copy, overlayfs would copy a file up as soon as the command opens it
// for writing, and the file would look modified even if nothing was written. Second, the runner calls
// Observed before the command starts. Third, the runner calls Result.Collect with the build directory as the
// command saw it.

// Standing lists the declared outputs that already exist among the inputs.
type Standing struct {
	Paths []string // relative to InputDir; none lies inside another
	Bytes int64    // the space that their copies take on a tmpfs
}

// pageBytes is the unit in which a tmpfs counts the size of files.
const pageBytes = 4096

// Standing returns the declared outputs that already exist among the inputs in s.InputDir. It returns none unless
// s.Anew is set, which demands that the command produce such outputs again. If these outputs exceed the memory or disk
// limit, the error wraps ErrRefused. The result is the same on every machine.
func (s Spec) Standing() (Standing, error) {
	var found Standing
	if !s.Anew {
		return found, nil
	}
	dir, err := unix.Open(s.InputDir, unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return found, fmt.Errorf("opening the input tree %s: %w: %w", s.InputDir, ErrUnavailable, err)
	}
	defer unix.Close(dir)
	limits, entries, stands := s.Limits.WithDefaults(), 0, make(map[string]bool)
	for _, out := range slices.SortedFunc(slices.Values(s.Outputs), func(a, b string) int { return cmp.Compare(len(a), len(b)) }) {
		p := path.Join(s.WorkDir, out)
		inside := false
		for above := path.Dir(p); above != "." && !inside; above = path.Dir(above) {
			inside = stands[above]
		}
		if inside || !liesBeneath(dir, p) {
			continue
		}
		stands[p], found.Paths = true, append(found.Paths, p)
		err := filepath.WalkDir(filepath.Join(s.InputDir, filepath.FromSlash(p)), func(_ string, e fs.DirEntry, err error) error {
			if err != nil {
				return err
			}
			info, err := e.Info()
			if err != nil {
				return err
			}
			found.Bytes += pageBytes
			if info.Mode().IsRegular() {
				found.Bytes += info.Size()
			}
			if entries++; entries > maxOutputEntries || found.Bytes > min(limits.MemoryBytes, limits.DiskBytes) {
				return refuse("the output %q is already among the inputs, and is too large to be both an input and an output (at most %d files and %d bytes); leave it out of the inputs", out, maxOutputEntries, min(limits.MemoryBytes, limits.DiskBytes))
			}
			return nil
		})
		if err != nil && !errors.Is(err, ErrRefused) {
			err = fmt.Errorf("scanning the input tree: %w: %w", ErrUnavailable, err)
		}
		if err != nil {
			return Standing{}, err
		}
	}
	return found, nil
}

// liesBeneath reports whether p exists and is reached without following a symlink.
func liesBeneath(dir int, p string) bool {
	parent, err := openBeneath(dir, path.Dir(p), unix.O_PATH|unix.O_DIRECTORY)
	if err != nil {
		return false
	}
	defer unix.Close(parent)
	var st unix.Stat_t
	return unix.Fstatat(parent, path.Base(p), &st, unix.AT_SYMLINK_NOFOLLOW) == nil
}

func markOf(st *unix.Stat_t) mark {
	return mark{inode: st.Ino, changed: st.Ctim.Nano(), dir: st.Mode&unix.S_IFMT == unix.S_IFDIR}
}

// Observed returns a copy of s that records which declared outputs exist already, with their inodes and change times.
// Collect later uses the record to find the outputs that the command did not touch. Nothing is recorded unless s.Anew
// is set.
//
// The argument `work` is the open build directory (WorkRoot), or a directory that has at least the paths which
// Spec.Standing returns. The command must start after this call, and must use the same files.
func (s Spec) Observed(work *os.File) (Spec, error) {
	if !s.Anew {
		return s, nil
	}
	s.before = make(map[string]mark)
	base, err := openBeneath(int(work.Fd()), path.Clean(s.WorkDir), unix.O_PATH|unix.O_DIRECTORY)
	if errors.Is(err, unix.ENOENT) {
		return s, nil
	}
	if err != nil {
		return s, fmt.Errorf("checking the outputs before the command starts: %w: %w", ErrUnavailable, err)
	}
	defer unix.Close(base)
	for _, out := range s.Outputs {
		parent, err := openBeneath(base, path.Dir(out), unix.O_PATH|unix.O_DIRECTORY)
		if err != nil {
			continue // the output is missing, or its path has a symlink
		}
		err = s.observe(parent, path.Base(out), out, 0)
		unix.Close(parent)
		if err != nil && !errors.Is(err, unix.ENOENT) {
			return s, fmt.Errorf("checking output %q before the command starts: %w: %w", out, ErrUnavailable, err)
		}
	}
	if len(s.before) > 0 {
		awaitTick()
	}
	return s, nil
}

func (s Spec) observe(parent int, name, rel string, depth int) error {
	var st unix.Stat_t
	if err := unix.Fstatat(parent, name, &st, unix.AT_SYMLINK_NOFOLLOW); err != nil {
		return err
	}
	if _, done := s.before[rel]; done {
		return nil
	}
	s.before[rel] = markOf(&st)
	if !s.before[rel].dir || depth > maxOutputDepth { // no need to go deeper: Collect refuses such outputs
		return nil
	}
	fd, err := openBeneath(parent, name, unix.O_RDONLY|unix.O_DIRECTORY)
	if err != nil {
		return err
	}
	dir := os.NewFile(uintptr(fd), rel)
	defer dir.Close()
	names, err := dir.Readdirnames(-1)
	for _, n := range names {
		if err == nil {
			err = s.observe(fd, n, rel+"/"+n, depth+1)
		}
	}
	return err
}

// awaitTick waits a few milliseconds for the kernel's coarse clock to advance. Later file
// changes then get a newer timestamp than earlier ones.
func awaitTick() {
	var before, now unix.Timespec
	if unix.ClockGettime(unix.CLOCK_MONOTONIC_COARSE, &before) != nil {
		time.Sleep(20 * time.Millisecond) // two ticks of the slowest kernels
		return
	}
	for now = before; now == before; {
		time.Sleep(time.Millisecond)
		_ = unix.ClockGettime(unix.CLOCK_MONOTONIC_COARSE, &now)
	}
}

// errUntouched reports an entry that existed before and that the command did not touch.
var errUntouched = errors.New("not touched")

// isUnchanged reports whether a file or symlink is unchanged since the call to Observed. It compares the
// content too, because a tmpfs may not update the times of a file that is written through a memory mapping.
func (c *collector) isUnchanged(parent int, name, rel string, st *unix.Stat_t) (bool, error) {
	if m, stood := c.spec.before[rel]; !stood || m != markOf(st) {
		return false, nil
	}
	if st.Mode&unix.S_IFMT != unix.S_IFREG {
		return true, nil
	}
	fd, err := openReadable(parent, name, rel, st.Mode, 0)
	if err != nil {
		return false, err
	}
	now := os.NewFile(uintptr(fd), rel)
	defer now.Close()
	before, err := os.Open(filepath.Join(c.spec.InputDir, filepath.FromSlash(path.Join(c.spec.WorkDir, rel))))
	if err != nil {
		return false, err
	}
	defer before.Close()
	return c.same(now, before)
}

func (c *collector) same(a, b io.Reader) (bool, error) {
	if len(c.buffer) < copyBytes {
		c.buffer = make([]byte, copyBytes)
	}
	half := len(c.buffer) / 2
	for {
		n, errA := io.ReadFull(a, c.buffer[:half])
		m, errB := io.ReadFull(b, c.buffer[half:])
		for _, err := range []error{errA, errB, c.ctx.Err()} {
			if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
				return false, err
			}
		}
		if !bytes.Equal(c.buffer[:n], c.buffer[half:half+m]) {
			return false, nil
		}
		if errA != nil {
			return true, nil
		}
	}
}
