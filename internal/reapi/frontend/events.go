package frontend

import (
	"context"
	"sync"

	bespb "google.golang.org/genproto/googleapis/devtools/build/v1"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/emptypb"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/retry"
	"gavel/internal/reapi/buildevents"
)

// bazelEventType names Bazel's own events in a stream.
const bazelEventType = "type.googleapis.com/build_event_stream.BuildEvent"

// events is the Build Event Service, for Bazel's --bes_backend. Bazel's events hold the user's environment, which
// must not reach the farm, so only what package buildevents reads of them goes on.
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
		return buildevents.Running
	case end == nil:
		return ""
	case end.GetInvocationStatus().GetResult() == bespb.BuildStatus_COMMAND_SUCCEEDED:
		return buildevents.Succeeded
	case end.GetInvocationStatus().GetResult() == bespb.BuildStatus_COMMAND_FAILED:
		return buildevents.Failed
	}
	return buildevents.Ended
}

// PublishBuildToolEventStream implements bespb.PublishBuildEventServer. It sends all notes before it returns, so
// the invocation's page is complete when Bazel ends.
func (e events) PublishBuildToolEventStream(stream bespb.PublishBuildEvent_PublishBuildToolEventStreamServer) error {
	session, err := e.admit(stream.Context())
	var reader *buildevents.Reader
	var beating sync.WaitGroup
	connected, disconnect := context.WithCancel(stream.Context())
	err = pass(stream, err, func(q *bespb.PublishBuildToolEventStreamRequest) error {
		event := q.GetOrderedBuildEvent()
		if own := event.GetEvent().GetBazelEvent(); own.GetTypeUrl() == bazelEventType && session.Notes != nil {
			if reader == nil {
				id := event.GetStreamId().GetInvocationId()
				reader = buildevents.NewReader(id, session.Notes.Console, session.Notes.add)
				beating.Go(func() {
					for retry.Pause(connected, buildevents.Heartbeat) {
						session.Notes.add(&gavelv1.InvocationNote{Kind: gavelv1.InvocationNote_KIND_STATE, Invocation: id, Detail: buildevents.Running})
					}
				})
			}
			reader.Read(event.SequenceNumber, own.Value)
		}
		return stream.Send(&bespb.PublishBuildToolEventStreamResponse{StreamId: event.GetStreamId(), SequenceNumber: event.GetSequenceNumber()})
	})
	disconnect()
	beating.Wait()
	if reader != nil {
		reader.Close()
		session.Notes.Flush()
	}
	return err
}
