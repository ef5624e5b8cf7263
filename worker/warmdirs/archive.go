//go:build linux

package warmdirs

import (
	"archive/tar"
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"syscall"
	"time"

	"gavel/internal/base/inputcopy"
)

// A worker without root stores a cache as an archive: a tar file and then a trailer. So a command never chooses a
// name or a mode on the worker's disk. An archive is not synced. Its checksum shows whether a crash has damaged it.

const (
	// maxEntries is the most files, directories and links in an archive. A command's outputs have the same limit.
	maxEntries = 250_000
	// maxPathBytes is the longest path in an archive. It also limits how deep directories are nested.
	maxPathBytes = 1024
	// bufferBytes is the size of each read and write of an archive.
	bufferBytes = 256 << 10
)

var checksums = crc32.MakeTable(crc32.Castagnoli)

// trailer is the end of an archive.
type trailer struct {
	Bytes, Entries int64  // that the unpacked files take in a tmpfs
	Checksum       uint32 // of the tar file
}

func (t trailer) memoryBytes() int64 {
	return inputcopy.Size{Bytes: t.Bytes, Entries: t.Entries}.MemoryBytes()
}

var errDamaged = errors.New("the stored cache is damaged")

// readTrailer returns the trailer of an archive whose files take at most maxBytes, and the tar file before it.
func readTrailer(f *os.File, maxBytes int64) (t trailer, content *io.SectionReader, _ error) {
	info, err := f.Stat()
	if err != nil {
		return t, nil, err
	}
	length := int64(binary.Size(t))
	end := info.Size() - length
	if end < 0 || binary.Read(io.NewSectionReader(f, end, length), binary.BigEndian, &t) != nil {
		return trailer{}, nil, errDamaged
	}
	if t.Bytes < 0 || t.Bytes > maxBytes || t.Entries <= 0 || t.Entries > maxEntries {
		return trailer{}, nil, errDamaged
	}
	return t, io.NewSectionReader(f, 0, end), nil
}

// check returns an error unless content has the trailer's checksum.
func (t trailer) check(content *io.SectionReader) error {
	sum := crc32.New(checksums)
	if _, err := io.CopyBuffer(sum, io.NewSectionReader(content, 0, content.Size()), make([]byte, bufferBytes)); err != nil {
		return err
	}
	if sum.Sum32() != t.Checksum {
		return errDamaged
	}
	return nil
}

// listing holds the entries that will be packed. Their names are relative to a command's /tmp.
type listing struct {
	tmp      *os.Root
	maxBytes int64
	entries  []*tar.Header // each directory stands before its content
	size     inputcopy.Size
}

// errTooLarge means that a listing has exceeded its maxBytes, or maxEntries.
var errTooLarge = errors.New("the cache is too large")

// add lists an entry and all below it. It follows no symlink, and leaves out sockets and pipes. A file counts with its
// whole length for each of its names, because unpack restores neither holes nor hard links.
func (l *listing) add(ctx context.Context, name string, info fs.FileInfo) (err error) {
	if len(name) > maxPathBytes {
		return fmt.Errorf("the cache has a path of more than %d bytes", maxPathBytes)
	}
	h := &tar.Header{Name: name, Mode: int64(info.Mode().Perm()), Format: tar.FormatGNU}
	switch {
	case info.IsDir():
		h.Typeflag = tar.TypeDir
		h.Mode |= 0o500
		l.size.AddDir()
	case info.Mode().IsRegular():
		h.Typeflag = tar.TypeReg
		h.Mode |= 0o400
		h.Size = info.Size()
		l.size.AddFile(min(h.Size, l.maxBytes+1)) // a file with holes can be long enough to overflow the sum
	case info.Mode()&fs.ModeSymlink != 0:
		h.Typeflag = tar.TypeSymlink
		h.Linkname, err = l.tmp.Readlink(name)
		l.size.AddLink(info.Size())
	default:
		return nil
	}
	if h.Mode != int64(info.Mode().Perm()) { // the command has made the entry unreadable
		err = l.tmp.Chmod(name, fs.FileMode(h.Mode))
	}
	if l.size.MemoryBytes() > l.maxBytes || l.size.Entries > maxEntries {
		return errTooLarge
	}
	l.entries = append(l.entries, h)
	if err != nil || !info.IsDir() {
		return err
	}
	return l.addBelow(ctx, name)
}

