package jobs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/bazel/buildevents"
	"gavel/internal/display"
	"gavel/internal/project/jobfile"
	"gavel/internal/project/jobrun"
)

// notesTaker is a farm that only takes notes.
type notesTaker struct {
	grpc.ClientConnInterface

	mu   sync.Mutex
	away bool
	got  []string
}

func (f *notesTaker) Invoke(_ context.Context, _ string, in, _ any, _ ...grpc.CallOption) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.away {
		f.away = false
		return errors.New("no coordinator answers")
	}
	for _, n := range in.(*gavelv1.InvocationNotes).Notes {
		f.got = append(f.got, strings.Join(strings.Fields(fmt.Sprint(strings.TrimPrefix(n.Kind.String(), "KIND_"), " ", n.Target, n.Output, " ", n.Detail)), " "))
	}
	return nil
}

// expect waits for a while, and checks which notes have arrived since its last call.
func (f *notesTaker) expect(t *testing.T, wait time.Duration, want ...string) {
	t.Helper()
	time.Sleep(wait)
	f.mu.Lock()
	defer f.mu.Unlock()
	if !slices.Equal(f.got, want) {
		t.Errorf("the farm got %q, want %q", f.got, want)
	}
	f.got = nil
}

func TestTheFarmHearsOfARunWhileItLasts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		farm, task := new(notesTaker), &jobrun.Task{Job: &jobfile.Job{Name: "lint"}}
		f := startFeed(t.Context(), "id", subject{project: "shop", edits: display.UncommittedEdits}, []*jobrun.Task{task}, func() grpc.ClientConnInterface { return farm })
		farm.expect(t, time.Second, "UNSPECIFIED shop uncommitted edits", "STATE running", "UNSPECIFIED lint waiting")

		farm.away = true
		f.add(stageNote(task, display.JobRunning, nil))
		farm.expect(t, time.Second)
		farm.expect(t, buildevents.Heartbeat, "UNSPECIFIED lint running", "STATE running")

		farm = new(notesTaker) // a CI job has logged in again
		task.State, task.Report = jobrun.Passed, new(client.Report)
		f.add(endNotes(task)...)
		if !f.close(buildevents.Succeeded) {
			t.Error("the run counts as unknown")
		}
		farm.expect(t, 0, "UNSPECIFIED shop uncommitted edits", "STATE running", "UNSPECIFIED lint waiting", "UNSPECIFIED lint running", "STATE running", "BUILT lint", "STATE succeeded")
	})
}

func TestTheFarmHearsOfAnInterruptBeforeTheJobsHaveEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		farm := new(notesTaker)
		ctx, interrupt := context.WithCancel(t.Context())
		f := startFeed(ctx, "id", subject{}, nil, func() grpc.ClientConnInterface { return farm })
		defer f.close(buildevents.Cancelled)
		interrupt()
		farm.expect(t, time.Second, "STATE running", "STATE cancelled")
	})
}
