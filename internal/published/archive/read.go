package archive

import (
	"bufio"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"os"
	"strings"
)

// Read lists the archive in the named file. A damaged archive gives a fault or an error.
//
// If keep is not nil, it is called for each file with Path, Kind and SizeBytes set, and decides whether the member's
// Content is kept. The caller must limit the total size that it keeps.
func Read(ctx context.Context, name string, keep func(Member) bool) (*Archive, error) {
	return readFile(ctx, name, keep, (*reader).archive)
}

// ReadCompressed lists a compressed file that is not a tar, such as a gzipped program, as one member with the path
// "content". keep is called without the member's size, and Content is nil if the size exceeds maxBytes. It returns
// ErrNoArchive for a file that is not compressed.
func ReadCompressed(ctx context.Context, name string, keep func(Member) bool, maxBytes int64) (*Archive, error) {
	return readFile(ctx, name, keep, func(r *reader) error { return r.compressedFile(maxBytes) })
}

func readFile(ctx context.Context, name string, keep func(Member) bool, list func(*reader) error) (*Archive, error) {
	info, err := os.Stat(name) // before the file is opened, which waits for ever on a pipe
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, ErrNoArchive
	}
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return read(ctx, io.NewSectionReader(f, 0, info.Size()), keep, list)
}

func read(ctx context.Context, file *io.SectionReader, keep func(Member) bool, list func(*reader) error) (*Archive, error) {
	r := &reader{ctx: ctx, file: file, keep: keep, sum: sha256.New(), buffer: make([]byte, bufferBytes)}
	r.allowedBytes = min(maxUnpackedBytes, freeBytes+maxRatio*file.Size())
	if err := list(r); errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return nil, fmt.Errorf("it ends too early: %w", io.ErrUnexpectedEOF)
	} else if err != nil {
		return nil, err
	}
	r.checkNames()
	if err := r.checkLimits(); err != nil {
		return nil, err
	}
	listing := r.Archive // a copy, so that the buffers are freed
	return &listing, nil
}

const bufferBytes = 128 << 10

// reader holds the state for reading one archive.
type reader struct {
	Archive
	ctx    context.Context
	file   *io.SectionReader
	keep   func(Member) bool
	sum    hash.Hash
	buffer []byte

	allowedBytes       int64 // of unpacked data
	entries, textBytes int
	dotted, undotted   string // a name that begins with ./, and one that does not
}

func (r *reader) archive() error {
	raw := bufio.NewReaderSize(r.section(0, r.file.Size()), bufferBytes)
	head, err := raw.Peek(blockBytes)
	if err != nil && err != io.EOF {
		return err
	}
	r.Zip = strings.HasPrefix(string(head), localMagic) || strings.HasPrefix(string(head), endMagic)
	if isTarHeader(head) && (r.Zip || compressionOf(head) != "") {
		r.fault("it begins both as a tar and as a file of another format")
	}
	if r.Zip {
		return r.zip()
	}
	if err := r.decompress(raw, r.tar); err != nil {
		return err
	}
	return r.checkHiddenZip()
}

func (r *reader) compressedFile(maxBytes int64) error {
	raw := bufio.NewReaderSize(r.section(0, r.file.Size()), bufferBytes)
	if head, _ := raw.Peek(blockBytes); compressionOf(head) == "" { // a short file has a short head
		return ErrNoArchive
	}
	return r.decompress(raw, func(in *bufio.Reader) (err error) {
		m := Member{Path: "content", Kind: File}
		if r.keep != nil && r.keep(m) {
			if m.Content, err = io.ReadAll(io.LimitReader(in, maxBytes)); err != nil {
				return err
			}
		}
		r.sum.Write(m.Content)
		more, err := io.Copy(r.sum, in)
		m.SizeBytes = int64(len(m.Content)) + more
		if more > 0 {
			m.Content = nil
		}
		r.sum.Sum(m.SHA256[:0])
		r.Members = append(r.Members, m)
		return err
	})
}

