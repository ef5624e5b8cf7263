// Package xz reads the .xz file format 1.2.0 around the library's LZMA2 decoder. It never uses the
// library's own reader of the format, which allocates as much memory as a block asks for, up to 4
// GiB. It checks the checksum of every block, and skips indexes, which only repeat what the blocks
// say. The caller limits how many bytes it takes.
package xz

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"hash"
	"hash/crc32"
	"hash/crc64"
	"io"
	"slices"

	"github.com/ulikunitz/xz/lzma"
)

// Magic is the beginning of each stream of an .xz file.
const Magic = "\xfd7zXZ\x00"

// maxWindowBytes is how much earlier output a block may refer to, which the decoder keeps in
// memory. It is twice what xz -9 needs.
const maxWindowBytes = 128 << 20

// Reader decompresses the streams of one file.
type Reader struct {
	in           *countedReader
	inspects     bool
	began        bool
	first, check byte      // kinds of checksums: of the first stream, and of this one
	block        io.Reader // nil between two blocks
	sum          hash.Hash // checksum of the block so far; nil if there is none to compute
	start        int64     // position at which the block's compressed data begins

	written, windows int64 // number of bytes decompressed so far, and the sum of all blocks' windows
}

// These limit the total size of the decompression windows, relative to the output. Each block gets its own window, and
// clearing it takes time, so a file of tiny blocks could otherwise take forever. Blocks are usually larger than their
// windows; with special options, tools write blocks of a hundredth of the window.
const (
	windowsPerByte = 256
	windowsAtFirst = 1 << 30 // allowed in addition, for the first blocks of any size
)

// countedReader counts the bytes that were read from it, because the format aligns its
// parts by position.
type countedReader struct {
	r  *bufio.Reader
	at int64
}

func (c *countedReader) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	c.at += int64(n)
	return n, err
}

// ReadByte implements io.ByteReader, which the LZMA decoder needs.
func (c *countedReader) ReadByte() (byte, error) {
	b, err := c.r.ReadByte()
	if err == nil {
		c.at++
	}
	return b, err
}

// NewReader returns a reader for a file whose content will be used. It refuses checksums of
// unknown kinds, and files of tiny blocks.
func NewReader(r io.Reader) *Reader { return &Reader{in: &countedReader{r: bufio.NewReader(r)}} }

// NewInspector returns a reader for a file that is compared with another. It skips checksums of
// unknown kinds and takes blocks of any size. It refuses padding that is not zero, in which a
// difference could hide.
func NewInspector(r io.Reader) *Reader {
	x := NewReader(r)
	x.inspects = true
	return x
}

// FirstCheck returns the kind of checksum that the first stream names, once something was read.
func (x *Reader) FirstCheck() byte { return x.first }

func (x *Reader) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	if !x.began {
		x.began = true
		if err := x.readStreamHeader(); err != nil {
			return 0, err
		}
		x.first = x.check
	}
	for {
		if x.block == nil {
			if err := x.next(); err != nil {
				return 0, err
			}
		}
		n, err := x.block.Read(p)
		if x.sum != nil {
			x.sum.Write(p[:n]) // a hash never fails
		}
		x.written += int64(n)
		if err == io.EOF {
			x.block = nil
			err = x.endBlock()
		}
		if n > 0 || err != nil {
			return n, err
		}
	}
}

// readFull reads exactly n bytes.
func (x *Reader) readFull(n int) ([]byte, error) {
	out := make([]byte, n)
	if _, err := io.ReadFull(x.in, out); err != nil {
		if err == io.EOF || err == io.ErrUnexpectedEOF {
			err = &Error{Fault: Short, N: x.in.at}
		}
		return nil, err
	}
	return out, nil
}

// readStreamHeader reads a stream's header.
func (x *Reader) readStreamHeader() error {
	h, err := x.readFull(12)
	if err != nil {
		return err
	}
	if string(h[:6]) != Magic || h[6] != 0 || h[7]&0xf0 != 0 || crc32.ChecksumIEEE(h[6:8]) != binary.LittleEndian.Uint32(h[8:]) {
		return &Error{Fault: StreamHeader, N: x.in.at - 12}
	}
	x.check = h[7]
	if !x.inspects && x.check != checkNone && newCheck(x.check) == nil {
		return &Error{Fault: UnknownCheck, N: int64(x.check)}
	}
	return nil
}

// next enters the next block, which may be in a further stream. It returns io.EOF after the
// last one.
func (x *Reader) next() error {
	for {
		size, err := x.readFull(1)
		if err != nil {
			return err
		}
		if size[0] != 0 {
			return x.readBlockHeader(size[0])
		}
		if err := x.skipIndex(); err != nil {
			return err
		}
		if err := x.skipPadding(); err != nil {
			return err
		}
		if err := x.readStreamHeader(); err != nil {
			return err
		}
	}
}

