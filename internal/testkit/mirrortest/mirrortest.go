// Package mirrortest connects the mirrors of several coordinators by gRPC in memory. It opens no
// socket, so it works under testing/synctest. A test decides which nodes count and which are gone.
package mirrortest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/test/bufconn"

	"gavel/cas/health"
	"gavel/coordinator/members"
	"gavel/coordinator/mirror"
	"gavel/raftfsm/build"
)

// Node is one coordinator.
type Node struct {
	*mirror.Mirror
	Disk *health.Watch
	// Vanished leaves calls of this node without an answer, as when packets are dropped. Stopped
	// makes them fail at once.
	Vanished, Stopped atomic.Bool
	Calls             atomic.Int64 // that it has got

	member   members.Member
	set      *members.Set
	listener *bufconn.Listener
}

// New returns n members whose mirrors have no stores and do not run.
func New(t *testing.T, n int) []*Node {
	nodes, standings := make([]*Node, n), make([]members.Standing, n)
	log := slog.New(slog.DiscardHandler)
	for i := range nodes {
		name := fmt.Sprint("node-", i)
		node := &Node{member: members.Member{ID: build.ID{byte(i)}, Name: name}, listener: bufconn.Listen(64 << 10), Disk: health.New("of "+name, log)}
		node.set = members.NewSet(node.member, func(to members.Member) (*grpc.ClientConn, error) {
			return grpc.NewClient("passthrough:///"+to.Name, grpc.WithAuthority(name), grpc.WithTransportCredentials(insecure.NewCredentials()),
				grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
					return nodes[to.ID[0]].listener.DialContext(ctx)
				}))
		})
		node.Mirror = mirror.New(mirror.Config{Members: node.set, Disk: node.Disk, Log: log})
		g := grpc.NewServer(grpc.WaitForHandlers(true))
		node.Register(g, node.caller)
		go g.Serve(node.listener)
		t.Cleanup(func() {
			if err := errors.Join(node.Close(), node.set.Close()); err != nil {
				t.Error(err)
			}
			g.Stop()
		})
		nodes[i], standings[i] = node, members.Counting
	}
	Stand(t, nodes, standings...)
	return nodes
}

func (n *Node) caller(ctx context.Context) (id build.ID, err error) {
	n.Calls.Add(1)
	if n.Vanished.Load() {
		<-ctx.Done()
		return id, ctx.Err()
	}
	if n.Stopped.Load() {
		return id, errors.New("it is stopped")
	}
	_, err = fmt.Sscanf(metadata.ValueFromIncomingContext(ctx, ":authority")[0], "node-%d", &id[0])
	return id, err
}

// Stand tells all nodes the standing of each.
func Stand(t *testing.T, nodes []*Node, standings ...members.Standing) {
	t.Helper()
	var all []members.Member
	for i, n := range nodes {
		n.member.Standing = standings[i]
		if standings[i] != members.Outside {
			all = append(all, n.member)
		}
	}
	for _, n := range nodes {
		if err := n.set.Replace(all); err != nil {
			t.Fatal(err)
		}
	}
}

// Without has one node vanish, and all others answer.
func Without(nodes []*Node, gone int) {
	for i, n := range nodes {
		n.Vanished.Store(i == gone)
	}
}
