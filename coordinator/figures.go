package coordinator

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"gavel/coordinator/consensus"
	"gavel/daemon/metrics"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// figures are what others watch a coordinator by. The zero value counts nothing.
type figures struct {
	registry *metrics.Registry
	calls    *metrics.Counter
	took     *metrics.Durations
	settled  *metrics.Counter

	mu   sync.Mutex
	ends []build.ID    // builds that have settled and are not counted yet
	news chan struct{} // has a token while there are any
}

// callBounds are in seconds. Streams last as long as their callers want.
var callBounds = []float64{0.001, 0.005, 0.025, 0.1, 0.5, 2.5, 10, 60}

func newFigures(c *Config) *figures {
	f := &figures{news: make(chan struct{}, 1)}
	if c.MetricsListen == "" {
		return f
	}
	f.registry = new(metrics.Registry)
	f.registry.Process()
	f.calls = f.registry.Counter("gavel_grpc_calls_total", "gRPC calls that have ended, by method and status code.", "method", "code")
	f.took = f.registry.Durations("gavel_grpc_call_seconds", "How long gRPC calls took, by method.", callBounds, "method")
	f.settled = f.registry.Counter("gavel_settled_builds_total", "Builds that have settled since this coordinator caught up, by verdict.", "verdict")
	for verdict := build.Agreed; verdict <= build.NoBids; verdict++ {
		f.settled.Add(0, verdict.String()) // so that the first of each counts as an increase
	}
	return f
}

// unary is the interceptor that counts plain calls.
func (f *figures) unary(ctx context.Context, in any, call *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	began := time.Now()
	out, err := next(ctx, in)
	f.called(call.FullMethod, began, err)
	return out, err
}

// stream is the interceptor that counts streams.
func (f *figures) stream(server any, s grpc.ServerStream, call *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	began := time.Now()
	err := next(server, s)
	f.called(call.FullMethod, began, err)
	return err
}

func (f *figures) called(method string, began time.Time, err error) {
	if f.registry == nil {
		return
	}
	method = strings.TrimPrefix(method, "/")
	f.took.Took(time.Since(began), method)
	f.calls.Add(1, method, status.Code(err).String())
}

// applied remembers which builds an entry has settled. The state is locked meanwhile.
func (f *figures) applied(a *raftfsm.Applied) {
	if f.registry == nil || len(a.Transcripts) == 0 {
		return
	}
	f.mu.Lock()
	for i := range a.Transcripts {
		f.ends = append(f.ends, a.Transcripts[i].Build)
	}
	f.mu.Unlock()
	select {
	case f.news <- struct{}{}:
	default:
	}
}

// countSettled counts builds by their verdicts until ctx ends.
func (n *node) countSettled(ctx context.Context) {
	for {
		select {
		case <-n.figures.news:
		case <-ctx.Done():
			return
		}
		n.figures.mu.Lock()
		ends := n.figures.ends
		n.figures.ends = nil
		n.figures.mu.Unlock()
		if !n.catchUp.reached.Load() {
			continue // these were counted before the node was started
		}
		n.fsm.Read(func(st *raftfsm.State) {
			for _, id := range ends {
				if b, ok := st.Build(id); ok { // the state keeps settled builds for a while
					n.figures.settled.Add(1, b.Verdict.String())
				}
			}
		})
	}
}

// watchRaft adds the figures of the node and of the farm's state, and lets others read them.
func (n *node) watchRaft(raft *consensus.Node) error {
	r := n.figures.registry
	if r == nil {
		return nil
	}
	r.Gauge("gavel_raft_leader", "1 on the coordinator that leads, otherwise 0.", nil, func(set metrics.Set) {
		if raft.Leads() {
			set(1)
		} else {
			set(0)
		}
	})
	r.Gauge("gavel_raft_applied_index", "The last entry of Raft's log that this coordinator has applied.", nil, func(set metrics.Set) {
		index, _ := n.fsm.Applied()
		set(float64(index))
	})
	r.Gauge("gavel_farm_time_seconds", "Farm time. It stands still while no coordinator leads, the store fails, or nothing waits for it.", nil, func(set metrics.Set) {
		n.fsm.Read(func(st *raftfsm.State) { set(float64(st.Now()) / 1000) })
	})
	r.Gauge("gavel_builds", "Builds that have not settled, by state.", []string{"state"}, n.buildsByState)
	r.Gauge("gavel_queued_builds", "Builds that wait for a worker, by pool.", []string{"pool"}, n.queuedByPool)
	r.Gauge("gavel_workers", "Registered workers, by pool: present ones take work, draining ones only end what they have, absent ones do not answer.", []string{"pool", "state"}, n.workersByPool)
	r.Free("gavel_store_free_bytes", "Free space on the disk of the farm's store.", n.config.StoreDir())
	r.Gauge("gavel_store_failing", "1 while this coordinator's mirrored directory, bucket or CAS is full or gone, otherwise 0.", nil, func(set metrics.Set) {
		if n.stores.Trouble() != nil {
			set(1)
		} else {
			set(0)
		}
	})
	stop, err := n.config.watch().Serve(r, func() error { return n.alive(raft) }, n.progress.Ready)
	if err == nil {
		n.onStop(stop)
	}
	return err
}

// alive says what is wrong if this process must be started again. It hangs if the state does.
func (n *node) alive(raft *consensus.Node) error {
	n.fsm.Applied()
	if raft.Status().State == "shutdown" {
		return errors.New("raft has stopped: see the log of this node")
	}
	return nil
}

func (n *node) buildsByState(set metrics.Set) {
	count := make(map[build.State]int)
	n.fsm.Read(func(st *raftfsm.State) {
		for _, b := range st.Live() {
			count[b.State]++
		}
	})
	for s := build.Queued; s <= build.Undecided; s++ {
		if s != build.Settled {
			set(float64(count[s]), s.String())
		}
	}
}

func (n *node) queuedByPool(set metrics.Set) {
	n.fsm.Read(func(st *raftfsm.State) {
		count := make(map[string]int)
		for _, b := range st.Live() {
			if b.State == build.Queued {
				count[b.Terms.Pool]++
			}
		}
		for _, p := range st.Pools() {
			set(float64(count[p.Name]), p.Name)
		}
	})
}

func (n *node) workersByPool(set metrics.Set) {
	n.fsm.Read(func(st *raftfsm.State) {
		type kind struct{ pool, state string }
		count := make(map[kind]int)
		for _, w := range st.Workers() {
			if removed := w.Draining && len(w.Platforms) == 0 || st.KeyRevoked(w.ID); !removed {
				count[kind{w.Pool, workerState(w)}]++
			}
		}
		for _, p := range st.Pools() {
			for _, state := range []string{"present", "draining", "absent"} {
				set(float64(count[kind{p.Name, state}]), p.Name, state)
			}
		}
	})
}

func workerState(w *build.Worker) string {
	switch {
	case w.Absent:
		return "absent"
	case w.Draining:
		return "draining"
	}
	return "present"
}
