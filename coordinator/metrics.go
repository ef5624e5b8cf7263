package coordinator

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/coordinator/consensus"
	"gavel/coordinator/poolhealth"
	"gavel/internal/base/retry"
	"gavel/internal/node/monitoring"
	"gavel/internal/protocol/assurancepb"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// metrics holds a coordinator's Prometheus metrics. The zero value records nothing.
type metrics struct {
	registry *monitoring.Registry
	calls    *prometheus.CounterVec
	took     *prometheus.HistogramVec
	settled  *prometheus.CounterVec
	queued   *prometheus.HistogramVec
	lookups  *prometheus.CounterVec
	synced   func(time.Duration) // records the duration of a write to Raft's log; may be nil
	ended    func()              // Surroundings.Called; may be nil

	mu   sync.Mutex
	ends []build.ID    // builds that have settled and are not counted yet
	news chan struct{} // signals that ends is not empty
}

// callBounds are the histogram bounds for gRPC calls, in seconds. The highest bounds are for streams,
// which stay open as long as the caller wants.
var callBounds = []float64{0.001, 0.005, 0.025, 0.1, 0.5, 2.5, 10, 60}

// queueBounds are the histogram bounds for queue time, in seconds. A build may
// wait minutes while a machine is being rented.
var queueBounds = []float64{0.1, 0.5, 1, 2.5, 5, 15, 30, 60, 120, 300, 900, 3600}

// lookupResults maps the action cache's status codes to metric labels. Errors
// are neither hits nor misses.
var lookupResults = map[codes.Code]string{codes.OK: "hit", codes.NotFound: "miss"}

func newMetrics(c *Config, ended func()) *metrics {
	m := &metrics{ended: ended, news: make(chan struct{}, 1)}
	if c.MetricsListen == "" {
		return m
	}
	m.registry = new(monitoring.Registry)
	m.registry.Process()
	m.registry.Version(c.Host.Version)
	m.calls = m.registry.Counter("gavel_grpc_calls_total", "gRPC calls that have ended, by method and status code.", "method", "code")
	m.took = m.registry.Histogram("gavel_grpc_call_seconds", "How long gRPC calls took, by method.", callBounds, "method")
	syncs := m.registry.Histogram("gavel_disk_sync_seconds", "How long writes to Raft's log took, with their sync.", syncBounds).WithLabelValues()
	m.synced = func(took time.Duration) { syncs.Observe(took.Seconds()) }
	m.settled = m.registry.Counter("gavel_settled_builds_total", "Builds that have settled since this coordinator caught up, by verdict.", "verdict")
	for verdict := build.Agreed; verdict <= build.NoBids; verdict++ {
		m.settled.WithLabelValues(verdict.String()) // start at 0, so that the first build shows as an increase
	}
	m.queued = m.registry.Histogram("gavel_queue_seconds", "Farm time from a build's submission until it had a builder or ended without one, by pool. A build counts when it settles.", queueBounds, "pool")
	m.lookups = m.registry.Counter("gavel_action_cache_lookups_total", "Questions of clients to the action cache, by result: hit or miss.", "result")
	for _, result := range lookupResults {
		m.lookups.WithLabelValues(result)
	}
	return m
}

// unary is the interceptor that counts unary calls.
func (m *metrics) unary(ctx context.Context, in any, call *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	began := time.Now()
	out, err := next(ctx, in)
	m.called(call.FullMethod, began, err)
	if _, lookup := in.(*repb.GetActionResultRequest); lookup && m.registry != nil {
		// A proxy repeats the lookup before it executes an action. Skip that lookup, so that a miss counts only once.
		origin, _ := assurancepb.OriginOf(ctx)
		if result, counts := lookupResults[status.Code(err)]; counts && origin != assurancepb.Execute {
			m.lookups.WithLabelValues(result).Inc()
		}
	}
	return out, err
}

// stream is the interceptor that counts streams.
func (m *metrics) stream(server any, s grpc.ServerStream, call *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	began := time.Now()
	err := next(server, s)
	m.called(call.FullMethod, began, err)
	return err
}

func (m *metrics) called(method string, began time.Time, err error) {
	if m.ended != nil {
		m.ended()
	}
	if m.registry == nil {
		return
	}
	method = strings.TrimPrefix(method, "/")
	m.took.WithLabelValues(method).Observe(time.Since(began).Seconds())
	m.calls.WithLabelValues(method, status.Code(err).String()).Inc()
}

// queueSettled queues the builds that a Raft entry has settled, for countSettled to count. It is
// called with the state locked.
func (m *metrics) queueSettled(a *raftfsm.Applied) {
	if m.registry == nil || len(a.Transcripts) == 0 {
		return
	}
	m.mu.Lock()
	for i := range a.Transcripts {
		m.ends = append(m.ends, a.Transcripts[i].Build)
	}
	m.mu.Unlock()
	retry.Wake(m.news)
}

// countSettled counts builds by their verdicts until ctx ends.
func (n *node) countSettled(ctx context.Context) {
	for {
		select {
		case <-n.metrics.news:
		case <-ctx.Done():
			return
		}
		n.metrics.mu.Lock()
		ends := n.metrics.ends
		n.metrics.ends = nil
		n.metrics.mu.Unlock()
		if !n.catchUp.reached.Load() {
			continue // these builds were counted before the restart
		}
		n.fsm.Read(func(st *raftfsm.State) {
			for _, id := range ends {
				if b, ok := st.Build(id); ok { // the state keeps settled builds for a while
					n.metrics.settled.WithLabelValues(b.Verdict.String()).Inc()
					n.metrics.queued.WithLabelValues(b.Terms.Pool).Observe(queueSeconds(b))
				}
			}
		})
	}
}

