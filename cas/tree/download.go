package tree

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"gavel/cas"
	"gavel/cas/sparse"
)

// Download writes the entries under dir, which it creates if necessary. It replaces existing files
// with the same names, each by renaming a complete new one, and keeps all others. It never writes
// through a symlink, even an existing one, and creates links after all files. Modes are 0644 or
// 0755, as the umask allows. Modification times are the current time, unless any file has a time
// offset: then each file gets its own time, counted from EpochSeconds.
func Download(ctx context.Context, from cas.Fetcher, es []Entry, dir string, o Options) error {
	check := CheckEntries
	if o.Alone {
		check = CheckAlone
	}
	if err := check(es, o.Limits); err != nil {
		return fmt.Errorf("refusing to download: %w", err)
	}
	if err := checkNames(runtime.GOOS, es); err != nil {
		return fmt.Errorf("refusing to download: %w. Download on Linux, or let the build pack its outputs in an archive", err)
	}
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return fmt.Errorf("downloading: %w", err)
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return fmt.Errorf("downloading: %w", err)
	}
	defer root.Close()
	w := &download{root: root, paths: map[cas.Digest][]Entry{}, meter: &meter{report: o.report}, alone: o.Alone}
	w.dated = slices.ContainsFunc(es, func(e Entry) bool { return e.OffsetSeconds != 0 })
	if err := w.run(ctx, from, es); err != nil {
		return fmt.Errorf("downloading to %s: %w", dir, err)
	}
	return nil
}

type download struct {
	root  *os.Root
	paths map[cas.Digest][]Entry // the paths of each blob
	dated bool                   // files keep their modification times
	meter *meter
	alone bool // the directory was empty
	// written has the paths of the files so far. They are in lower case, because some file systems ignore case.
	written sync.Map
}

func (w *download) run(ctx context.Context, from cas.Fetcher, es []Entry) error {
	made := map[string]struct{}{}
	var want []cas.Digest
	var bytes int64
	for _, e := range es {
		parents := strings.Split(e.Path, "/")
		if e.Type != Dir {
			parents = parents[:len(parents)-1]
		}
		if err := w.directories(parents, made); err != nil {
			return err
		}
		if e.Type == File {
			if len(w.paths[e.Digest]) == 0 {
				want = append(want, e.Digest)
				bytes += e.Digest.Size
			}
			w.paths[e.Digest] = append(w.paths[e.Digest], e)
		}
	}
	w.meter.start(Progress{Blobs: len(want), BlobBytes: bytes})
	if err := from.Fetch(ctx, want, w.files); err != nil {
		return err
	}
	for _, e := range es {
		if e.Type == Symlink {
			if err := w.symlink(e); err != nil {
				return err
			}
		}
	}
	return ctx.Err()
}

// directories creates the directory whose path has the elements in `names`, and its parents. If a file or symlink is in
// the way, it returns an error, and neither follows nor removes the obstacle. The set `made` has the paths that are
// done already.
func (w *download) directories(names []string, made map[string]struct{}) error {
	for i := range names {
		path := strings.Join(names[:i+1], "/")
		if _, done := made[path]; done {
			continue
		}
		err := w.root.Mkdir(path, 0o777)
		if errors.Is(err, fs.ErrExist) {
			var info fs.FileInfo
			if info, err = w.root.Lstat(path); err == nil && !info.IsDir() {
				err = fmt.Errorf("%q is in the way and is not a directory; move it or choose another directory", path)
			}
		}
		if err != nil {
			return err
		}
		made[path] = struct{}{}
	}
	return nil
}

// files writes a blob to each of its paths.
func (w *download) files(d cas.Digest, r io.Reader) error {
	entries := w.paths[d]
	if err := w.file(entries[0], w.meter.watch(d, r)); err != nil {
		return err
	}
	for _, e := range entries[1:] {
		first, err := w.root.Open(entries[0].Path)
		if err != nil {
			return err
		}
		err = w.file(e, first)
		first.Close()
		if err != nil {
			return err
		}
	}
	w.meter.moved(d)
	return nil
}

func (w *download) file(e Entry, r io.Reader) error {
	mode := fs.FileMode(0o666)
	if e.Executable {
		mode = 0o777
	}
	temp, f, err := w.create(e.Path, mode)
	if err != nil {
		return err
	}
	err = sparse.Copy(f, r) // leave out long runs of zeros
	when := time.Unix(EpochSeconds+e.OffsetSeconds, 0)
	if err == nil && w.dated {
		err = w.root.Chtimes(temp, when, when)
	}
	if err == nil {
		err = w.claim(e.Path)
	}
	if err == nil {
		err = w.root.Rename(temp, e.Path) // replaces a link itself, not what it points to
	}
	if err != nil {
		return errors.Join(fmt.Errorf("writing %q: %w", e.Path, err), w.root.Remove(temp))
	}
	return nil
}

// claim returns an error if another process has created a file at path during the download, so that the file is not
// replaced. It checks this only if the download's directory was new or empty.
func (w *download) claim(path string) error {
	if !w.alone {
		return nil
	}
	key := strings.ToLower(path)
	if _, own := w.written.Load(key); own {
		return nil
	}
	if _, err := w.root.Lstat(path); err == nil {
		return errors.New("a file of that name was created during the download, and is kept. The download is incomplete: repeat it into another directory")
	}
	w.written.Store(key, true)
	return nil
}

// create creates a temporary file in the directory of path.
func (w *download) create(path string, mode fs.FileMode) (string, *os.File, error) {
	dir := path[:strings.LastIndexByte(path, '/')+1]
	for i := 0; ; i++ {
		temp := fmt.Sprintf("%s.gavel-%d-%d", dir, os.Getpid(), i)
		f, err := w.root.OpenFile(temp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
		if !errors.Is(err, fs.ErrExist) {
			return temp, f, err
		}
	}
}

func (w *download) symlink(e Entry) error {
	if err := w.claim(e.Path); err != nil {
		return fmt.Errorf("writing %q: %w", e.Path, err)
	}
	switch info, err := w.root.Lstat(e.Path); {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return err
	case info.IsDir():
		return fmt.Errorf("directory %q is in the way of a symlink; move it or choose another directory", e.Path)
	default:
		if err := w.root.Remove(e.Path); err != nil {
			return err
		}
	}
	err := w.root.Symlink(filepath.FromSlash(e.Target), e.Path)
	if err != nil && runtime.GOOS == "windows" {
		return fmt.Errorf("%w. Windows creates symbolic links only in Developer Mode, or for an administrator", err)
	}
	return err
}
