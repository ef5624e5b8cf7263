package frontend

import (
	"context"
	"encoding/hex"
	"path"
	"slices"
	"strings"

	"cloud.google.com/go/longrunning/autogen/longrunningpb"
	bspb "google.golang.org/genproto/googleapis/bytestream"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	"gavel/internal/reapi/pipeline"
)

// maxListBytes limits a page of operations, so that the page with its framing fits gRPC's default limit of 4 MiB.
const maxListBytes = 4<<20 - 128<<10

func (s *Server) find(ctx context.Context, name string) (*operation, error) {
	session, err := s.admit(ctx)
	if err != nil {
		return nil, err
	}
	n, err := actionOf(name)
	if err != nil {
		return nil, err
	}
	if op := s.ops.find(key{session.ID, n}); op != nil {
		return op, nil
	}
	return nil, status.Errorf(codes.NotFound, "there is no operation %q", name)
}

// GetOperation implements Operations. A poll counts as following the operation, so the action is not abandoned.
func (s *Server) GetOperation(ctx context.Context, q *longrunningpb.GetOperationRequest) (*longrunningpb.Operation, error) {
	op, err := s.find(ctx, q.Name)
	if err != nil {
		return nil, err
	}
	if op.join(true) {
		defer op.leave()
	}
	out, _, err := op.report()
	return out, err
}

// CancelOperation implements Operations. The farm cancels the build unless other clients still wait for it.
func (s *Server) CancelOperation(ctx context.Context, q *longrunningpb.CancelOperationRequest) (*emptypb.Empty, error) {
	op, err := s.find(ctx, q.Name)
	if err != nil {
		return nil, err
	}
	op.mu.Lock()
	defer op.mu.Unlock()
	if op.followers <= 1 {
		op.cancelled = true
		op.cancel(pipeline.ErrCancelled)
	}
	return &emptypb.Empty{}, nil
}

// DeleteOperation implements Operations. It only checks that the operation exists. The action continues for other clients.
func (s *Server) DeleteOperation(ctx context.Context, q *longrunningpb.DeleteOperationRequest) (*emptypb.Empty, error) {
	_, err := s.find(ctx, q.Name)
	return &emptypb.Empty{}, err
}

// WaitOperation implements Operations.
func (s *Server) WaitOperation(ctx context.Context, q *longrunningpb.WaitOperationRequest) (last *longrunningpb.Operation, err error) {
	op, err := s.find(ctx, q.Name)
	if err != nil {
		return nil, err
	}
	if !op.join(true) {
		return nil, status.Errorf(codes.NotFound, "operation %q ended, because no client watched it", q.Name)
	}
	if q.Timeout != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, q.Timeout.AsDuration())
		defer cancel()
	}
	err = op.follow(ctx, func(now *longrunningpb.Operation) error { last = now; return nil })
	if last != nil { // after a timeout, return the last state instead of an error
		err = nil
	}
	return last, err
}

// ListOperations implements Operations. It lists the session's operations, sorted by name, in pages of up to maxListBytes. If the
// request names an instance, only that instance is listed. A page token is the name of the page's first operation.
func (s *Server) ListOperations(ctx context.Context, q *longrunningpb.ListOperationsRequest) (*longrunningpb.ListOperationsResponse, error) {
	session, err := s.admit(ctx)
	if err != nil {
		return nil, err
	}
	instance := strings.TrimSuffix(strings.TrimSuffix(q.GetName()+"/", operationsSegment), "/")
	all := slices.DeleteFunc(s.ops.inSession(session.ID), func(op *operation) bool {
		return op.operation() < q.GetPageToken() || q.GetName() != "" && op.instance != instance
	})
	slices.SortFunc(all, func(a, b *operation) int { return strings.Compare(a.operation(), b.operation()) })
	out, bytes := &longrunningpb.ListOperationsResponse{}, 0
	for _, op := range all {
		one, _, err := op.report()
		if err != nil {
			return nil, err
		}
		if bytes += proto.Size(one); bytes > maxListBytes && len(out.Operations) > 0 {
			out.NextPageToken = one.Name
			break
		}
		out.Operations = append(out.Operations, one)
	}
	return out, nil
}

// ReadStdout sends a command's output until the command ends.
func (s *Server) ReadStdout(q *bspb.ReadRequest, to bspb.ByteStream_ReadServer) error {
	session, err := s.admit(to.Context())
	if err != nil {
		return err
	}
	raw, err := hex.DecodeString(path.Base(q.ResourceName))
	// A shift's log also contains the output of other actions, so only a session with Owner set may read it.
	own := func(op *operation) bool { p := op.progress(); return p.Build == [32]byte(raw) && !p.Shared }
	if err != nil || len(raw) != 32 || !session.Owner && !slices.ContainsFunc(s.ops.inSession(session.ID), own) {
		return status.Errorf(codes.NotFound, "there is no stream %.100q", q.ResourceName)
	}
	if q.ReadOffset < 0 {
		return status.Errorf(codes.OutOfRange, "offset %d is negative", q.ReadOffset)
	}
	skip := q.ReadOffset
	return session.Pipeline.ReadLog(to.Context(), [32]byte(raw), func(text []byte, anew bool) error {
		if anew {
			text = append([]byte("\ngavel: the command was restarted on another worker\n"), text...)
		}
		cut := min(skip, int64(len(text)))
		skip -= cut
		if int64(len(text)) == cut {
			return nil
		}
		return to.Send(&bspb.ReadResponse{Data: text[cut:]})
	})
}
