package service

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/test/bufconn"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/members"
	"gavel/raftfsm/build"
)

// statusPeer is a peer that only reports its status.
type statusPeer struct {
	gavelv1.UnimplementedNodeServer
}

func (statusPeer) Status(context.Context, *gavelv1.StatusRequest) (*gavelv1.NodeStatus, error) {
	return &gavelv1.NodeStatus{Name: "coordinator-2", State: "follower"}, nil
}

// gavel cluster remove and gavel cluster rules refuse if a coordinator is unreachable, and scripts run them right after
// a coordinator's start.
func TestACoordinatorIsReachableAsSoonAsItRuns(t *testing.T) {
	listener, peer := bufconn.Listen(1<<16), grpc.NewServer()
	gavelv1.RegisterNodeServer(peer, statusPeer{})
	go peer.Serve(listener)
	defer peer.Stop()
	var runs atomic.Bool
	set := members.NewSet(members.Member{}, func(m members.Member) (*grpc.ClientConn, error) {
		return grpc.NewClient("passthrough:///"+m.Name, grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithConnectParams(grpc.ConnectParams{Backoff: backoff.Config{BaseDelay: time.Hour, MaxDelay: time.Hour}}),
			grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
				if !runs.Load() {
					return nil, errors.New("connection refused")
				}
				return listener.DialContext(ctx)
			}))
	})
	defer set.Close()
	check(t, set.Replace([]members.Member{{ID: build.ID{2}, Name: "coordinator-2", Standing: members.Counting}}))
	f := newFarm(t)
	f.server.Members = set

	for _, want := range []string{"unreachable", "follower"} {
		cluster, err := f.requester.Farm().Cluster(t.Context(), &gavelv1.ClusterRequest{})
		check(t, err)
		if got := cluster.Nodes[1]; got.State != want {
			t.Errorf("the peer is shown as %v, want %s", got, want)
		}
		runs.Store(true)
	}
}
