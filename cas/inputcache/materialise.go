package inputcache

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"gavel/cas"
	"gavel/cas/pack"
	"gavel/cas/smallfile"
	"gavel/cas/tree"
	"gavel/internal/store/du"
)

// materialise fetches t's tree, writes it and renames it to its final path.
func (c *Cache) materialise(ctx context.Context, t *cachedTree, from cas.Fetcher) error {
	if err := c.trimIfDue(ctx); err != nil {
		return err
	}
	through := c.readThrough(from)
	loaded, err := tree.Load(ctx, through, t.key.root, c.config.Limits)
	if err != nil {
		return err
	}
	bytes := du.BlockBytes + diskBytes(loaded, loaded.Root) // with the directory around the root
	building, blobDir := c.newPath(), treesName
	w := writer{dir: filepath.Join(building, rootName), options: t.key.options, blobs: through}
	volume := !t.key.options.NoVolume && suitsVolume(loaded.Totals) && c.canMountVolumes()
	if !volume && bytes > smallTreeBytes {
		w.graft = c.takeDonor(t.key.options, loaded)
		defer os.RemoveAll(w.graft.dir) // Open removes any leftovers
	}
	if err := c.reserve(t, bytes); err != nil {
		return err
	}
	files := loaded.Files()
	inodes := blobInodes(files)
	if !volume {
		inodes += loaded.Totals.Entries
	}
	done, err := c.reserveInodes(ctx, inodes)
	defer done()
	if err != nil {
		return err
	}
	if err = through.ensure(ctx, files); err != nil {
		return err
	}
	if volume {
		blobDir, err = volumesName, w.writeVolume(ctx, building, loaded)
		for last := ""; errors.Is(err, cas.ErrNotFound) && err.Error() != last; { // once for each blob; see writer.large
			last, err = err.Error(), w.writeVolume(ctx, building, loaded)
		}
	} else if err = os.Mkdir(building, 0o755); err == nil {
		err = w.write(ctx, loaded)
	}
	dir := filepath.Join(c.dir, blobDir, t.key.name(bytes))
	if err == nil {
		err = c.trimIfDue(ctx)
	}
	if err == nil {
		// A crash before this leaves files under building/, which Open removes. A crash after it
		// leaves a complete tree, which is not used after a reboot.
		err = os.Rename(building, dir)
	}
	if err != nil {
		return errors.Join(err, os.RemoveAll(building))
	}
	c.mu.Lock()
	t.dir, t.volume = dir, volume
	c.addDonor(t, loaded)
	c.mu.Unlock()
	return nil
}

// diskBytes returns the disk space that a directory and all below it are expected to take.
func diskBytes(t *tree.Tree, at cas.Digest) (bytes int64) {
	d, names := t.Directory(at), 0
	for _, f := range d.Files {
		bytes, names = bytes+du.Blocks(max(1, f.Digest.Size)), names+len(f.Name.String())+nameBytes
	}
	for _, l := range d.Symlinks {
		bytes, names = bytes+du.BlockBytes, names+len(l.Name.String())+nameBytes
	}
	for _, below := range d.Directories {
		bytes, names = bytes+diskBytes(t, below.Digest), names+len(below.Name.String())+nameBytes
	}
	return bytes + du.Blocks(int64(2*names+1)) // the blocks of a directory are at least half full
}

// List returns the listing of the tree under root. Directories that Materialise has fetched are not
// fetched again.
func (c *Cache) List(ctx context.Context, root cas.Digest, from cas.Fetcher) (*tree.Tree, error) {
	return tree.Load(ctx, c.readThrough(from), root, c.config.Limits)
}

// Prefetch fetches all blobs of the tree under root into the cache, so that its subtrees need no further fetch. It
// fetches only the directories if the files are too large to stay in the cache together.
func (c *Cache) Prefetch(ctx context.Context, root cas.Digest, from cas.Fetcher) error {
	listed, err := c.List(ctx, root, from)
	if err != nil {
		return err
	}
	files, room := listed.Files(), c.config.BlobBytes/packsFraction
	for _, d := range files {
		if room -= d.Size; room < 0 {
			return nil
		}
	}
	done, err := c.reserveInodes(ctx, blobInodes(files))
	defer done()
	if err != nil {
		return err
	}
	return c.readThrough(from).ensure(ctx, files)
}

// trimIfDue trims the blob cache once enough bytes were fetched since the last trim. It leaves space for the fetches
// until the next trim. It may remove a blob of a tree that is being written; readThrough.open then fetches the blob
// again.
func (c *Cache) trimIfDue(ctx context.Context) error {
	if c.fetched.Load() <= c.config.BlobBytes/trimFraction || !c.trim.TryLock() {
		return nil
	}
	defer c.trim.Unlock()
	maximum := max(0, c.config.BlobBytes-c.config.BlobBytes/trimFraction-storeBytes)
	if err := c.packs.Trim(maximum / packsFraction); err != nil {
		return err
	}
	if err := c.blobs.Trim(ctx, maximum-c.packs.Bytes()); err != nil {
		return err
	}
	c.fetched.Store(0)
	return nil
}

// writer writes one tree.
type writer struct {
	dir     string
	options Options
	blobs   readThrough
	graft   graft
}