// fault records a fault that may make different programs unpack different content, and marks the archive as ambiguous.
func (r *reader) fault(format string, args ...any) {
	r.Ambiguous = true
	r.danger(format, args...)
}

// danger records a fault that is dangerous but not ambiguous, such as a hard link. The message must describe the entry
// completely.
func (r *reader) danger(format string, args ...any) {
	if r.textBytes > maxTextBytes { // the reading ends with ErrLimit
		return
	}
	sentence := fmt.Sprintf(format, args...)
	r.textBytes += len(sentence)
	r.Faults = append(r.Faults, sentence)
}

func (r *reader) checkLimits() error {
	switch {
	case r.entries > maxEntries:
		return fmt.Errorf("%w: it has more than %d entries", ErrLimit, maxEntries)
	case r.textBytes > maxTextBytes:
		return fmt.Errorf("%w: its names have more than %d MiB", ErrLimit, maxTextBytes>>20)
	}
	return r.ctx.Err()
}

func (r *reader) errTooLarge() error {
	if r.allowedBytes == maxUnpackedBytes {
		return fmt.Errorf("%w: it unpacks to more than %d GiB", ErrLimit, maxUnpackedBytes>>30)
	}
	return fmt.Errorf("%w: it unpacks to more than %d times its size", ErrLimit, maxRatio)
}

// readContent reads the SizeBytes of a member, and sets its digest and, if asked, its content.
func (r *reader) readContent(m *Member, in io.Reader) error {
	if m.Kind == File && r.keep != nil && r.keep(*m) {
		m.Content = make([]byte, 0, min(m.SizeBytes, bufferBytes)) // the size may be a lie
	}
	r.sum.Reset()
	for left := m.SizeBytes; left > 0; {
		part := r.buffer[:min(left, bufferBytes)]
		if _, err := io.ReadFull(in, part); err != nil {
			return err
		}
		r.sum.Write(part)
		if m.Content != nil {
			m.Content = append(m.Content, part...)
		}
		left -= int64(len(part))
	}
	r.sum.Sum(m.SHA256[:0])
	return nil
}

// The bits of a Unix mode.
const (
	typeBits, fileType, linkType, directoryType = 0o170000, 0o100000, 0o120000, 0o040000
	setIDBits                                   = 0o6000
)

func (r *reader) setMode(m *Member, mode int64) {
	m.HasMode = true
	m.Executable = m.Kind == File && mode&0o111 != 0
	m.WorldWritable = m.Kind != Link && mode&0o002 != 0
	if m.Kind == File && mode&setIDBits != 0 { // directories inherit setgid on many machines, and it runs nothing
		r.danger("%q has the bit setuid or setgid (mode %o)", m.Path, mode&0o7777)
	}
	types := [...]int64{File: fileType, Link: linkType, Directory: directoryType}
	if mode&typeBits != 0 && mode&typeBits != types[m.Kind] {
		r.fault("%q has the mode %o, which is that of another type of file", m.Path, mode)
	}
}

// section returns a reader for a part of the file. Its reads fail once the context has ended.
func (r *reader) section(at, size int64) io.Reader {
	return &bounded{r, io.NewSectionReader(r.file, at, size), size}
}

// bounded is a reader that fails when it exceeds a byte limit, or when the context ends.
type bounded struct {
	r         *reader
	in        io.Reader
	leftBytes int64
}

func (b *bounded) Read(p []byte) (int, error) {
	if err := b.r.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := b.in.Read(p)
	if b.leftBytes -= int64(n); b.leftBytes < 0 {
		return 0, b.r.errTooLarge()
	}
	return n, err
}

// onlyZeros reports whether the rest of a stream consists of zero bytes.
func (r *reader) onlyZeros(in io.Reader) (bool, error) {
	for {
		n, err := in.Read(r.buffer)
		switch {
		case !isZero(r.buffer[:n]):
			return false, nil
		case err == io.EOF:
			return true, nil
		case err != nil:
			return false, err
		}
	}
}

func isZero(data []byte) bool {
	for _, b := range data {
		if b != 0 {
			return false
		}
	}
	return true
}
