package rootfs

import (
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"gavel/sandbox"
)

// unpacker applies layers to one directory. It opens all files relative to that directory's
// descriptor, with lookups that cannot leave the directory.
type unpacker struct {
	root  int // descriptor of the directory
	shift int
	owns  bool // this process is root and sets owners
	// oneUser says that all files get one owner, who may read them all. It is always true without root.
	oneUser bool

	entries   int   // how many of maxEntries are left
	bytesLeft int64 // how many of sandbox.MaxImageBytes are left; each file counts with its full size

	// dirs has every directory of the tree by its inode. That works because the unpacker
	// makes all directories and never renames one.
	dirs map[uint64]dirFacts

	// lower is true if the image has a layer below the current one. The fields `made` and `cleared` are used only then.
	lower   bool
	made    map[entryKey]bool // what the current layer has made
	cleared map[uint64]bool   // directories in which nothing of lower layers is left

	beside string            // directory that contains the root; only this unpacking uses it
	linked map[string]linked // files of the current layer, by their names in aufsLinks

	leftOut      map[string]bool // devices and similar files, by their clean names
	leftOutCount int

	buffer []byte
}

// dirFacts are facts about a directory that the kernel does not store, or does not store in
// the archive's form.
type dirFacts struct {
	mtime  unix.Timespec
	depth  int // number of elements in its real path
	length int // length of its real path, with a leading slash for each element
}

// entryKey identifies a directory entry by the directory's inode and the entry's name. Keys of removed directories need
// not be deleted, because an inode is reused only for a directory that the same or a later layer creates.
type entryKey struct {
	dir  uint64
	name string
}

// openedDir is an open directory in the tree that is being unpacked.
type openedDir struct {
	fd  int
	ino uint64
}

func (p openedDir) close() { unix.Close(p.fd) }

func newUnpacker(dir string, opts Options) (*unpacker, error) {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return nil, err
	}
	root, err := unix.Open(dir, unix.O_PATH|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("opening %s: %w", dir, err)
	}
	u := &unpacker{
		root: root, beside: filepath.Dir(dir), shift: opts.Shift, owns: os.Geteuid() == 0, oneUser: os.Geteuid() != 0,
		entries: maxEntries, bytesLeft: sandbox.MaxImageBytes,
		dirs: map[uint64]dirFacts{}, buffer: make([]byte, 64<<10),
	}
	ino, err := inode(root)
	if err == nil {
		u.dirs[ino] = dirFacts{}
		err = u.setDirectory(root, implied, ino, false)
	}
	if err != nil {
		u.close()
		return nil, fmt.Errorf("preparing %s: %w", dir, err)
	}
	return u, nil
}

func (u *unpacker) close() { unix.Close(u.root) }

// The ways to look up a path. None can leave the root.
const (
	// insideRoot follows symlinks and treats the root as /.
	insideRoot = unix.RESOLVE_IN_ROOT | unix.RESOLVE_NO_MAGICLINKS | unix.RESOLVE_NO_XDEV
	// asNamed does not follow symlinks.
	asNamed = unix.RESOLVE_BENEATH | unix.RESOLVE_NO_SYMLINKS | unix.RESOLVE_NO_MAGICLINKS | unix.RESOLVE_NO_XDEV
)

func openat2(dir int, p string, flags int, resolve uint64) (int, error) {
	how := unix.OpenHow{Flags: uint64(flags | unix.O_CLOEXEC), Resolve: resolve}
	for {
		fd, err := unix.Openat2(dir, p, &how)
		if err != unix.EINTR && err != unix.EAGAIN { // EAGAIN means that a file was renamed somewhere on the machine
			return fd, err
		}
	}
}

func inode(fd int) (uint64, error) {
	var st unix.Stat_t
	err := unix.Fstat(fd, &st)
	return st.Ino, err
}

func (u *unpacker) openPlace(elements []string, resolve uint64) (openedDir, error) {
	name := strings.Join(elements, "/")
	if name == "" {
		name = "."
	}
	fd, err := openat2(u.root, name, unix.O_PATH|unix.O_DIRECTORY, resolve)
	if err != nil {
		return openedDir{}, err
	}
	ino, err := inode(fd)
	if err != nil {
		unix.Close(fd)
		return openedDir{}, err
	}
	return openedDir{fd, ino}, nil
}

// parent opens the directory whose path has the given elements, such as ["usr", "bin"]. It creates the directories that
// are missing on that path. name is the tar entry's name, for errors.
func (u *unpacker) parent(name string, elements []string) (openedDir, error) {
	if _, err := u.uncover(name, elements, true); err != nil {
		return openedDir{}, err
	}
	return u.makeParent(name, elements)
}

// makeParent opens the directory whose path has the given elements, and creates the directories that are missing on
// that path. Files of lower layers that are in the way must have been removed already. name is the tar entry's name,
// for errors.
func (u *unpacker) makeParent(name string, elements []string) (openedDir, error) {
	p, err := u.openPlace(elements, insideRoot)
	if !errors.Is(err, unix.ENOENT) {
		if err != nil {
			err = entryError(name, "opening the directory", err)
		}
		return p, err
	}
	above, err := u.makeParent(name, elements[:len(elements)-1])
	if err != nil {
		return openedDir{}, err
	}
	defer above.close()
	base := elements[len(elements)-1]
	if err := u.countEntry(name); err != nil {
		return openedDir{}, err
	}
	if err := u.checkPathLimits(name, above, base); err != nil {
		return openedDir{}, err
	}
	p, err = u.makeDirectory(above, base, implied)
	if errors.Is(err, unix.EEXIST) {
		return openedDir{}, refuseEntry(name, "lies below the symlink %q, whose target does not exist in the image", path.Join(elements...))
	}
	if err != nil {
		return openedDir{}, entryError(name, "making the directory", err)
	}
	return p, nil
}

// checkPathLimits returns an error if an entry named `base` in the directory p would be nested too deeply or have too
// long a path. It checks the real path, which can be longer than the name in the tar archive because of symlinks.
func (u *unpacker) checkPathLimits(name string, p openedDir, base string) error {
	at := u.dirs[p.ino]
	if at.depth+1 > maxDepth {
		return refuseEntry(name, "is nested deeper than %d directories", maxDepth)
	}
	if at.length+1+len(base) > maxPath {
		return refuseEntry(name, "has a path longer than %d bytes", maxPath)
	}
	return nil
}

// countEntry counts one entry of the image, and returns an error if there are too many.
func (u *unpacker) countEntry(name string) error {
	if u.entries--; u.entries < 0 {
		return refuseEntry(name, "exceeds the limit of %d entries for an image", maxEntries)
	}
	return nil
}

// mark records that the current layer has created the entry named `base` in the directory p. A whiteout in the same
// layer then leaves the entry alone.
func (u *unpacker) mark(p openedDir, base string) {
	if u.lower {
		u.made[entryKey{p.ino, base}] = true
	}
}

// entryError converts a system call's error for a layer entry. The result blames the image if the entry asks for
// something impossible, and otherwise blames the machine.
func entryError(name, doing string, err error) error {
	for _, own := range []error{
		unix.ENOTDIR, unix.ELOOP, unix.ENOENT, unix.ENAMETOOLONG, unix.EINVAL, unix.EMLINK, unix.EEXIST, unix.EXDEV, unix.E2BIG, unix.ERANGE,
	} {
		if errors.Is(err, own) {
			return refuseEntry(name, "cannot be created: %s: %v", doing, err)
		}
	}
	return fmt.Errorf("entry %q: %s: %w", name, doing, err)
}
