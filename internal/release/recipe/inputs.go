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
	"sync"

	"gavel/cas"
	"gavel/internal/base/durable"
	"gavel/internal/base/gitcheckout"
	"gavel/internal/base/lazyregexp"
	"gavel/internal/deps/fetch"
	"gavel/internal/project/upload"
	"gavel/internal/release/comparefolder"
)

// A release's folder keeps copies of the packages and Git LFS files in the directory InputsDir. A flat folder, which has no
// subdirectories, keeps them in InputsArchive instead. Both contain the directories packagesDir and lfsDir.
const (
	InputsDir     = comparefolder.InputsName
	InputsArchive = comparefolder.InputsArchive
	packagesDir   = "packages"
	lfsDir        = "lfs"
)

// MaxInputs limits the number of files in an archive of inputs. The same limit applies to image archives.
const MaxInputs = 100_000

// copyName matches the file names of copied packages and Git LFS files. Such a name is a hash, so it cannot be a path out of its directory.
var copyName = lazyregexp.New(`^[a-z0-9]{1,8}-[0-9a-f]{40,128}(\.stored)?$`)

// KeepInputs makes Prepare copy the packages into dir. Call KeepLFS to add the Git LFS files.
func (c *Commit) KeepInputs(dir string) {
	c.inputs, c.Packages = dir, fetch.Release{Copies: filepath.Join(dir, packagesDir), Keep: true}
}

// KeepLFS copies the prepared jobs' Git LFS files into the directory that was passed to KeepInputs.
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

// TakeInputs makes c use the packages and Git LFS files in a release's folder, if there are any. A file is used only if
// it matches the hash in the commit.
func (c *Commit) TakeInputs(folder string) {
	c.inputs = filepath.Join(folder, InputsDir)
	if c.Flat {
		c.inputs = filepath.Join(c.temp, InputsDir)
		for _, dir := range []string{packagesDir, lfsDir} { // extract each separately, because verification needs no Git LFS files
			c.unpack[dir] = sync.OnceValue(func() error { return extractFile(filepath.Join(folder, InputsArchive), dir, c.inputs) })
		}
	}
	c.Packages = fetch.Release{Copies: filepath.Join(c.inputs, packagesDir), Foreign: true}
}

// unpacked extracts one directory of the inputs archive, if there is an archive. An error need not be fatal: some files are
// then missing, but the caller may find them elsewhere.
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
		return fmt.Errorf("%s cannot be read to its end: %w. Download it again", archive, err)
	}
	return nil
}

// extract copies the files of the archive's directory `dir` into the directory `to`. It writes at most leftBytes, which the
// caller sets to the archive's size.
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
		if leftBytes -= h.Size; leftBytes < 0 { // a sparse file can be larger than its archive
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

// inLFS returns a function that opens a Git LFS file. Only building a release calls that function; verifying does not. The
// function looks for a file with digest d in the clone's LFS store, then in the work tree, and then in the release's inputs.
func (c *Commit) inLFS(ctx context.Context, clone, p string, d cas.Digest) opener {
	fits := func(name string) bool {
		if info, err := os.Stat(name); err != nil || !info.Mode().IsRegular() || info.Size() != d.Size {
			return false
		}
		has, err := digestOf(onDisk(name))
		return err == nil && has == d
	}
	return func() (io.ReadCloser, error) {
		stored, err := gitcheckout.LFSPath(ctx, clone, d.Hash)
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
		return nil, errors.Join(fmt.Errorf("%q is stored in Git LFS, but the clone lacks its content: run `git lfs fetch`, or exclude the file in %s", p, upload.IgnoreName), unread)
	}
}
