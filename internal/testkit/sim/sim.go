// Package sim runs a whole farm in one process and in simulated time: the real coordinators
// with the real Raft, the real client, and models of workers and requesters, over a simulated
// network and simulated disks that fail as a seed says. Only tests import it. After every fault
// it looks at all coordinators: they must have applied the same, no credit may appear or be
// lost, a build settles once, and what was acknowledged must be there. At the end everything is
// mended, and every build must end.
//
// Beside the requesters, clients of the Remote Execution API send many short actions at once to a
// real frontend.Server, which has the farm build them in shifts. Each client must be told what
// honest workers make of its action, and the same when it asks again at the end.
//
// The files promise_*_test.go run real workers, some of which lie, and hold every checker to the truth.
// The files week_*test.go run honest workers on machines that differ, and measure waits, fines and quotes.
package sim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing/synctest"
	"time"

	"gavel/coordinator/logpublisher"
	"gavel/raftfsm"
	"gavel/verify/audit"
	"gavel/verify/tlog"
)

// Options say what to simulate.
type Options struct {
	Seed   uint64
	Dir    string // empty; for the coordinators' files, best in memory
	Builds int
	Faults int
	// Log, if set, gets a line for each fault.
	Log func(format string, args ...any)
}

// Report is what came of a simulation.
type Report struct {
	Findings []string // what must not be
	Builds   int      // that have settled
	Actions  int      // of clients of the Remote Execution API, that have their answers
	Shifted  int      // of them, built in shifts
	Early    int      // builds whose result was there before the verdict
	Settled  int      // builds in all
	Faults   int
	Verdicts map[string]int
	Entries  uint64
	Took     time.Duration // in simulated time
}

const (
	requesters = 12
	clients    = 3 // of the Remote Execution API
	house      = 4 // workers of the private pool
	// soonest and latest are when the next fault begins. It begins between them as soon as its
	// share of the builds has settled.
	soonest, latest = 200 * time.Millisecond, 4 * time.Second
	// mending is how long all builds may take to end once nothing is broken.
	mending = 30 * time.Minute
)

// simulation is one run.
type simulation struct {
	Options
	farm   *farm
	front  *front
	random *rand.Rand
	began  time.Time
	ends   []ending
	rotten *node // the one coordinator whose disk flips bits; nil until it does

	mu      sync.Mutex // guards what follows
	taken   int        // builds that a requester has begun
	report  Report
	settled chan struct{} // has a token after a build has settled
}

// ending ends a fault.
type ending struct {
	at time.Time
	do func() error
}

// Run simulates a farm. It must be called in a bubble of testing/synctest. The error says why
// the simulation itself could not go on.
func Run(o Options) (*Report, error) {
	s := &simulation{Options: o, random: rand.New(rand.NewPCG(o.Seed, 0)), began: time.Now(), settled: make(chan struct{}, 1)}
	s.report.Verdicts = map[string]int{}
	if s.Log == nil {
		s.Log = func(string, ...any) {}
	}
	f, err := found(o.Dir, s.random, 3, 8, house, requesters)
	if err != nil {
		return nil, fmt.Errorf("founding the simulated farm: %w", err)
	}
	s.farm, f.workers[0].forges = f, true
	err = s.run()
	s.report.Findings, s.report.Entries, s.report.Took = f.history.wrong(), f.history.newest, time.Since(s.began)
	if s.front != nil {
		s.report.Actions, s.report.Shifted = s.front.answers()
		s.report.Early = int(s.farm.given.Load())
		s.report.Settled = f.history.builds()
	}
	return &s.report, err
}

func (s *simulation) run() (err error) {
	for _, n := range s.farm.nodes {
		n.start()
	}
	for _, w := range s.farm.workers {
		w.start()
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	defer func() {
		cancel()
		running.Wait()
		s.close()
	}()
	if err := s.ready(); err != nil {
		return err
	}
	failed := make(chan error, requesters)
	for i, p := range s.farm.buyers {
		r := &requester{farm: s.farm, host: fmt.Sprintf("10.0.2.%d", i+1), signer: p, random: rand.New(rand.NewPCG(s.random.Uint64(), 5))}
		running.Go(func() {
			if err := r.run(ctx, s.next, s.done); err != nil && ctx.Err() == nil {
				failed <- err
			}
		})
	}
	t, k := &treasurer{s.farm, rand.New(rand.NewPCG(s.random.Uint64(), 6))}, &traitor{s.farm, rand.New(rand.NewPCG(s.random.Uint64(), 7))}
	running.Go(func() { t.run(ctx) })
	running.Go(func() { k.run(ctx) })
	if s.front, err = s.farm.open(ctx, clients, s.random); err != nil {
		return err
	}
	running.Go(s.front.running.Wait)
	for _, r := range s.front.clients {
		running.Go(func() { r.run(ctx) })
	}
	if err := s.trouble(failed); err != nil {
		return err
	}
	return s.finish(failed)
}

// ready waits until the coordinators have made their common key.
func (s *simulation) ready() error {
	for limit := time.Now().Add(time.Minute); time.Now().Before(limit); time.Sleep(100 * time.Millisecond) {
		if s.farm.ready() {
			return nil
		}
	}
	return errors.New("the simulated farm is not ready after a minute")
}

func (s *simulation) next() (number int, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.taken++
	return s.taken, s.taken <= s.Builds
}

func (s *simulation) done(verdict string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.report.Builds++
	s.report.Verdicts[verdict]++
	select {
	case s.settled <- struct{}{}:
	default:
	}
}

func (s *simulation) builds() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.report.Builds
}

