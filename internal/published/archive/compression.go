package archive

import (
	"bufio"
	"compress/bzip2"
	"fmt"
	"io"
	"strings"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"gavel/internal/base/xz"
)

// compressionOf names the compression of a stream by its first bytes, or returns "".
func compressionOf(head []byte) string {
	switch start := string(head); {
	case strings.HasPrefix(start, "\x1f\x8b"):
		return "gzip"
	case strings.HasPrefix(start, xz.Magic):
		return "xz"
	case strings.HasPrefix(start, "BZh") && len(start) > 4 && strings.HasPrefix(start[4:], "1AY&SY"):
		return "bzip2"
	case strings.HasPrefix(start, "\x28\xb5\x2f\xfd"), len(start) > 3 && start[0]>>4 == 5 && start[1:4] == "\x2a\x4d\x18":
		return "zstd"
	}
	return ""
}

// decompress calls use with the decompressed content of the file. use must either read it to its end, so that the
// checksums are verified, or record a fault.
func (r *reader) decompress(raw *bufio.Reader, use func(*bufio.Reader) error) error {
	head, _ := raw.Peek(blockBytes) // a short file has a short head
	var plain io.Reader = raw
	switch compressionOf(head) {
	case "gzip":
		z, err := gzip.NewReader(raw)
		if err != nil {
			return err
		}
		plain = newGzipStreams(r, raw, z)
	case "xz":
		plain = xz.NewReader(raw)
	case "bzip2":
		plain = bzip2.NewReader(raw)
	case "zstd":
		if err := r.checkZstdFrames(); err != nil {
			return err
		}
		z, err := zstd.NewReader(raw, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindowBytes))
		if err != nil {
			return err
		}
		defer z.Close()
		plain = z
	}
	return use(bufio.NewReaderSize(&bounded{r, plain, r.allowedBytes}, bufferBytes))
}

// gzipStreams reads all concatenated streams of a gzip file. A second stream is a fault, because cargo reads only the
// first and tar reads all.
type gzipStreams struct {
	r       *reader
	raw     *bufio.Reader
	z       *gzip.Reader
	streams int
	ended   bool
}

func newGzipStreams(r *reader, raw *bufio.Reader, z *gzip.Reader) *gzipStreams {
	if len(z.Extra) > 0 || z.Comment != "" {
		r.fault("its gzip header has a comment or extra data")
	}
	z.Multistream(false)
	return &gzipStreams{r: r, raw: raw, z: z, streams: 1}
}

func (g *gzipStreams) Read(p []byte) (int, error) {
	for !g.ended {
		n, err := g.z.Read(p)
		if err != io.EOF {
			return n, err
		}
		if err := g.next(); err != nil || n > 0 {
			return n, err
		}
	}
	return 0, io.EOF
}

// next begins the next gzip stream. After the last stream it checks that only zeros follow, which bsdtar writes as
// padding.
func (g *gzipStreams) next() error {
	if head, _ := g.raw.Peek(2); compressionOf(head) == "gzip" { // the end of the file has no head
		if g.streams++; g.streams == 2 {
			g.r.fault("it has several gzip streams, and some programs read only the first")
		}
		err := g.z.Reset(g.raw)
		g.z.Multistream(false)
		return err
	}
	g.ended = true
	for {
		switch b, err := g.raw.ReadByte(); {
		case err == io.EOF:
			return nil
		case err != nil:
			return err
		case b != 0:
			g.r.fault("it has data after the end of its gzip stream")
			return nil
		}
	}
}

// checkZstdFrames looks for frames that the decoder skips. It reads only the headers of frames and blocks (RFC 8878, section 3.1).
func (r *reader) checkZstdFrames() error {
	const pzstdBytes, repeatedByte, checksumBytes = 4, 1, 4 // pzstd writes the size of each frame into a skippable one
	in := bufio.NewReader(r.section(0, r.file.Size()))
	for {
		head, err := in.Peek(zstd.HeaderMaxSize)
		if len(head) == 0 && err == io.EOF {
			return nil
		}
		var h zstd.Header
		if err := h.Decode(head); err != nil {
			return fmt.Errorf("it has data that is no zstd frame: %w", err)
		}
		if h.SkippableSize > pzstdBytes {
			r.fault("its zstd stream has a frame of %d bytes that is not unpacked", h.SkippableSize)
			return nil
		}
		skip := h.HeaderSize + int(h.SkippableSize)
		for last := h.Skippable; !last; {
			var block [3]byte
			if _, err := in.Discard(skip); err != nil {
				return err
			}
			if _, err := io.ReadFull(in, block[:]); err != nil {
				return err
			}
			last, skip = block[0]&1 != 0, int(block[0])>>3|int(block[1])<<5|int(block[2])<<13
			if block[0]>>1&3 == repeatedByte {
				skip = 1
			}
		}
		if h.HasCheckSum {
			skip += checksumBytes
		}
		if _, err := in.Discard(skip); err != nil {
			return err
		}
	}
}
