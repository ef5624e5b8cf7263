package logarchive

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"

	"github.com/klauspost/compress/zstd"

	"gavel/raftfsm/wire"
)

// ErrDamaged means that a bundle is missing or corrupt. To repair it, pack its range of leaves again.
var ErrDamaged = errors.New("it is damaged")

func damaged(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrDamaged, fmt.Sprintf(format, args...))
}

// packedDirs are the directories of a log whose files are packed.
var packedDirs = []string{"epoch", "manifest", "transcript", "vsa"}

// packable reports whether a file with this name may be stored in a bundle.
func packable(name string) bool {
	return len(name) <= maxNameBytes && fs.ValidPath(name) && slices.Contains(packedDirs, path.Dir(name))
}

// These constants describe the trailer at the end of a bundle. A trailer has four parts: the length of the index (4
// bytes, big-endian), the number of the first leaf after the bundle (8 bytes), the SHA-256 of the index and these two
// numbers, and magic.
const (
	magic        = "gavel-bundle/v1\n"
	summedBytes  = 4 + 8
	trailerBytes = summedBytes + sha256.Size + int64(len(magic))
)

type trailer struct {
	indexBytes int64
	end        uint64
	sum        [32]byte
}

// readTrailer reads the trailer at the end of a bundle of the given size. The trailer's checksum is verified later, by
// readIndex.
func readTrailer(r io.ReaderAt, size int64) (trailer, error) {
	if size < trailerBytes {
		return trailer{}, damaged("the file has only %d bytes, but the trailer alone needs %d", size, trailerBytes)
	}
	raw, err := readAt(r, size-trailerBytes, trailerBytes)
	if err != nil {
		return trailer{}, err
	}
	t := trailer{int64(binary.BigEndian.Uint32(raw)), binary.BigEndian.Uint64(raw[4:]), [32]byte(raw[summedBytes:])}
	if !bytes.HasSuffix(raw, []byte(magic)) || t.indexBytes > min(maxIndexBytes, size-trailerBytes) {
		return trailer{}, damaged("its bundle trailer is missing")
	}
	return t, nil
}

// readAt reads n bytes at an offset. It reports a read error as ErrDamaged, because packing the bundle again repairs
// that too.
func readAt(r io.ReaderAt, offset, n int64) ([]byte, error) {
	raw := make([]byte, n)
	if got, err := r.ReadAt(raw, offset); got < len(raw) {
		return nil, damaged("%d bytes at offset %d cannot be read: %v", n, offset, err)
	}
	return raw, nil
}

// index lists the blocks and files of a bundle, in the order in which they are stored.
type index struct {
	blocks []block

	// The fields of this group are not stored. readIndex computes them.
	places map[string]fileLocation
	bytes  int64 // of all blocks
}

// block is a group of files that are compressed together. First fold decodes the hex and base64 text in the files. The
// result is then stored as one zstd frame. The files are stored unchanged if compression would save nothing.
type block struct {
	stored uint32
	sum    [32]byte // SHA-256 of the stored bytes
	files  []file

	offset, plain int64 // readIndex sets them
}

type file struct {
	name string
	size uint32
}

// fileLocation is the byte range of a file in an unpacked block.
type fileLocation struct {
	block    *block
	from, to int64
}

// Code is the canonical encoding.
func (x *index) Code(c *wire.Coder) {
	wire.List(c, &x.blocks, maxFiles, func(c *wire.Coder, b *block) {
		c.U32(&b.stored)
		c.Bytes32(&b.sum)
		wire.List(c, &b.files, maxFiles, func(c *wire.Coder, f *file) {
			c.String(&f.name, maxNameBytes)
			c.U32(&f.size)
		})
	})
}

// tail returns the bytes that follow the blocks in a bundle: the encoded index and the trailer.
func (x *index) tail(end uint64) []byte {
	raw := wire.Encode(x)
	raw = binary.BigEndian.AppendUint32(raw, uint32(len(raw)))
	raw = binary.BigEndian.AppendUint64(raw, end)
	sum := sha256.Sum256(raw)
	return append(append(raw, sum[:]...), magic...)
}

func (x *index) names() (all []string) {
	for _, b := range x.blocks {
		for _, f := range b.files {
			all = append(all, f.name)
		}
	}
	return all
}

