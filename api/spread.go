package api

import (
	"context"
	"errors"
	"io"
	"slices"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	bspb "google.golang.org/genproto/googleapis/bytestream"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"gavel/cas"
)

// BlobConn is like CASConn, but spreads large blob transfers over all coordinators, round-robin. The chosen
// coordinator may not know the caller's permissions yet, so a failed call is retried at the coordinator that
// CASConn uses. A ByteStream upload is not retried: it fails with UNAVAILABLE, and the caller must repeat it. Send
// a stream's first message before sharing the stream with other goroutines.
func (c *Client) BlobConn() grpc.ClientConnInterface { return spreading{c} }

type spreading struct{ *Client }

// These are the ByteStream methods that carry blobs.
const (
	readMethod  = "/google.bytestream.ByteStream/Read"
	writeMethod = "/google.bytestream.ByteStream/Write"
)

func (s spreading) Invoke(ctx context.Context, method string, in, out any, opts ...grpc.CallOption) error {
	var size int64
	switch q := in.(type) {
	case *repb.BatchUpdateBlobsRequest:
		for _, r := range q.Requests {
			size += int64(len(r.GetData()))
		}
	case *repb.BatchReadBlobsRequest:
		for _, d := range q.Digests {
			size += d.GetSizeBytes()
		}
	case *bspb.QueryWriteStatusRequest: // a resumed upload must go to the coordinator that answers this query
		s.turns.keepUploads()
	}
	if o := s.otherFor(ctx, size); o != nil {
		err := o.Invoke(ctx, method, in, out, opts...)
		if err == nil {
			err = firstFailure(out)
		}
		if err == nil {
			return nil
		}
		s.pauseAfterError(o, err)
	}
	return s.conn.Invoke(ctx, method, in, out, opts...)
}

// otherFor chooses a coordinator for a transfer of this size. It returns nil if the transfer should go to the
// client's current coordinator, which serves all other calls.
func (s spreading) otherFor(ctx context.Context, size int64) *otherCoordinator {
	if size < spreadBytes {
		return nil
	}
	return s.inTurn(ctx)
}

// pauseAfterError pauses transfers to coordinator o, unless err concerns only one blob or the caller has
// cancelled.
func (s spreading) pauseAfterError(o *otherCoordinator, err error) {
	if code := status.Code(err); code != codes.NotFound && code != codes.PermissionDenied && code != codes.Canceled {
		s.turns.pause(o.address)
	}
}

// firstFailure returns the first per-blob error in the response to a batch call, or nil.
func firstFailure(answer any) error {
	switch a := answer.(type) {
	case *repb.BatchUpdateBlobsResponse:
		if i := slices.IndexFunc(a.Responses, func(r *repb.BatchUpdateBlobsResponse_Response) bool { return r.GetStatus().GetCode() != 0 }); i >= 0 {
			return status.ErrorProto(a.Responses[i].Status)
		}
	case *repb.BatchReadBlobsResponse:
		if i := slices.IndexFunc(a.Responses, func(r *repb.BatchReadBlobsResponse_Response) bool { return r.GetStatus().GetCode() != 0 }); i >= 0 {
			return status.ErrorProto(a.Responses[i].Status)
		}
	}
	return nil
}

// keepUploads makes all uploads go to the client's current coordinator for the next restTime. It is called before an
// upload is retried or resumed. It applies to all uploads because the client cannot tell which one is the retry.
func (t *transferTurns) keepUploads() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.uploadsStay = time.Now().Add(restTime)
}

func (t *transferTurns) keepsUploads() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return time.Now().Before(t.uploadsStay)
}

func (s spreading) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	open := func(conn grpc.ClientConnInterface) (grpc.ClientStream, error) {
		return conn.NewStream(ctx, desc, method, opts...)
	}
	if method != readMethod && method != writeMethod {
		return open(s.conn)
	}
	return &transfer{from: s, ctx: ctx, open: open, upload: method == writeMethod}, nil
}

// transfer is a ByteStream stream. It is opened only when its first message is
// sent, because that message has the blob's size.
type transfer struct {
	from   spreading
	ctx    context.Context
	open   func(grpc.ClientConnInterface) (grpc.ClientStream, error)
	upload bool

	stream  grpc.ClientStream
	err     error             // the error from opening the stream
	at      *otherCoordinator // nil if the stream goes to the client's current coordinator
	request *bspb.ReadRequest // a download's request, kept until the first bytes arrive
}

// ensureOpen opens the stream if it is not open yet. `first` is the stream's first
// message, or nil.
func (t *transfer) ensureOpen(first any) error {
	if t.stream != nil || t.err != nil {
		return t.err
	}
	var of cas.Resource // the blob; an invalid resource name leaves its size 0, so the transfer is not spread
	switch q := first.(type) {
	case *bspb.ReadRequest:
		name, _ := cas.PlainName(q.ResourceName)
		of, _ = cas.ParseReadName(name)
		t.request = q
	case *bspb.WriteRequest:
		name, _ := cas.PlainName(q.ResourceName)
		if q.WriteOffset == 0 && !t.from.turns.keepsUploads() {
			of, _ = cas.ParseWriteName(name)
		}
	}
	if t.at = t.from.otherFor(t.ctx, of.Digest.Size); t.at != nil {
		if t.stream, t.err = t.open(t.at); t.err == nil {
			return nil
		}
		t.from.pauseAfterError(t.at, t.err)
	}
	return t.beginAtOwn()
}

func (t *transfer) beginAtOwn() error {
	t.at = nil
	t.stream, t.err = t.open(t.from.conn)
	return t.err
}

func (t *transfer) SendMsg(m any) error {
	if err := t.ensureOpen(m); err != nil {
		return err
	}
	return t.stream.SendMsg(m)
}

func (t *transfer) RecvMsg(m any) error {
	if err := t.ensureOpen(nil); err != nil {
		return err
	}
	err, request := t.stream.RecvMsg(m), t.request
	t.request = nil
	if t.at == nil || err == nil || errors.Is(err, io.EOF) || t.ctx.Err() != nil {
		return err
	}
	t.from.pauseAfterError(t.at, err)
	switch {
	case t.upload && status.Code(err) != codes.InvalidArgument: // InvalidArgument means wrong content, which every coordinator refuses
		t.from.turns.keepUploads()
		return status.Errorf(codes.Unavailable, "the coordinator at %s did not accept the blob, so upload the blob again: %s", t.at.address, status.Convert(err).Message())
	case request == nil: // the download has already delivered bytes, so the caller must resume it; a refused upload also ends here
		return err
	}
	if err := t.beginAtOwn(); err != nil {
		return err
	}
	if err := t.stream.SendMsg(request); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if err := t.stream.CloseSend(); err != nil {
		return err
	}
	return t.stream.RecvMsg(m)
}

func (t *transfer) CloseSend() error {
	if err := t.ensureOpen(nil); err != nil {
		return err
	}
	return t.stream.CloseSend()
}

func (t *transfer) Header() (metadata.MD, error) {
	if err := t.ensureOpen(nil); err != nil {
		return nil, err
	}
	return t.stream.Header()
}

func (t *transfer) Trailer() metadata.MD {
	if t.stream == nil {
		return nil
	}
	return t.stream.Trailer()
}

func (t *transfer) Context() context.Context { return t.ctx }