func (w writer) write(ctx context.Context, t *tree.Tree) error {
	if err := w.directory(""); err != nil {
		return err
	}
	var files, grafted, links, dirs []tree.Entry
	var moved string // the last directory that came from the donor, with a slash at its end
	err := t.Walk(func(e tree.Entry) error {
		switch {
		case moved != "" && strings.HasPrefix(e.Path, moved):
			if e.Type == tree.File {
				grafted = append(grafted, e)
			}
		case e.Type == tree.Dir:
			dirs = append(dirs, e)
			if !w.graft.move(e.Path, w.path(e.Path)) {
				return w.directory(e.Path)
			}
			moved = e.Path + "/"
		case e.Type == tree.Symlink:
			links = append(links, e)
		default:
			files = append(files, e)
		}
		return nil
	})
	if err != nil {
		return err
	}
	if err := cas.Parallel(ctx, writers, files, w.file); err != nil {
		return err
	}
	for _, e := range links {
		if err := w.symlink(e); err != nil {
			return err
		}
	}
	// Directories come last, because writing into a directory changes its time.
	newest := newestBelow(append(files, grafted...))
	for _, e := range dirs {
		if err := w.stamp(e.Path, newest[e.Path]); err != nil {
			return err
		}
	}
	return w.stamp("", newest[""])
}

// newestBelow returns the time offset of the newest file below each directory; the root is "".
// Trees have no times for directories, but make looks at them if they are targets.
func newestBelow(files []tree.Entry) map[string]int64 {
	newest := map[string]int64{}
	for _, e := range files {
		for p := e.Path; p != ""; {
			p = p[:max(strings.LastIndexByte(p, '/'), 0)]
			if offset, known := newest[p]; known && offset >= e.OffsetSeconds {
				break // and the directories above it are known too
			}
			newest[p] = e.OffsetSeconds
		}
	}
	return newest
}

// path returns the path for an entry. Names are clean and unique, so no part of it can be a link.
func (w writer) path(p string) string { return filepath.Join(w.dir, p) }

func (w writer) directory(p string) error {
	if err := os.Mkdir(w.path(p), 0o755); err != nil {
		return err
	}
	return os.Chmod(w.path(p), 0o755) // whatever the umask
}

func (w writer) file(ctx context.Context, e tree.Entry) error {
	write := w.large
	if e.Digest.Size <= pack.MaxBlobBytes {
		write = w.small
	}
	if err := write(ctx, e); err != nil {
		return fmt.Errorf("writing %q: %w", e.Path, err)
	}
	return nil
}

// small writes a small file with as few system calls as possible.
func (w writer) small(ctx context.Context, e tree.Entry) error {
	content, err := w.blobs.readSmall(ctx, e.Digest)
	if err != nil {
		return err
	}
	return smallfile.Create(w.path(e.Path), modeOf(e), content, func(fd int) error { return w.finish(fd, e) })
}

func (w writer) large(ctx context.Context, e tree.Entry) error {
	err := w.copy(ctx, e)
	if errors.Is(err, cas.ErrNotFound) {
		// Damage of a large blob is noticed only while reading it, and the blob is then removed.
		// Try once more, with the blob from the remote store.
		if err = os.RemoveAll(w.path(e.Path)); err == nil {
			err = w.copy(ctx, e)
		}
	}
	return err
}

func (w writer) copy(ctx context.Context, e tree.Entry) error {
	r, err := w.blobs.open(ctx, e.Digest)
	if err != nil {
		return err
	}
	defer r.Close()
	f, err := os.OpenFile(w.path(e.Path), os.O_WRONLY|os.O_CREATE|os.O_EXCL, os.FileMode(modeOf(e)))
	if err != nil {
		return err
	}
	if _, err = io.Copy(f, r); err == nil {
		err = w.finish(int(f.Fd()), e)
	}
	return errors.Join(err, f.Close())
}

func modeOf(e tree.Entry) uint32 {
	if e.Executable {
		return 0o755
	}
	return 0o644
}

// finish gives a new file its mode, owner and time.
func (w writer) finish(fd int, e tree.Entry) error {
	var now unix.Stat_t
	if err := unix.Fstat(fd, &now); err != nil {
		return fmt.Errorf("reading its mode: %w", err)
	}
	if now.Mode&0o7777 != modeOf(e) { // the umask, or what the directory hands down
		if err := unix.Fchmod(fd, modeOf(e)); err != nil {
			return fmt.Errorf("setting its mode: %w", err)
		}
	}
	if w.options.UID >= 0 && uint32(w.options.UID) != now.Uid || w.options.GID >= 0 && uint32(w.options.GID) != now.Gid {
		if err := unix.Fchown(fd, w.options.UID, w.options.GID); err != nil {
			return w.chownError(err)
		}
	}
	if err := futimes(fd, w.options.Epoch+e.OffsetSeconds); err != nil {
		return fmt.Errorf("setting its time: %w", err)
	}
	return nil
}

// chownError explains why the owner of files could not be set.
func (w writer) chownError(err error) error {
	return fmt.Errorf("changing the owner of input files to uid %d (run as root, or use a runner that needs no change of owner): %w", w.options.UID, err)
}

func (w writer) symlink(e tree.Entry) error {
	if err := os.Symlink(e.Target, w.path(e.Path)); err != nil {
		return err
	}
	return w.stamp(e.Path, 0)
}

// stamp sets the owner and the modification time of the entry at p. The time is offsetSeconds after Options.Epoch. If
// the entry is a symlink, stamp changes the link and not its target.
func (w writer) stamp(p string, offsetSeconds int64) error {
	if w.options.UID >= 0 || w.options.GID >= 0 {
		if err := os.Lchown(w.path(p), w.options.UID, w.options.GID); err != nil {
			return w.chownError(err)
		}
	}
	if err := lutimes(w.path(p), w.options.Epoch+offsetSeconds); err != nil {
		return fmt.Errorf("setting the time of %q: %w", p, err)
	}
	return nil
}
