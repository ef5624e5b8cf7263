// Package erofs writes a tree as a file system that Linux can mount: EROFS, without compression. It writes in one
// pass and keeps only the directories in memory. The library go-erofs copies all contents through a temporary file and a
// buffer, which took five times as long.
//
// The format is described in the kernel's Documentation/filesystems/erofs.rst and fs/erofs/erofs_fs.h. The image begins
// with the superblock and the inodes of all directories. Then each file has its whole blocks, its inode and the
// rest of its content, and each directory its list of names. All numbers are little-endian.
package erofs

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

const (
	blockBits  = 12
	blockBytes = 1 << blockBits
	// slotBytes is the unit of inode numbers. An inode's number is its offset in the image, divided by slotBytes.
	slotBytes   = 32
	inodeBytes  = 64
	nameBytes   = 12 // of an entry of a directory, without the name itself
	superAt     = 1024
	superBytes  = 128
	magic       = 0xE0F5E1E2
	bufferBytes = 256 << 10

	// These are the values of an inode's format field. They mark the inode as 64 bytes long, and say whether the tail of
	// the content follows it.
	formatBlocks = 1
	formatTail   = 1 | 2<<1
)

// Options are the settings that apply to all entries of an image.
type Options struct {
	UID, GID uint32
	// Directories is the number of directories in the image, including the root.
	Directories int
}

// Writer writes one image. Entries are added to the directory that was entered last, in any order. The first error
// ends the writing, and Close returns it.
type Writer struct {
	options Options
	file    io.WriterAt
	out     *bufio.Writer
	at      int64  // bytes of the image so far
	head    []byte // up to the last inode of a directory
	begun   int    // directories
	inodes  uint64
	open    []*directory // the root, and those that were entered
	err     error
}

type directory struct {
	number  uint64
	entries []entry
	links   uint32
}

type entry struct {
	name   string
	number uint64
	kind   uint8
}

// The kinds of entry.
const (
	kindFile      = 1
	kindDirectory = 2
	kindLink      = 7
)

// NewWriter begins an image in an empty file, and enters its root.
func NewWriter(file io.WriterAt, o Options) *Writer {
	head := make([]byte, superAt+superBytes+o.Directories*inodeBytes)
	w := &Writer{options: o, file: file, head: head, at: int64(len(head))}
	w.out = bufio.NewWriterSize(io.NewOffsetWriter(file, w.at), bufferBytes)
	w.Enter("")
	return w
}

// Enter adds a directory, and enters it.
func (w *Writer) Enter(name string) {
	d := &directory{number: uint64(superAt+superBytes+w.begun*inodeBytes) / slotBytes, links: 2}
	if w.begun++; w.begun > w.options.Directories {
		w.fail(fmt.Errorf("the tree has more than the %d directories that were declared", w.options.Directories))
	}
	above := d
	if len(w.open) > 0 {
		above = w.open[len(w.open)-1]
		above.links++
		w.add(entry{name, d.number, kindDirectory})
	}
	d.entries = []entry{{".", d.number, kindDirectory}, {"..", above.number, kindDirectory}}
	w.open = append(w.open, d)
}

// Leave completes the directory that was entered last, and returns to its parent. The completed directory gets the mode
// 0755 and the modification time `seconds`, counted from 1970.
func (w *Writer) Leave(seconds int64) {
	d := w.open[len(w.open)-1]
	w.open = w.open[:len(w.open)-1]
	slices.SortFunc(d.entries, func(a, b entry) int { return strings.Compare(a.name, b.name) })
	w.align(blockBytes)
	begin := w.at
	for rest := d.entries; len(rest) > 0; {
		w.align(blockBytes)
		rest = w.writeDirBlock(rest)
	}
	if w.err == nil {
		w.inode(w.head[d.number*slotBytes:], formatBlocks, unix.S_IFDIR|0o755, begin, w.at-begin, seconds, d.links)
	}
	w.align(blockBytes) // the last name of a block ends at a zero
}

// writeDirBlock writes as many directory entries as fit into one block, and returns the remaining entries.
func (w *Writer) writeDirBlock(entries []entry) []entry {
	n, bytes := 0, 0
	for ; n < len(entries) && bytes+nameBytes+len(entries[n].name) <= blockBytes; n++ {
		bytes += nameBytes + len(entries[n].name)
	}
	block := make([]byte, n*nameBytes, bytes)
	for i, e := range entries[:n] {
		binary.LittleEndian.PutUint64(block[i*nameBytes:], e.number)
		binary.LittleEndian.PutUint16(block[i*nameBytes+8:], uint16(len(block)))
		block[i*nameBytes+10] = e.kind
		block = append(block, e.name...)
	}
	w.write(block)
	return entries[n:]
}

