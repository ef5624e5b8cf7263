package bazelcall

import (
	"context"

	bespb "google.golang.org/genproto/googleapis/devtools/build/v1"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/anypb"

	"gavel/internal/bazel/buildevents"
)

// damaged stands for a line that cannot be read. It is no whole message, so the proxy marks the page as incomplete. The
// proxy also withholds the console lines that follow, which may continue a secret.
var damaged = []byte{0xff}

// stream is the call of the Build Event Service for one invocation.
type stream struct {
	call     bespb.PublishBuildEvent_PublishBuildToolEventStreamClient // nil if the proxy cannot be reached
	id       *bespb.StreamId
	sequence int64
	ended    chan struct{} // closed when the proxy has ended the call
}

func openStream(ctx context.Context, conn grpc.ClientConnInterface, invocation string) *stream {
	call, err := bespb.NewPublishBuildEventClient(conn).PublishBuildToolEventStream(ctx)
	if err != nil {
		return new(stream)
	}
	s := &stream{call: call, id: &bespb.StreamId{InvocationId: invocation, Component: bespb.StreamId_TOOL}, ended: make(chan struct{})}
	go func() { // the proxy stops reading if nobody takes its acknowledgements
		defer close(s.ended)
		for {
			if _, err := call.Recv(); err != nil {
				return
			}
		}
	}()
	return s
}

// send sends one of Bazel's events.
func (s *stream) send(event []byte) {
	if s.call == nil {
		return
	}
	s.sequence++
	own := &bespb.BuildEvent{Event: &bespb.BuildEvent_BazelEvent{BazelEvent: &anypb.Any{TypeUrl: buildevents.BazelType, Value: event}}}
	ordered := &bespb.OrderedBuildEvent{StreamId: s.id, SequenceNumber: s.sequence, Event: own}
	_ = s.call.Send(&bespb.PublishBuildToolEventStreamRequest{OrderedBuildEvent: ordered}) // it fails only if the call has ended
}

// close waits until the proxy has passed all events on to the farm.
func (s *stream) close() {
	if s.call != nil {
		_ = s.call.CloseSend() // it never fails
		<-s.ended
	}
}
