package frontend

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	bespb "google.golang.org/genproto/googleapis/devtools/build/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/anypb"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/assurance"
	"gavel/internal/bazel/buildevents"
	"gavel/internal/testkit/fakefarm"
	"gavel/raftfsm/build"
)

// noted checks the notes that the farm has got since the last call.
func (r *rig) noted(want ...string) {
	r.Helper()
	time.Sleep(time.Minute)
	r.mu.Lock()
	defer r.mu.Unlock()
	var got []string
	for _, n := range r.notes {
		if n.Kind == gavelv1.InvocationNote_KIND_VERIFIED {
			continue // see TestTimesAreNoted
		}
		got = append(got, strings.Join(strings.Fields(fmt.Sprint(n.Invocation, " ", n.Kind, " ", n.Target, " ", n.Output, " ", len(n.Build), " ", n.Detail)), " "))
	}
	r.notes = nil
	if !slices.EqualFunc(got, want, strings.HasPrefix) {
		r.Errorf("the notes are %q, want %q", got, want)
	}
}

func TestWhatIsNotedOfActions(t *testing.T) {
	onFarm(t, func(r *rig) {
		ctx := within(r.Context(), "//t")
		r.run(ctx, job{Name: "a"})
		r.run(ctx, job{Name: "a"})
		r.run(ctx, job{Name: "b", Exit: 3})
		r.run(r.Context(), job{Name: "of no invocation"})
		r.noted("run KIND_BUILT //t out/a 32", "run KIND_CACHED //t out/a 32", "run KIND_FAILED //t out/b 32 exit status 3")

		r.run(ctx, job{Name: "c", Flaky: assurance.NotReproducible})
		r.noted("run KIND_DIFFERS //t out/c 32 non-deterministic", "run KIND_BUILT")

		r.farm.Set(func(s *fakefarm.Settings) { s.Early = true })
		r.run(ctx, job{Name: "asks the farm again"})
		r.run(ctx, job{Name: "d", Forged: 1})
		r.noted("run KIND_BUILT", "run KIND_BUILT", "run KIND_DIFFERS //t out/d 32 the early answer was not confirmed", "run KIND_CAUGHT //t out/d 32 worker outvoted")

		r.farm.Set(func(s *fakefarm.Settings) { s.Ends = build.NoBids })
		r.run(ctx, job{Name: "e"})
		r.noted("run KIND_FAILED //t 32 build ")
	})
}

// A result that did not reproduce once came from the cache without any mark.
func TestResultFromTheCacheStaysNotReproducible(t *testing.T) {
	onFarm(t, func(r *rig) {
		ctx, flaky := within(r.Context(), "//t"), job{Name: "a", Flaky: assurance.NotReproducible}
		for _, cached := range []bool{false, true} {
			if got := r.run(ctx, flaky); got.CachedResult != cached || !strings.HasPrefix(got.Message, notReproducible) {
				t.Errorf("from the cache %v, want %v; the message is %q", got.CachedResult, cached, got.Message)
			}
			if got := r.run(r.Context(), job{Name: "b"}); strings.Contains(got.Message, notReproducible) {
				t.Errorf("a reproducible result has the message %q", got.Message)
			}
		}
		r.noted("run KIND_DIFFERS", "run KIND_BUILT", "run KIND_DIFFERS //t out/a 32 from the cache", "run KIND_CACHED")
	})
}

func TestTimesAreNoted(t *testing.T) {
	for _, early := range []bool{false, true} {
		onFarm(t, func(r *rig) {
			r.farm.Set(func(s *fakefarm.Settings) { s.Early = early })
			time.Sleep(time.Minute)
			r.run(r.Context(), job{Name: "asks the farm again"})
			for _, j := range []job{{Name: "a", Takes: 3 * time.Second}, {Name: "other"}, {Name: "b", Input: fakefarm.Right("a")}} {
				r.run(within(r.Context(), j.Name), j)
			}
			time.Sleep(time.Minute)
			r.mu.Lock()
			defer r.mu.Unlock()
			of, confirmed := map[string]*gavelv1.InvocationNote{}, 0
			for _, n := range r.notes {
				of[n.Target] = n
				if n.Times.GetConfirmations() > 0 {
					confirmed++
				}
			}
			a, b := of["a"], of["b"]
			if b.Times.After != a.Times.Step || of["other"].Times.After != 0 || b.AskedWallMillis < a.AskedWallMillis+a.AnswerMillis {
				r.Errorf("b must follow a, and other nothing: %v", r.notes)
			}
			if a.RunMillis/1000 != 3 || a.Times.Early != early || (a.Times.VerifyMillis == 0) != early || confirmed != 3 {
				r.Errorf("with early answers %t the notes are %v", early, r.notes)
			}
		})
	}
}