func (l *listing) addBelow(ctx context.Context, name string) error {
	dir, err := l.tmp.Open(name)
	if err != nil {
		return err
	}
	below, err := dir.Readdir(-1)
	if err := errors.Join(err, dir.Close(), ctx.Err()); err != nil {
		return err
	}
	for _, info := range below {
		if err := l.add(ctx, path.Join(name, info.Name()), info); err != nil {
			return err
		}
	}
	return nil
}

// pack writes the listed entries as an archive. It leaves out the files that an edited source would not invalidate.
func (l *listing) pack(ctx context.Context, to io.Writer) error {
	sum := crc32.New(checksums)
	buffered := bufio.NewWriterSize(io.MultiWriter(to, sum), bufferBytes)
	out, buffer := tar.NewWriter(buffered), make([]byte, bufferBytes)
	for _, h := range l.entries {
		if err := errors.Join(l.packEntry(out, h, buffer), ctx.Err()); err != nil {
			return err
		}
	}
	if err := errors.Join(out.Close(), buffered.Flush()); err != nil {
		return err
	}
	return binary.Write(to, binary.BigEndian, trailer{l.size.Bytes, l.size.Entries, sum.Sum32()})
}

func (l *listing) packEntry(out *tar.Writer, h *tar.Header, buffer []byte) error {
	if h.Typeflag != tar.TypeReg {
		return out.WriteHeader(h)
	}
	f, err := l.tmp.Open(h.Name)
	if err != nil {
		return err
	}
	defer f.Close()
	if isGoOutput(h.Name) && beginsByDate(f) {
		return nil
	}
	if err := out.WriteHeader(h); err != nil {
		return err
	}
	_, err = io.CopyBuffer(out, io.NewSectionReader(f, 0, h.Size), buffer)
	return err
}

// unpack writes the entries of a tar file below a command's /tmp, with the date longAgo. The directories that the cache
// was asked for exist already.
func unpack(ctx context.Context, content io.Reader, tmp *os.Root) error {
	in, buffer := tar.NewReader(bufio.NewReaderSize(content, bufferBytes)), make([]byte, bufferBytes)
	var made []*tar.Header
	for {
		h, err := in.Next()
		if err == io.EOF {
			break
		}
		if err != nil {
			return err
		}
		switch h.Typeflag {
		case tar.TypeDir:
			err = tmp.MkdirAll(h.Name, 0o700)
		case tar.TypeSymlink:
			err = tmp.Symlink(h.Linkname, h.Name)
		default:
			err = unpackFile(in, tmp, h.Name, buffer)
		}
		if err := errors.Join(err, ctx.Err()); err != nil {
			return err
		}
		made = append(made, h)
	}
	// Modes and dates come last, because a new entry changes its directory's date and needs the right to write there.
	when := time.Unix(longAgo, 0)
	for _, h := range slices.Backward(made) {
		var err error
		if h.Typeflag == tar.TypeSymlink {
			err = backdateLink(tmp, h.Name)
		} else {
			err = errors.Join(tmp.Chmod(h.Name, fs.FileMode(h.Mode).Perm()), tmp.Chtimes(h.Name, when, when))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func unpackFile(from io.Reader, tmp *os.Root, name string, buffer []byte) error {
	// A child that this process forks meanwhile would hold the file open for writing, and the build could not run it (ETXTBSY).
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	f, err := tmp.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.CopyBuffer(struct{ io.Writer }{f}, from, buffer) // File.ReadFrom would allocate a buffer for each file
	return errors.Join(err, f.Close())
}
