package frontend

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	bespb "google.golang.org/genproto/googleapis/devtools/build/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/anypb"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/bazel/buildevents"
)

func eventRequest(sequence int64, event string) *bespb.PublishBuildToolEventStreamRequest {
	return &bespb.PublishBuildToolEventStreamRequest{OrderedBuildEvent: &bespb.OrderedBuildEvent{
		StreamId: &bespb.StreamId{InvocationId: "run"}, SequenceNumber: sequence,
		Event: &bespb.BuildEvent{Event: &bespb.BuildEvent_BazelEvent{BazelEvent: &anypb.Any{TypeUrl: buildevents.BazelType, Value: []byte(event)}}},
	}}
}

const succeededEvent = "\x72\x02\x1a\x00"

func TestEveryEventIsAcknowledged(t *testing.T) {
	// The target //:a was built, and has very many files.
	large := protowire.AppendBytes([]byte("\x0a\x08\x2a\x06\x0a\x04//:a\x42"), protowire.AppendBytes([]byte("\x08\x01\x22"), make([]byte, api.MaxListMessageBytes)))
	garbled := new(bespb.PublishBuildToolEventStreamRequest)
	garbled.ProtoReflect().SetUnknown([]byte("\xff\xff"))
	for name, c := range map[string]struct {
		first   *bespb.PublishBuildToolEventStreamRequest
		options []grpc.CallOption
		want    []string
	}{
		"large":        {eventRequest(1, string(large)), nil, []string{"built", buildevents.Incomplete}},
		"large gzip":   {eventRequest(1, string(large)), []grpc.CallOption{grpc.UseCompressor("gzip")}, []string{"built", buildevents.Incomplete}},
		"small gzip":   {eventRequest(1, ""), []grpc.CallOption{grpc.UseCompressor("gzip")}, nil},
		"no event":     {eventRequest(1, "\xff"), nil, []string{buildevents.Incomplete}},
		"not readable": {garbled, nil, []string{buildevents.Incomplete}},
	} {
		onFarm(t, func(r *rig) {
			client := bespb.NewPublishBuildEventClient(r.conn)
			stream, err := client.PublishBuildToolEventStream(r.Context(), c.options...)
			check(r.T, err)
			check(r.T, errors.Join(stream.Send(c.first), stream.Send(eventRequest(2, succeededEvent)), stream.CloseSend()))
			if acks, err := all(stream, nil); err != nil || len(acks) != 2 || acks[0].SequenceNumber != 1 || acks[1].SequenceNumber != 2 {
				r.Errorf("%s: %v, %v", name, acks, err)
			}
			var got []string
			for _, n := range r.notes {
				got = append(got, n.Detail)
			}
			want := append(c.want, buildevents.Running, buildevents.Succeeded)
			if !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
				r.Errorf("%s: noted %q, want %q", name, got, want)
			}
			lifecycle := new(bespb.PublishLifecycleEventRequest)
			lifecycle.ProtoReflect().SetUnknown([]byte("\xff\xff"))
			check(r.T, errorOf(client.PublishLifecycleEvent(r.Context(), lifecycle)))
			wantCode(r.T, "a stranger's stream", errorOf(all(client.PublishBuildToolEventStream(as(r.Context(), "stranger")))), codes.Unauthenticated)
		})
	}
}

func TestBazelDoesNotWaitForAStoreThatHangs(t *testing.T) {
	onFarm(t, func(r *rig) {
		r.session.Notes = NewNotes(func(context.Context, *gavelv1.InvocationNotes) error { <-r.Context().Done(); return nil })
		stream, err := bespb.NewPublishBuildEventClient(r.conn).PublishBuildToolEventStream(r.Context())
		check(r.T, err)
		r.session.Notes.waiting = []*gavelv1.InvocationNote{{}} // no timer starts then; it would wait for a mutex, and stop fake time
		check(r.T, errors.Join(stream.Send(eventRequest(1, succeededEvent)), stream.CloseSend()))
		check(r.T, errorOf(all(stream, nil)))
	})
}

func TestLostNotesAreReportedLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got []*gavelv1.InvocationNote
		fails := errors.New("full")
		n := NewNotes(func(_ context.Context, some *gavelv1.InvocationNotes) error { got = some.Notes; return fails })
		n.add(&gavelv1.InvocationNote{Invocation: "run"})
		n.Flush()
		fails = nil
		n.Flush()
		if len(got) != 1 || got[0].Invocation != "run" || got[0].Detail != buildevents.Incomplete {
			t.Errorf("the farm got %v", got)
		}
	})
}

func TestLimitsCountInflatedBytes(t *testing.T) {
	onFarm(t, func(r *rig) {
		for range inflatingAtOnce { // each call gives its turn back
			wait := func(size int) error {
				q := &repb.WaitExecutionRequest{Name: strings.Repeat("x", size)}
				return errorOf(all(repb.NewExecutionClient(r.conn).WaitExecution(r.Context(), q, grpc.UseCompressor("gzip"))))
			}
			wantCode(r.T, "a small call", wait(1), codes.NotFound)
			wantCode(r.T, "a large call", wait(api.MaxMessageBytes), codes.ResourceExhausted)
		}
		q := &repb.FindMissingBlobsRequest{InstanceName: strings.Repeat("x", api.MaxListMessageBytes)}
		_, err := repb.NewContentAddressableStorageClient(r.conn).FindMissingBlobs(r.Context(), q, grpc.UseCompressor("gzip"))
		wantCode(r.T, "a list in gzip", err, codes.ResourceExhausted)
	})
}
