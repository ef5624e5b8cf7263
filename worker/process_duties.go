package worker

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"gavel/raftfsm/build"
)

// errNotAsked is the cancellation cause of a task that the farm no longer asks for.
var errNotAsked = errors.New("the farm no longer needs this work")

// errWaits marks a task that must wait for a normal condition, such as free stake. The
// task is retried like a failed one, but logged only once.
var errWaits = errors.New("the worker is waiting")

type dutyKind string

const (
	dutyRegister   dutyKind = "register"
	dutyClass      dutyKind = "class"
	dutyHello      dutyKind = "hello"
	dutyArrive     dutyKind = "arrive"
	dutyLeave      dutyKind = "leave"
	dutyHealth     dutyKind = "health"
	dutyDrain      dutyKind = "drain"
	dutyStake      dutyKind = "stake"
	dutyLimit      dutyKind = "limit"
	dutyRest       dutyKind = "rest"
	dutyResume     dutyKind = "resume"
	dutyHost       dutyKind = "host"
	dutyBid        dutyKind = "bid"
	dutyReveal     dutyKind = "reveal"
	dutySeal       dutyKind = "seal"
	dutyOpen       dutyKind = "open ask"
	dutyAssignment dutyKind = "lease"
	dutyDeliver    dutyKind = "deliver"
	dutyEvidence   dutyKind = "evidence"
	dutyLog        dutyKind = "log"
	dutyDirect     dutyKind = "direct answers"
)

// dutyKey names a duty: its kind and the auction or assignment it is about.
type dutyKey struct {
	kind dutyKind
	id   build.ID
}

// duty is one current request of the farm to the worker.
type duty struct {
	key dutyKey
	// once means that the duty is done after its first success. Other duties are repeated
	// every repeatAfter for as long as they are asked for.
	once bool
	run  func(context.Context) error
}

// task is the state of a duty: running, waiting for its next try, or done but
// still requested.
type task struct {
	running   bool
	done      bool
	cancel    context.CancelCauseFunc // set while the task runs
	unwanted  bool                    // the task was cancelled, and is removed once it ends
	waits     bool                    // the last try ended in errWaits
	failures  int
	notBefore time.Time // earliest time of the next try
}

// duties keeps one task for each duty that the farm asks for, and no others.
type duties struct {
	log  *slog.Logger
	wake func() // makes the worker call follow again

	mu    sync.Mutex
	tasks map[dutyKey]*task
	group sync.WaitGroup
}

func newDuties(log *slog.Logger, wake func()) *duties {
	return &duties{log: log, wake: wake, tasks: make(map[dutyKey]*task)}
}

// follow starts the tasks that are new or due again, and cancels those that are no
// longer requested. It returns the time until the next task is due, or 0 if no task is waiting.
func (d *duties) follow(ctx context.Context, asked []duty) time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	now := time.Now()
	wanted := make(map[dutyKey]bool, len(asked))
	var next time.Duration
	for _, a := range asked {
		t := d.tasks[a.key]
		if t == nil {
			if len(d.tasks) >= maxTasks {
				continue
			}
			t = &task{}
			d.tasks[a.key] = t
		}
		wanted[a.key] = true
		if t.running || t.done && a.once {
			continue
		}
		if wait := t.notBefore.Sub(now); wait > 0 {
			if next == 0 || wait < next {
				next = wait
			}
			continue
		}
		d.startTask(ctx, a, t)
	}
	for key, t := range d.tasks {
		switch {
		case wanted[key]:
		case t.running:
			t.unwanted = true
			t.cancel(errNotAsked)
		default:
			delete(d.tasks, key)
		}
	}
	return next
}

// startTask starts a duty in the background. The caller holds d.mu.
func (d *duties) startTask(ctx context.Context, a duty, t *task) {
	ctx, cancel := context.WithCancelCause(ctx)
	t.running, t.done, t.cancel = true, false, cancel
	d.group.Go(func() {
		err := a.run(ctx)
		cancelled := ctx.Err() != nil
		cancel(nil)
		d.end(a.key, t, err, cancelled)
	})
}

func (d *duties) end(key dutyKey, t *task, err error, cancelled bool) {
	d.mu.Lock()
	defer d.wake()
	defer d.mu.Unlock()
	t.running = false
	switch {
	case t.unwanted:
		delete(d.tasks, key)
	case err == nil:
		t.done, t.waits, t.failures, t.notBefore = true, false, 0, time.Now().Add(repeatAfter)
	default:
		t.notBefore = time.Now().Add(min(maxRetry, retryFirst<<min(t.failures, 16)))
		t.failures++
		again := t.waits
		if t.waits = errors.Is(err, errWaits); !cancelled && !(again && t.waits) {
			d.log.Warn("will try again", "duty", key.kind, "id", short(key.id), "failures", t.failures, "error", err)
		}
	}
}

// retryWaitingNow makes all tasks that wait for a condition (see errWaits) due at once.
func (d *duties) retryWaitingNow() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, t := range d.tasks {
		if t.waits {
			t.notBefore = time.Time{}
		}
	}
}

// busy counts the tasks of one kind that are under way or wait for their next try.
func (d *duties) busy(kind dutyKind) int {
	d.mu.Lock()
	defer d.mu.Unlock()
	n := 0
	for key, t := range d.tasks {
		if key.kind == kind && !t.done {
			n++
		}
	}
	return n
}

// wait blocks until all running tasks have ended.
func (d *duties) wait() { d.group.Wait() }

// hasSucceeded reports whether a duty has succeeded since the farm first asked for it.
func (d *duties) hasSucceeded(key dutyKey) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	t := d.tasks[key]
	return t != nil && t.done
}
