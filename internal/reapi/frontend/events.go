package frontend

import (
	"context"
	"errors"
	"io"

	bespb "google.golang.org/genproto/googleapis/devtools/build/v1"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/emptypb"

	gavelv1 "gavel/api/gavel/v1"
)

// events is the Build Event Service, for Bazel's --bes_backend. It notes when an invocation begins and how
// it ends. It acknowledges Bazel's own events without reading them: they hold the user's environment,
// which must not reach the farm.
type events struct {
	admit func(context.Context) (*Session, error)
}

// RegisterEvents adds the Build Event Service to a gRPC server. admit returns a session with the notes of a call.
func RegisterEvents(to *grpc.Server, admit func(context.Context) (*Session, error)) {
	bespb.RegisterPublishBuildEventServer(to, events{admit})
}

// PublishLifecycleEvent implements bespb.PublishBuildEventServer.
func (e events) PublishLifecycleEvent(ctx context.Context, q *bespb.PublishLifecycleEventRequest) (*emptypb.Empty, error) {
	session, err := e.admit(ctx)
	if err != nil {
		return nil, err
	}
	if state := stateAfter(q.GetBuildEvent().GetEvent()); state != "" {
		session.Notes.add(&gavelv1.InvocationNote{Kind: gavelv1.InvocationNote_KIND_STATE, Invocation: q.BuildEvent.GetStreamId().GetInvocationId(), Detail: state})
	}
	return &emptypb.Empty{}, nil
}

// stateAfter returns the state of an invocation after an event, or "" if the event does not change it.
func stateAfter(e *bespb.BuildEvent) string {
	switch end := e.GetInvocationAttemptFinished(); {
	case e.GetInvocationAttemptStarted() != nil:
		return "running"
	case end == nil:
		return ""
	case end.GetInvocationStatus().GetResult() == bespb.BuildStatus_COMMAND_SUCCEEDED:
		return "succeeded"
	case end.GetInvocationStatus().GetResult() == bespb.BuildStatus_COMMAND_FAILED:
		return "failed"
	}
	return "ended"
}

// PublishBuildToolEventStream implements bespb.PublishBuildEventServer.
func (e events) PublishBuildToolEventStream(stream bespb.PublishBuildEvent_PublishBuildToolEventStreamServer) error {
	_, err := e.admit(stream.Context())
	for err == nil {
		var q *bespb.PublishBuildToolEventStreamRequest
		if q, err = stream.Recv(); err == nil {
			event := q.GetOrderedBuildEvent()
			err = stream.Send(&bespb.PublishBuildToolEventStreamResponse{StreamId: event.GetStreamId(), SequenceNumber: event.GetSequenceNumber()})
		}
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}
