package history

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

// ErrDamaged says that a bundle is lost or is not what was written: pack its range again.
var ErrDamaged = errors.New("it is damaged")

func damaged(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrDamaged, fmt.Sprintf(format, args...))
}

// packedDirs are the directories of a log whose files are packed.
var packedDirs = []string{"epoch", "manifest", "transcript", "vsa"}

// packable reports whether a bundle may have a file of this name.
func packable(name string) bool {
	return len(name) <= maxNameBytes && fs.ValidPath(name) && slices.Contains(packedDirs, path.Dir(name))
}

// A trailer is the length of the index (4 bytes, big-endian), the leaf before which the bundle ends (8),
// the SHA-256 of the index and these two, and magic.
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

// readTrailer reads the trailer of a file of a size. readIndex checks it.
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

// readAt counts a disk that cannot read as damage, because a new copy mends that too.
func readAt(r io.ReaderAt, offset, n int64) ([]byte, error) {
	raw := make([]byte, n)
	if got, err := r.ReadAt(raw, offset); got < len(raw) {
		return nil, damaged("%d bytes at offset %d cannot be read: %v", n, offset, err)
	}
	return raw, nil
}

// index says what a bundle has. Blocks and files lie one after the other, in this order.
type index struct {
	blocks []block

	// readIndex sets these.
	places map[string]place
	bytes  int64 // of all blocks
}

// block is some files folded and in one frame of zstd, or as they are if that would be no shorter.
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

// place is where a file is in an unpacked block.
type place struct {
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

// tail returns what follows the blocks: the index and its trailer.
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

// readIndex reads the index before a trailer, and checks all limits.
func readIndex(r io.ReaderAt, size int64, t trailer) (*index, error) {
	raw, err := readAt(r, size-trailerBytes-t.indexBytes, t.indexBytes+summedBytes)
	if err != nil {
		return nil, err
	}
	if sha256.Sum256(raw) != t.sum {
		return nil, damaged("its index has a wrong checksum")
	}
	x := &index{places: map[string]place{}}
	if err := wire.Decode(raw[:t.indexBytes], x); err != nil {
		return nil, damaged("its index cannot be decoded: %v", err)
	}
	for i := range x.blocks {
		b := &x.blocks[i]
		for _, f := range b.files {
			if _, twice := x.places[f.name]; twice || !packable(f.name) || len(x.places) == maxFiles {
				return nil, damaged("its index has the invalid or repeated name %q", f.name)
			}
			x.places[f.name] = place{b, b.plain, b.plain + int64(f.size)}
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

// unpack checks the stored bytes of a block and returns its files, one after the other.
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

// writer writes one bundle, and has one block in memory.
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

// add adds a file, unless the bundle has its name already: several builds may have one manifest.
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

// finish completes a bundle that ends before a leaf.
func (w *writer) finish(end uint64) error {
	if err := w.flush(); err != nil {
		return err
	}
	_, err := w.to.Write(w.index.tail(end))
	return err
}
