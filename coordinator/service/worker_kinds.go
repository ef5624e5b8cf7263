package service

import (
	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// showKinds fills in each listed worker's kind, which is the admin's name for its hardware and kernel. It also adds a
// warning for each of the worker's pools with prices in which too few independent parties (domains) have machines of
// that kind.
func showKinds(st *raftfsm.State, list []*gavelv1.Worker) {
	pools, counted := st.Pools(), map[string]*build.Census{}
	for _, v := range list {
		w, _ := st.Worker(build.ID(v.Id))
		v.Kind = st.Kind(w.ID)
		for _, pool := range pools {
			if v.Kind == "" || pool.Lane == build.LaneHouse || !w.In(pool) {
				continue
			}
			if counted[pool.Name] == nil {
				counted[pool.Name] = st.Census(pool)
			}
			if c := counted[pool.Name]; c.Domains[v.Kind] < c.Needed() {
				v.KindTooSmall = append(v.KindTooSmall, &gavelv1.SmallKind{
					Pool: pool.Name, Domain: pool.Domain.String(), Domains: uint32(c.Domains[v.Kind]), Needed: uint32(c.Needed()),
				})
			}
		}
	}
}
