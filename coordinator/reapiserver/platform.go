package reapiserver

import (
	"gavel/internal/reapi/platform"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// platforms returns the rules, pools and images that resolve an account's platform properties. It needs no leader, and
// pulls no image.
func (d *Service) platforms(account build.ID) platform.Farm {
	f := platform.Farm{Images: newStore(d.Farm, account).knownImage}
	d.Farm.FSM.Read(func(st *raftfsm.State) {
		f.Settings = st.Platforms()
		for _, p := range st.Pools() {
			f.Pools = append(f.Pools, p.Name)
		}
	})
	return f
}