func TestBuildEvents(t *testing.T) {
	onFarm(t, func(r *rig) {
		client, id := bespb.NewPublishBuildEventClient(r.conn), &bespb.StreamId{InvocationId: "run"}
		finished := func(result bespb.BuildStatus_Result) *bespb.BuildEvent {
			return &bespb.BuildEvent{Event: &bespb.BuildEvent_InvocationAttemptFinished_{InvocationAttemptFinished: &bespb.BuildEvent_InvocationAttemptFinished{InvocationStatus: &bespb.BuildStatus{Result: result}}}}
		}
		for _, e := range []*bespb.BuildEvent{
			nil, {Event: &bespb.BuildEvent_InvocationAttemptStarted_{InvocationAttemptStarted: &bespb.BuildEvent_InvocationAttemptStarted{}}},
			finished(bespb.BuildStatus_COMMAND_SUCCEEDED), finished(bespb.BuildStatus_COMMAND_FAILED), finished(bespb.BuildStatus_CANCELLED),
		} {
			q := &bespb.PublishLifecycleEventRequest{BuildEvent: &bespb.OrderedBuildEvent{StreamId: id, Event: e}}
			check(r.T, errorOf(client.PublishLifecycleEvent(r.Context(), q)))
			wantCode(r.T, "a stranger's event", errorOf(client.PublishLifecycleEvent(as(r.Context(), "stranger"), q)), codes.Unauthenticated)
		}
		stream, err := client.PublishBuildToolEventStream(r.Context())
		check(r.T, err)
		succeeded := &bespb.BuildEvent{Event: &bespb.BuildEvent_BazelEvent{BazelEvent: &anypb.Any{TypeUrl: buildevents.BazelType, Value: []byte("\x72\x02\x1a\x00")}}}
		check(r.T, errors.Join(stream.Send(&bespb.PublishBuildToolEventStreamRequest{OrderedBuildEvent: &bespb.OrderedBuildEvent{StreamId: id, SequenceNumber: 7, Event: succeeded}}), stream.CloseSend()))
		if acks, err := all[bespb.PublishBuildToolEventStreamResponse](stream, nil); err != nil || len(acks) != 1 || acks[0].SequenceNumber != 7 {
			r.Errorf("Bazel's own event: %v, %v", acks, err)
		}
		r.noted("run KIND_STATE 0 running", "run KIND_STATE 0 succeeded", "run KIND_STATE 0 failed", "run KIND_STATE 0 cancelled",
			"run KIND_STATE 0 running", "run KIND_STATE 0 succeeded")
	})
}

func TestNotesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls := make(chan []*gavelv1.InvocationNote, maxWaitingNotes)
		n := NewNotes(func(_ context.Context, some *gavelv1.InvocationNotes) error { calls <- some.Notes; return nil })
		for range maxWaitingNotes + 1 {
			n.add(&gavelv1.InvocationNote{Invocation: "run", Target: strings.Repeat("€", maxNoteText) + "end", Build: []byte("short")})
		}
		time.Sleep(buildevents.NotesPause)
		synctest.Wait()
		if len(calls) != maxWaitingNotes/MaxNotes+1 {
			t.Fatalf("%d calls", len(calls))
		}
		first := <-calls
		if first[0].Detail != buildevents.Incomplete {
			t.Errorf("the first note is %v", first[0])
		}
		if note := first[1]; len(note.Target) > maxNoteText || !utf8.ValidString(note.Target) || !strings.HasSuffix(note.Target, "end") || note.Build != nil {
			t.Errorf("a note is %v", note)
		}
	})
}

// Bazel printed the link to a failed action's page, and for half a second that page lacked the target.
func TestTheNoteOfAFailedActionIsSentAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls := make(chan []*gavelv1.InvocationNote, 2)
		n := NewNotes(func(_ context.Context, some *gavelv1.InvocationNotes) error { calls <- some.Notes; return nil })
		for want, kind := range []gavelv1.InvocationNote_Kind{gavelv1.InvocationNote_KIND_BUILT, gavelv1.InvocationNote_KIND_FAILED} {
			n.add(&gavelv1.InvocationNote{Invocation: "run", Kind: kind})
			synctest.Wait()
			if len(calls) != want {
				t.Fatalf("after a note of the kind %v there are %d calls, want %d", kind, len(calls), want)
			}
		}
		if sent := <-calls; len(sent) != 2 {
			t.Errorf("the call has the notes %v, want both", sent)
		}
	})
}
