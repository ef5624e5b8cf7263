package published

import (
	"archive/tar"
	"archive/zip"
	"bufio"
	"bytes"
	"compress/bzip2"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/klauspost/compress/zstd"

	"gavel/internal/base/xz"
	"gavel/verify/diff"
)

// contents are the files of an archive, without their times, owners and order. Many archives have no entries for
// directories, so a directory is listed only if it is empty or everybody may write to it.
type contents struct {
	members map[string]member
	twice   []string // names that the archive has more than once

	directories map[string]fs.FileMode
	dir         string // has the content of each file, under its digest
	leftBytes   int64
}

// member is one file. Two members are equal if they unpack to the same.
type member struct {
	kind    string // in words, such as "an executable file"
	content string // the path of a copy; "" for a link
}

var errNoArchive = errors.New("it is no archive")

// unpack reads a zip, a tar, or a compressed tar or file. The files of both sides may share dir.
func unpack(ctx context.Context, name, dir string) (*contents, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	c, in := &contents{members: map[string]member{}, directories: map[string]fs.FileMode{}, dir: dir, leftBytes: maxUnpackedBytes}, bufio.NewReader(f)
	defer c.listDirectories()
	if startsWith(in, 0, "PK\x03\x04") {
		return c, c.readZip(ctx, f)
	}
	plain, err := decompressed(in)
	if err != nil {
		return nil, err
	}
	if plain != nil {
		defer plain.Close()
		in = bufio.NewReader(plain)
	}
	switch {
	case startsWith(in, 257, "ustar"):
		return c, c.readTar(ctx, in)
	case plain != nil:
		return c, c.add("content", 0, in)
	}
	return nil, errNoArchive
}

func startsWith(in *bufio.Reader, at int, magic string) bool {
	head, _ := in.Peek(at + len(magic)) // a short file has no such start
	return len(head) > at && bytes.Equal(head[at:], []byte(magic))
}

// decompressed returns the content of a compressed stream, or nil if the stream is not compressed.
func decompressed(in *bufio.Reader) (io.ReadCloser, error) {
	switch {
	case startsWith(in, 0, "\x1f\x8b"):
		return gzip.NewReader(in)
	case startsWith(in, 0, "\xfd7zXZ\x00"):
		return io.NopCloser(xz.NewReader(in)), nil
	case startsWith(in, 0, "BZh"):
		return io.NopCloser(bzip2.NewReader(in)), nil
	case startsWith(in, 0, "\x28\xb5\x2f\xfd"):
		r, err := zstd.NewReader(in, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindowBytes))
		if err != nil {
			return nil, err
		}
		return r.IOReadCloser(), nil
	}
	return nil, nil
}

func (c *contents) readTar(ctx context.Context, in io.Reader) error {
	archive := tar.NewReader(in)
	for range maxMembers {
		h, err := archive.Next()
		switch {
		case err == io.EOF:
			return onlyZeros(io.LimitReader(in, c.leftBytes))
		case err != nil && !errors.Is(err, tar.ErrInsecurePath): // no file is written under its own name
			return err
		case ctx.Err() != nil:
			return ctx.Err()
		case unusualRecord(h) != "":
			return fmt.Errorf("its entry %s has the pax record %s, which gavel does not compare", h.Name, unusualRecord(h))
		case h.Typeflag == tar.TypeXGlobalHeader:
		case h.Typeflag == tar.TypeDir:
			c.directories[path.Clean(h.Name)] |= h.FileInfo().Mode()
		case h.Typeflag == tar.TypeSymlink:
			c.put(h.Name, member{kind: "a link to " + diff.QuoteWhole(h.Linkname)})
		case h.Typeflag == tar.TypeLink:
			c.put(h.Name, member{kind: "a hard link to " + diff.QuoteWhole(h.Linkname)})
		default:
			if err := c.add(h.Name, h.FileInfo().Mode(), archive); err != nil {
				return err
			}
		}
	}
	return errTooMany
}

