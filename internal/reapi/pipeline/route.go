package pipeline

import (
	"fmt"
	"slices"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
)

func poolNamed(info *gavelv1.InfoResponse, name string) *gavelv1.Pool {
	if i := slices.IndexFunc(info.Pools, func(p *gavelv1.Pool) bool { return p.Name == name }); i >= 0 {
		return info.Pools[i]
	}
	return nil
}

func private(p *gavelv1.Pool) bool { return p.GetLane() == build.LaneHouse.String() }

// route changes the terms t to use the pool and worker kind that an action's platform asks for. The price and the budget never rise.
// An order for a private pool is never routed to a pool with prices, because strangers could read the inputs.
func (o *Order) route(info *gavelv1.InfoResponse, t *build.Terms, at action.Place) error {
	from := poolNamed(info, t.Pool)
	to := from
	if at.Pool != "" {
		to = poolNamed(info, at.Pool)
	}
	switch {
	case to == nil:
		return fmt.Errorf("the action's platform asks for pool %s, which this farm does not have", at.Pool)
	case to == from:
	case private(to):
		t.Reserve, t.Budget, t.Priority, t.ValueAtRisk, t.Value = 0, 0, 0, 0, auction.ValueFunction{}
	case private(from):
		return fmt.Errorf("the action's platform asks for pool %s, which has prices. This proxy or token is for the private pool %s and cannot spend credits. Run gavel proxy or gavel keys token with --pool %[1]s and --total", to.Name, from.Name)
	case to.Lane == build.LaneLottery.String():
		t.Budget, t.Reserve, t.Value = t.Budget-t.Reserve, 0, auction.Constant(0)
	case from.GetLane() == build.LaneLottery.String():
		return fmt.Errorf("the action's platform asks for pool %s, but this proxy or token is for the lottery pool %s and offers no price. Run gavel proxy or gavel keys token with --pool %[1]s", to.Name, from.Name)
	}
	t.Pool, t.Kind = to.Name, at.Kind
	if o.Validators != nil {
		domains := to.Domains
		if at.Kind != "" {
			domains = to.KindDomains[at.Kind]
		}
		t.Validators = o.Validators(domains)
	}
	return nil
}
