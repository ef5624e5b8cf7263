package jobs

import (
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/retry"
	"gavel/internal/bazel/buildevents"
	"gavel/internal/display"
	"gavel/internal/project/jobrun"
)

const (
	// notesTimeout limits how long to wait for the farm when recording which build belongs to which job. The run's result
	// does not depend on these notes.
	notesTimeout = 3 * time.Second
	// notesPerCall is how many invocation notes are sent in one call. It is below the coordinators' limit.
	notesPerCall = 500
)

// feed sends the notes about a run to the farm while the run lasts. No job waits for it.
type feed struct {
	id      string
	began   time.Time
	connect func() grpc.ClientConnInterface // returns the connection of the newest login
	added   chan struct{}
	ending  chan string // gets the run's last state
	done    chan struct{}
	abort   context.CancelFunc

	mu     sync.Mutex
	queued []*gavelv1.InvocationNote // guarded by mu, as count is
	count  int64

	// These belong to the sending goroutine.
	batches []*gavelv1.InvocationNotes // never change, so the farm counts a repeated one once
	sent    int                        // how many of them conn has taken
	conn    grpc.ClientConnInterface
}

// startFeed announces a run with its subject and its tasks. The caller must call close.
func startFeed(ctx context.Context, id string, of subject, tasks []*jobrun.Task, connect func() grpc.ClientConnInterface) *feed {
	f := &feed{id: id, began: time.Now(), connect: connect, added: make(chan struct{}, 1), ending: make(chan string, 1), done: make(chan struct{})}
	f.add(of.notes()...)
	f.addState(buildevents.Running)
	for _, t := range tasks {
		f.add(stageNote(t, display.JobWaiting, nil))
	}
	calls, abort := context.WithCancel(context.WithoutCancel(ctx))
	f.abort = abort
	go f.keepSending(calls, ctx.Done())
	return f
}

// add queues notes. It is safe for concurrent use.
func (f *feed) add(notes ...*gavelv1.InvocationNote) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, n := range notes {
		f.count++
		n.Invocation = f.id
		n.Sequence = f.count // the clocks of two coordinators may put batches in the wrong order
	}
	f.queued = append(f.queued, notes...)
	retry.Wake(f.added)
}

func (f *feed) addState(state string) {
	n := &gavelv1.InvocationNote{Kind: gavelv1.InvocationNote_KIND_STATE, Detail: state}
	if state != buildevents.Running {
		n.RunMillis = time.Since(f.began).Milliseconds()
	}
	f.add(n)
}

// keepSending sends notes until close is called. It reports an interrupt at once, because the process may end before
// all tasks have.
func (f *feed) keepSending(ctx context.Context, interrupted <-chan struct{}) {
	defer close(f.done)
	heartbeat := time.NewTicker(buildevents.Heartbeat)
	defer heartbeat.Stop()
	var pause <-chan time.Time // nil unless notes are being collected
	for {
		select {
		case state := <-f.ending:
			f.addState(state)
			f.send(ctx)
			return
		case <-interrupted:
			interrupted = nil
			f.addState(buildevents.Cancelled)
		case <-heartbeat.C:
			f.addState(buildevents.Running)
		case <-f.added:
			if pause == nil {
				pause = time.After(buildevents.NotesPause)
			}
		case <-pause:
			pause = nil
			f.send(ctx)
		}
	}
}

// send sends the notes that the farm lacks. If a call fails, the next send repeats it.
func (f *feed) send(ctx context.Context) {
	f.mu.Lock()
	for notes := range slices.Chunk(f.queued, notesPerCall) {
		f.batches = append(f.batches, &gavelv1.InvocationNotes{Batch: uint64(len(f.batches) + 1), Notes: notes})
	}
	f.queued = nil
	f.mu.Unlock()
	if conn := f.connect(); conn != f.conn { // a CI job's new login is a new account, and a run belongs to one account
		f.conn = conn
		f.sent = 0
	}
	ctx, cancel := context.WithTimeout(ctx, notesTimeout)
	defer cancel()
	for ; f.sent < len(f.batches); f.sent++ {
		if _, err := gavelv1.NewInvocationsClient(f.conn).Note(ctx, f.batches[f.sent]); err != nil {
			return
		}
	}
}

// close sends the remaining notes and the run's last state. It reports whether the farm knows the run.
func (f *feed) close(state string) (known bool) {
	defer f.abort()
	defer time.AfterFunc(notesTimeout, f.abort).Stop()
	f.ending <- state
	<-f.done
	return f.sent > 0
}
