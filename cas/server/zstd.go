package server

import (
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/klauspost/compress/zstd"
	bspb "google.golang.org/genproto/googleapis/bytestream"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/cas"
	"gavel/cas/transit"
)

// The coders of blobs that are in memory as a whole. Each lets as many calls run as there are CPUs. Neither fails with
// these options.
var (
	wholeEncoder = sync.OnceValue(func() *zstd.Encoder {
		e, _ := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderCRC(false), zstd.WithLowerEncoderMem(true))
		return e
	})
	wholeDecoder = sync.OnceValue(func() *zstd.Decoder {
		d, _ := zstd.NewReader(nil, zstd.WithDecoderConcurrency(0), zstd.WithDecodeAllCapLimit(true))
		return d
	})
)

// unpackWhole returns the content of a small blob that has come in zstd. It decodes no more than d announces.
func unpackWhole(packed []byte, d cas.Digest) ([]byte, error) {
	content, err := wholeDecoder().DecodeAll(packed, make([]byte, 0, d.Size))
	if err != nil {
		return nil, invalid("the data is not %d bytes in zstd: %v", d.Size, err)
	}
	return content, nil
}

// sendPacked sends all of r in zstd.
func (s *Server) sendPacked(stream bspb.ByteStream_ReadServer, r io.Reader) error {
	packed, buffer := transit.Pack(r), make([]byte, readChunkBytes)
	for {
		n, err := packed.Read(buffer)
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return s.fail(stream.Context(), err)
		}
		if err := stream.Send(&bspb.ReadResponse{Data: buffer[:n]}); err != nil {
			return err
		}
	}
}

// packedUpload is what the messages of an upload in zstd carry.
type packedUpload struct {
	stream   bspb.ByteStream_WriteServer
	name     string
	data     []byte // received and not yet read
	offset   int64  // of the next message: where the upload began, and the packed bytes since
	finished bool   // the client has sent all
	err      error  // why there is no more, unless finished
}

// errPaused says that the client closed the stream before the end, to go on later.
var errPaused = errors.New("the stream ends before the upload does")

// Read implements io.Reader.
func (p *packedUpload) Read(to []byte) (int, error) {
	switch p.gather(1); {
	case len(p.data) > 0:
		n := copy(to, p.data)
		p.data = p.data[n:]
		return n, nil
	case p.finished:
		return 0, io.EOF
	}
	return 0, p.err
}

// gather receives until so many bytes are unread, or no more will come.
func (p *packedUpload) gather(bytes int) {
	for len(p.data) < bytes && !p.finished && p.err == nil {
		m, err := p.stream.Recv()
		switch {
		case err == io.EOF:
			p.err = errPaused
		case err != nil:
			p.err = errors.Join(errInterrupted, err)
		default:
			p.take(m)
		}
	}
}

func (p *packedUpload) take(m *bspb.WriteRequest) {
	switch {
	case m.ResourceName != "" && m.ResourceName != p.name:
		p.err = invalid("resource name changes within a stream")
	case m.WriteOffset != p.offset:
		p.err = invalid("write offset %d where %d follows", m.WriteOffset, p.offset)
	default:
		if len(p.data) == 0 {
			p.data = m.Data
		} else {
			p.data = append(p.data, m.Data...)
		}
		p.finished = m.FinishWrite
		p.offset += int64(len(m.Data))
	}
}

// receivePacked is receive for an upload in zstd. Its first offset is one of the blob's
// own bytes, so it goes on where any other upload of the blob was interrupted; end is the
// offset behind its last message.
func receivePacked(u *upload, offset int64, from *packedUpload) (complete bool, end int64, err error) {
	size := u.key.Digest.Size
	if committed := u.committed.Load(); offset < 0 || offset > size {
		return false, 0, invalid("write offset %d of %d bytes", offset, size)
	} else if offset > committed {
		return false, 0, status.Errorf(codes.OutOfRange, "write offset %d, but only %d bytes are committed: continue there", offset, committed)
	}
	content, err := transit.Unpack(from)
	if err != nil {
		return false, 0, fmt.Errorf("unpacking an upload: %w", err)
	}
	defer content.Close()
	for buffer := make([]byte, readChunkBytes); ; {
		n, err := content.Read(buffer)
		if offset+int64(n) > size {
			return false, 0, invalid("more than the %d bytes of the digest", size)
		}
		if err := u.write(buffer[:n], offset); err != nil {
			return false, 0, err
		}
		offset += int64(n)
		switch {
		case err == nil:
		case errors.Is(from.err, errPaused):
			return false, u.committed.Load(), nil
		case from.err != nil:
			return false, 0, from.err
		case err != io.EOF:
			return false, 0, invalid("what was sent is no zstd: %v", err)
		case offset != size:
			return false, 0, invalid("write finished after %d of %d bytes", offset, size)
		default:
			return true, from.offset, nil
		}
	}
}
