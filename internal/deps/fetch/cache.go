package fetch

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"gavel/cas"
	"gavel/internal/base/durable"
)

// These are the subdirectories of the cache. Each file is stored under the digest of its content, and each hash from a
// lock file is a link to its file. So the digest of a cached file is known without reading the file.
const (
	filesDir = "files"
	sumsDir  = "sums"
	partsDir = "parts" // downloads that have not ended, by the hash of what they should become
)

// findCached looks up a file in the cache by its hashes.
func (c *Client) findCached(f *File) (Got, bool) {
	for _, s := range f.Sums {
		target, err := readLink(filepath.Join(c.dir, sumsDir, s.key()))
		if err != nil {
			continue
		}
		name := filepath.Base(target)
		d, err := cas.ParseDigest(strings.Replace(name, "-", "/", 1))
		if err != nil {
			continue
		}
		at := filepath.Join(c.dir, filesDir, name)
		if info, err := os.Lstat(at); err == nil && info.Mode().IsRegular() && info.Size() == d.Size {
			return Got{File: f, Path: at, Digest: d}, true
		}
	}
	return Got{}, false
}

// makeLink makes a symbolic link. Where that is not allowed, as for most users of Windows, it writes the
// target into a file.
func makeLink(target, link string) error {
	err := os.Symlink(target, link)
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return durable.File{Temp: ".link-*", Sync: durable.SyncNothing}.Write(link, []byte(target))
	}
	return err
}

// readLink returns the target of a link that makeLink created.
func readLink(link string) (string, error) {
	if target, err := os.Readlink(link); err == nil || errors.Is(err, fs.ErrNotExist) {
		return target, err
	}
	target, err := os.ReadFile(link)
	return string(target), err
}

// importFile adds the local file `from` to the cache, if it has one of f's hashes. The original file stays where it is.
func (c *Client) importFile(f *File, from string) (Got, error) {
	from, err := filepath.EvalSymlinks(from) // os.Link would take the symbolic link itself
	if err != nil {
		return Got{}, err
	}
	info, err := os.Stat(from)
	if err != nil {
		return Got{}, err
	}
	if !info.Mode().IsRegular() {
		return Got{}, fmt.Errorf("%s is not a regular file", from)
	}
	temporary, err := c.createTemp()
	if err != nil {
		return Got{}, err
	}
	defer os.Remove(temporary)
	if err := os.Remove(temporary); err != nil {
		return Got{}, err
	}
	if os.Link(from, temporary) != nil { // such as in another file system
		if err := copyFile(from, temporary, 0o600); err != nil {
			return Got{}, err
		}
	}
	return c.verifyAndStore(f, temporary)
}

// createTemp creates an empty temporary file in the cache, and returns its path.
func (c *Client) createTemp() (string, error) {
	dir := filepath.Join(c.dir, partsDir)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	t, err := os.CreateTemp(dir, "new-*")
	if err != nil {
		return "", err
	}
	return t.Name(), t.Close()
}

func copyFile(from, to string, mode os.FileMode) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_CREATE|os.O_EXCL|os.O_WRONLY, mode)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Close())
}

// verifyAndStore checks a temporary file against f's hashes, and moves it to its final path in the cache. The file must be in the
// cache's file system. The error wraps *mismatch if no hash matches.
func (c *Client) verifyAndStore(f *File, temporary string) (Got, error) {
	sum, err := matchingSum(temporary, f.Sums)
	if err != nil {
		return Got{}, err
	}
	info, err := os.Stat(temporary)
	if err != nil {
		return Got{}, err
	}
	content := sum
	if sum.Kind != SHA256 {
		if content, err = SHA256.hashFile(temporary); err != nil {
			return Got{}, err
		}
	}
	d, err := cas.NewDigest(content.Hex, info.Size())
	if err != nil {
		return Got{}, err
	}
	name := fmt.Sprintf("%s-%d", d.Hash, d.Size)
	at := filepath.Join(c.dir, filesDir, name)
	for _, dir := range []string{filesDir, sumsDir} {
		if err := os.MkdirAll(filepath.Join(c.dir, dir), 0o700); err != nil {
			return Got{}, err
		}
	}
	if err := os.Rename(temporary, at); err != nil {
		return Got{}, err
	}
	link := filepath.Join(c.dir, sumsDir, sum.key())
	if err := os.Remove(link); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return Got{}, err
	}
	if err := makeLink(filepath.Join("..", filesDir, name), link); err != nil && !errors.Is(err, fs.ErrExist) {
		return Got{}, err // if it exists, another process was faster
	}
	return Got{File: f, Path: at, Digest: d}, nil
}

// Recheck hashes a cached file again, and removes it if its content does not match the digest d.
func (c *Client) Recheck(d cas.Digest) {
	at := filepath.Join(c.dir, filesDir, fmt.Sprintf("%s-%d", d.Hash, d.Size))
	if sum, err := SHA256.hashFile(at); err == nil && sum.Hex != d.Hash {
		_ = os.Remove(at) // if that fails, the next upload says again that it is damaged
	}
}

// removeStaleParts removes old partial downloads, such as those left by a killed gavel process.
func (c *Client) removeStaleParts() {
	dir := filepath.Join(c.dir, partsDir)
	parts, err := os.ReadDir(dir)
	if err != nil {
		return // there is no cache yet
	}
	for _, p := range parts {
		if info, err := p.Info(); err == nil && time.Since(info.ModTime()) > partsKept {
			_ = os.Remove(filepath.Join(dir, p.Name())) // it is tried again next time
		}
	}
}
