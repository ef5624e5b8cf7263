// Package transit owns the compressed form in which large blobs travel: zstd, as REAPI's
// compressed-blobs have it. It never decides what a blob is: whoever reads what it unpacks
// verifies digest and size. It compresses only where that is quicker than sending the bytes
// as they are, keeps a bounded part of a blob in memory both ways, and compresses long
// runs of zeros to a few bytes.
package transit

import (
	"bytes"
	"encoding/binary"
	"io"
	"sync"
	"time"

	"github.com/klauspost/compress/zstd"
)

const (
	// chunkBytes is what is compressed at once, as a frame of its own.
	chunkBytes = 256 << 10
	// blockBytes is the longest block of a frame (RFC 8878, 3.1.1.2.4).
	blockBytes = 128 << 10
	// maxWindowBytes is the memory that a sender may ask for, which RFC 8878 (3.1.1.1.2)
	// says that every decoder should have.
	maxWindowBytes = 8 << 20
	// probeEvery is how many chunks pass until compression is tried again where it did not pay.
	probeEvery = 16
)

// encoder is shared: each call has a state of its own.
var encoder = sync.OnceValues(func() (*zstd.Encoder, error) {
	return zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithWindowSize(chunkBytes), zstd.WithEncoderCRC(false), zstd.WithLowerEncoderMem(true))
})

// packer is a compressed form of from. It measures how long its reader takes to send what
// it reads, to know what compression is worth.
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

// Pack returns the compressed form of all that r has. An error of r comes before the
// last bytes of what it spoils.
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
	case p.pays() && p.compress(chunk):
	default:
		p.frame = appendFrame(p.frame[:0], chunk, false)
	}
	p.rest = p.frame
}

// pays says whether sending what compression saves takes longer than compressing, as far
// as this blob has shown. Now and then it is tried again.
func (p *packer) pays() bool {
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

// compress makes a frame of a chunk; false where that makes it no smaller.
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

// appendFrame appends a frame (RFC 8878, 3.1.1) that has a chunk as it is, or says how
// long it repeats its first byte.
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

// Unpack reads what Pack or another zstd encoder has made. It may give more than anybody
// expects, so its reader stops at the size that was announced. Close it. It reads r only during a
// Read, so r may use buffers that its caller frees afterwards.
func Unpack(r io.Reader) (io.ReadCloser, error) {
	d, err := zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true), zstd.WithDecoderMaxWindow(maxWindowBytes))
	if err != nil {
		return nil, err
	}
	return d.IOReadCloser(), nil
}
