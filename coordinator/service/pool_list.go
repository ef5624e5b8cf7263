package service

import (
	"cmp"
	"context"
	"encoding/hex"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/poolhealth"
	"gavel/internal/display"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// Pools lists pools with their rules and markets. The current epoch's ask prices are hidden, because
// they would help workers that have not submitted an ask yet.
func (s *Server) Pools(ctx context.Context, r *gavelv1.PoolsRequest) (*gavelv1.PoolsResponse, error) {
	caller, err := s.Caller(ctx)
	if err != nil {
		return nil, err
	}
	var wanted map[string]uint64
	if r.SlotsWanted {
		wanted = s.SlotsWanted(ctx)
	}
	out := &gavelv1.PoolsResponse{}
	if r.Departure != nil {
		if out.Forecast, err = s.forecastDeparture(ctx, caller, r.Departure); err != nil {
			return nil, err
		}
	}
	if len(r.Terms) > 0 {
		if out.Obstacle, err = s.obstacleTo(caller, r.Terms); err != nil {
			return nil, err
		}
	}
	s.FSM.Read(func(st *raftfsm.State) {
		out.FarmMillis = s.Clock.Now(st)
		for _, p := range st.Pools() {
			if r.Name == "" || r.Name == p.Name {
				v := showMarket(st, p)
				v.SlotsWanted, out.Pools = wanted[p.Name], append(out.Pools, v)
			}
		}
	})
	return out, nil
}

// obstacleTo returns the reason why a build with the encoded terms could not begin now, or nil if it could. A
// stranger to a private farm is told nothing.
func (s *Server) obstacleTo(caller build.ID, encoded []byte) (*gavelv1.Obstacle, error) {
	if s.refuseStranger(caller) != nil {
		return nil, nil
	}
	var t build.Terms
	if err := wire.Decode(encoded, &t); err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "reading the build's terms: %v", err)
	}
	var p build.Prospect
	s.FSM.Read(func(st *raftfsm.State) { p = st.Prospect(&t) })
	if p.Obstacle.Code == build.Done {
		return nil, nil
	}
	return &gavelv1.Obstacle{Why: p.Obstacle.Detail, WaitMillis: p.WaitMillis}, nil
}

// Abilities reports whether the named pool can run a default build. If the name is "", it reports on all pools, the
// default pool first.
func (s *Server) Abilities(pool string) []*gavelv1.PoolAbility {
	return s.abilities(pool, s.Consensus.Status().Leader.Name != "")
}

// abilities computes whether each requested pool can build. It locks the state for one pool at a time, so that a farm
// with many pools and workers keeps running meanwhile.
func (s *Server) abilities(only string, led bool) (all []*gavelv1.PoolAbility) {
	outage := ""
	if !led {
		outage = "no coordinator leads"
	} else if s.aboutStore(StoreHealth.Outage) != "" {
		outage = "the farm's store is full or unavailable"
	}
	var names []string
	s.FSM.Read(func(st *raftfsm.State) {
		for _, p := range poolsInOrder(st) {
			if only == "" || only == p.Name {
				names = append(names, p.Name)
			}
		}
	})
	for _, name := range names {
		s.FSM.Read(func(st *raftfsm.State) {
			if p, ok := st.Pool(name); ok {
				all = append(all, poolhealth.Of(st, p))
			}
		})
	}
	for _, a := range all {
		if outage != "" && a.CanBuild != display.Closed {
			a.CanBuild, a.Why, a.Needs, a.WaitMillis = display.AbilityNo, outage, nil, 0
		}
	}
	return all
}

// showMarket returns a pool with its market.
func showMarket(st *raftfsm.State, p *build.Pool) *gavelv1.PoolView {
	k, _ := st.Market(p.Name)
	public := k.Public()
	v := &gavelv1.PoolView{Pool: showPool(st, p), Rules: wire.Encode(p), Market: wire.Encode(public), Names: map[string]string{}}
	v.Pool.Closed, _ = st.PoolStanding(p.Name)
	showProfile(st, p, v.Pool)
	v.IsDefault = poolsInOrder(st)[0].Name == p.Name
	v.LeastLeaseBid = int64(st.LeastLeaseBid(p))
	for _, id := range public.Accounts() {
		v.Names[hex.EncodeToString(id[:])] = st.Name(id)
	}
	return v
}

// poolsInOrder returns all pools, the default pool first. The default is the admin's choice, or else the first pool of
// the genesis.
func poolsInOrder(st *raftfsm.State) []*build.Pool {
	rank := func(p *build.Pool) uint {
		if _, chosen := st.PoolStanding(p.Name); chosen {
			return 0
		}
		if i := slices.IndexFunc(st.Genesis().Pools, func(q build.Pool) bool { return q.Name == p.Name }); i >= 0 {
			return uint(1 + i)
		}
		return raftfsm.MaxPools + 1
	}
	return slices.SortedStableFunc(slices.Values(st.Pools()), func(a, b *build.Pool) int { return cmp.Compare(rank(a), rank(b)) })
}

// PrivatePool returns the name of the first open private pool, or "" if the farm has none. It also counts the pool's
// domains (independent parties: operators or machines) that have a worker that accepts builds. The count stops at the
// argument `maximum`.
func (s *Server) PrivatePool(maximum int) (name string, domains uint32) {
	s.FSM.Read(func(st *raftfsm.State) {
		pools := poolsInOrder(st)
		i := slices.IndexFunc(pools, func(p *build.Pool) bool {
			closed, _ := st.PoolStanding(p.Name)
			return p.Lane == build.LaneHouse && !closed
		})
		if i < 0 {
			return
		}
		var seen []string
		works := poolhealth.Working(st, pools[i])
		for _, w := range st.Workers() {
			if d := w.DomainIn(pools[i]); len(seen) < maximum && works(w) && !slices.Contains(seen, d) {
				seen = append(seen, d)
			}
		}
		name, domains = pools[i].Name, uint32(len(seen))
	})
	return name, domains
}
