package recipe

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"sync"

	"gavel/api/client/deps/fetch"
	"gavel/api/client/upload"
	"gavel/cas"
	"gavel/internal/base/checkout"
	"gavel/internal/base/durable"
)

// The inputs in a release's folder are a directory, or an archive if the folder is flat. Both have these directories.
const (
	InputsDir     = "release.inputs"
	InputsArchive = InputsDir + ".tar"
	packagesDir   = "packages"
	lfsDir        = "lfs"
)

// MaxInputs limits the files in an archive of inputs. The reader of images has the same limit.
const MaxInputs = 100_000

// copyName matches the names of packages and of the content of Git LFS. They are hashes, so none leads elsewhere.
var copyName = regexp.MustCompile(`^[a-z0-9]{1,8}-[0-9a-f]{40,128}(\.stored)?$`)

// KeepInputs makes Prepare copy the packages into a directory. KeepLFS adds the content of Git LFS.
func (c *Commit) KeepInputs(dir string) {
	c.inputs, c.Packages = dir, fetch.Release{Copies: filepath.Join(dir, packagesDir), Keep: true}
}

// KeepLFS copies the content of Git LFS that the prepared jobs get into the directory of KeepInputs.
func (c *Commit) KeepLFS() error {
	for _, f := range c.trees {
		for _, e := range f.lfs {
			in, err := f.open[e.Digest]()
			if err != nil {
				return err
			}
			if err := errors.Join(writeCopy(c.lfsCopy(e.Digest), cas.Verify(e.Digest, in)), in.Close()); err != nil {
				return fmt.Errorf("keeping a copy of %q: %w", e.Path, err)
			}
		}
	}
	return nil
}

// TakeInputs lets a reader take packages and the content of Git LFS from a release's folder, if it has them. Each file
// counts only with the hash that the commit has for it.
func (c *Commit) TakeInputs(folder string) {
	if c.inputs = filepath.Join(folder, InputsDir); c.Flat {
		c.inputs = filepath.Join(c.temp, InputsDir)
		for _, dir := range []string{packagesDir, lfsDir} { // a check needs no content of Git LFS
			c.unpack[dir] = sync.OnceValue(func() error { return extractFile(filepath.Join(folder, InputsArchive), dir, c.inputs) })
		}
	}
	c.Packages = fetch.Release{Copies: filepath.Join(c.inputs, packagesDir), Foreign: true}
}

// unpacked brings a directory of the archive into the inputs, if there is an archive. After an error some files are
// missing, and may come from elsewhere.
func (c *Commit) unpacked(dir string) error {
	if once := c.unpack[dir]; once != nil {
		return once()
	}
	return nil
}

func extractFile(archive, dir, to string) error {
	info, err := os.Stat(archive)
	if errors.Is(err, fs.ErrNotExist) || err == nil && !info.Mode().IsRegular() { // opening a fifo would wait forever
		return nil
	}
	in, err := os.Open(archive)
	if err != nil {
		return err
	}
	defer in.Close()
	if err := extract(in, info.Size(), dir, to); err != nil {
		return fmt.Errorf("%s cannot be read to its end, so download it again: %w", archive, err)
	}
	return nil
}

// extract writes the copies in one directory of an archive below to. It writes no more bytes than the archive has.
func extract(archive io.Reader, leftBytes int64, dir, to string) error {
	in := tar.NewReader(archive)
	for range MaxInputs + 1 {
		h, err := in.Next()
		if err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		above, name := path.Split(h.Name)
		if h.Typeflag != tar.TypeReg || above != dir+"/" || !copyName.MatchString(name) {
			continue
		}
		if leftBytes -= h.Size; leftBytes < 0 { // as a sparse file can
			return fmt.Errorf("its file %s is larger than the archive", h.Name)
		}
		if err := writeCopy(filepath.Join(to, dir, name), in); err != nil {
			return err
		}
	}
	return fmt.Errorf("it has more than %d files", MaxInputs)
}

func writeCopy(name string, content io.Reader) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o777); err != nil {
		return err
	}
	return durable.File{Temp: ".incoming-*", Mode: durable.Ordinary, Sync: durable.SyncNothing}.Stream(name, func(w io.Writer) error {
		_, err := io.Copy(w, content)
		return err
	})
}

func (c *Commit) lfsCopy(d cas.Digest) string {
	return filepath.Join(c.inputs, lfsDir, "sha256-"+d.Hash)
}

// inLFS opens the content that a pointer names. Only a build needs it. It is the first file with the pointer's digest:
// in the clone's store, in the work tree, or among the inputs.
func (c *Commit) inLFS(ctx context.Context, clone, p string, d cas.Digest) opener {
	fits := func(name string) bool {
		if info, err := os.Stat(name); err != nil || !info.Mode().IsRegular() || info.Size() != d.Size {
			return false
		}
		has, err := digestOf(onDisk(name))
		return err == nil && has == d
	}
	return func() (io.ReadCloser, error) {
		stored, err := checkout.LFSPath(ctx, clone, d.Hash)
		if err != nil {
			return nil, err
		}
		for _, name := range []string{stored, filepath.Join(clone, filepath.FromSlash(p))} {
			if fits(name) {
				return os.Open(name)
			}
		}
		unread := c.unpacked(lfsDir)
		if c.inputs != "" && fits(c.lfsCopy(d)) {
			return os.Open(c.lfsCopy(d))
		}
		return nil, errors.Join(fmt.Errorf("%q is a pointer of Git LFS, and the clone lacks its content: run `git lfs fetch`, or name the file in %s", p, upload.IgnoreName), unread)
	}
}
