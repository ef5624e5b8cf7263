package sim

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/retry"
	"gavel/internal/testkit/longtest"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	genuine "gavel/worker"
)

// cutOff cuts the links between some hosts and the coordinators.
func (s *sites) cutOff(hosts ...string) {
	for _, n := range s.farm.nodes {
		for _, host := range hosts {
			if host != n.host {
				s.farm.net.set(link{host, n.host}, weather{cut: true})
				s.farm.net.set(link{n.host, host}, weather{cut: true})
			}
		}
	}
}

// lapses returns the farm time, and how many assignments the workers have lost.
func (s *sites) lapses() (now time.Duration, lost int) {
	s.farm.nodes[0].machine().Read(func(st *raftfsm.State) {
		now = time.Duration(st.Now()) * time.Millisecond
		for _, b := range st.Builds() {
			for i := range b.Attempts {
				if b.Attempts[i].State == build.AttemptSilent {
					lost++
				}
			}
		}
	})
	return now, lost
}

// builderHost returns the host of the worker that builds the newest build.
func (s *sites) builderHost() (host string) {
	s.farm.nodes[0].machine().Read(func(st *raftfsm.State) {
		builder := st.Builds()[0].Attempts[0].Worker
		host = s.farm.workers[slices.IndexFunc(s.farm.workers, func(w *worker) bool { return w.signer.ID == builder })].host
	})
	return host
}

// A coordinator lost its network for 20 s, and the farm fined every seller that had a build.
func TestAnOutageFinesNobodyAndOneSilentWorkerIsFined(t *testing.T) {
	withJobs(t, 1, 2, func(t *testing.T, s *sites, r *jobs) {
		m := must(s.member(0, way{pool: poolMarket}))
		address, _, err := m.proxy()
		a := asker{ctx: s.ctx, conns: []*grpc.ClientConn{must(m.reach(must(address, err)))}}
		var workers, coordinators []string
		for _, w := range s.farm.workers {
			workers = append(workers, w.host)
		}
		for _, n := range s.farm.nodes {
			coordinators = append(coordinators, n.host)
		}
		// during cuts the hosts off for a time while a job runs. It returns the farm time that passed, and the assignments
		// that were lost in that time and afterwards.
		during := func(name string, lasts time.Duration, hosts func() []string) (passed time.Duration, lostThen, lostInAll int) {
			all := r.series(name, 1, 12*time.Second)
			under := a.begin(all...)
			r.awaitRuns(t, 1, all...)
			time.Sleep(2 * time.Second)
			from, before := s.lapses()
			s.cutOff(hosts()...)
			time.Sleep(lasts)
			to, then := s.lapses()
			s.farm.net.heal()
			answered(t, name, under)
			time.Sleep(time.Minute)
			_, after := s.lapses()
			return to - from, then - before, after - before
		}

		for _, lasts := range []time.Duration{4 * time.Second, 20 * time.Second, time.Minute} {
			name := fmt.Sprint("the workers are cut off for ", lasts)
			if _, _, lost := during(name, lasts, func() []string { return workers }); lost > 0 {
				t.Errorf("%s: %d assignments are lost", name, lost)
			}
		}
		// A worker that cannot fetch its inputs must not give up before the farm does.
		large := job{Name: "large", Takes: time.Second, Input: string(mix(nil, 3<<20))}
		r.learn(large)
		for _, w := range workers {
			for _, c := range coordinators {
				s.farm.net.set(link{c, w}, weather{speed: 100_000})
			}
		}
		under := a.begin(large)
		time.Sleep(10 * time.Second)
		s.cutOff(workers...)
		time.Sleep(4 * time.Minute)
		s.farm.net.heal()
		answered(t, "cut off during a download", under)
		if _, lost := s.lapses(); lost > 0 {
			t.Errorf("the workers are cut off during a download: %d assignments are lost", lost)
		}
		if _, _, lost := during("all are cut off", 20*time.Second, func() []string { return slices.Concat(workers, coordinators) }); lost > 0 {
			t.Errorf("the coordinators are also cut off from each other: %d assignments are lost", lost)
		}
		if passed, lost, _ := during("one worker", 15*time.Second, func() []string { return []string{s.builderHost()} }); lost != 1 || passed < 7*time.Second {
			t.Errorf("one silent worker has lost %d assignments after 15 s, and %v of farm time have passed", lost, passed)
		}
		if passed, lost, _ := during("for too long", 5*time.Minute+20*time.Second, func() []string { return workers }); lost == 0 {
			t.Errorf("no assignment is lost after more than five minutes, and %v of farm time have passed", passed)
		}
	})
}

// lateBeats runs jobs on workers whose heartbeats can be delayed.
type lateBeats struct {
	*jobs
	from sync.Map // by host, the time.Time before which no heartbeat leaves
}

func (l *lateBeats) replace(host string, p *genuine.Parts) error {
	p.Farm = delaying{p.Farm, &l.from, host}
	return nil
}

type delaying struct {
	genuine.Farm
	from *sync.Map
	host string
}

// Do implements worker.Farm.
func (d delaying) Do(ctx context.Context, kind build.Type, payload wire.Record) (*gavelv1.Receipt, error) {
	if from, late := d.from.Load(d.host); late && kind == build.TypeHeartbeat && !retry.Pause(ctx, time.Until(from.(time.Time))) {
		return nil, ctx.Err()
	}
	return d.Farm.Do(ctx, kind, payload)
}

// A worker retries each command on its own. So its answer to the roll call may arrive seconds before its heartbeat.
func TestAPauseWaitsForALateHeartbeat(t *testing.T) {
	longtest.Slow(t)
	if ranApart(t) {
		return
	}
	r := &lateBeats{jobs: &jobs{known: map[string]job{}, runs: map[string]int{}}}
	play := func(t *testing.T, s *sites) {
		m := must(s.member(0, way{pool: poolMarket}))
		address, _, err := m.proxy()
		a := asker{ctx: s.ctx, conns: []*grpc.ClientConn{must(m.reach(must(address, err)))}}
		var workers []string
		for _, w := range s.farm.workers {
			workers = append(workers, w.host)
		}
		const outage, late = 20 * time.Second, 5 * time.Second
		all := r.series("job", 3, 2*outage)
		var under []*asked
		for _, j := range all { // so the assignments have different times left in the pause
			under = append(under, a.begin(j)...)
			r.awaitRuns(t, 1, j)
			time.Sleep(500 * time.Millisecond)
		}
		r.from.Store(s.builderHost(), time.Now().Add(outage+late))
		s.cutOff(workers...)
		time.Sleep(outage)
		s.farm.net.heal()
		answered(t, "after the outage", under)
		if _, lost := s.lapses(); lost > 0 {
			t.Errorf("one worker's heartbeats are %v late, and %d assignments are lost", late, lost)
		}
	}
	seed := longtest.Seed(t)
	inBubble(t, func(t *testing.T, dir string) {
		if err := inSites(dir, seed, 1, r, 1, func(s *sites) { play(t, s) }); err != nil {
			t.Error(err)
		}
	})
}
