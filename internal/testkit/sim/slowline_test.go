package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"testing"
	"time"

	"google.golang.org/grpc"

	"gavel/internal/testkit/longtest"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// A seller with 2 Mbit/s was fined while he downloaded his inputs.
func TestAWorkerOnASlowLineKeepsItsAssignments(t *testing.T) {
	longtest.Slow(t)
	if ranApart(t) {
		return
	}
	seed := longtest.Seed(t)
	inBubble(t, func(t *testing.T, dir string) {
		r := &jobs{known: map[string]job{}, runs: map[string]int{}}
		patient := func(g *raftfsm.Genesis) { g.Params.MillisPerMB = build.SlowLineMillisPerMB }
		err := siting{bidders: 2 * crew, amend: []func(*raftfsm.Genesis){patient}}.run(dir, seed, 1, r, 2, func(s *sites) {
			m := must(s.member(0, way{pool: poolMarket}))
			address, _, err := m.proxy()
			ctx, cancel := context.WithTimeout(s.ctx, 20*time.Minute)
			defer cancel()
			a := asker{ctx: ctx, conns: []*grpc.ClientConn{must(m.reach(must(address, err)))}}
			line := weather{delay: 20 * time.Millisecond, speed: 1_000_000 / 8}
			for _, w := range s.farm.workers {
				for _, n := range s.farm.nodes {
					s.farm.net.set(link{w.host, n.host}, line)
					s.farm.net.set(link{n.host, w.host}, line)
				}
			}
			// An input of the first size would fit into the message that tells the worker of its assignment.
			for _, size := range []int{1000 << 10, 3 << 20, 3<<20 + 1} {
				j := job{Name: fmt.Sprint("input-", size), Takes: time.Second, Input: string(mix(fmt.Append(nil, size), size))}
				r.learn(j)
				began := time.Now()
				from, _ := s.lapses()
				answered(t, "on a slow line", a.begin(j))
				// The farm pauses its time when a heartbeat is late, which could hide a worker that was too slow.
				to, lost := s.lapses()
				if paused := time.Since(began) - (to - from); lost > 0 || paused > 2*time.Second {
					t.Errorf("%s: the workers have lost %d assignments, and farm time stood still for %v", j.Name, lost, paused)
				}
			}
		})
		if err != nil {
			t.Error(err)
		}
	})
}

// A seller with 1 Mbit/s was fined for late reveals. The news that bidding had closed waited behind the inputs of her
// other builds.
func TestASellerOnASlowLineRevealsHerBidsInTime(t *testing.T) {
	longtest.Slow(t)
	if ranApart(t) {
		return
	}
	random := rand.New(rand.NewPCG(longtest.Seed(t), 0))
	inBubble(t, func(t *testing.T, dir string) {
		w := newUnplayedWeek(newTroubledFleet(random), random)
		w.mishaps = []mishaps{{}}
		inUnequalFarm(t, dir, poolMarket, w.fleet, func() float64 { return 1 }, func(f *unequalFarm) {
			w.unequalFarm = f
			w.setLinks(false)
			chores := newChores(random, "burst", 2*burstBuilds, 20*time.Second)
			for i := range chores { // these inputs are small enough to be sent with an assignment
				chores[i].sources = w.newDir()
				writeFile(filepath.Join(chores[i].sources, "input"), string(mix([]byte{byte(i)}, 100<<10)))
			}
			w.submit(chores)
			w.countLostStake()
		})
		w.check(t)
	})
}