// unusualRecord returns a record of a header that may change what tar unpacks, such as a capability, or "". Other programs apply a
// global header to all later files, and Go's reader does not. git writes the commit there.
func unusualRecord(h *tar.Header) string {
	usual := []string{"comment", "path", "linkpath", "size", "mtime", "atime", "ctime", "uid", "gid", "uname", "gname", "hdrcharset", "SCHILY.dev", "SCHILY.ino", "SCHILY.nlink"}
	if h.Typeflag == tar.TypeXGlobalHeader {
		usual = usual[:1]
	}
	for _, key := range slices.Sorted(maps.Keys(h.PAXRecords)) {
		if !slices.Contains(usual, key) {
			return key
		}
	}
	return ""
}

var errTooMany = fmt.Errorf("it has more than %d entries", maxMembers)

// onlyZeros reads what follows a tar's end. Some programs would unpack a second tar there.
func onlyZeros(in io.Reader) error {
	for block := make([]byte, 64<<10); ; {
		n, err := in.Read(block)
		switch {
		case len(bytes.Trim(block[:n], "\x00")) > 0:
			return errors.New("it has data after the end of its tar")
		case err == io.EOF:
			return nil
		case err != nil:
			return err
		}
	}
}

// madeOnUnix is the system in a zip's header whose entries have modes.
const madeOnUnix = 3

func (c *contents) readZip(ctx context.Context, f *os.File) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	archive, err := zip.NewReader(f, info.Size())
	if err != nil && !errors.Is(err, zip.ErrInsecurePath) { // no file is written under its own name
		return err
	}
	if len(archive.File) > maxMembers {
		return errTooMany
	}
	for _, file := range archive.File {
		mode := file.Mode()
		if file.CreatorVersion>>8 != madeOnUnix { // the entry has no modes, and the library makes some up
			mode &^= 0o022
		}
		if mode.IsDir() && file.UncompressedSize64 == 0 {
			c.directories[path.Clean(file.Name)] |= mode
			continue
		}
		in, err := file.Open()
		if err != nil {
			return err
		}
		if err := errors.Join(c.add(file.Name, mode, in), in.Close(), ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}

// add keeps a copy of a file's content.
func (c *contents) add(name string, mode fs.FileMode, content io.Reader) error {
	out, err := os.CreateTemp(c.dir, "incoming-")
	if err != nil {
		return err
	}
	sum := sha256.New()
	size, err := io.Copy(io.MultiWriter(out, sum), io.LimitReader(content, c.leftBytes+1))
	if err := errors.Join(err, out.Close()); err != nil {
		return err
	}
	if c.leftBytes -= size; c.leftBytes < 0 {
		return fmt.Errorf("it has more than %d GiB", maxUnpackedBytes>>30)
	}
	m := member{kind: kindOf(mode), content: filepath.Join(c.dir, fmt.Sprintf("%x", sum.Sum(nil)))}
	c.put(name, m)
	return os.Rename(out.Name(), m.content)
}

func (c *contents) put(name string, m member) {
	name = path.Clean(name)
	if _, has := c.members[name]; has {
		c.twice = append(c.twice, name)
	}
	c.members[name] = m
}

// listDirectories adds the directories that matter to the members.
func (c *contents) listDirectories() {
	filled := map[string]bool{".": true}
	for _, name := range slices.Concat(slices.Collect(maps.Keys(c.members)), slices.Collect(maps.Keys(c.directories))) {
		for dir := path.Dir(name); !filled[dir]; dir = path.Dir(dir) {
			filled[dir] = true
		}
	}
	for name, mode := range c.directories {
		if mode&0o002 != 0 {
			c.put(name+" (a directory that everybody may change)", member{kind: "a directory"})
		} else if !filled[name] {
			c.put(name, member{kind: "an empty directory"})
		}
	}
}

// kindOf names what matters of a mode. The other bits follow from a usual umask.
func kindOf(mode fs.FileMode) string {
	kind := "a file that is not executable"
	switch {
	case !mode.IsRegular():
		return "a file of the type " + mode.Type().String()[:1]
	case mode&(fs.ModeSetuid|fs.ModeSetgid) != 0:
		kind = "a file with the bit setuid or setgid"
	case mode&0o111 != 0:
		kind = "an executable file"
	}
	if mode&0o002 != 0 {
		kind += ", open to changes by everybody"
	}
	return kind
}
