package server

import (
	"fmt"
	"io"
	"sync"

	"github.com/klauspost/compress/zstd"
	bspb "google.golang.org/genproto/googleapis/bytestream"

	"gavel/cas"
	"gavel/cas/compression"
)

// These are the zstd encoder and decoder for blobs that are completely in memory. Each allows one concurrent call per
// CPU. Creating them cannot fail with these options.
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

// unpackWhole decompresses a small blob that was uploaded with zstd. It decodes at most d.Size bytes.
func unpackWhole(packed []byte, d cas.Digest) ([]byte, error) {
	content, err := wholeDecoder().DecodeAll(packed, make([]byte, 0, d.Size))
	if err != nil {
		return nil, invalid("the data does not decompress to %d bytes with zstd: %v", d.Size, err)
	}
	return content, nil
}

// sendPacked sends all of r in zstd.
func (s *Server) sendPacked(stream bspb.ByteStream_ReadServer, r io.Reader) error {
	packed, buffer := compression.Pack(r), make([]byte, readChunkBytes)
	for {
		n, err := packed.Read(buffer)
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return s.toStatus(stream.Context(), err)
		}
		if err := stream.Send(&bspb.ReadResponse{Data: buffer[:n]}); err != nil {
			return err
		}
	}
}

// receivePacked is like receive, for an upload that is compressed with zstd. offset counts uncompressed bytes, so the
// upload can resume where an earlier stream was interrupted, whether that was compressed or not.
func receivePacked(u *upload, offset int64, from *incoming) error {
	content, err := compression.Unpack(from)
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
