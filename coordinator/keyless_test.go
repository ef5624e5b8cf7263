package coordinator

import (
	"net"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
)

// Earlier releases wrote local_key also for a coordinator that other machines reach.
func TestStatusWarnsOfCallersWithoutAKey(t *testing.T) {
	c := newCluster(t, 2)
	second := &c.configs[1]
	_, port, _ := net.SplitHostPort(second.self().Address)
	second.Listen = net.JoinHostPort("0.0.0.0", port)
	c.start(0)
	c.start(1)
	c.ready(0)
	c.ready(1)
	conn, err := grpc.NewClient(c.configs[0].self().Address, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithPerRPCCredentials(api.NewCredentials(c.genesis.Digest(), api.AudienceFarm, commandKey{loadKey(t, second.LocalKey)})))
	check(t, err)
	defer conn.Close()
	var nodes []*gavelv1.NodeStatus
	eventually(t, "both coordinators answer", func() bool {
		view, err := gavelv1.NewFarmClient(conn).Cluster(t.Context(), &gavelv1.ClusterRequest{})
		check(t, err)
		nodes = view.Nodes
		return nodes[1].State != "unreachable"
	})
	if len(nodes[0].Warnings) > 0 || !strings.Contains(strings.Join(nodes[1].Warnings, ""), `"local_key"`) {
		t.Errorf("the coordinator on loopback warns %q, and the other %q", nodes[0].Warnings, nodes[1].Warnings)
	}
	asked, closed := *second, *second
	asked.Keyless, closed.LocalKey = true, ""
	if asked.warnings() != nil || closed.warnings() != nil {
		t.Errorf("with keyless: %q; without local_key: %q", asked.warnings(), closed.warnings())
	}
}
