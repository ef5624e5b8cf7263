package api

import (
	"slices"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"

	"gavel/raftfsm/build"
)

// link is a connection to one server.
type link struct {
	*grpc.ClientConn
	socket once
	who    atomic.Pointer[build.ID] // set by the greeting, unless the server does not say it
}

// among reports whether the server is one of members. Without members, any server is.
func (l *link) among(members []build.Coordinator) bool {
	who := l.who.Load()
	return members == nil || who != nil && build.MemberIndex(members, *who) >= 0
}

// only lets calls go to members alone, and breaks the connections to other servers. Calls and streams
// on those end as if the server had gone, so they go on at a member.
func (f *failover) only(members []build.Coordinator) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.members = members
	for _, l := range slices.Concat(f.conns, f.replaced) {
		if l != nil && !l.among(members) {
			l.socket.cut()
		}
	}
}

// learn adds endpoints that the cluster names, after those that the caller gave. When the list is
// full, they take the places of learned ones that are neither named nor in use.
func (f *failover) learn(endpoints []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, e := range endpoints {
		if e == "" || slices.Contains(f.endpoints, e) {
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
