package toolstamp

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// changes is the set of inotify events that trigger another quick scan. It does not include reads.
const changes = unix.IN_MODIFY | unix.IN_CLOSE_WRITE | unix.IN_ATTRIB | unix.IN_CREATE | unix.IN_DELETE | unix.IN_MOVE | unix.IN_DELETE_SELF | unix.IN_MOVE_SELF

// change is the newest change time of some files, and the file that has it.
type change struct {
	nanos int64
	path  string
}

// add updates c if the file's change time is newer. It ignores a time in the future, which would hide all changes until
// then.
func (c *change) add(path string, st *unix.Stat_t) {
	if t := st.Ctim.Nano(); t > c.nanos && t <= time.Now().UnixNano() {
		*c = change{t, path}
	}
}

// scan runs the quick scan, and sets inotify watches on everything that it reads. w.mu must be held.
func (w *Watcher) scan() {
	w.blind, w.scanned = false, time.Now()
	digest := sha256.New()
	var newest change
	record := func(path string, st *unix.Stat_t) {
		newest.add(path, st)
		if is(st, unix.S_IFDIR) { // its size and time differ between copies of one image
			fmt.Fprintf(digest, "%s\x00%o\n", path, st.Mode)
		} else {
			fmt.Fprintf(digest, "%s\x00%o %d %d\n", path, st.Mode, st.Size, st.Mtim.Nano())
		}
	}
	r := reader{config: &w.config, enter: w.watch, seen: map[fileID]int{}}
	r.visit = func(path string, st *unix.Stat_t) bool {
		record(path, st)
		if !is(st, unix.S_IFLNK) {
			return true
		}
		target, _ := os.Readlink(path) // a link that has just gone makes another scan
		fmt.Fprintf(digest, "%s\x00", target)
		if slices.Contains(w.config.Path, filepath.Dir(path)) && unix.Stat(path, st) == nil && is(st, unix.S_IFREG) {
			w.watch(path)
			record(path, st)
		}
		return true
	}
	for _, dir := range w.config.Path {
		r.root(dir, 1)
	}
	for _, path := range slices.Sorted(maps.Keys(w.config.Quick)) {
		r.root(path, w.config.Quick[path])
	}
	digest.Sum(w.quick[:0])
	w.recordChange(newest)
}

// watch sets an inotify watch on a file or a directory. w.mu must be held.
func (w *Watcher) watch(path string) {
	_, err := unix.InotifyAddWatch(w.events, path, changes)
	w.blind = w.blind || w.events < 0 || err == unix.ENOSPC || err == unix.ENOMEM
}

// walk reads all trees once. It calls pause after each batch of files, and ends if that returns false.
func (w *Watcher) walk(pause func() bool) {
	var newest change
	note := func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		before := w.times
		w.recordChange(newest)
		if w.times != before {
			w.saveOrWarn()
			w.signal()
		}
	}
	files, goOn := 0, true
	r := reader{config: &w.config, enter: func(string) {}, seen: map[fileID]int{}}
	r.visit = func(path string, st *unix.Stat_t) bool {
		newest.add(path, st)
		if files++; goOn && files%walkBatch == 0 {
			note()
			goOn = pause()
		}
		return goOn
	}
	for _, tree := range w.config.Trees {
		r.root(tree, walkLevels)
	}
	note()
}

type fileID struct{ device, inode uint64 }

// reader visits the files that builds can see, in the order of their names. Files that it cannot
// read, or that vanish meanwhile, are left out.
type reader struct {
	config *Config
	enter  func(path string)                       // is called before a root or directory is read
	visit  func(path string, st *unix.Stat_t) bool // false ends the reading
	seen   map[fileID]int                          // how many levels of a root were read
}

// root visits a file, or a directory down to the given depth. It follows a symlink at path. A directory with several
// names, such as /bin and /usr/bin, is read only once.
func (r *reader) root(path string, levels int) {
	r.enter(path)
	var st unix.Stat_t
	if unix.Stat(path, &st) != nil {
		return
	}
	id := fileID{st.Dev, st.Ino}
	if read, ok := r.seen[id]; ok && read >= levels {
		return
	}
	r.seen[id] = levels
	if r.visit(path, &st) && is(&st, unix.S_IFDIR) && levels > 0 {
		r.entries(path, levels)
	}
}

// entries visits the entries of a directory. It returns false if the visit was stopped.
func (r *reader) entries(dir string, levels int) bool {
	f, err := os.OpenFile(dir, os.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return true
	}
	defer f.Close()
	names, _ := f.Readdirnames(0) // those that could be read
	slices.Sort(names)
	fd := int(f.Fd())
	var st unix.Stat_t
	for _, name := range names {
		path := filepath.Join(dir, name)
		if unix.Fstatat(fd, name, &st, unix.AT_SYMLINK_NOFOLLOW) != nil || !r.canBeTool(fd, name, &st) || slices.Contains(r.config.Skip, path) {
			continue
		}
		descend := is(&st, unix.S_IFDIR) && levels > 1 && r.seen[fileID{st.Dev, st.Ino}] < levels-1
		if !r.visit(path, &st) {
			return false
		}
		if descend {
			r.enter(path)
			if !r.entries(path, levels-1) {
				return false
			}
		}
	}
	return true
}

// canBeTool reports whether a directory entry can be part of a tool that builds use.
func (r *reader) canBeTool(dir int, name string, st *unix.Stat_t) bool {
	if !is(st, unix.S_IFDIR) {
		return is(st, unix.S_IFREG) || is(st, unix.S_IFLNK)
	}
	// The builds of root run as a user that owns nothing. Those of other users have that user's rights.
	if os.Geteuid() == 0 && st.Mode&unix.S_IXOTH == 0 {
		return false
	}
	return !slices.ContainsFunc(r.config.Marks, func(mark string) bool { return unix.Faccessat(dir, name+"/"+mark, unix.F_OK, 0) == nil })
}

func is(st *unix.Stat_t, kind uint32) bool { return st.Mode&unix.S_IFMT == kind }
