package revokedstreams

import (
	"context"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"gavel/internal/base/retry"
)

// idleCheckEvery is how long a stream without messages can outlast its caller's access. A check at each change of the
// farm state would wake every stream for every Raft entry.
const idleCheckEvery = time.Second

// Streams is the gRPC interceptor that ends a stream when one of its conditions fails.
func Streams(server any, inner grpc.ServerStream, _ *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	s := &stream{ServerStream: inner, ctx: Track(inner.Context())}
	watching := time.AfterFunc(idleCheckEvery, s.watch) // most streams end sooner, and need no goroutine
	defer watching.Stop()
	return next(server, s)
}

type stream struct {
	grpc.ServerStream
	ctx context.Context
}

// Context implements grpc.ServerStream.
func (s *stream) Context() context.Context { return s.ctx }

// SendMsg implements grpc.ServerStream.
func (s *stream) SendMsg(m any) error {
	if err := s.endIfRefused(); err != nil {
		return err
	}
	return s.ServerStream.SendMsg(m)
}

// RecvMsg implements grpc.ServerStream.
func (s *stream) RecvMsg(m any) error {
	if err := s.ServerStream.RecvMsg(m); err != nil {
		return err
	}
	return s.endIfRefused()
}

// watch checks the conditions until the stream has ended.
func (s *stream) watch() {
	for s.endIfRefused() == nil {
		if !retry.Pause(s.ctx, idleCheckEvery) {
			return
		}
	}
}

// statusWriter is gRPC's transport stream. Writing a status cancels the stream's context, and also wakes a handler that
// waits in SendMsg or RecvMsg, which no derived context can do. gRPC does not promise this method, so the tests of
// silent streams fail if an update removes it.
type statusWriter interface{ WriteStatus(*status.Status) error }

func (s *stream) endIfRefused() error {
	refusal := Check(s.ctx)
	if refusal == nil {
		return nil
	}
	if transport, ok := grpc.ServerTransportStreamFromContext(s.ctx).(statusWriter); ok {
		_ = transport.WriteStatus(status.Convert(refusal)) // it fails only if the caller has gone
	}
	return refusal
}
