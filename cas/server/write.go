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
)

// Write implements ByteStream. An interrupted upload can be continued for
// resumeWindow, at this server, under the same resource name.
func (s *Server) Write(stream bspb.ByteStream_WriteServer) error {
	ctx := stream.Context()
	account, err := s.caller(ctx)
	if err != nil {
		return err
	}
	from := &incoming{stream: stream}
	defer from.messages.Release()
	first, err := from.messages.Write(stream)
	if err == io.EOF {
		return invalid("the stream has no request")
	}
	if err != nil {
		return err
	}
	t, held, err := s.findUpload(ctx, account, first.ResourceName, first.WriteOffset == 0 && first.FinishWrite)
	if err != nil {
		return err
	}
	if held {
		// REAPI: the client learns at once that the rest need not be sent.
		all := t.Digest.Size
		if t.packed {
			all = -1
		}
		return stream.SendAndClose(&bspb.WriteResponse{CommittedSize: all})
	}
	from.name = first.ResourceName
	from.take(first)
	end, err := s.store(ctx, t, first.WriteOffset, from)
	if err != nil {
		return s.toStatus(ctx, err)
	}
	return stream.SendAndClose(&bspb.WriteResponse{CommittedSize: end})
}

// store writes the data of an upload stream, which starts at offset, to the store. It returns the committed size.
func (s *Server) store(ctx context.Context, t target, offset int64, from *incoming) (int64, error) {
	d := t.Digest
	if !t.packed && offset == 0 && from.end == io.EOF && from.offset == d.Size {
		// The whole blob has come, so nothing can be interrupted.
		return from.offset, t.view.Put(ctx, d, bytes.NewBuffer(from.data))
	}
	if t.packed && offset == 0 && d.Size <= wholeBytes {
		// A small blob of which all has come waits for no other upload.
		from.gather(2 * wholeBytes)
		if from.end == io.EOF {
			content, err := unpackWhole(from.data, d)
			if err != nil {
				return 0, err
			}
			return from.offset, t.view.Put(ctx, d, bytes.NewBuffer(content))
		}
	}
	if t.packed {
		release, err := s.unpacking.acquire(ctx, t.account)
		if err != nil {
			return 0, err
		}
		defer release()
	}
	release, err := s.writing.acquire(ctx, t.account)
	if err != nil {
		return 0, err
	}
	defer release()
	u, err := s.uploads.attach(t.uploadKey, t.view)
	if err != nil {
		return 0, err
	}
	switch {
	case offset < 0, t.packed && offset > d.Size:
		err = invalid("write offset %d is outside the blob's %d bytes", offset, d.Size)
	case t.packed:
		err = receivePacked(u, offset, from)
	default:
		err = receive(u, offset, from.next)
	}
	switch {
	case errors.Is(err, errPaused):
		s.uploads.park(u)
		return u.committed.Load(), nil
	case errors.Is(err, errInterrupted), status.Code(err) == codes.OutOfRange: // about the connection, not the content
		s.uploads.park(u)
	default:
		s.uploads.drop(u)
	}
	return from.offset, err
}

// receive feeds u with the blob's bytes from offset on, until next fails. It completes u if that error is io.EOF.
func receive(u *upload, offset int64, next func() ([]byte, error)) error {
	size := u.key.Digest.Size
	for {
		if committed := u.committed.Load(); offset > committed {
			return status.Errorf(codes.OutOfRange, "write offset %d is past the %d committed bytes: resume at offset %d", offset, committed, committed)
		}
		data, end := next()
		if offset+int64(len(data)) > size {
			return invalid("the upload has more than the %d bytes that its digest declares", size)
		}
		if err := u.write(data, offset); err != nil {
			return err
		}
		switch offset += int64(len(data)); {
		case end == nil:
		case end != io.EOF:
			return end
		case offset != size:
			return invalid("write finished after only %d of %d bytes", offset, size)
		default:
			return u.complete()
		}
	}
}

// QueryWriteStatus implements ByteStream. For an unknown upload it reports 0 committed bytes. ByteStream suggests
// NotFound instead, but clients then only start over, or even give up.
func (s *Server) QueryWriteStatus(ctx context.Context, q *bspb.QueryWriteStatusRequest) (*bspb.QueryWriteStatusResponse, error) {
	account, err := s.caller(ctx)
	if err != nil {
		return nil, err
	}
	t, held, err := s.findUpload(ctx, account, q.ResourceName, false)
	if err != nil {
		return nil, err
	}
	if held {
		return &bspb.QueryWriteStatusResponse{CommittedSize: t.Digest.Size, Complete: true}, nil
	}
	return &bspb.QueryWriteStatusResponse{CommittedSize: s.uploads.committed(t.uploadKey)}, nil
}

// target is the destination of an upload: its key, the caller's view of the store, and whether the data is compressed.
type target struct {
	uploadKey
	view   view
	packed bool // the data comes in zstd
}

// findUpload parses the resource name of an upload. held reports whether the account already has the blob. If all of
// the upload has arrived, held may be false in error, because a search on other machines would cost as much as the write.
func (s *Server) findUpload(ctx context.Context, account [32]byte, resource string, arrived bool) (t target, held bool, err error) {
	plain, packed := cas.PlainName(resource)
	name, err := cas.ParseWriteName(plain)
	if err != nil {
		return t, false, invalid("%v", err)
	}
	view, err := s.viewOf(account, name.Instance, name.Blake3)
	if err != nil {
		return t, false, err
	}
	if arrived {
		ctx = cas.Arrived(ctx, name.Digest)
	}
	missing, err := view.Missing(ctx, []cas.Digest{name.Digest})
	return target{uploadKey{account, name}, view, packed}, len(missing) == 0, s.toStatus(ctx, err)
}
