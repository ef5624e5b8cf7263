package service

import (
	"encoding/hex"
	"iter"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/poolhealth"
	"gavel/internal/display"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// exclusions describes, in one sentence for each reason, which builds a worker cannot get because of its sandbox or its rate.
func exclusions(st *raftfsm.State, w *build.Worker) (out []string) {
	for _, pool := range st.Pools() {
		if closed, _ := st.PoolStanding(pool.Name); closed || !w.In(pool) {
			continue
		}
		p, _ := st.Profile(pool.Name)
		if why := display.WhyLeftOut(st.Sandbox(w.ID), w.Platforms, pool.Name, pool.Lane, p, offerings(st, pool)); why != "" {
			out = append(out, why)
		}
		if poolhealth.AsksTooMuch(st, pool, w) {
			out = append(out, display.WhyRateTooHigh(pool.Name, st.StatedRate(w.ID), st.SpotRate(pool)))
		}
	}
	return out
}

// offerings yields the sandbox and the platforms of each worker of a pool that is neither absent nor draining.
func offerings(st *raftfsm.State, pool *build.Pool) iter.Seq[build.Offering] {
	return func(yield func(build.Offering) bool) {
		for _, w := range st.Workers() {
			if w.In(pool) && !w.Absent && !w.Draining && !yield(build.Offering{Sandbox: st.Sandbox(w.ID), Platforms: w.Platforms}) {
				return
			}
		}
	}
}

func showProfile(st *raftfsm.State, pool *build.Pool, shown *gavelv1.Pool) {
	p, _ := st.Profile(pool.Name)
	shown.SandboxProfile, shown.ProfileOpen = p.String(), st.ProfileOpen(pool)
}

// maxSaidReleaseBytes limits the length of the release name that a worker sends when it opens a stream. Workers send at
// most 60 characters.
const maxSaidReleaseBytes = 64

// recordSandbox remembers how a worker described its sandbox when it opened a stream. The description is kept here
// because the farm state has no field for it before version 11 of the farm's rules.
func (c *connections) recordSandbox(worker build.ID, said *gavelv1.Sandbox) {
	s := display.ReadSandbox(said)
	s.Profiles = s.Profiles[:min(len(s.Profiles), 16)] // a stranger's message must not grow the node's status
	if len(s.Release) > maxSaidReleaseBytes || !build.ValidReason(s.Release) {
		s.Release = ""
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.said[worker] = s
}

// sandboxes returns the sandbox descriptions of the connected workers, by worker id in hex.
func (c *connections) sandboxes() map[string]*gavelv1.Sandbox {
	c.mu.Lock()
	defer c.mu.Unlock()
	out := map[string]*gavelv1.Sandbox{}
	for id, s := range c.said {
		out[hex.EncodeToString(id[:])] = &gavelv1.Sandbox{Profiles: display.ShowSandbox(s).GetProfiles(), Release: s.Release}
	}
	return out
}