// File adds a file with the next size bytes of content.
func (w *Writer) File(name string, mode fs.FileMode, seconds, size int64, content io.Reader) {
	w.add(entry{name, w.content(unix.S_IFREG|uint16(mode.Perm()), seconds, size, content), kindFile})
}

// Link adds a symbolic link.
func (w *Writer) Link(name, target string, seconds int64) {
	w.add(entry{name, w.content(unix.S_IFLNK|0o777, seconds, int64(len(target)), strings.NewReader(target)), kindLink})
}

func (w *Writer) add(e entry) {
	if len(e.name) == 0 || len(e.name) > unix.NAME_MAX {
		w.fail(fmt.Errorf("a file name has an invalid length (%d bytes)", len(e.name)))
		return
	}
	d := w.open[len(w.open)-1]
	d.entries = append(d.entries, e)
}

// content writes an inode with its content, and returns its number.
func (w *Writer) content(mode uint16, seconds, size int64, from io.Reader) uint64 {
	format, tail := uint16(formatTail), size%blockBytes
	if tail == 0 || tail > blockBytes-inodeBytes {
		format, tail = formatBlocks, 0
	}
	var begin int64
	if size > tail {
		w.align(blockBytes)
		begin = w.at
		w.copy(from, size-tail)
		w.align(blockBytes)
	}
	w.align(slotBytes)
	if w.at%blockBytes+inodeBytes+tail > blockBytes {
		w.align(blockBytes)
	}
	number := uint64(w.at / slotBytes)
	var inode [inodeBytes]byte
	w.inode(inode[:], format, mode, begin, size, seconds, 1)
	w.write(inode[:])
	w.copy(from, tail)
	return number
}

// inode encodes an inode into b. begin is the offset in the image at which the inode's full blocks start.
func (w *Writer) inode(b []byte, format, mode uint16, begin, size, seconds int64, links uint32) {
	w.inodes++
	binary.LittleEndian.PutUint16(b[0:], format)
	binary.LittleEndian.PutUint16(b[4:], mode)
	binary.LittleEndian.PutUint64(b[8:], uint64(size))
	binary.LittleEndian.PutUint32(b[16:], uint32(begin/blockBytes))
	binary.LittleEndian.PutUint32(b[20:], uint32(w.inodes))
	binary.LittleEndian.PutUint32(b[24:], w.options.UID)
	binary.LittleEndian.PutUint32(b[28:], w.options.GID)
	binary.LittleEndian.PutUint64(b[32:], uint64(seconds))
	binary.LittleEndian.PutUint32(b[44:], links)
}

// Close completes the root directory and the image. The argument `seconds` is the root's modification time, counted
// from 1970. All subdirectories must have been ended with Leave.
func (w *Writer) Close(seconds int64) error {
	if len(w.open) != 1 {
		w.fail(errors.New("a subdirectory is still open at the end of the image"))
		return w.err
	}
	w.Leave(seconds)
	w.fail(w.out.Flush())
	if w.err != nil {
		return w.err
	}
	super := w.head[superAt:]
	binary.LittleEndian.PutUint32(super[0:], magic)
	super[12] = blockBits
	binary.LittleEndian.PutUint16(super[14:], (superAt+superBytes)/slotBytes)
	binary.LittleEndian.PutUint64(super[16:], w.inodes)
	binary.LittleEndian.PutUint32(super[36:], uint32(w.at/blockBytes))
	_, err := w.file.WriteAt(w.head, 0)
	return err
}

// Err returns the first error so far.
func (w *Writer) Err() error { return w.err }

func (w *Writer) fail(err error) {
	if w.err == nil {
		w.err = err
	}
}

var zeros [blockBytes]byte

// align writes zeros up to the next multiple of a size.
func (w *Writer) align(size int64) { w.write(zeros[:(size-w.at%size)%size]) }

func (w *Writer) write(b []byte) {
	_, err := w.out.Write(b)
	w.at += int64(len(b))
	w.fail(err)
}

// copy copies the next n bytes from `from` to the image.
func (w *Writer) copy(from io.Reader, n int64) {
	for n > 0 && w.err == nil {
		if w.out.Available() == 0 {
			w.fail(w.out.Flush())
		}
		b := w.out.AvailableBuffer()[:min(n, int64(w.out.Available()))]
		// Unlike io.ReadFull this keeps an error that comes with the last bytes, such as that of a wrong digest.
		got, err := from.Read(b)
		w.write(b[:got])
		if n -= int64(got); err == io.EOF && n > 0 {
			w.fail(io.ErrUnexpectedEOF)
		} else if err != io.EOF {
			w.fail(err)
		}
	}
}