// readBlockHeader reads a block's header. size is the header's first byte.
func (x *Reader) readBlockHeader(size byte) error {
	h, err := x.readFull(int(size)*4 + 3)
	if err != nil {
		return err
	}
	body := h[:len(h)-4]
	if crc32.Update(crc32.ChecksumIEEE([]byte{size}), crc32.IEEETable, body) != binary.LittleEndian.Uint32(h[len(h)-4:]) {
		return &Error{Fault: BlockHeader, N: x.in.at}
	}
	flags, fields := body[0], bytes.NewReader(body[1:])
	for _, bit := range []byte{0x40, 0x80} { // these sizes are optional
		if flags&bit != 0 {
			if _, err := binary.ReadUvarint(fields); err != nil {
				return &Error{Fault: BlockSize, Err: err}
			}
		}
	}
	filter := make([]byte, 3)
	if _, err := io.ReadFull(fields, filter); err != nil || flags&3 != 0 || filter[0] != 0x21 || filter[1] != 1 {
		return &Error{Fault: Filter, N: int64(flags & 3)}
	}
	window := int64(1<<32 - 1)
	if bits := filter[2] & 0x3f; bits < 40 {
		window = int64(2|bits&1) << (bits/2 + 11)
	}
	if window > maxWindowBytes {
		return &Error{Fault: Window, N: window}
	}
	if x.windows += window; !x.inspects && x.windows > windowsAtFirst+windowsPerByte*x.written {
		return &Error{Fault: TinyBlocks}
	}
	x.start, x.sum = x.in.at, newCheck(x.check)
	x.block, err = lzma.Reader2Config{DictCap: int(max(window, lzma.MinDictCap))}.NewReader2(x.in)
	return err
}

// endBlock skips the padding after a block and checks the block's checksum.
func (x *Reader) endBlock() error {
	padding, err := x.readFull(int(-(x.in.at - x.start) & 3))
	if err != nil {
		return err
	}
	if x.inspects && len(bytes.Trim(padding, "\x00")) > 0 {
		return &Error{Fault: Padding, N: x.in.at}
	}
	want, err := x.readFull(checkBytes[x.check])
	if err != nil || x.sum == nil {
		return err
	}
	got := x.sum.Sum(nil)
	if x.check != checkSHA256 {
		slices.Reverse(got) // these are stored little-endian
	}
	if !bytes.Equal(got, want) {
		return &Error{Fault: Checksum, N: x.in.at}
	}
	return nil
}

// The kinds of checksums that xz writes.
const (
	checkNone   = 0
	checkCRC32  = 1
	checkCRC64  = 4
	checkSHA256 = 10
)

// checkBytes is the size of a checksum by its kind.
var checkBytes = [16]int{0, 4, 4, 4, 8, 8, 8, 16, 16, 16, 32, 32, 32, 64, 64, 64}

var crc64Table = crc64.MakeTable(crc64.ECMA)

// newCheck returns the hash for a kind of checksum. It returns nil if the kind is "none" or unknown.
func newCheck(kind byte) hash.Hash {
	switch kind {
	case checkCRC32:
		return crc32.NewIEEE()
	case checkCRC64:
		return crc64.New(crc64Table)
	case checkSHA256:
		return sha256.New()
	}
	return nil
}

// skipIndex skips an index, whose first byte was read already, and the stream's footer.
func (x *Reader) skipIndex() error {
	start := x.in.at - 1
	records, err := binary.ReadUvarint(x.in)
	for i := uint64(0); i < records && err == nil; i++ { // each record takes at least two bytes of the input, so the loop ends
		if _, err = binary.ReadUvarint(x.in); err == nil {
			_, err = binary.ReadUvarint(x.in)
		}
	}
	if err != nil {
		return &Error{Fault: Index, N: start, Err: err}
	}
	if _, err := x.readFull(int(-(x.in.at-start)&3) + 4); err != nil {
		return err
	}
	footer, err := x.readFull(12)
	if err == nil && string(footer[10:]) != "YZ" {
		err = &Error{Fault: Footer, N: x.in.at - 12}
	}
	return err
}

// skipPadding skips zeroes between streams. It returns io.EOF if nothing follows.
func (x *Reader) skipPadding() error {
	for {
		next, err := x.in.r.Peek(4)
		if len(next) == 0 && err == io.EOF {
			return io.EOF
		}
		if !bytes.Equal(next, []byte{0, 0, 0, 0}) {
			return nil // the next stream, or invalid data, which stream finds
		}
		if _, err := x.readFull(4); err != nil {
			return err
		}
	}
}
