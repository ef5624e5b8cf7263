package receivedresults

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/service"
	"gavel/internal/protocol/buildterms"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// The files direct_*.go implement direct answers. The coordinator sends a short action straight to an idle worker of a
// private pool, without Raft, and receives the worker's signed result. The pipeline records the answer, and afterwards
// submits the action with that worker as its builder. A worker whose answer was refuted is not asked again for a day.

// Direct implements the gRPC service Direct. It tracks the workers that are connected to this coordinator to give
// direct answers.
type Direct struct {
	gavelv1.UnimplementedDirectServer
	farm *service.Server
	book *Book

	mu    sync.Mutex
	hands []*workerStream // the one that has answered last comes first, as its caches are warm; guarded by mu
}

// NewDirect returns a coordinator's Direct service.
func NewDirect(farm *service.Server, book *Book) *Direct {
	return &Direct{farm: farm, book: book}
}

// workerStream is the open gRPC stream of a worker that gives direct answers.
type workerStream struct {
	worker  build.ID
	calls   chan *gavelv1.DirectCall
	answers chan *gavelv1.DirectAnswer
	ctx     context.Context // ends with the stream
	drop    context.CancelFunc
	busy    bool // guarded by Workers.mu
}

// Serve implements gavelv1.DirectServer.
func (d *Direct) Serve(stream grpc.BidiStreamingServer[gavelv1.DirectAnswer, gavelv1.DirectCall]) error {
	worker, leave, err := d.farm.Admit(stream.Context())
	if err != nil {
		return err
	}
	defer leave()
	private := false
	d.farm.FSM.Read(func(st *raftfsm.State) { private = service.InPrivatePool(st, worker) })
	if !private {
		return status.Error(codes.PermissionDenied, "only workers of a private pool give direct answers")
	}
	if !d.farm.Direct {
		return status.Error(codes.FailedPrecondition, "direct answers are turned off on this coordinator")
	}
	h := &workerStream{worker: worker, calls: make(chan *gavelv1.DirectCall), answers: make(chan *gavelv1.DirectAnswer)}
	h.ctx, h.drop = context.WithCancel(stream.Context())
	defer h.drop()
	defer d.add(h)()
	go h.receive(stream) // it ends with the stream
	for {
		select {
		case call := <-h.calls:
			if err := stream.Send(call); err != nil {
				return err
			}
		case <-h.ctx.Done():
			return status.Error(codes.Aborted, "the coordinator no longer waits for this worker's answer")
		}
	}
}

// add registers a worker's stream, and closes any earlier stream of the same worker.
func (d *Direct) add(h *workerStream) (remove func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, old := range d.hands {
		if old.worker == h.worker {
			old.drop()
		}
	}
	d.hands = append(d.hands, h)
	return func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.hands = slices.DeleteFunc(d.hands, func(x *workerStream) bool { return x == h })
	}
}

func (h *workerStream) receive(stream grpc.BidiStreamingServer[gavelv1.DirectAnswer, gavelv1.DirectCall]) {
	defer h.drop()
	for {
		a, err := stream.Recv()
		if err != nil {
			return
		}
		select {
		case h.answers <- a:
		case <-h.ctx.Done():
			return
		}
	}
}

// call sends a request to the worker, and returns its answer. If no answer arrives, call closes the stream, so that a
// late answer cannot be mistaken for the answer to the next request.
func (h *workerStream) call(ctx context.Context, call *gavelv1.DirectCall, limit time.Duration) (*gavelv1.DirectAnswer, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("the worker has not answered in %v", limit))
	defer cancel()
	calls, answers := h.calls, chan *gavelv1.DirectAnswer(nil)
	for {
		select {
		case calls <- call:
			calls, answers = nil, h.answers
		case a := <-answers:
			return a, nil
		case <-h.ctx.Done():
			return nil, errors.New("the worker has disconnected")
		case <-ctx.Done():
			h.drop()
			return nil, context.Cause(ctx)
		}
	}
}

// candidate is a worker that can be asked for a direct answer.
type candidate struct {
	*workerStream
	name    string
	key     []byte
	profile build.Profile // the pool's
}

// find returns an idle worker of the pool that could now run an action for the account, in the image `root`. If the
// action has a need, the worker's machine must hold it. If the argument `take` is true, find also marks the worker as
// busy until the caller releases it.
func (d *Direct) find(pool string, account build.ID, root string, need build.Need, validators uint32, take bool) (found candidate, ok bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.farm.FSM.Read(func(st *raftfsm.State) {
		p, known := st.Pool(pool)
		if closed, _ := st.PoolStanding(pool); closed || buildterms.OldRulesRefusal(st.Rules()) != "" { // the answer could not be verified
			return
		}
		profile, _ := st.Profile(pool)
		architecture := ""
		if known && root != build.PlatformHost {
			architecture = st.Architecture(p)
		}
		for _, h := range d.hands {
			w, registered := st.Worker(h.worker)
			if !known || !registered || h.busy || h.ctx.Err() != nil || d.book.Distrusts(h.worker) || st.KeyRevoked(h.worker) || st.Suspended(h.worker) {
				continue
			}
			if !st.Sandbox(w.ID).Room.Holds(need) {
				continue
			}
			// A worker that has not fetched the image yet declines, because that takes long.
			if a, has := st.Account(h.worker); has && w.In(p) && w.Idle() && w.Serves(account) && w.Runs(root, architecture) && st.Sandbox(w.ID).Gives(profile, root, p.Lane) &&
				(root != build.PlatformHost || st.HasPeers(p, w, validators)) {
				found, ok, h.busy = candidate{h, w.Name, a.Key, profile}, true, take
				return
			}
		}
	})
	return found, ok
}

// release marks a worker as no longer busy. If the worker answered, it is asked first the next time. Otherwise it is
// asked last.
func (d *Direct) release(h *workerStream, answered bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	h.busy = false
	at := slices.Index(d.hands, h)
	if at < 0 {
		return
	}
	d.hands = slices.Delete(d.hands, at, at+1)
	if answered {
		d.hands = slices.Insert(d.hands, 0, h)
	} else {
		d.hands = append(d.hands, h)
	}
}