// readIndex reads the index that precedes a bundle's trailer, and checks it against all limits.
func readIndex(r io.ReaderAt, size int64, t trailer) (*index, error) {
	raw, err := readAt(r, size-trailerBytes-t.indexBytes, t.indexBytes+summedBytes)
	if err != nil {
		return nil, err
	}
	if sha256.Sum256(raw) != t.sum {
		return nil, damaged("its index has a wrong checksum")
	}
	x := &index{places: map[string]fileLocation{}}
	if err := wire.Decode(raw[:t.indexBytes], x); err != nil {
		return nil, damaged("its index cannot be decoded: %v", err)
	}
	for i := range x.blocks {
		b := &x.blocks[i]
		for _, f := range b.files {
			if _, twice := x.places[f.name]; twice || !packable(f.name) || len(x.places) == maxFiles {
				return nil, damaged("its index has the invalid or repeated name %q", f.name)
			}
			x.places[f.name] = fileLocation{b, b.plain, b.plain + int64(f.size)}
			b.plain += int64(f.size)
		}
		if stored := int64(b.stored); b.plain < stored || b.plain > min(maxFileBytes, maxRatio*stored) || b.plain > blockBytes && len(b.files) > 1 {
			return nil, damaged("a block of %d bytes is too small for %d files of %d bytes", stored, len(b.files), b.plain)
		}
		b.offset = x.bytes
		x.bytes += int64(b.stored)
	}
	return x, nil
}

// unpack verifies the stored bytes of a block, and returns the contents of its files, concatenated.
func (b *block) unpack(stored []byte) ([]byte, error) {
	if sha256.Sum256(stored) != b.sum {
		return nil, damaged("the block at offset %d has a wrong checksum", b.offset)
	}
	if int64(len(stored)) == b.plain {
		return stored, nil
	}
	// The decoder never writes more than its destination has room for.
	d, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecodeAllCapLimit(true), zstd.WithDecoderMaxMemory(maxFileBytes+foldSlack))
	if err != nil {
		return nil, err
	}
	defer d.Close()
	folded, err := d.DecodeAll(stored, make([]byte, 0, b.plain+foldSlack))
	if err != nil {
		return nil, damaged("the block at offset %d: %v", b.offset, err)
	}
	plain, ok := unfold(folded, int(b.plain))
	if !ok {
		return nil, damaged("the block at offset %d does not unpack to %d bytes", b.offset, b.plain)
	}
	return plain, nil
}

// writer writes one bundle. It buffers only the current block in memory.
type writer struct {
	to      io.Writer
	encoder *zstd.Encoder
	index   index
	has     map[string]bool
	files   []file // of the next block
	plain   []byte
}

func newWriter(to io.Writer) (*writer, error) {
	e, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(blockBytes), zstd.WithEncoderLevel(zstd.SpeedBetterCompression))
	return &writer{to: to, encoder: e, has: map[string]bool{}}, err
}

// add adds a file to the bundle, unless a file of that name was already added. Duplicates occur because several builds
// may share a manifest.
func (w *writer) add(name string, content []byte) error {
	switch {
	case w.has[name]:
		return nil
	case !packable(name) || len(content) > maxFileBytes || len(w.has) == maxFiles:
		return fmt.Errorf("the bundle has %d files and cannot accept %q (%d bytes): the name is invalid, the file is too large or the bundle is full", len(w.has), name, len(content))
	case len(w.plain)+len(content) > blockBytes:
		if err := w.flush(); err != nil {
			return err
		}
	}
	w.has[name] = true
	w.files, w.plain = append(w.files, file{name, uint32(len(content))}), append(w.plain, content...)
	return nil
}

func (w *writer) flush() error {
	if len(w.files) == 0 {
		return nil
	}
	stored := w.encoder.EncodeAll(fold(w.plain), nil)
	if len(stored) >= len(w.plain) || int64(len(w.plain)) > maxRatio*int64(len(stored)) {
		stored = w.plain
	}
	b := block{stored: uint32(len(stored)), sum: sha256.Sum256(stored), files: w.files, plain: int64(len(w.plain))}
	// The block will be this machine's only copy.
	if again, err := b.unpack(stored); err != nil || !bytes.Equal(again, w.plain) {
		return fmt.Errorf("a newly packed block does not unpack to the original files (%v): check this machine's memory", err)
	}
	w.index.blocks = append(w.index.blocks, b)
	_, err := w.to.Write(stored)
	w.files, w.plain = nil, w.plain[:0]
	return err
}

// finish writes the last block, the index and the trailer. end is the number of the first leaf after the bundle.
func (w *writer) finish(end uint64) error {
	if err := w.flush(); err != nil {
		return err
	}
	_, err := w.to.Write(w.index.tail(end))
	return err
}
