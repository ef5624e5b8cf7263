package image

import (
	"bufio"
	"bytes"
	"compress/bzip2"
	"compress/gzip"
	"io"

	"github.com/klauspost/compress/zstd"

	"gavel/internal/base/xz"
)

// compression is a format of compressed data, recognised by its first bytes.
type compression string

const (
	plain  compression = "none"
	gzip1  compression = "gzip"
	zstd1  compression = "zstd"
	xz1    compression = "xz"
	bzip21 compression = "bzip2"
)

// magicBytes is the number of leading bytes that identify a compression format. Fewer could be confused with a plain
// tar archive, which begins with a file's name.
const magicBytes = 10

// compressionOf recognises the formats that docker load accepts.
func compressionOf(head []byte) compression {
	switch {
	case bytes.HasPrefix(head, []byte{0x1f, 0x8b}):
		return gzip1
	case bytes.HasPrefix(head, []byte{0x28, 0xb5, 0x2f, 0xfd}):
		return zstd1
	case len(head) >= 4 && head[0]&0xf0 == 0x50 && bytes.Equal(head[1:4], []byte{0x2a, 0x4d, 0x18}):
		return zstd1 // a skippable frame comes first, as pzstd writes it (RFC 8878, 3.1.2)
	case bytes.HasPrefix(head, []byte(xz.Magic)):
		return xz1
	case len(head) >= magicBytes && bytes.HasPrefix(head, []byte("BZh")) && head[3] >= '1' && head[3] <= '9' &&
		(bytes.Equal(head[4:10], []byte("1AY&SY")) || bytes.Equal(head[4:10], []byte("\x17rE8P\x90"))): // the first block, or the end of an empty stream
		return bzip21
	}
	return plain
}

// maxWindowBytes is how much earlier output zstd may refer to. The decoder keeps
// that much in memory, so an input must not choose it freely. It is the default limit of
// the zstd command.
const maxWindowBytes = 128 << 20

// decompress returns the uncompressed bytes of r, whose first bytes tell the format.
func decompress(r io.Reader) (io.ReadCloser, error) {
	b := bufio.NewReaderSize(r, 64<<10)
	head, err := b.Peek(magicBytes)
	if err != nil && err != io.EOF {
		return nil, err
	}
	switch compressionOf(head) {
	case gzip1:
		return gzip.NewReader(b)
	case zstd1:
		d, err := zstd.NewReader(b, zstd.WithDecoderMaxWindow(maxWindowBytes), zstd.WithDecoderConcurrency(1))
		if err != nil {
			return nil, err
		}
		return d.IOReadCloser(), nil
	case xz1:
		return io.NopCloser(xz.NewReader(b)), nil
	case bzip21:
		return io.NopCloser(bzip2.NewReader(b)), nil
	}
	return io.NopCloser(b), nil
}
