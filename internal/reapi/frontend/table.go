package frontend

import (
	"container/list"
	"sync"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/protobuf/proto"

	"gavel/internal/reapi/pipeline"
	"gavel/raftfsm/build"
)

const (
	// keptFor is how long an ended operation can still be asked for.
	keptFor = 5 * time.Minute
	// maxEndedBytes bounds the ended operations that are kept. Each counts with its response and operationBytes.
	maxEndedBytes  = 128 << 20
	operationBytes = 1 << 10
)

// key names an operation among those of all sessions.
type key struct {
	session build.ID
	named
}

// operations are those that run, and those that have ended and can still be asked for.
type operations struct {
	mu    sync.Mutex // guards what follows
	byKey map[key]*operation
	ended list.List // of *ended, the oldest first
	bytes int       // of the ended ones
}

type ended struct {
	op     *operation // nil once it is forgotten
	bytes  int
	expiry *time.Timer
}

// join returns an operation with one more follower. If none is under way, or with alsoEnded none is known, it makes
// one and has start begin it.
func (t *operations) join(k key, alsoEnded bool, start func(*operation)) *operation {
	t.mu.Lock()
	defer t.mu.Unlock()
	if op := t.byKey[k]; op != nil && op.join(alsoEnded) {
		return op
	}
	op := &operation{key: k, Progress: pipeline.Progress{Stage: repb.ExecutionStage_CACHE_CHECK}, changed: make(chan struct{}), followers: 1}
	t.byKey[k] = op
	start(op)
	return op
}

func (t *operations) find(k key) *operation {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.byKey[k]
}

// of returns the operations of a session.
func (t *operations) of(session build.ID) (out []*operation) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for k, op := range t.byKey {
		if k.session == session {
			out = append(out, op)
		}
	}
	return out
}

// end gives an operation its response, and keeps it for keptFor. Above maxEndedBytes the oldest go earlier.
func (t *operations) end(op *operation, response *repb.ExecuteResponse) {
	op.change(func() { op.Stage, op.response = repb.ExecutionStage_COMPLETED, response })
	t.mu.Lock()
	defer t.mu.Unlock()
	e := &ended{op: op, bytes: proto.Size(response) + operationBytes}
	at := t.ended.PushBack(e)
	e.expiry = time.AfterFunc(keptFor, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.forget(at)
	})
	for t.bytes += e.bytes; t.bytes > maxEndedBytes; {
		t.forget(t.ended.Front())
	}
}

// forget forgets an ended operation, once or again. t.mu is held.
func (t *operations) forget(at *list.Element) {
	e := t.ended.Remove(at).(*ended)
	if e.op != nil && t.byKey[e.op.key] == e.op {
		delete(t.byKey, e.op.key)
	}
	e.expiry.Stop()
	t.bytes -= e.bytes
	e.op, e.bytes = nil, 0
}
