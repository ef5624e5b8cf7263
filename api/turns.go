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

// turns gives each coordinator in turn a share of a client's blobs. The client's own coordinator is the
// one that failover uses. It is mostly the leader, which answers a greeting first.
type turns struct {
	mu      sync.Mutex
	next    uint32               // begins anywhere, so that clients with one large blob differ
	resting map[string]time.Time // by address: until when a coordinator loses its turns
	// uploadsStay is until when all uploads go to the client's own coordinator.
	uploadsStay time.Time
}

func newTurns() *turns { return &turns{next: rand.Uint32(), resting: map[string]time.Time{}} }

// rest takes a coordinator's turns away for a while.
func (t *turns) rest(address string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.resting[address] = time.Now().Add(restTime)
}

func (t *turns) wake(address string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.resting, address)
}

// take returns the coordinator whose turn it is. Those that rest are passed over.
func (t *turns) take(all []*gavelv1.Coordinator) *gavelv1.Coordinator {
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

// other is a connection to a coordinator that is not the client's own. Its calls do not fail over.
type other struct {
	conn    *link
	address string
	opts    []grpc.CallOption
}

func (o *other) Invoke(ctx context.Context, method string, in, out any, opts ...grpc.CallOption) error {
	return o.conn.Invoke(ctx, method, in, out, slices.Concat(o.opts, opts)...)
}

func (o *other) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	return o.conn.NewStream(ctx, desc, method, slices.Concat(o.opts, opts)...)
}

// InTurn returns a connection to the coordinator whose turn it is to move blobs, for calls that must all reach the
// same one. They do not fail over: repeat them on CASConn. ok is false if it is the turn of CASConn's coordinator.
func (c *Client) InTurn(ctx context.Context) (conn grpc.ClientConnInterface, ok bool) {
	if o := c.inTurn(ctx); o != nil {
		return o, true
	}
	return nil, false
}

// inTurn is InTurn, with nil for the client's own coordinator.
func (c *Client) inTurn(ctx context.Context) *other {
	c.mu.Lock()
	all := c.info.GetCoordinators()
	c.mu.Unlock()
	m := c.turns.take(all)
	if m == nil {
		return nil
	}
	conn, own := c.conn.linkTo(m)
	if own {
		return nil
	}
	if conn == nil {
		c.turns.rest(m.Address) // so other calls do not wait for it meanwhile
		if conn = c.conn.connect(ctx, m.Address); conn == nil {
			return nil
		}
		c.turns.wake(m.Address)
	}
	c.conn.mu.Lock()
	defer c.conn.mu.Unlock()
	return &other{conn, m.Address, c.conn.credentials()}
}

// linkTo returns the connection to a coordinator, if one is ready. own says that calls go there anyway, or
// that failover must first find out where they go.
func (f *failover) linkTo(m *gavelv1.Coordinator) (_ *link, own bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	current, at := f.ready(nil)
	if current == nil || f.endpoints[at] == m.Address {
		return nil, true
	}
	if who := current.who.Load(); who != nil && *who == build.AccountID(m.PublicKey) { // under another address
		return nil, true
	}
	return f.readyAt(slices.Index(f.endpoints, m.Address)), false
}

// readyAt returns the connection to an endpoint if calls may use it. The caller holds f.mu.
func (f *failover) readyAt(at int) *link {
	if at < 0 || f.conns[at] == nil || !f.conns[at].among(f.members) || f.conns[at].GetState() != connectivity.Ready {
		return nil
	}
	return f.conns[at]
}

// connect greets the coordinator at an endpoint, and keeps the connection without making it the current one. So it
// is watched and closed like the others. It returns nil unless the coordinator answers soon.
func (f *failover) connect(ctx context.Context, address string) *link {
	f.mu.Lock()
	conn, err := f.dial(address)
	f.mu.Unlock()
	if err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, raceHeadStart)
	defer cancel()
	err = f.greet(ctx, conn)
	f.mu.Lock()
	defer f.mu.Unlock()
	at := slices.Index(f.endpoints, address)
	if err != nil || f.closed || at < 0 || f.readyAt(at) != nil {
		_ = conn.Close() // nothing was sent over it but a question
	} else {
		f.replace(f.conns[at])
		f.conns[at] = conn
	}
	return f.readyAt(at)
}
