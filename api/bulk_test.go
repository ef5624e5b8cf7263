package api

import (
	"context"
	"net"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"

	"gavel/cas/client"
)

// lines records a client's connections to the address "farm".
type lines struct {
	mu    sync.Mutex
	conns []net.Conn
}

// dial connects a client with SeparateBulk, and gives f its store. `to` names the server that answers the nth connection.
func (l *lines) dial(t *testing.T, f *sharers, to func(n int) string) {
	open := func(ctx context.Context, _ string) (net.Conn, error) {
		l.mu.Lock()
		defer l.mu.Unlock()
		conn, err := f.net[to(len(l.conns))].DialContext(ctx)
		l.conns = append(l.conns, conn)
		return conn, err
	}
	c, err := Dial(t.Context(), Options{Signer: newSigner(50), Dial: open, Endpoints: []string{"passthrough:///farm:7300"}, SeparateBulk: true, pinned: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	if f.store, err = client.New([]grpc.ClientConnInterface{c.CASConn()}, client.Options{}); err != nil {
		t.Fatal(err)
	}
}

func (l *lines) want(t *testing.T, when string, n int) {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.conns) != n {
		t.Fatalf("%s the client has opened %d connections, want %d", when, len(l.conns), n)
	}
}

func TestBlobsTravelOnASecondConnectionThatIsReopened(t *testing.T) {
	withSharers(t, func(t *testing.T, f *sharers) {
		var l lines
		l.dial(t, f, func(int) string { return "c0" })
		l.want(t, "before a transfer", 1)
		f.move(3, 100, [3]int64{3, 0, 0})
		f.move(3, streamed, [3]int64{3, 0, 0})
		l.want(t, "after transfers", 2)
		l.conns[1].Close()
		time.Sleep(time.Second)
		f.move(3, streamed, [3]int64{3, 0, 0})
		l.want(t, "after the second connection broke", 3)
	})
}

// Another coordinator may not know yet what a worker may read.
func TestBlobsStayWithTheirCoordinatorBehindALoadBalancer(t *testing.T) {
	withSharers(t, func(t *testing.T, f *sharers) {
		var l lines
		l.dial(t, f, func(n int) string { return []string{"c0", "c1"}[min(n, 1)] })
		f.move(3, streamed, [3]int64{3, 0, 0})
		l.want(t, "after transfers", 2)
	})
}
