package server

import (
	"bytes"
	"context"
	"errors"
	"io"

	bspb "google.golang.org/genproto/googleapis/bytestream"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/cas"
	"gavel/cas/flow"
)

// Write implements ByteStream. An interrupted upload can be continued for
// resumeWindow, at this server, under the same resource name.
func (s *Server) Write(stream bspb.ByteStream_WriteServer) error {
	ctx := stream.Context()
	account, err := s.caller(ctx)
	if err != nil {
		return err
	}
	var messages flow.Receiver
	defer messages.Release()
	first, err := messages.Write(stream)
	if err == io.EOF {
		return invalid("the stream has no request")
	}
	if err != nil {
		return err
	}
	plain, packed := cas.PlainName(first.ResourceName)
	name, err := cas.ParseWriteName(plain)
	if err != nil {
		return invalid("%v", err)
	}
	view, err := s.viewOf(account, name.Instance, name.Blake3)
	if err != nil {
		return err
	}
	held, err := has(ctx, view, name.Digest)
	if err != nil {
		return s.fail(ctx, err)
	}
	if held {
		// REAPI: the client learns at once that the rest need not be sent.
		all := name.Digest.Size
		if packed {
			all = -1
		}
		return stream.SendAndClose(&bspb.WriteResponse{CommittedSize: all})
	}
	if !packed && first.FinishWrite && first.WriteOffset == 0 && int64(len(first.Data)) == name.Digest.Size {
		// The whole blob has come, so nothing can be interrupted.
		if err := view.Put(ctx, name.Digest, bytes.NewBuffer(first.Data)); err != nil {
			return s.fail(ctx, err)
		}
		return stream.SendAndClose(&bspb.WriteResponse{CommittedSize: name.Digest.Size})
	}
	var from *packedUpload
	if packed {
		first.Data = bytes.Clone(first.Data) // a decoder may read ahead
		from = &packedUpload{stream: stream, name: first.ResourceName, offset: first.WriteOffset}
		from.take(first)
		if first.WriteOffset == 0 && name.Digest.Size <= wholeBytes {
			if from.gather(2 * wholeBytes); from.finished {
				return s.putWhole(view, name.Digest, from)
			}
		}
		release, err := s.unpacking.take(ctx, account)
		if err != nil {
			return s.fail(ctx, err)
		}
		defer release()
	}
	release, err := s.writing.take(ctx, account)
	if err != nil {
		return s.fail(ctx, err)
	}
	defer release()
	u, err := s.uploads.attach(uploadKey{account, name}, view)
	if err != nil {
		return s.fail(ctx, err)
	}
	var complete bool
	var end int64
	if packed {
		complete, end, err = receivePacked(u, first.WriteOffset, from)
	} else {
		complete, err = receive(u, first, func() (*bspb.WriteRequest, error) { return messages.Write(stream) })
	}
	if err == nil && complete {
		err = u.complete()
	}
	if err != nil || complete {
		if interrupted(err) {
			s.uploads.park(u)
		} else {
			s.uploads.drop(u)
		}
		if err != nil {
			return s.fail(ctx, err)
		}
	} else {
		s.uploads.park(u)
	}
	if !packed {
		end = u.committed.Load()
	}
	return stream.SendAndClose(&bspb.WriteResponse{CommittedSize: end})
}

// putWhole stores a small blob of which all has come in zstd. It waits for no other upload.
func (s *Server) putWhole(to view, d cas.Digest, from *packedUpload) error {
	ctx := from.stream.Context()
	content, err := unpackWhole(from.data, d)
	if err == nil {
		err = to.Put(ctx, d, bytes.NewBuffer(content))
	}
	if err != nil {
		return s.fail(ctx, err)
	}
	return from.stream.SendAndClose(&bspb.WriteResponse{CommittedSize: from.offset})
}

// interrupted says whether err is about the connection, not the content.
func interrupted(err error) bool {
	c := status.Code(err)
	return errors.Is(err, errInterrupted) || c == codes.OutOfRange
}

// errInterrupted is wrapped around what Recv reports.
var errInterrupted = errors.New("upload interrupted")

// receive feeds the stream into u until the client finishes the write (complete)
// or closes the stream before that.
func receive(u *upload, m *bspb.WriteRequest, next func() (*bspb.WriteRequest, error)) (complete bool, err error) {
	name, offset := m.ResourceName, m.WriteOffset
	for {
		switch committed := u.committed.Load(); {
		case m.ResourceName != "" && m.ResourceName != name:
			return false, invalid("resource name changes within a stream")
		case m.WriteOffset != offset || offset < 0:
			return false, invalid("write offset %d where %d follows", m.WriteOffset, offset)
		case offset > committed:
			return false, status.Errorf(codes.OutOfRange, "write offset %d, but only %d bytes are committed: continue there", offset, committed)
		case offset+int64(len(m.Data)) > u.key.Digest.Size:
			return false, invalid("more than the %d bytes of the digest", u.key.Digest.Size)
		}
		if err := u.write(m.Data, offset); err != nil {
			return false, err
		}
		offset += int64(len(m.Data))
		if m.FinishWrite {
			if offset != u.key.Digest.Size {
				return false, invalid("write finished after %d of %d bytes", offset, u.key.Digest.Size)
			}
			return true, nil
		}
		if m, err = next(); err == io.EOF {
			return false, nil
		} else if err != nil {
			return false, errors.Join(errInterrupted, err)
		}
	}
}

// QueryWriteStatus implements ByteStream. An upload this server knows nothing of
// has 0 bytes committed: that is true of it, and all that clients do with the
// NotFound that ByteStream suggests is to start over or, worse, to give up.
func (s *Server) QueryWriteStatus(ctx context.Context, q *bspb.QueryWriteStatusRequest) (*bspb.QueryWriteStatusResponse, error) {
	account, err := s.caller(ctx)
	if err != nil {
		return nil, err
	}
	plain, _ := cas.PlainName(q.ResourceName)
	name, err := cas.ParseWriteName(plain)
	if err != nil {
		return nil, invalid("%v", err)
	}
	view, err := s.viewOf(account, name.Instance, name.Blake3)
	if err != nil {
		return nil, err
	}
	held, err := has(ctx, view, name.Digest)
	if err != nil {
		return nil, s.fail(ctx, err)
	}
	if held {
		return &bspb.QueryWriteStatusResponse{CommittedSize: name.Digest.Size, Complete: true}, nil
	}
	return &bspb.QueryWriteStatusResponse{CommittedSize: s.uploads.committed(uploadKey{account, name})}, nil
}

func has(ctx context.Context, view cas.Store, d cas.Digest) (bool, error) {
	missing, err := view.Missing(ctx, []cas.Digest{d})
	return err == nil && len(missing) == 0, err
}
