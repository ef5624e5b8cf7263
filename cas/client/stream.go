package client

import (
	"bufio"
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
	"gavel/cas/compression"
	"gavel/cas/grpctuning"
)

// deliver verifies a blob and hands it to sink.
func deliver(p cas.Content, sink func(cas.Digest, io.Reader) error) error {
	if got := cas.Of(p.Data); got != p.Digest {
		return cas.Mismatch(p.Digest, "the server sent "+got.String())
	}
	return sink(p.Digest, bytes.NewReader(p.Data))
}

// download reads a blob from a ByteStream. If the stream breaks, it continues on a new stream.
type download struct {
	client  *Client
	ctx     context.Context // of the whole read: a reader's calls carry none
	cancel  context.CancelFunc
	digest  cas.Digest
	from    *messageReader // nil if no stream is open
	decoder io.ReadCloser  // of from, if that is in zstd
	offset  int64          // bytes read, of the blob's own
}

// openStream opens a reader that verifies the blob d. It waits for the first bytes, so that a missing blob is reported
// here and not by Read.
func (c *Client) openStream(ctx context.Context, d cas.Digest) (io.ReadCloser, error) {
	ctx, cancel := context.WithCancel(ctx)
	s := &download{client: c, ctx: ctx, cancel: cancel, digest: d}
	content := bufio.NewReader(s)
	_, err := content.Peek(1)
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
	}{cas.Verify(d, content), s}, nil
}

func (s *download) Close() error {
	s.cancel()
	s.closeDecoder()
	return nil
}

// Read implements io.Reader. It opens a new stream where need be.
func (s *download) Read(p []byte) (n int, err error) {
	err = s.client.retry(s.ctx, func(conn grpc.ClientConnInterface) (err error) {
		if s.from != nil {
			n, err = s.receive(p)
		} else {
			n, err = s.resume(conn, p)
		}
		if err != nil && err != io.EOF {
			s.from = nil
		}
		return err
	})
	s.offset += int64(n)
	return n, err
}

// resume reads from a new stream, in zstd if the server sends that.
func (s *download) resume(conn grpc.ClientConnInterface, p []byte) (_ int, err error) {
	zstd := s.digest.Size >= zstdBytes
	if zstd { // a small blob does not wait for the question
		if zstd, err = s.client.supportsZstd(s.ctx, conn); err != nil {
			return 0, err
		}
	}
	if err := s.open(conn, zstd); err != nil {
		return 0, err
	}
	if n, err := s.receive(p); !zstd || !s.client.refusedZstd(conn, err) {
		return n, err
	}
	if err := s.open(conn, false); err != nil {
		return 0, err
	}
	return s.receive(p)
}

// open begins a stream where the last one broke off.
func (s *download) open(conn grpc.ClientConnInterface, zstd bool) error {
	s.closeDecoder()
	of := cas.Resource{Instance: s.client.options.Instance, Digest: s.digest}
	name := of.String()
	if zstd {
		name = of.ZstdName()
	}
	stream, err := bspb.NewByteStreamClient(conn).Read(s.ctx, &bspb.ReadRequest{ResourceName: name, ReadOffset: s.offset})
	if err != nil {
		return err
	}
	s.from = &messageReader{stream: stream}
	if zstd {
		if s.decoder, err = compression.Unpack(s.from); err != nil {
			return fmt.Errorf("unpacking a blob: %w", err)
		}
	}
	return nil
}

// receive reads uncompressed bytes of the blob from the current stream. If there are none, it returns io.EOF at the end
// of the stream, or else the stream's error.
func (s *download) receive(p []byte) (int, error) {
	if s.decoder == nil {
		return s.from.Read(p)
	}
	n, err := io.ReadAtLeast(s.decoder, p, 1) // an error behind some bytes comes again
	switch {
	case err == nil:
		return n, nil
	case s.from.err != nil && s.from.err != io.EOF:
		return 0, s.from.err
	case err == io.EOF:
		return 0, io.EOF
	}
	return 0, cas.Mismatch(s.digest, "its compressed form is damaged: "+err.Error())
}

// closeDecoder frees the zstd decoder.
func (s *download) closeDecoder() {
	if s.decoder != nil {
		_ = s.decoder.Close() // it has nothing to lose
		s.decoder = nil
	}
}

// messageReader reads the data in the messages of one download stream, without decompressing it.
type messageReader struct {
	stream bspb.ByteStream_ReadClient
	parts  grpctuning.Receiver
	data   []byte // received and not yet read
	err    error  // of the stream, as it was
}

// Read implements io.Reader. An empty message is no progress, so it is skipped.
func (m *messageReader) Read(p []byte) (int, error) {
	for len(m.data) == 0 {
		if m.data, m.err = m.parts.Read(m.stream); m.err != nil {
			return 0, m.err
		}
	}
	n := copy(p, m.data)
	m.data = m.data[n:]
	return n, nil
}

// sendStream uploads one blob through ByteStream. After a broken connection it asks the server how many bytes arrived,
// and resumes at that offset.
func (c *Client) sendStream(ctx context.Context, b cas.Blob) error {
	as := cas.Resource{Instance: c.options.Instance, Upload: rand.Text(), Digest: b.Digest}
	repeat := false
	err := c.retry(ctx, func(conn grpc.ClientConnInterface) error {
		var offset int64
		if repeat {
			a, err := bspb.NewByteStreamClient(conn).QueryWriteStatus(ctx, &bspb.QueryWriteStatusRequest{ResourceName: as.String()})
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
				return fmt.Errorf("the server claims %d bytes are committed, but the blob has %d bytes", offset, b.Digest.Size)
			}
		}
		repeat = true
		zstd, err := c.supportsZstd(ctx, conn)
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

// sendFrom sends what is left of a blob from offset on.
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
	stream, err := bspb.NewByteStreamClient(conn).Write(ctx)
	if err != nil {
		return err
	}
	name, chunk := as.String(), make([]byte, writeChunkBytes)
	if zstd {
		name, content = as.ZstdName(), compression.Pack(content)
	}
	for last := false; !last; name = "" {
		var n int
		if zstd {
			n, err = content.Read(chunk)
			last = err == io.EOF
		} else {
			n, err = io.ReadFull(content, chunk[:min(writeChunkBytes, b.Digest.Size-offset)])
			last = offset+int64(n) == b.Digest.Size
		}
		if err != nil && !last {
			return err
		}
		err = stream.Send(&bspb.WriteRequest{ResourceName: name, WriteOffset: offset, Data: chunk[:n], FinishWrite: last})
		if errors.Is(err, io.EOF) {
			break // the server has answered already: CloseAndRecv tells what
		} else if err != nil {
			return err
		}
		offset += int64(n)
	}
	a, err := stream.CloseAndRecv()
	if err != nil || zstd { // in zstd, an answer without error means that all is stored
		return err
	}
	if a.CommittedSize != b.Digest.Size {
		return fmt.Errorf("the server committed %d bytes, but the blob has %d", a.CommittedSize, b.Digest.Size)
	}
	return nil
}
