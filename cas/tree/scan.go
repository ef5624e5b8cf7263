package tree

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"gavel/cas"
)

// Scan lists a local directory and computes the digests of its files, without following any
// symlink. It lists all directories, also empty ones. It refuses devices, fifos, sockets and
// everything else that a tree cannot have, and names the path.
func Scan(ctx context.Context, dir string, o Options) ([]Entry, error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, fmt.Errorf("reading directory: %w", err)
	}
	defer root.Close()
	s := &scan{ctx: ctx, root: root, options: o, limits: o.Limits.orDefault(), meter: &meter{report: o.report}}
	if err := s.directory("."); err != nil {
		return nil, fmt.Errorf("reading %s: %w", dir, err)
	}
	if err := s.digest(); err != nil {
		return nil, fmt.Errorf("reading %s: %w", dir, err)
	}
	s.entries = slices.DeleteFunc(s.entries, func(e Entry) bool { return e.Type == leftOut })
	for i := range s.entries {
		if e := &s.entries[i]; e.Type == File && o.OffsetSeconds != nil {
			e.OffsetSeconds = o.OffsetSeconds(e.Path)
		}
	}
	sortEntries(s.entries)
	if err := CheckEntries(s.entries, s.limits); err != nil {
		return nil, fmt.Errorf("%s cannot be uploaded: %w", dir, err)
	}
	return s.entries, nil
}

// leftOut marks a file that was read and then left out.
const leftOut Type = 0

type scan struct {
	ctx     context.Context
	root    *os.Root
	options Options
	limits  Limits
	entries []Entry
	infos   []fs.FileInfo // of entries, by index; released after their digests are computed
	meter   *meter
}

func (s *scan) directory(path string) error {
	d, err := s.root.Open(path)
	if err != nil {
		return err
	}
	names, err := d.ReadDir(-1)
	if err = errors.Join(err, d.Close(), s.ctx.Err()); err != nil {
		return err
	}
	for _, e := range names {
		below := e.Name()
		if path != "." {
			below = path + "/" + below
		} else if slices.Contains(s.options.Without, below) {
			continue
		}
		if err := s.entry(below); err != nil {
			return err
		}
	}
	return nil
}

func (s *scan) entry(path string) error {
	info, err := s.root.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // removed since its directory was read, such as a lock file
	}
	if err != nil {
		return err
	}
	if s.options.LeaveOut != nil {
		if out, err := s.options.LeaveOut(path, info); out || err != nil {
			return err
		}
	}
	if int64(len(s.entries)) >= s.limits.Entries {
		return fmt.Errorf("%w: the tree has more than %d entries", cas.ErrTooLarge, s.limits.Entries)
	}
	if _, err := checkPath(path); err != nil {
		return err // this also limits the recursion
	}
	e := Entry{Path: path}
	in, replaced := s.options.Instead[path]
	if replaced && in.File != "" {
		if info, err = os.Stat(in.File); err != nil {
			return fmt.Errorf("%q: %w", path, err)
		}
	}
	switch mode := info.Mode(); {
	case replaced && in.File == "":
		e.Type, e.Target = Symlink, in.Target
	case mode.IsRegular():
		e.Type, e.Executable = File, mode&0o100 != 0
	case mode.IsDir():
		e.Type = Dir
	case mode&fs.ModeSymlink != 0:
		e.Type = Symlink
		if e.Target, err = s.root.Readlink(path); err != nil {
			return err
		}
		if filepath.VolumeName(e.Target) != "" { // CheckEntries would take C: for a directory's name
			return fmt.Errorf("link %q: its target %q is absolute; make it relative", path, e.Target)
		}
		e.Target = filepath.ToSlash(e.Target)
	default:
		return fmt.Errorf("%q is a %s; only files, directories and symlinks can be uploaded: remove it or exclude its directory", path, kind(mode))
	}
	s.entries, s.infos = append(s.entries, e), append(s.infos, info)
	if e.Type == Dir {
		return s.directory(path)
	}
	return nil
}

func kind(mode fs.FileMode) string {
	switch {
	case mode&fs.ModeNamedPipe != 0:
		return "fifo"
	case mode&fs.ModeSocket != 0:
		return "socket"
	case mode&fs.ModeDevice != 0:
		return "device"
	}
	return "special file"
}

// digest computes the digests of all files.
func (s *scan) digest() error {
	var files []int
	p := Progress{}
	for i := range s.entries {
		if s.entries[i].Type == File {
			files = append(files, i)
			p.Bytes += s.infos[i].Size()
		}
	}
	p.Files = len(files)
	s.meter.start(p)
	return cas.Parallel(s.ctx, hashers, files, func(ctx context.Context, i int) error {
		e := &s.entries[i] // each index belongs to one call
		d, head, err := s.digestFile(e.Path, s.infos[i])
		if err != nil {
			return err
		}
		e.Digest = d
		if s.options.LeaveOutFile != nil && s.options.LeaveOutFile(e.Path, s.infos[i], head) {
			e.Type = leftOut
		}
		s.meter.hashed(1, int64(len(head))) // the rest was counted while reading
		return nil
	})
}

// digestFile returns the digest of a file and its first HeadBytes.
func (s *scan) digestFile(path string, seen fs.FileInfo) (d cas.Digest, head []byte, err error) {
	f, err := openFile(s.root, s.options.Instead[path].File, path, seen)
	if err != nil {
		return d, nil, err
	}
	defer f.Close()
	h := sha256.New()
	// Read one byte more than the file had: that shows whether it grew, and it cannot grow
	// forever.
	from := io.LimitReader(f, seen.Size()+1)
	head = make([]byte, min(seen.Size()+1, HeadBytes))
	begun, err := io.ReadFull(from, head)
	head = head[:begun]
	_, _ = h.Write(head) // never fails
	n := int64(begun)
	if err == nil {
		var more int64
		more, err = io.Copy(io.MultiWriter(h, counter(func(n int64) { s.meter.hashed(0, n) })), from)
		n += more
	}
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		return d, nil, fmt.Errorf("reading %q: %w", path, err)
	}
	now, err := f.Stat()
	if err != nil {
		return d, nil, fmt.Errorf("reading %q: %w", path, err)
	}
	// A file that was changed since it was listed is newer than its offset says.
	if n != seen.Size() || !now.ModTime().Equal(seen.ModTime()) {
		return d, nil, changed(path)
	}
	return cas.OfSum([sha256.Size]byte(h.Sum(nil)), n), head, nil
}

// openFile opens the regular file that Lstat described as `seen`. It fails if something else, such as a symlink or a
// fifo, has replaced the file. It opens `elsewhere` if that is not empty, and otherwise path below root.
func openFile(root *os.Root, elsewhere, path string, seen fs.FileInfo) (f *os.File, err error) {
	const flags = os.O_RDONLY | syscall.O_NONBLOCK
	if elsewhere != "" {
		f, err = os.OpenFile(elsewhere, flags, 0)
	} else {
		f, err = root.OpenFile(path, flags, 0)
	}
	if err != nil {
		return nil, err
	}
	now, err := f.Stat()
	if err == nil && (!now.Mode().IsRegular() || !os.SameFile(seen, now)) {
		err = changed(path)
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// ErrChanged says that a local file changed while it was being read.
var ErrChanged = errors.New("changed while it was being read; wait until nothing writes to it and try again")

func changed(path string) error { return fmt.Errorf("file %q %w", path, ErrChanged) }
