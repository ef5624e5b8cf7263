package coordinator

import (
	"context"
	"time"

	"gavel/internal/node/watch"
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
	r.Gauge("gavel_slots_wanted", "Slots that a pool could use now, for its builds and for the actions that wait at front ends. Every coordinator reports the value for the whole farm.", []string{"pool"}, func(set watch.Set) {
		for pool, slots := range n.service.SlotsWanted(context.Background()) {
			set(float64(slots), pool)
		}
	})
	r.Gauge("gavel_worker_twins", "Workers of which two processes ran with one key in the last hour, by pool.", []string{"pool"}, func(set watch.Set) {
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
