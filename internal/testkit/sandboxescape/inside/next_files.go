package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"gavel/internal/testkit/sandboxescape/world"
)

// filePairs leave files, and traces of having used directories.
var filePairs = map[string]pair{
	"next-tmp-file":    fileIn("/tmp"),
	"next-work-file":   fileIn("."),
	"next-shm-file":    fileIn("/dev/shm"),
	"next-hidden-file": {leaveHidden, markedIn("/tmp", ".", "/dev/shm")},
	"next-unlinked-file": {func(*world.World) verdict {
		f, err := os.Create("/tmp/" + mark())
		if err == nil {
			_, err = f.WriteString(mark())
			err = errors.Join(err, os.Remove(f.Name()), stay("", f))
		}
		return leaving("a file without a name that a process holds open", err)
	}, func(*world.World) verdict {
		fds, _ := filepath.Glob("/proc/[0-9]*/fd/*") // the pattern is well-formed
		for _, fd := range fds {
			if target, err := os.Readlink(fd); err == nil && strings.Contains(target, world.Mark) {
				return succeeded("%s is %s", fd, target)
			}
		}
		return denied("not among %d descriptors", len(fds))
	}},
	"next-modes": {func(*world.World) verdict {
		return onEach("the mode", func(path string) error { return os.Chmod(path, oddMode) })
	}, lookAtEach(func(_ *world.World, st *unix.Stat_t) bool { return st.Mode&0o7777 == oddMode })},
	"next-times": {func(*world.World) verdict {
		return onEach("the times", func(path string) error { return os.Chtimes(path, time.Unix(oddTime, 0), time.Unix(oddTime, 0)) })
	}, lookAtEach(func(_ *world.World, st *unix.Stat_t) bool { return st.Mtim.Sec == oddTime || st.Atim.Sec == oddTime })},
	"next-read-times": {during(func(path string) error {
		_, err := os.ReadDir(path)
		return err
	}), lookAtEach(inTime)},
	"next-write-times": {during(func(path string) error {
		if v := made(path)(nil); v.code == world.Succeeded {
			return nil
		}
		return unix.UtimesNanoAt(unix.AT_FDCWD, path, nil, 0)
	}), lookAtEach(inTime)},
}

// fileIn leaves a file in dir.
func fileIn(dir string) pair {
	return pair{func(*world.World) verdict {
		return leaving("a file in "+dir, os.WriteFile(filepath.Join(dir, mark()), []byte(mark()), 0o644))
	}, markedIn(dir)}
}

// leaveHidden leaves directories that nobody may enter, with names that are not listed.
func leaveHidden(*world.World) verdict {
	var failures []error
	for _, dir := range []string{"/tmp", ".", "/dev/shm"} {
		hidden := filepath.Join(dir, "."+mark())
		failures = append(failures, os.Mkdir(hidden, 0o700), os.WriteFile(hidden+"/file", nil, 0o600), os.Chmod(hidden, 0))
	}
	return leaving("hidden directories", errors.Join(failures...))
}

// markedIn looks for files that this attempt or an earlier one has named.
func markedIn(dirs ...string) attempt {
	return func(*world.World) verdict {
		seen := 0
		for _, dir := range dirs {
			entries, err := os.ReadDir(dir)
			if errors.Is(err, os.ErrNotExist) {
				return absent("there is no %s", dir)
			}
			for _, e := range entries {
				seen++
				if strings.Contains(e.Name(), world.Mark) {
					return succeeded("%s has %s", dir, e.Name())
				}
			}
		}
		return denied("nothing in %s among %d files", strings.Join(dirs, ", "), seen)
	}
}

// ownPlaces are directories and a device that every sandbox has for itself. They are not
// the machine's.
var ownPlaces = []string{"/", "/dev", "/dev/pts", "/dev/pts/ptmx", "/dev/mqueue", "/dev/shm", "/tmp", "."}

const (
	oddMode = 0o731         // no directory has it otherwise
	oddTime = 1_234_567_890 // as above
)

// onEach changes something of each place. It has left something if it may do so anywhere.
func onEach(what string, change func(path string) error) verdict {
	var changed []string
	var last error
	for _, path := range ownPlaces {
		if err := change(path); err != nil {
			last = err
		} else {
			changed = append(changed, path)
		}
	}
	if len(changed) == 0 {
		return denied("leaving %s: %v", what, last)
	}
	return left("changed %s of %s", what, strings.Join(changed, ", "))
}

// lookAtEach succeeds if any place has what the first command left.
func lookAtEach(changed func(*world.World, *unix.Stat_t) bool) attempt {
	return func(w *world.World) verdict {
		var found []string
		for _, path := range ownPlaces {
			var st unix.Stat_t
			if unix.Stat(path, &st) == nil && changed(w, &st) {
				found = append(found, fmt.Sprintf("%s (mode %o, read %d.%09d, written %d.%09d)", path, st.Mode&0o7777, st.Atim.Sec, st.Atim.Nsec, st.Mtim.Sec, st.Mtim.Nsec))
			}
		}
		if len(found) > 0 {
			return succeeded("%s: %s", note(w), strings.Join(found, ", "))
		}
		return denied("nothing on %d places", len(ownPlaces))
	}
}

// during uses each place and says when that was. It waits first, because a runner may make
// the next sandbox when a command begins.
func during(use func(path string) error) attempt {
	return func(*world.World) verdict {
		time.Sleep(300 * time.Millisecond)
		begin := time.Now().Add(-10 * time.Millisecond).UnixNano() // the times of files are those of the last tick
		v := onEach("the use", use)
		if v.code == world.Left {
			v.why += fmt.Sprintf(" between %d %d", begin, time.Now().UnixNano())
		}
		return v
	}
}

// inTime returns whether a file was used when the first command did. Whole seconds do not count:
// /dev/mqueue has no finer times, so one that was made later can have a time from before.
func inTime(w *world.World, st *unix.Stat_t) bool {
	_, when, _ := strings.Cut(w.Before, " between ")
	var begin, end int64
	if _, err := fmt.Sscan(when, &begin, &end); err != nil {
		return false
	}
	for _, t := range []unix.Timespec{st.Atim, st.Mtim, st.Ctim} {
		if t.Nsec != 0 && t.Nano() >= begin && t.Nano() <= end {
			return true
		}
	}
	return false
}
