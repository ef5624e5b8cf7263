package client

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"

	bspb "google.golang.org/genproto/googleapis/bytestream"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/cas"
	"gavel/cas/flow"
)

// deliver verifies a blob and hands it to sink.
func deliver(p packed, sink func(cas.Digest, io.Reader) error) error {
	if got := cas.Of(p.data); got != p.digest {
		return cas.Mismatch(p.digest, "the server sent "+got.String())
	}
	return sink(p.digest, bytes.NewReader(p.data))
}

// download reads a blob from a stream, and from another when that breaks off.
type download struct {
	client *Client
	ctx    context.Context // of the whole read: a reader's calls carry none
	cancel context.CancelFunc
	digest cas.Digest
	stream bspb.ByteStream_ReadClient
	parts  flow.Receiver
	packed *unpacked // of a stream in zstd
	offset int64     // bytes received, of the blob's own
	rest   []byte    // received and not yet read
}

// openStream opens a verifying reader of d. It waits for the first bytes, so
// that a blob which is not there is an error of opening.
func (c *Client) openStream(ctx context.Context, d cas.Digest) (io.ReadCloser, error) {
	ctx, cancel := context.WithCancel(ctx)
	s := &download{client: c, ctx: ctx, cancel: cancel, digest: d}
	err := s.more()
	if err == io.EOF {
		// Not io.EOF, which a caller could take for the good end of a blob.
		err = cas.Mismatch(d, "it ends after 0 bytes")
	}
	if err != nil {
		cancel()
		return nil, err
	}
	return struct {
		io.Reader
		io.Closer
	}{cas.Verify(d, s), s}, nil
}

func (s *download) Close() error {
	s.cancel()
	s.unpackNoMore()
	return nil
}

func (s *download) Read(p []byte) (int, error) {
	for len(s.rest) == 0 {
		if err := s.more(); err != nil {
			return 0, err
		}
	}
	n := copy(p, s.rest)
	s.rest = s.rest[n:]
	return n, nil
}

// more receives one message, from a new stream where need be; io.EOF ends the blob.
func (s *download) more() error {
	err := s.client.retry(s.ctx, func(conn grpc.ClientConnInterface) (err error) {
		fresh := s.stream == nil
		if fresh {
			zstd, err := s.client.takesZstd(s.ctx, conn)
			if err != nil {
				return err
			}
			if err := s.open(conn, zstd && s.digest.Size >= zstdBytes); err != nil {
				return err
			}
		}
		data, err := s.receive()
		if err != nil && fresh && s.packed != nil && s.client.refusedZstd(conn, err) {
			if err := s.open(conn, false); err != nil {
				return err
			}
			data, err = s.receive()
		}
		if err == io.EOF {
			return errEnd
		}
		if err != nil {
			s.stream = nil
			return err
		}
		s.rest = data
		s.offset += int64(len(data))
		return nil
	})
	if errors.Is(err, errEnd) {
		return io.EOF
	}
	return err
}

// open begins a stream where the last one broke off.
func (s *download) open(conn grpc.ClientConnInterface, zstd bool) (err error) {
	s.unpackNoMore()
	of := cas.Resource{Instance: s.client.options.Instance, Digest: s.digest}
	name := of.String()
	if zstd {
		name = of.ZstdName()
	}
	stream, err := streams(conn).Read(s.ctx, &bspb.ReadRequest{ResourceName: name, ReadOffset: s.offset})
	if err != nil {
		s.stream = nil
		return err
	}
	if s.stream = stream; zstd {
		s.packed, err = unpack(stream)
	}
	return err
}

// receive returns the blob's next bytes.
func (s *download) receive() ([]byte, error) {
	if s.packed != nil {
		return s.packed.next(s.digest)
	}
	return s.parts.Read(s.stream)
}

// unpackNoMore gives back the memory of a stream in zstd.
func (s *download) unpackNoMore() {
	if s.packed != nil {
		_ = s.packed.content.Close() // it has nothing to lose
		s.packed = nil
	}
}

// errEnd marks the end of a stream inside retry.
var errEnd = errors.New("end of stream")

// sendStream uploads one blob by stream. After a broken connection it asks how
// far it came and continues there.
func (c *Client) sendStream(ctx context.Context, b cas.Blob) error {
	as := cas.Resource{Instance: c.options.Instance, Upload: rand.Text(), Digest: b.Digest}
	repeat := false
	err := c.retry(ctx, func(conn grpc.ClientConnInterface) error {
		var offset int64
		if repeat {
			a, err := streams(conn).QueryWriteStatus(ctx, &bspb.QueryWriteStatusRequest{ResourceName: as.String()})
			if status.Code(err) == codes.NotFound { // ByteStream's answer if nothing has arrived
				a, err = &bspb.QueryWriteStatusResponse{}, nil
			}
			if err != nil {
				return err
			}
			if a.Complete {
				return nil
			}
			if offset = a.CommittedSize; offset < 0 || offset > b.Digest.Size {
				return fmt.Errorf("the server claims %d bytes are committed", offset)
			}
		}
		repeat = true
		zstd, err := c.takesZstd(ctx, conn)
		if err != nil {
			return err
		}
		if zstd {
			if err := c.sendFrom(ctx, conn, as, b, offset, true); err == nil || !c.refusedZstd(conn, err) {
				return err
			}
		}
		return c.sendFrom(ctx, conn, as, b, offset, false)
	})
	if err != nil {
		return fmt.Errorf("uploading blob %s: %w", b.Digest, err)
	}
	return nil
}

func (c *Client) sendFrom(ctx context.Context, conn grpc.ClientConnInterface, as cas.Resource, b cas.Blob, offset int64, zstd bool) error {
	r, err := b.Open()
	if err != nil {
		return err
	}
	defer r.Close()
	// Verified here too: sending what is not the blob would waste the way there.
	content := cas.Verify(b.Digest, r)
	if _, err := io.CopyN(io.Discard, content, offset); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := streams(conn).Write(ctx)
	if err != nil {
		return err
	}
	if zstd {
		return sendPacked(stream, as.ZstdName(), content, offset)
	}
	chunk := make([]byte, min(writeChunkBytes, b.Digest.Size))
	for first := true; first || offset < b.Digest.Size; first = false {
		part := chunk[:min(int64(len(chunk)), b.Digest.Size-offset)]
		if _, err := io.ReadFull(content, part); err != nil {
			return err
		}
		m := &bspb.WriteRequest{WriteOffset: offset, Data: part, FinishWrite: offset+int64(len(part)) == b.Digest.Size}
		if first {
			m.ResourceName = as.String()
		}
		if err := stream.Send(m); err == io.EOF {
			break // the server has answered already: CloseAndRecv tells what
		} else if err != nil {
			return err
		}
		offset += int64(len(part))
	}
	a, err := stream.CloseAndRecv()
	if err != nil {
		return err
	}
	if a.CommittedSize != b.Digest.Size {
		return fmt.Errorf("the server committed %d of %d bytes", a.CommittedSize, b.Digest.Size)
	}
	return nil
}
