package frontend

import (
	"cmp"
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"
	bespb "google.golang.org/genproto/googleapis/devtools/build/v1"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/retry"
	"gavel/internal/bazel/buildevents"
)

// events is the Build Event Service, for Bazel's --bes_backend. It forwards only the fields that package buildevents extracts, because
// Bazel's events hold the user's environment, which must not reach the farm. It acknowledges every event from an authorised caller,
// because Bazel fails if an event is refused.
type events struct {
	admit func(context.Context) (*Session, error)
	large *semaphore.Weighted // has largeEventsAtOnce slots
}

// RegisterEvents adds the Build Event Service to a gRPC server. The callback admit authorises a call and returns the caller's session.
// The service uses only the session's Notes.
func RegisterEvents(to *grpc.Server, admit func(context.Context) (*Session, error)) {
	bespb.RegisterPublishBuildEventServer(to, events{admit, semaphore.NewWeighted(largeEventsAtOnce)})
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
	case end.GetInvocationStatus().GetResult() == bespb.BuildStatus_CANCELLED:
		return buildevents.Cancelled
	}
	return buildevents.Ended
}

// PublishBuildToolEventStream implements bespb.PublishBuildEventServer. Before it returns, it waits up to notesTimeout for
// the queued notes to reach the farm, so that the invocation's web page is complete when Bazel exits.
func (e events) PublishBuildToolEventStream(stream bespb.PublishBuildEvent_PublishBuildToolEventStreamServer) error {
	session, err := e.admit(stream.Context())
	if err != nil {
		return err
	}
	raw, ok := grpc.ServerTransportStreamFromContext(stream.Context()).(rawStream)
	if !ok {
		return errors.New("this version of gRPC does not expose the raw stream, which gavel needs to read build events")
	}
	var reader *buildevents.Reader
	var beating sync.WaitGroup
	connected, disconnect := context.WithCancel(stream.Context())
	var id *bespb.StreamId
	var sequence int64
	var lost bool
	take := func(request []byte, whole bool) {
		event := buildevents.Open(request)
		if named := new(bespb.StreamId); event.StreamID != nil && len(event.StreamID) < smallEventBytes && proto.Unmarshal(event.StreamID, named) == nil {
			id = named
		}
		sequence = cmp.Or(event.Sequence, sequence+1) // Bazel counts from 1
		lost = lost || !whole || event.Damaged
		invocation := id.GetInvocationId()
		if reader == nil && event.Event != nil && session.Notes != nil {
			reader = buildevents.NewReader(invocation, session.Notes.consoleKey(connected), session.Notes.add)
			beating.Go(func() {
				for retry.Pause(connected, buildevents.Heartbeat) {
					session.Notes.add(&gavelv1.InvocationNote{Kind: gavelv1.InvocationNote_KIND_STATE, Invocation: invocation, Detail: buildevents.Running})
				}
			})
		}
		if reader != nil && event.Damaged {
			reader.ReadCut(event.Event)
		} else if reader != nil {
			reader.Read(sequence, event.Event)
		}
	}
	for err == nil {
		if err = nextEvent(raw, e.large, take); err == nil {
			err = stream.Send(&bespb.PublishBuildToolEventStreamResponse{StreamId: id, SequenceNumber: sequence})
		}
	}
	disconnect()
	beating.Wait()
	if lost {
		session.Notes.add(incomplete(id.GetInvocationId()))
	}
	if reader != nil {
		reader.Close()
		sent := make(chan struct{})
		go func() { session.Notes.Flush(); close(sent) }()
		select {
		case <-sent:
		case <-time.After(notesTimeout): // do not block Bazel if the farm's disk hangs
		}
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}
