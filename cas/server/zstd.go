package server

import (
	"fmt"
	"io"
	"sync"

	"github.com/klauspost/compress/zstd"
	bspb "google.golang.org/genproto/googleapis/bytestream"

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
		return nil, invalid("the data does not decompress to %d bytes with zstd: %v", d.Size, err)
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

// receivePacked is receive for an upload in zstd. Its first offset is one of the blob's
// own bytes, so it goes on where any other upload of the blob was interrupted.
func receivePacked(u *upload, offset int64, from *incoming) error {
	content, err := transit.Unpack(from)
	if err != nil {
		return fmt.Errorf("unpacking an upload: %w", err)
	}
	defer content.Close()
	buffer := make([]byte, readChunkBytes)
	return receive(u, offset, func() ([]byte, error) {
		n, err := content.Read(buffer)
		switch {
		case err == nil:
		case from.end != nil && from.end != io.EOF:
			err = from.end
		case err != io.EOF:
			err = invalid("the uploaded data is not zstd: %v", err)
		}
		return buffer[:n], err
	})
}
