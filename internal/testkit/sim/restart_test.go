package sim

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"gavel/raftfsm"
)

// outlastsRestart is the time of a job that still runs when its client has come back.
const outlastsRestart = 15 * time.Second

// buildsOf counts the builds of a member.
func (m *member) buildsOf() (n int) {
	for _, at := range m.farm.nodes {
		count := 0
		if fsm := at.machine(); fsm != nil {
			fsm.Read(func(st *raftfsm.State) {
				for _, b := range st.Builds() {
					if b.Requester == m.owner.ID {
						count++
					}
				}
			})
		}
		n = max(n, count)
	}
	return n
}

// BAZEL.md said that nothing is paid twice, and every running action was built a second time.
func TestARestartBuildsNothingTwice(t *testing.T) {
	withJobs(t, 6, 8, func(t *testing.T, s *sites, r *jobs) {
		// across has the askers begin three jobs each, and calls disturb while all run. Bazel's own retries resume two. The
		// third is asked for anew, as by a second invocation.
		across := func(name string, members []*member, askers []asker, disturb func()) {
			var before []int
			var all [][]job
			var under [][]*asked
			for i, a := range askers {
				own := r.series(name+members[i].order.Pool, 3, outlastsRestart)
				own[1].NoCache = true
				before, all, under = append(before, members[i].buildsOf()), append(all, own), append(under, a.begin(own[:2]...))
			}
			ended, end := context.WithCancel(s.ctx)
			defer end()
			for i, a := range askers {
				first := a
				var stop context.CancelFunc
				first.ctx, stop = context.WithCancel(a.ctx)
				context.AfterFunc(ended, stop)
				first.begin(all[i][2])
			}
			r.awaitRuns(t, 3*len(all), slices.Concat(all...)...)
			end()
			disturb()
			for i, a := range askers {
				under[i] = append(under[i], a.begin(all[i][2])...)
			}
			for i, m := range members {
				who := name + " in pool " + m.order.Pool
				answered(t, who, under[i])
				builds, runs := m.buildsOf()-before[i], r.ran(all[i]...)
				t.Logf("%s: 3 actions have %d builds and %d runs", who, builds, runs)
				if builds != 3 || runs != 3*crew {
					t.Errorf("want 3 builds and %d runs", 3*crew)
				}
			}
		}
		pair := func(first int) []*member {
			both := []*member{must(s.member(first, way{pool: poolHouse})), must(s.member(first+1, way{pool: poolRate}))}
			both[1].order.Total = drop / 2
			return both
		}

		members, askers, stops := pair(0), []asker{}, []func(){}
		for _, m := range members {
			address, stop, err := m.proxy()
			askers, stops = append(askers, asker{ctx: s.ctx, conns: []*grpc.ClientConn{must(m.reach(must(address, err)))}}), append(stops, stop)
		}
		across("a restarted proxy", members, askers, func() {
			for i, m := range members {
				stops[i]()
				address, _, err := m.proxy()
				must(address, err)
			}
		})

		// withTokens returns askers that reach these coordinators, each of which has served them before.
		withTokens := func(members []*member, nodes ...*node) (askers []asker) {
			for _, m := range members {
				a := asker{ctx: must(m.token())}
				for _, n := range nodes {
					conn := must(m.reach(n.address()))
					answered(t, "at first", asker{ctx: a.ctx, conns: []*grpc.ClientConn{conn}}.begin(r.series(m.host+n.name, 1, time.Second)...))
					a.conns = append(a.conns, conn)
				}
				askers = append(askers, a)
			}
			return askers
		}
		crash := func(n *node) {
			synctest.Wait()
			if err := n.crash(false); err != nil {
				t.Error(err)
			}
		}
		one, other := s.farm.nodes[0], s.farm.nodes[1]
		members = pair(2)
		across("a restarted coordinator", members, withTokens(members, one), func() { crash(one); one.start() })
		members = pair(4)
		across("another coordinator", members, withTokens(members, other, one), func() { crash(other) })
	})
}
