package service

import (
	"context"
	"crypto/rand"
	"maps"
	"slices"
	"sync"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/retry"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

const (
	// rollEvery is how often the leader looks for workers that no coordinator has a connection to.
	rollEvery = 2 * time.Second
	// recallAfter is how long it lets a worker be that answers but has no known connection. Its coordinator may be
	// out of the leader's reach, and each answer is an entry of the log.
	recallAfter = 30 * time.Second
	// gatherClosed is how long a coordinator gathers ended connections for one roll call.
	gatherClosed = 100 * time.Millisecond
	// needingEvery is how often a draining worker's stream counts the builds that may still draw it.
	needingEvery = 200 * time.Millisecond
)

// connections are the workers that have a stream of assignments at this coordinator.
type connections struct {
	mu      sync.Mutex
	streams map[build.ID]int
	closed  map[build.ID]bool // whose last stream has ended, and who are not called yet
	news    chan struct{}     // has a token while there are any such
}

func newConnections() *connections {
	return &connections{streams: map[build.ID]int{}, closed: map[build.ID]bool{}, news: make(chan struct{}, 1)}
}

// open notes a stream. byWorker says at its end that the worker's side has ended it.
func (c *connections) open(worker build.ID) (end func(byWorker bool)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.streams[worker]++
	delete(c.closed, worker)
	return func(byWorker bool) {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.streams[worker]--; c.streams[worker] > 0 {
			return
		}
		if delete(c.streams, worker); byWorker && len(c.closed) < maxStreamsAll {
			c.closed[worker] = true
			select {
			case c.news <- struct{}{}:
			default:
			}
		}
	}
}

func (c *connections) list() []build.ID {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Keys(c.streams))
}

func (c *connections) takeClosed() []build.ID {
	c.mu.Lock()
	defer c.mu.Unlock()
	closed := slices.Collect(maps.Keys(c.closed))
	clear(c.closed)
	return closed
}

// CallRoll asks workers without a connection to answer, until ctx ends. Each coordinator calls those whose
// connection to it has ended. The leader finds the rest, such as those of a coordinator that died with them.
func (s *Server) CallRoll(ctx context.Context) {
	var sweeping sync.WaitGroup
	defer sweeping.Wait()
	sweeping.Go(func() {
		called := map[build.ID]time.Time{}
		for retry.Pause(ctx, rollEvery) {
			if s.Consensus.Status().State == "leader" {
				called = s.sweep(ctx, called)
			}
		}
	})
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.connected.news:
		}
		if retry.Pause(ctx, gatherClosed) {
			closed := s.connected.takeClosed()
			s.FSM.Read(func(st *raftfsm.State) {
				closed = slices.DeleteFunc(closed, func(id build.ID) bool { return !expected(st, id) })
			})
			s.call(ctx, closed, true)
		}
	}
}

// expected says that the farm takes a worker to be there.
func expected(st *raftfsm.State, worker build.ID) bool {
	_, registered := st.Worker(worker)
	p := st.Presence(worker)
	return registered && !p.Gone && !p.Expired && st.Rules().Has(build.RuleAttendance)
}

// sweep calls the workers that no coordinator has a connection to. It takes and returns when they were last called.
func (s *Server) sweep(ctx context.Context, before map[build.ID]time.Time) (called map[build.ID]time.Time) {
	missing, called := map[build.ID]bool{}, map[build.ID]time.Time{}
	s.FSM.Read(func(st *raftfsm.State) {
		for _, w := range st.Workers() {
			if expected(st, w.ID) {
				missing[w.ID] = true
			}
		}
	})
	for _, id := range s.connected.list() {
		delete(missing, id)
	}
	if len(missing) == 0 {
		return called
	}
	for _, answer := range s.askPeers(ctx, &gavelv1.StatusRequest{Connected: true}) {
		for _, id := range answer.GetConnected() {
			if id, err := id32("worker", id); err == nil {
				delete(missing, id)
			}
		}
	}
	var due []build.ID
	for id := range missing {
		if called[id] = before[id]; time.Since(before[id]) >= recallAfter {
			due, called[id] = append(due, id), time.Now()
		}
	}
	if !s.call(ctx, due, false) {
		return before
	}
	return called
}

// askPeers asks all other coordinators at once. The answer of one that takes too long is nil.
func (s *Server) askPeers(ctx context.Context, q *gavelv1.StatusRequest) []*gavelv1.NodeStatus {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	peers := s.peers()
	answers := make([]*gavelv1.NodeStatus, len(peers))
	var asking sync.WaitGroup
	for i, p := range peers {
		asking.Go(func() { answers[i], _ = p.Node.Status(ctx, q) })
	}
	asking.Wait()
	return answers
}

// call proposes a roll call, and returns whether that worked. If not, the leader's next sweep makes up for it.
func (s *Server) call(ctx context.Context, workers []build.ID, closed bool) bool {
	for some := range slices.Chunk(workers, build.MaxCalled) {
		m := build.Command{Version: build.Version, Type: build.TypeRollCall, Sender: s.id, Payload: wire.Encode(&build.RollCall{Workers: some, Closed: closed})}
		_, _ = rand.Read(m.Request[:]) // never fails
		s.FSM.Read(func(st *raftfsm.State) { m.ValidUntilMillis = st.Now() + time.Minute.Milliseconds() })
		var out build.Outcome
		var err error
		if m.Signature, err = s.Signer.Sign(m.SigningBytes(s.cluster)); err == nil {
			out, _, err = s.propose(ctx, &m)
		}
		if err == nil {
			err = build.Failure(out)
		}
		if err != nil {
			if ctx.Err() == nil {
				s.Log.Warn("workers without a connection were not called", "workers", len(some), "error", err)
			}
			return false
		}
		s.Log.Info("called workers without a connection", "workers", len(some))
	}
	return true
}

// showAttendance adds to a worker's list what its process must know to come and go.
func showAttendance(st *raftfsm.State, worker build.ID, out *gavelv1.Assignments) {
	if !st.Rules().Has(build.RuleAttendance) {
		return
	}
	p := st.Presence(worker)
	out.Draining = p.Drains // the worker repeats this, so it must not have what the farm adds
	out.Attendance = &gavelv1.Attendance{Process: p.Process[:], Starts: p.Starts, Leaving: p.Leaving, Expired: p.Expired}
	if p.Leaving || p.Expired {
		out.Attendance.Needing = uint32(st.Needing(worker))
	}
}

// showPresence adds to a listed worker whether it is there. One that cannot come back is shown as removed.
func showPresence(st *raftfsm.State, w *build.Worker, out *gavelv1.Worker) {
	p := st.Presence(w.ID)
	out.Held, out.TwinWallMillis = p.Held, p.TwinWallMillis
	if p.Gone {
		out.Absent, out.Draining = true, p.Drains || p.Held
	}
	if (p.Held || p.Expired) && !out.SeatsHidden {
		out.Needing = uint32(st.Needing(w.ID))
	}
	if p.Expired || st.KeyRevoked(w.ID) {
		out.Platforms, out.Draining = nil, true
	}
}
