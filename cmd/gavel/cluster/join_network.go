//go:build linux

package cluster

import (
	"context"
	"net"
	"slices"
	"sync"

	"gavel/api"
	"gavel/api/client"
	"gavel/api/farmtls"
	"gavel/coordinator"
	"gavel/internal/farmdir/newfarm"
	"gavel/internal/logins"
	"gavel/raftfsm/build"
)

// A machine with several network cards advertises one address, and its invitations also have the others. A new
// coordinator uses the network on which it really reaches the farm.

// route is an address of the invitation at which a coordinator has proved itself.
type route struct {
	name, address string
	own           string // this machine's host on the way there
}

// findRoutes returns the invitation's addresses that work from this machine, in the invitation's order.
func (n *newcomer) findRoutes(ctx context.Context) []route {
	o := api.Options{
		Cluster: n.invited.Cluster, ReadGenesis: logins.ReadGenesis, Timeout: client.ReachTimeout,
		Recoveries: func() []build.ID { return []build.ID{n.invited.Recovery} },
	}
	routes := make([]route, len(n.invited.Addresses))
	var asking sync.WaitGroup
	for i, address := range n.invited.Addresses {
		asking.Go(func() {
			if info, own, err := api.Probe(ctx, address, o); err == nil {
				routes[i] = route{info.Node, address, own}
			}
		})
	}
	asking.Wait()
	return slices.DeleteFunc(routes, func(r route) bool { return r.name == "" })
}

// advertiseOnRoute makes the coordinator advertise the address from which it reaches the farm, unless its operator
// has chosen one.
func (n *newcomer) advertiseOnRoute() error {
	if n.Advertise != "" || !net.ParseIP(newfarm.HostOf(n.config.Listen)).IsUnspecified() || len(n.routes) == 0 || farmtls.Loopback(n.routes[0].address) {
		return nil
	}
	return newfarm.Readdress(n.config, "", n.routes[0].own)
}

// onRoute returns a founder's addresses as this machine reaches them.
func (n *newcomer) onRoute(p coordinator.Peer) coordinator.Peer {
	i := slices.IndexFunc(n.routes, func(r route) bool { return r.name == p.Name })
	if i < 0 || !slices.Contains(n.invited.Addresses, p.Address) || slices.ContainsFunc(n.routes, func(r route) bool { return r.address == p.Address }) {
		return p
	}
	_, port, _ := net.SplitHostPort(p.RaftAddress)
	p.Address = n.routes[i].address
	p.RaftAddress = net.JoinHostPort(newfarm.HostOf(p.Address), port)
	return p
}