// trouble lets all faults happen.
func (s *simulation) trouble(failed <-chan error) error {
	for s.report.Faults < s.Faults {
		began := time.Now()
		wait := began.Add(s.upTo(latest-soonest) + soonest)
		share := s.report.Faults * s.Builds / s.Faults
		for now := began; now.Before(wait) && (now.Sub(began) < soonest || s.builds() < share); now = time.Now() {
			select {
			case <-time.After(min(100*time.Millisecond, wait.Sub(now))):
			case err := <-failed:
				return err
			}
			if err := s.mend(time.Now()); err != nil {
				return err
			}
		}
		synctest.Wait() // nothing is half written when the fault begins
		s.farm.history.same(s.farm.nodes)
		if len(s.farm.history.wrong()) > 0 {
			return nil
		}
		kinds := slices.Concat(faults, sicknesses)
		f := kinds[s.random.IntN(len(kinds))]
		end, err := f.begin(s)
		if err != nil {
			return err
		}
		if end == nil {
			continue // what it breaks is broken already
		}
		lasts := s.upTo(f.lasts)
		s.report.Faults++
		s.Log("%v: %s for %v", time.Since(s.began).Round(time.Millisecond), f.name, lasts.Round(time.Millisecond))
		s.ends = append(s.ends, ending{time.Now().Add(lasts), end})
	}
	return nil
}

// mend ends the faults whose time is over.
func (s *simulation) mend(now time.Time) error {
	kept := s.ends[:0]
	for _, e := range s.ends {
		if e.at.After(now) {
			kept = append(kept, e)
		} else if err := e.do(); err != nil {
			return err
		}
	}
	s.ends = kept
	return nil
}

// finish mends everything, and waits until all builds have ended.
func (s *simulation) finish(failed <-chan error) error {
	if err := s.mend(time.Now().Add(time.Hour)); err != nil {
		return err
	}
	s.farm.net.heal()
	limit := time.NewTimer(mending)
	defer limit.Stop()
	for s.builds() < s.Builds && len(s.farm.history.wrong()) == 0 {
		select {
		case <-s.settled:
		case err := <-failed:
			return err
		case <-limit.C:
			s.farm.history.find("%d of %d builds have not ended %v after everything was mended", s.Builds-s.builds(), s.Builds, mending)
		}
	}
	close(s.farm.hour)
	if len(s.farm.history.wrong()) == 0 {
		s.front.await(context.Background(), mending)
	}
	s.awaitVerdicts()
	time.Sleep(20 * time.Second) // the log is a little behind
	synctest.Wait()
	s.farm.history.same(s.farm.nodes)
	s.farm.history.kept(s.farm.nodes)
	s.farm.history.fair(s.farm.workers)
	return s.audit()
}

// awaitVerdicts waits until no build is under way. A rebuild of an early answer may wait for minutes, and until its
// verdict the log shows no entry since that build began.
func (s *simulation) awaitVerdicts() {
	for until := time.Now().Add(mending); len(s.farm.history.wrong()) == 0; time.Sleep(time.Second) {
		live := 0
		for _, n := range s.farm.nodes {
			if fsm := n.machine(); fsm != nil {
				fsm.Read(func(st *raftfsm.State) { live = max(live, len(st.Live())) })
			}
		}
		if live == 0 {
			return
		}
		if time.Now().After(until) {
			s.farm.history.find("%d builds have not ended %v after all actions had their answers", live, mending)
		}
	}
}

// audit has the log of a coordinator checked by the rules as auditors have them.
func (s *simulation) audit() error {
	if len(s.farm.history.wrong()) > 0 {
		return nil
	}
	n := s.anyNode()
	cluster := s.farm.genesis.Digest()
	r, err := audit.Run(context.Background(), tlog.DirSource(logpublisher.LogDir(n.dir(n.lives))), audit.Options{Cluster: &cluster})
	if err != nil {
		return fmt.Errorf("auditing the log of %s: %w", n.name, err)
	}
	if !r.Clean() {
		s.farm.history.find("the audit of %s finds: %+v", n.name, r.Deviations)
	}
	if logged, settled := int(r.Builds+r.Undelivered+r.Newer.Builds+r.Newer.Undelivered), s.farm.history.builds(); logged != settled {
		s.farm.history.find("the log of %s has %d of %d builds", n.name, logged, settled)
	}
	return nil
}

// close ends all that runs.
func (s *simulation) close() {
	_ = s.mend(time.Now().Add(time.Hour)) // after a finding a disk may still hang
	for _, w := range s.farm.workers {
		if w.stop != nil {
			w.stop()
			<-w.ended
		}
	}
	for _, n := range s.farm.nodes {
		if n.up() {
			n.stop()
			<-n.ended
		}
	}
	s.farm.net.end()        // Raft leaves connections open
	time.Sleep(time.Minute) // for what the libraries still let end
}