// queueSeconds returns how long a settled build waited for its builder.
func queueSeconds(b *build.Build) float64 {
	until := b.VerdictAt
	if len(b.Attempts) > 0 {
		until = b.FirstAwardedAt
	}
	return float64(max(0, until-b.SubmittedAt)) / 1000
}

// watchRaft adds the metrics of the node and of the farm state, and starts serving them.
func (n *node) watchRaft(raft *consensus.Node) error {
	r := n.metrics.registry
	if r == nil {
		return nil
	}
	r.Gauge("gavel_raft_leader", "1 on the coordinator that leads, otherwise 0.", nil, func(set monitoring.Set) {
		if raft.Leads() {
			set(1)
		} else {
			set(0)
		}
	})
	r.Gauge("gavel_raft_applied_index", "The last entry of Raft's log that this coordinator has applied.", nil, func(set monitoring.Set) {
		index, _ := n.fsm.Applied()
		set(float64(index))
	})
	r.Gauge("gavel_farm_time_seconds", "Farm time. It stands still while no coordinator leads, the store fails, or nothing waits for it.", nil, func(set monitoring.Set) {
		n.fsm.Read(func(st *raftfsm.State) { set(float64(n.clock.Now(st)) / 1000) })
	})
	r.Gauge("gavel_builds", "Builds that have not settled, by state.", []string{"state"}, n.buildsByState)
	r.Gauge("gavel_queued_builds", "Builds that wait for a worker, by pool.", []string{"pool"}, n.queuedByPool)
	r.Gauge("gavel_queue_oldest_seconds", "Farm time since the submission of the oldest build that waits for a worker, by pool.", []string{"pool"}, n.oldestByPool)
	r.Gauge("gavel_deferred_rebuilds", "Rebuilds behind provisional answers that are no ordinary assignments yet, by pool: idle ones wait for idle time, due ones are next.", []string{"pool", "state"}, n.backlogByPool)
	r.Gauge("gavel_workers", "Registered workers, by pool: present ones take work, draining and sick ones only end what they have, absent ones do not answer.", []string{"pool", "state"}, n.workersByPool)
	r.Free("gavel_store_free_bytes", "Free space on the disk of the farm's store.", n.config.StoreDir())
	r.Inodes("gavel_store", "the disk of the farm's store", n.config.StoreDir())
	r.Gauge("gavel_store_failing", "1 while this coordinator's mirrored directory, bucket or CAS is full or gone, otherwise 0.", nil, func(set monitoring.Set) {
		if n.stores.Trouble() != nil {
			set(1)
		} else {
			set(0)
		}
	})
	n.watchStoreSize(r)
	n.watchBudget(r)
	n.watchCheckpoint(r)
	n.encryption.addMetrics(r)
	stop, err := monitoring.Serve(n.config.MetricsListen, r, func() error { return n.alive(raft) }, n.ready)
	if err == nil {
		n.onStop(stop)
	}
	return err
}

// alive is the liveness check: it returns an error if this process needs a restart. It takes the farm
// state's lock on purpose, so that the check hangs if that lock is stuck.
func (n *node) alive(raft *consensus.Node) error {
	n.fsm.Applied()
	if raft.Status().State == "shutdown" {
		return errors.New("raft has stopped: see the log of this node")
	}
	return nil
}

func (n *node) buildsByState(set monitoring.Set) {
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

func (n *node) queuedByPool(set monitoring.Set) {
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

func (n *node) oldestByPool(set monitoring.Set) {
	n.fsm.Read(func(st *raftfsm.State) {
		millis, now := make(map[string]int64), n.clock.Now(st)
		for _, b := range st.Live() {
			if b.State == build.Queued {
				millis[b.Terms.Pool] = max(millis[b.Terms.Pool], now-b.SubmittedAt)
			}
		}
		for _, p := range st.Pools() {
			set(float64(millis[p.Name])/1000, p.Name)
			n.metrics.queued.WithLabelValues(p.Name) // create the series at 0, so that a pool's first build shows as an increase
		}
	})
}

func (n *node) backlogByPool(set monitoring.Set) {
	n.fsm.Read(func(st *raftfsm.State) {
		idle, due := make(map[string]int), make(map[string]int)
		for _, w := range st.Workers() {
			all, waited := st.Backlog(w.ID)
			idle[w.Pool] += all - waited
			due[w.Pool] += waited
		}
		for _, p := range st.Pools() {
			set(float64(idle[p.Name]), p.Name, "idle")
			set(float64(due[p.Name]), p.Name, "due")
		}
	})
}

func (n *node) workersByPool(set monitoring.Set) {
	n.fsm.Read(func(st *raftfsm.State) {
		type kind struct{ pool, state string }
		count := make(map[kind]int)
		for _, w := range st.Workers() {
			if !poolhealth.Removed(st, w) {
				count[kind{w.Pool, workerState(st, w)}]++
			}
		}
		for _, p := range st.Pools() {
			for _, state := range []string{"present", "draining", "sick", "absent"} {
				set(float64(count[kind{p.Name, state}]), p.Name, state)
			}
		}
	})
}

func workerState(st *raftfsm.State, w *build.Worker) string {
	switch {
	case w.Absent || st.Presence(w.ID).Gone:
		return "absent"
	case poolhealth.Sick(st, w) != "":
		return "sick"
	case w.Draining:
		return "draining"
	}
	return "present"
}
