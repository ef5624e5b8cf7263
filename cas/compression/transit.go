// Package compression compresses large blobs for transfer with zstd, as REAPI's compressed-blobs specify. It does not
// verify blobs: the reader of the unpacked data must check digest and size. It compresses only if that is faster than
// sending the raw bytes, but always shrinks long runs of zeros to a few bytes. Packing and unpacking both use a bounded
// amount of memory.
package compression

import (
	"bytes"
	"encoding/binary"
	"io"
	"sync"
	"time"

	"github.com/klauspost/compress/zstd"
)

const (
	// chunkBytes is how many bytes are compressed at once, into one zstd frame.
	chunkBytes = 256 << 10
	// blockBytes is the longest block of a frame (RFC 8878, 3.1.1.2.4).
	blockBytes = 128 << 10
	// maxWindowBytes is the largest zstd window that a sender may use. RFC 8878 (3.1.1.1.2) recommends that every decoder
	// supports this size.
	maxWindowBytes = 8 << 20
	// probeEvery is the number of uncompressed chunks after which compression is tried again.
	probeEvery = 16
)

// encoder returns the shared zstd encoder. Concurrent calls of the encoder each get their own state.
var encoder = sync.OnceValues(func() (*zstd.Encoder, error) {
	return zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithWindowSize(chunkBytes), zstd.WithEncoderCRC(false), zstd.WithLowerEncoderMem(true))
})

// packer is a reader that compresses the data of `from`. It measures the time between Read calls as the time for
// sending, to decide whether compression is worthwhile.
type packer struct {
	from  io.Reader
	chunk []byte
	frame []byte // room for a frame
	rest  []byte // of it, not read yet
	end   error  // what Read returns once rest is empty
	begun bool   // a frame was made

	returned time.Time     // when Read returned last
	sending  time.Duration // spent between calls of Read, for sent bytes
	sent     int
	packing  time.Duration // spent on compressing in bytes to out
	in, out  int
	untried  int // chunks since compression was tried last
}

// Pack returns a reader of r's content, compressed with zstd. If r fails, the reader drops the incomplete chunk and
// returns r's error.
func Pack(r io.Reader) io.Reader { return &packer{from: r, chunk: make([]byte, chunkBytes)} }

// Read implements io.Reader.
func (p *packer) Read(to []byte) (int, error) {
	if !p.returned.IsZero() {
		p.sending += time.Since(p.returned)
	}
	for len(p.rest) == 0 && p.end == nil {
		p.next()
	}
	if len(p.rest) == 0 {
		return 0, p.end
	}
	n := copy(to, p.rest)
	p.rest = p.rest[n:]
	p.sent += n
	p.returned = time.Now()
	return n, nil
}

// next makes a frame of the next chunk.
func (p *packer) next() {
	n, err := io.ReadFull(p.from, p.chunk)
	switch {
	case err == io.EOF:
		p.end = io.EOF
	case err == io.ErrUnexpectedEOF && n > 0:
		// A short chunk: the next read says whether the source ended well.
	case err != nil:
		p.end = err
		return
	}
	if n == 0 && p.begun {
		return
	}
	p.begun = true
	chunk := p.chunk[:n]
	switch {
	case n > 0 && isHole(chunk):
		p.frame = appendFrame(p.frame[:0], chunk, true)
	case p.compressionPays() && p.compress(chunk):
	default:
		p.frame = appendFrame(p.frame[:0], chunk, false)
	}
	p.rest = p.frame
}

// compressionPays reports whether compressing has so far saved more sending time than it cost, for this blob. It also returns true
// every probeEvery chunks, to measure again.
func (p *packer) compressionPays() bool {
	if p.in == 0 || p.untried >= probeEvery {
		return true
	}
	saved := float64(p.in-p.out) / float64(max(p.sent, 1)) * float64(p.sending)
	if saved > float64(p.packing) {
		return true
	}
	p.untried++
	return false
}

// compress compresses a chunk into p.frame, and reports whether the frame is smaller than the chunk.
func (p *packer) compress(chunk []byte) bool {
	e, err := encoder()
	if err != nil {
		return false
	}
	begun := time.Now()
	p.frame = e.EncodeAll(chunk, p.frame[:0])
	p.packing += time.Since(begun)
	p.in += len(chunk)
	p.out += min(len(p.frame), len(chunk))
	p.untried = 0
	return len(p.frame) < len(chunk)
}

// isHole says whether a chunk has nothing but zeros.
func isHole(chunk []byte) bool {
	return chunk[0] == 0 && bytes.Equal(chunk[1:], chunk[:len(chunk)-1])
}

// appendFrame appends a zstd frame (RFC 8878, 3.1.1) that contains chunk uncompressed. If repeats is true, the chunk
// consists of one repeated byte, and is run-length encoded.
func appendFrame(to, chunk []byte, repeats bool) []byte {
	const (
		magic      = 0xfd2fb528
		oneSegment = 2<<6 | 1<<5 // a size of four bytes, and no window but that
		last       = 1
		rle        = 1 << 1
	)
	to = append(binary.LittleEndian.AppendUint32(to, magic), oneSegment)
	to = binary.LittleEndian.AppendUint32(to, uint32(len(chunk)))
	for {
		block := chunk[:min(len(chunk), blockBytes)]
		chunk = chunk[len(block):]
		header := uint32(len(block)) << 3
		if repeats {
			header |= rle
			block = block[:1]
		}
		if len(chunk) == 0 {
			header |= last
		}
		to = append(to, byte(header), byte(header>>8), byte(header>>16))
		to = append(to, block...)
		if len(chunk) == 0 {
			return to
		}
	}
}

// Unpack returns a reader that decompresses the output of Pack or of another zstd encoder. The output size is not
// limited, so the caller must stop reading at the expected size. The caller must also close the reader. r is read only
// during a Read call, so r may use buffers that the caller frees afterwards.
func Unpack(r io.Reader) (io.ReadCloser, error) {
	d, err := zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true), zstd.WithDecoderMaxWindow(maxWindowBytes))
	if err != nil {
		return nil, err
	}
	return d.IOReadCloser(), nil
}
