package coordinator

import (
	"context"
	"time"

	"gavel/coordinator/poolhealth"
	"gavel/internal/display"
	"gavel/internal/node/monitoring"
	"gavel/raftfsm"
)

// twinsShown is how long the metric gavel_worker_twins counts a worker after two processes were seen
// running with that worker's key.
const twinsShown = time.Hour

// watchFleet adds the metrics for scaling and monitoring a fleet of workers.
func (n *node) watchFleet() {
	r := n.metrics.registry
	if r == nil {
		return
	}
	n.watchInvitations(r)
	r.Gauge("gavel_slots_wanted", "Slots that a pool could use now, for its builds and for the actions that wait at front ends, plus those of its sick workers. Every coordinator reports the value for the whole farm.", []string{"pool"}, func(set monitoring.Set) {
		for pool, slots := range n.service.SlotsWanted(context.Background()) {
			set(float64(slots), pool)
		}
	})
	r.Gauge("gavel_pool_can_build", "1 for the answer that holds for a default build in a pool, and 0 for the others: yes, waits (it is taken and cannot begin), no (it is refused) or closed.", []string{"pool", "answer"}, n.abilityByPool)
	r.Gauge("gavel_sick_workers", "Sick workers, by pool and by the part that has failed: disk, engine, sandbox or unknown.", []string{"pool", "part"}, n.sickByPool)
	r.Gauge("gavel_worker_twins", "Workers of which two processes ran with one key in the last hour, by pool.", []string{"pool"}, func(set monitoring.Set) {
		n.fsm.Read(func(st *raftfsm.State) {
			count := map[string]int{}
			for _, w := range st.Workers() {
				if time.Since(time.UnixMilli(st.Presence(w.ID).TwinWallMillis)) < twinsShown {
					count[w.Pool]++
				}
			}
			for _, p := range st.Pools() {
				set(float64(count[p.Name]), p.Name)
			}
		})
	})
}

func (n *node) abilityByPool(set monitoring.Set) {
	for _, a := range n.service.Abilities("") {
		for _, answer := range []string{display.AbilityYes, display.Waits, display.AbilityNo, display.Closed} {
			if answer == a.CanBuild {
				set(1, a.Pool, answer)
			} else {
				set(0, a.Pool, answer)
			}
		}
	}
}

func (n *node) sickByPool(set monitoring.Set) {
	n.fsm.Read(func(st *raftfsm.State) {
		type kind struct{ pool, part string }
		count := map[kind]int{}
		for _, w := range st.Workers() {
			if !w.Absent {
				count[kind{w.Pool, poolhealth.Sick(st, w)}]++
			}
		}
		for _, p := range st.Pools() {
			for _, part := range display.SickParts() {
				set(float64(count[kind{p.Name, part}]), p.Name, part)
			}
		}
	})
}
