package api

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
)

// transferTurns holds the round-robin state that spreads a client's blob transfers over the coordinators.
//
// In this file, the client's "own" or "current" coordinator is the coordinator that serves all calls other than blob
// transfers. It is usually the leader, because the leader is the fastest to answer the initial Info call.
type transferTurns struct {
	mu      sync.Mutex
	next    uint32               // the round-robin counter; it starts at random, so that clients do not all pick the same coordinator
	resting map[string]time.Time // maps a coordinator's address to the time until which it is skipped
	// uploadsStay is the time until which all uploads go to the client's current coordinator.
	uploadsStay time.Time
}

func newTurns() *transferTurns {
	return &transferTurns{next: rand.Uint32(), resting: map[string]time.Time{}}
}

// pause excludes a coordinator from blob transfers for restTime.
func (t *transferTurns) pause(address string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.resting[address] = time.Now().Add(restTime)
}

func (t *transferTurns) resume(address string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.resting, address)
}

// nextCoordinator returns the next coordinator in round-robin order that is not paused, or nil.
func (t *transferTurns) nextCoordinator(all []*gavelv1.Coordinator) *gavelv1.Coordinator {
	t.mu.Lock()
	defer t.mu.Unlock()
	for range all {
		t.next++
		if m := all[t.next%uint32(len(all))]; m.Address != "" && !time.Now().Before(t.resting[m.Address]) {
			return m
		}
	}
	return nil
}

// otherCoordinator is a connection to a coordinator other than the client's current one. Calls on this connection do
// not fail over.
type otherCoordinator struct {
	conn    *link
	address string
	opts    []grpc.CallOption
}

func (o *otherCoordinator) Invoke(ctx context.Context, method string, in, out any, opts ...grpc.CallOption) error {
	return o.conn.Invoke(ctx, method, in, out, slices.Concat(o.opts, opts)...)
}

func (o *otherCoordinator) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	return o.conn.NewStream(ctx, desc, method, slices.Concat(o.opts, opts)...)
}

// InTurn returns a connection to the next coordinator in the round-robin for blob transfers. Use the connection
// for calls that must all reach the same coordinator. These calls do not fail over, so repeat them on CASConn
// after an error. ok is false if the next coordinator is the one that CASConn uses.
func (c *Client) InTurn(ctx context.Context) (conn grpc.ClientConnInterface, ok bool) {
	if o := c.inTurn(ctx); o != nil {
		return o, true
	}
	return nil, false
}

// inTurn returns a connection to the next coordinator in the round-robin for blob transfers. It returns nil in the
// cases in which InTurn returns ok = false, such as when the next coordinator is the client's current one.
func (c *Client) inTurn(ctx context.Context) *otherCoordinator {
	c.mu.Lock()
	all := c.info.GetCoordinators()
	c.mu.Unlock()
	m := c.turns.nextCoordinator(all)
	if m == nil {
		return nil
	}
	conn, own := c.conn.linkTo(m)
	if own {
		return nil
	}
	if conn == nil {
		c.turns.pause(m.Address) // other calls skip the coordinator while this call connects
		if conn = c.conn.connect(ctx, m.Address); conn == nil {
			return nil
		}
		c.turns.resume(m.Address)
	}
	c.conn.mu.Lock()
	defer c.conn.mu.Unlock()
	return &otherCoordinator{conn, m.Address, c.conn.credentials()}
}

// linkTo returns the connection to coordinator m, if one is ready. `own` is true if m is the client's own
// coordinator, or if failover has not chosen a coordinator yet.
func (f *failover) linkTo(m *gavelv1.Coordinator) (_ *link, own bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	current, at := f.readyConn(nil)
	if current == nil || f.endpoints[at] == m.Address {
		return nil, true
	}
	if who := current.who.Load(); who != nil && *who == build.AccountID(m.PublicKey) { // the same coordinator under another address
		return nil, true
	}
	return f.readyAt(slices.Index(f.endpoints, m.Address)), false
}

// readyAt returns the connection to an endpoint if calls may use it. The caller holds f.mu.
func (f *failover) readyAt(at int) *link {
	if at < 0 || f.conns[at] == nil || !f.conns[at].isMember(f.members) || f.conns[at].GetState() != connectivity.Ready {
		return nil
	}
	return f.conns[at]
}

// connect opens a connection to address and checks the coordinator's identity. It returns nil on a failure or a timeout. The
// timeout grows with f.greeting, the time that an earlier connection took, because the farm may be far away. The connection
// is stored in f.conns, so that it is health-checked and closed like the others, but it does not become the current one.
func (f *failover) connect(ctx context.Context, address string) *link {
	f.mu.Lock()
	conn, err := f.dial(address)
	timeout := min(raceHeadStart+2*f.greeting, maxConnectTimeout)
	f.mu.Unlock()
	if err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err = f.open(ctx, conn)
	f.mu.Lock()
	defer f.mu.Unlock()
	at := slices.Index(f.endpoints, address)
	if err != nil || f.closed || at < 0 || f.readyAt(at) != nil {
		_ = conn.Close() // no call but the initial Info has used this connection
	} else {
		f.replace(f.conns[at])
		f.conns[at] = conn
	}
	return f.readyAt(at)
}
