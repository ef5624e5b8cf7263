package service

import (
	"context"
	"crypto/rand"
	"maps"
	"slices"
	"sync"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/poolhealth"
	"gavel/internal/base/retry"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

const (
	// rollEvery is how often the leader looks for workers that are not connected to any coordinator.
	rollEvery = 2 * time.Second
	// recallAfter is the leader's pause between roll calls (liveness checks) for a worker that answers but has no known
	// connection. This happens if the leader cannot reach the worker's coordinator. The pause is long because each answer
	// adds an entry to the Raft log.
	recallAfter = 30 * time.Second
	// gatherClosed is how long a coordinator waits to batch worker disconnects into one roll call.
	gatherClosed = 100 * time.Millisecond
	// needingEvery is how often Work recounts the builds that still need a draining worker, for example because
	// they may yet choose it as a validator.
	needingEvery = 200 * time.Millisecond
	// restEvery is how often Work checks whether a worker's rest is over, or whether its pool needs the worker back.
	restEvery = 5 * time.Second
)

// connections tracks the workers that have an open assignment stream to this coordinator.
type connections struct {
	mu      sync.Mutex
	streams map[build.ID]int
	said    map[build.ID]build.Sandbox // in the newest stream of each
	closed  map[build.ID]bool          // workers whose last stream has ended and that have had no roll call yet
	news    chan struct{}              // signals that closed is not empty
}

func newConnections() *connections {
	return &connections{streams: map[build.ID]int{}, said: map[build.ID]build.Sandbox{}, closed: map[build.ID]bool{}, news: make(chan struct{}, 1)}
}

// open records a new stream. Call end when the stream ends, with byWorker set
// if the worker closed it.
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
		delete(c.said, worker)
		delete(c.streams, worker)
		if byWorker && len(c.closed) < maxStreamsAll {
			c.closed[worker] = true
			retry.Wake(c.news)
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

// CallRoll runs roll calls for workers without a connection, until ctx ends. A roll call asks workers to show that
// they are alive, and those that do not answer in time count as gone. Each coordinator starts a roll call for the
// workers that have disconnected from it. The leader finds the rest, such as workers that died together with their
// coordinator.
func (s *Server) CallRoll(ctx context.Context) {
	var sweeping sync.WaitGroup
	defer sweeping.Wait()
	sweeping.Go(func() {
		called := map[build.ID]time.Time{}
		for retry.Pause(ctx, rollEvery) {
			if s.Consensus.Status().State == "leader" {
				called = s.callUnconnected(ctx, called)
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
				closed = slices.DeleteFunc(closed, func(id build.ID) bool { return !isExpectedPresent(st, id) })
			})
			s.proposeRollCall(ctx, closed, true)
		}
	}
}

// CallAsked runs a roll call for each list of workers from asked, until ctx ends. The leader asks for one when it suspects
// an outage.
func (s *Server) CallAsked(ctx context.Context, asked <-chan []build.ID) {
	for {
		select {
		case <-ctx.Done():
			return
		case workers := <-asked:
			s.proposeRollCall(ctx, workers, false)
		}
	}
}

// isExpectedPresent reports whether the farm considers a worker present.
func isExpectedPresent(st *raftfsm.State, worker build.ID) bool {
	_, registered := st.Worker(worker)
	p := st.Presence(worker)
	return registered && !p.Gone && !p.Expired && st.Rules().Has(build.RuleAttendance)
}

// callUnconnected runs a roll call for the workers that are not connected to any coordinator. `before` has the time of each
// worker's last roll call, and callUnconnected returns the updated map.
func (s *Server) callUnconnected(ctx context.Context, before map[build.ID]time.Time) (called map[build.ID]time.Time) {
	missing, called := map[build.ID]bool{}, map[build.ID]time.Time{}
	s.FSM.Read(func(st *raftfsm.State) {
		for _, w := range st.Workers() {
			if isExpectedPresent(st, w.ID) {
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
		called[id] = before[id]
		if time.Since(before[id]) >= recallAfter {
			due, called[id] = append(due, id), time.Now()
		}
	}
	if !s.proposeRollCall(ctx, due, false) {
		return before
	}
	return called
}

// askPeers asks all other coordinators at once. If a coordinator takes too long, its answer is nil.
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

// proposeRollCall proposes a roll call for the workers, and reports whether the proposal succeeded. It does not
// retry, because the leader's next periodic check (see callUnconnected) finds these workers again.
func (s *Server) proposeRollCall(ctx context.Context, workers []build.ID, closed bool) bool {
	for some := range slices.Chunk(workers, build.MaxCalled) {
		m := build.Command{Version: build.Version, Type: build.TypeRollCall, Sender: s.id, Payload: wire.Encode(&build.RollCall{Workers: some, Closed: closed})}
		_, _ = rand.Read(m.Request[:]) // never fails
		s.FSM.Read(func(st *raftfsm.State) { m.ValidUntilMillis = s.Clock.Now(st) + time.Minute.Milliseconds() })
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
				s.Log.Warn("a roll call failed", "workers", len(some), "error", err)
			}
			return false
		}
		s.Log.Info("began a roll call", "workers", len(some))
	}
	return true
}

// showAttendance adds the data that a worker's process needs to join and leave the farm.
func showAttendance(st *raftfsm.State, worker build.ID, out *gavelv1.Assignments) {
	if !st.Rules().Has(build.RuleAttendance) {
		return
	}
	p := st.Presence(worker)
	out.Draining = p.Drains // true only if the worker itself chose to drain, because the worker sends this value back as its own choice
	out.Attendance = &gavelv1.Attendance{Process: p.Process[:], Starts: p.Starts, Leaving: p.Leaving, Goodbye: p.Goodbye, Expired: p.Expired, Sick: p.Sickness.String()}
	if p.Leaving || p.Expired {
		out.Attendance.Needing = uint32(st.Needing(worker))
	}
}

// showPresence adds a worker's presence to its list entry. A worker that cannot
// come back is shown as removed.
func showPresence(st *raftfsm.State, w *build.Worker, out *gavelv1.Worker) {
	p := st.Presence(w.ID)
	out.Held, out.TwinWallMillis = p.Held, p.TwinWallMillis
	if p.Gone {
		out.Absent, out.Draining = true, p.Drains || p.Held
	}
	out.Sick = poolhealth.Sick(st, w)
	if (p.Held || p.Expired) && !out.SeatsHidden {
		out.Needing = uint32(st.Needing(w.ID))
	}
	if p.Expired || st.KeyRevoked(w.ID) {
		out.Platforms, out.Draining = nil, true
	}
}
