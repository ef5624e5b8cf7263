package api

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"

	"gavel/internal/base/webproxy"
	"gavel/raftfsm/build"
)

// link is a connection to one server.
type link struct {
	*grpc.ClientConn
	socket oneShotCredentials
	who    atomic.Pointer[build.ID] // the server's id, set by Client.greet; nil if the server does not report it
	// noTunnel is the error that explains why the HTTP proxy has not connected to the server. It is nil without a proxy, or
	// once the proxy has connected.
	noTunnel atomic.Pointer[webproxy.Error]
	// polled is when the server last answered a membership poll (Client.askRosters). Such an answer counts as a health
	// check.
	polled atomic.Pointer[time.Time]
	bulk   bulkLink
}

// id returns the server's id, or zero if the server does not report it.
func (l *link) id() build.ID { return *cmp.Or(l.who.Load(), new(build.ID)) }

// cut breaks the link's connections. Their calls fail as if the server were gone.
func (l *link) cut() {
	l.socket.cut()
	if second := l.bulk.conn.Load(); second != nil {
		second.cut()
	}
}

// Close closes the link's connections.
func (l *link) Close() error {
	if second := l.bulk.conn.Load(); second != nil {
		_ = second.Close() // it fails only if it is closed already
	}
	return l.ClientConn.Close()
}

// owns reports whether conn is one of the link's connections.
func (l *link) owns(conn *grpc.ClientConn) bool {
	return l != nil && (l.ClientConn == conn || l.bulk.conn.Load().owns(conn))
}

// untilProbe returns the time until the server's next health check is due. The check is postponed whenever the server
// answers a poll for changes to the list of coordinators, because that shows it to be alive.
func (l *link) untilProbe() time.Duration {
	if at := l.polled.Load(); at != nil {
		return time.Until(at.Add(probeEvery + pollSlack))
	}
	return 0
}

// open checks a coordinator's identity, and then waits until gRPC reports the connection as Ready. The wait is needed
// because a call can succeed on a new connection shortly before gRPC reports Ready.
func (f *failover) open(ctx context.Context, l *link) error {
	err := f.greet(ctx, l)
	if err == nil {
		l.WaitForStateChange(ctx, connectivity.Connecting)
	} else if why := l.noTunnel.Load(); why != nil {
		return proxyError{why.Error(), why}
	}
	return err
}

// isMember reports whether the link's server is one of members. It returns true if members is nil.
func (l *link) isMember(members []build.Coordinator) bool {
	who := l.who.Load()
	return members == nil || who != nil && build.MemberIndex(members, *who) >= 0
}

// restrictTo restricts calls to the given members, and breaks the connections to other servers. Calls and
// streams on those connections fail as if the server were gone, and are then retried at a member.
func (f *failover) restrictTo(members []build.Coordinator) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.members = members
	for _, l := range slices.Concat(f.conns, f.replaced) {
		if l != nil && !l.isMember(members) {
			l.cut()
		}
	}
}

// addEndpoints adds the endpoints that the cluster reports to f.endpoints. If that list is full, a new endpoint replaces one that
// is unused and no longer reported. The endpoints from Options are never replaced.
func (f *failover) addEndpoints(endpoints []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, e := range endpoints {
		if e == "" || f.pinned || slices.Contains(f.endpoints, e) {
			continue
		}
		if len(f.endpoints) < MaxEndpoints {
			f.endpoints, f.conns = append(f.endpoints, e), append(f.conns, nil)
			continue
		}
		for at := f.given; at < len(f.endpoints); at++ {
			if l := f.conns[at]; !slices.Contains(endpoints, f.endpoints[at]) && (l == nil || l.GetState() != connectivity.Ready) {
				f.endpoints[at] = e
				break
			}
		}
	}
}
