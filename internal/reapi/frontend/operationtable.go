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
	// keptFor is how long clients can still look up an ended operation.
	keptFor = 5 * time.Minute
	// maxUnseenBytes limits the memory of operations that ended while no client was connected. Their clients may still poll or reconnect.
	maxUnseenBytes = 128 << 20
	// maxSeenBytes limits the memory of operations that ended with a client connected. The client asks again only if the response was lost.
	// If the operation has been dropped by then, WaitExecution finds its result in the cache, or its build on the farm.
	maxSeenBytes = 8 << 20
	// operationBytes estimates the memory that an ended operation uses in addition to its encoded response.
	operationBytes = 3 << 10
)

type key struct {
	session build.ID
	named
}

// operations holds the running operations, and the ended ones that clients can still look up.
type operations struct {
	mu           sync.Mutex // guards the fields below
	byKey        map[key]*operation
	seen, unseen endedList
}

// endedList holds ended operations, oldest first.
type endedList struct {
	list.List // of *ended
	bytes     int
}

type ended struct {
	op     *operation // nil after forget has dropped the operation
	bytes  int
	expiry *time.Timer
}

// join adds a follower to the running operation with key k, and returns the operation. If alsoEnded is set, an ended
// operation is accepted too. If there is no such operation, join creates one and calls start.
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

func (t *operations) inSession(session build.ID) (out []*operation) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for k, op := range t.byKey {
		if k.session == session {
			out = append(out, op)
		}
	}
	return out
}

// end sets an operation's response, and keeps the operation for the time keptFor. Past the memory limit, the oldest ended ones are dropped.
func (t *operations) end(op *operation, response *repb.ExecuteResponse) {
	l, limit := &t.unseen, maxUnseenBytes
	op.change(func() {
		op.Stage, op.response = repb.ExecutionStage_COMPLETED, response
		if op.followers > 0 {
			l, limit = &t.seen, maxSeenBytes
		}
	})
	t.mu.Lock()
	defer t.mu.Unlock()
	e := &ended{op: op, bytes: proto.Size(response) + operationBytes}
	at := l.PushBack(e)
	e.expiry = time.AfterFunc(keptFor, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.forget(l, at)
	})
	for l.bytes += e.bytes; l.bytes > limit && l.Len() > 1; {
		t.forget(l, l.Front())
	}
}

// forget drops an ended operation. It is safe to repeat. The caller holds t.mu.
func (t *operations) forget(l *endedList, at *list.Element) {
	e := l.Remove(at).(*ended)
	if e.op != nil && t.byKey[e.op.key] == e.op {
		delete(t.byKey, e.op.key)
	}
	e.expiry.Stop()
	l.bytes -= e.bytes
	e.op, e.bytes = nil, 0
}
