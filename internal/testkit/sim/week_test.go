package sim

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/display"
	"gavel/internal/testkit/longtest"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// maxBurstRatio is how many times as long as with the naive scheduler a burst may take.
const maxBurstRatio = 1.25

var laneOfPool = map[string]string{poolHouse: "private", poolMarket: "spot", poolRate: "rate"}

// TestUnequalWeek sends bursts of builds to honest machines that differ in size, speed and price.
// See "The unequal week" in docs/CONTRIBUTING.md.
func TestUnequalWeek(t *testing.T) {
	longtest.Slow(t)
	for _, pool := range []string{poolHouse, poolMarket, poolRate} {
		t.Run(laneOfPool[pool], func(t *testing.T) {
			t.Parallel()
			if ranApart(t) {
				return
			}
			seed := longtest.Seed(t)
			inBubble(t, func(t *testing.T, dir string) {
				w := playWeek(t, dir, seed, pool)
				t.Logf("%s pool: %v", laneOfPool[pool], w)
				w.check(t)
				w.checkBursts(t)
				w.checkPay(t)
			})
		})
	}
}

// burst is what happens in one day. The hours in which the farm would be idle are left out.
type burst struct {
	chores  []chore
	drained absence
}

// A burst has burstBuilds builds, one every submitEvery. Their runs need the farm's slots more than four times over.
const (
	burstBuilds = 48
	submitEvery = 50 * time.Millisecond
)

// newWeek returns the days of a week. The short week has only the first day. Only one day has builds of up to an hour,
// because each simulated second costs processor time.
func newWeek(random *rand.Rand) (days []burst) {
	longestMinutes := []time.Duration{3, 1, 5, 60, 2, 10, 5}
	if !longtest.Whole() {
		longestMinutes = longestMinutes[:1]
	}
	for day, minutes := range longestMinutes {
		longest := minutes * time.Minute
		from := time.Duration(random.Int64N(int64(burstBuilds * submitEvery)))
		days = append(days, burst{
			chores:  newChores(random, fmt.Sprint("day", day+1), burstBuilds, longest),
			drained: absence{random.IntN(len(fleetProcessors)), from, from + 10*time.Second + time.Duration(random.Int64N(int64(longest/2)))},
		})
	}
	return days
}

// week is a farm, and the figures of what has happened in it.
type week struct {
	*unequalFarm
	fleet []hardware
	lots  *rand.Rand // of the naive scheduler

	mu sync.Mutex // guards what follows
	// These lists have a line for each case.
	failed, fined, slashed, lacking []string
	suspended                       map[string]bool
	orders, stopped                 int
	lostStake                       escrow.Credits
	longestWait                     time.Duration // for a builder
	// These lists have the time of each burst: in the farm, with the naive scheduler, and with that scheduler's worst luck.
	took, naive, unlucky []time.Duration
	pay                  payroll
	// These fields are of a week with troubles. The slow seller's fines are not in the list fined.
	mishaps         []mishaps // by day
	stopsInMidBuild int
}

func newUnplayedWeek(fleet []hardware, lots *rand.Rand) *week {
	return &week{fleet: fleet, lots: lots, suspended: map[string]bool{}, pay: payroll{earned: map[*seller]escrow.Credits{}, losses: map[string]int{}}}
}

func playWeek(t *testing.T, dir string, seed uint64, pool string) *week {
	random := rand.New(rand.NewPCG(seed, 0))
	w := newUnplayedWeek(newFleet(random), rand.New(rand.NewPCG(seed, 1)))
	inUnequalFarm(t, dir, pool, w.fleet, func() float64 { return 1 }, func(f *unequalFarm) {
		w.unequalFarm = f
		for _, day := range newWeek(random) {
			w.play(day)
		}
		w.askTooMuch()
		w.countLostStake()
	})
	return w
}

// countLostStake adds up the stake that the sellers have lost so far, without that of the slow one.
func (w *week) countLostStake() {
	w.lostStake = 0
	for _, s := range w.sellers {
		if w.pool != poolHouse && s.trouble != tooSlow {
			w.read(func(state *raftfsm.State) {
				lost := fleetStake - state.WholeStake(s.signer.ID)
				if lost != 0 {
					w.t.Logf("after %d orders, %s%s has lost %v credits of stake", w.orders, s.name, s.trouble.suffix(), lost)
				}
				w.lostStake += lost
			})
		}
	}
}

// submit orders builds from all accounts in turn, and waits for their ends.
func (w *week) submit(chores []chore) []*errand {
	var building sync.WaitGroup
	var errands []*errand
	for i, c := range chores {
		e := &errand{chore: c, arrives: time.Duration(i) * submitEvery}
		errands = append(errands, e)
		building.Go(func() {
			time.Sleep(e.arrives)
			if err := w.build(i%len(w.buyers), e); err != nil {
				w.mu.Lock()
				defer w.mu.Unlock()
				w.failed = append(w.failed, fmt.Sprintf("%v is refused: %v", c, err))
			}
		})
	}
	building.Wait()
	return errands
}

// play submits a burst, and compares its time with the naive scheduler's.
func (w *week) play(day burst) {
	began := time.Now()
	var draining sync.WaitGroup
	draining.Go(func() {
		name := w.sellers[day.drained.machine].name
		time.Sleep(day.drained.from)
		w.mustRun("worker", "drain", name, "--detach", "--key", w.keyOf(name))
		time.Sleep(day.drained.until - time.Since(began))
		w.mustRun("worker", "drain", name, "--undo", "--key", w.keyOf(name))
	})
	errands := w.submit(day.chores)
	w.took = append(w.took, time.Since(began))
	draining.Wait()
	time.Sleep(30 * time.Second) // the drained machine states its rate again
	naive := naiveScheduler{fleet: w.fleet, drained: day.drained, choose: cheapest(w.fleet)}
	if w.pool == poolHouse {
		naive.choose = byLot(w.lots)
	}
	w.naive = append(w.naive, naive.finish(errands))
	w.unlucky = append(w.unlucky, naive.slowestFinish(w.lots, errands))
}

// askTooMuch orders as many processors as only the largest machine has. A pool with prices may refuse that, if it names
// the size that works.
func (w *week) askTooMuch() {
	err := w.build(0, &errand{chore: chore{name: "huge", processors: slices.Max(fleetProcessors), work: time.Second}})
	refused, ok := errors.AsType[*api.RefusedError](err)
	advised := ok && refused.Code == build.CodeTooFew && strings.Contains(err.Error(), fmt.Sprint("--cpus ", maxProcessors))
	if err != nil && (!advised || w.pool == poolHouse) {
		w.failed = append(w.failed, fmt.Sprint("the largest build is refused: ", err))
	}
}

// build orders a build, waits for its end, and counts it. It fills in the machines of e. The error is the farm's refusal.
func (w *week) build(account int, e *errand) error {
	o := w.order(e.chore)
	o.ExpectTime = e.usualTime()
	id, err := w.buyers[account].Submit(w.ctx, o)
	if err != nil {
		return err
	}
	settled := w.follow(w.buyers[account], id)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.orders++
	w.stopped += len(settled) - 1
	if last := settled[len(settled)-1]; !succeeded(last) {
		w.failed = append(w.failed, fmt.Sprintf("%v ends as %s, %s: %s", e.chore, last.Verdict, last.Status, last.Reason))
	}
	w.read(func(state *raftfsm.State) {
		for _, view := range settled {
			b, _ := state.Build(build.ID(view.Id))
			w.count(e.chore, view, b)
			w.countPay(e.chore, b)
			w.noteMachines(e, b)
		}
		for _, s := range w.sellers {
			if state.Suspended(s.signer.ID) {
				w.suspended[s.name] = true
			}
		}
	})
	return nil
}

// count adds a settled build to the figures.
func (w *week) count(c chore, view *gavelv1.Build, b *build.Build) {
	var runs []string
	var slashed, lacking bool
	for i := range b.Attempts {
		a := &b.Attempts[i]
		s := w.sellers[w.machineOf(a.Worker)]
		runs = append(runs, fmt.Sprintf("%v run of %s on %d processors of speed %.1f: %v, %v after %v", a.Round, s.name, s.processors, s.speed, a.State, a.Opening.Summary.Status,
			time.Duration(max(0, a.CommittedAt-a.StartedAt))*time.Millisecond))
		paid := slices.ContainsFunc(b.Transfers, func(t build.Transfer) bool { return t.To == a.Worker && t.Amount > 0 })
		lacking = lacking || s.processors < c.processors && paid && display.Cost(view) > 0
		slashed = slashed || a.Slashed
	}
	line := fmt.Sprintf("%v, %v (%s)", c, b.Verdict, strings.Join(runs, "; "))
	for m, s := range w.sellers {
		fined := slices.ContainsFunc(b.Transfers, func(t build.Transfer) bool { return w.machineOf(t.From) == m && t.To != t.From && t.Amount != 0 })
		if s.trouble == tooSlow {
			w.countMishaps(s, b, fined)
		} else if fined {
			w.fined = append(w.fined, s.name+s.trouble.suffix()+" in "+line)
		}
	}
	if slashed {
		w.slashed = append(w.slashed, line)
	}
	if lacking {
		w.lacking = append(w.lacking, line)
	}
	waitedUntil := b.SettledAt
	if len(b.Attempts) > 0 {
		waitedUntil = b.Attempts[0].AssignedAt
	}
	w.longestWait = max(w.longestWait, time.Duration(waitedUntil-b.SubmittedAt)*time.Millisecond)
}

// noteMachines gives e the builder and the first validators of b.
func (w *week) noteMachines(e *errand, b *build.Build) {
	e.validators = nil
	for _, a := range b.Round(build.RoundFirst) {
		if a.Seat == 0 {
			e.builder = w.machineOf(a.Worker)
		} else if int(a.Seat) > len(e.validators) {
			e.validators = append(e.validators, w.machineOf(a.Worker))
		}
	}
}

// ratios returns the time of each burst as a multiple of the naive scheduler's.
func (w *week) ratios() (each []float64) {
	for i := range w.took {
		each = append(each, w.took[i].Seconds()/w.naive[i].Seconds())
	}
	return each
}

func totalTime(times []time.Duration) (sum time.Duration) {
	for _, d := range times {
		sum += d
	}
	return sum.Round(time.Second)
}

func (w *week) outcomes() string {
	return fmt.Sprintf("%d orders, %d without a result, %d stopped and sent again; %d fines, %d builds with a slash, %v credits of stake lost, "+
		"%d workers suspended; %d builds paid for processors that a machine lacked; longest wait for a builder %v",
		w.orders, len(w.failed), w.stopped, len(w.fined), len(w.slashed), w.lostStake, len(w.suspended), len(w.lacking), w.longestWait.Round(time.Second))
}

func (w *week) String() string {
	return fmt.Sprintf("%s; the bursts take %v, and %v with the naive scheduler (%v with its worst luck); ratios %.2f",
		w.outcomes(), totalTime(w.took), totalTime(w.naive), totalTime(w.unlucky), w.ratios())
}

func (w *week) check(t *testing.T) {
	for what, cases := range map[string][]string{
		"no result": w.failed, "an honest worker is fined": w.fined, "an honest worker is slashed": w.slashed, "paid for lacking processors": w.lacking,
	} {
		for _, line := range cases {
			t.Errorf("%s: %s", what, line)
		}
	}
	if w.lostStake != 0 || len(w.suspended) > 0 {
		t.Errorf("honest workers have lost %v credits of stake, and these were suspended: %v", w.lostStake, w.suspended)
	}
}

// checkBursts holds the bursts to maxBurstRatio. One burst can miss it by luck, because neither scheduler looks at speed
// and a moment decides which machine is free for the longest build. So such a burst is logged. The test fails if the mean
// of a whole week misses the ratio, or if one burst takes twice as long as the naive scheduler with its worst luck.
func (w *week) checkBursts(t *testing.T) {
	ratios := w.ratios()
	var sum float64
	for i, ratio := range ratios {
		sum += ratio
		if ratio <= maxBurstRatio {
			continue
		}
		report := t.Logf
		if w.took[i].Seconds() > 2*w.unlucky[i].Seconds() {
			report = t.Errorf
		}
		report("burst %d misses the ratio of %.2f: it takes %v, which is %.2f times the naive scheduler's %v. With its worst luck, that scheduler takes %v",
			i+1, maxBurstRatio, w.took[i].Round(time.Second), ratio, w.naive[i].Round(time.Second), w.unlucky[i].Round(time.Second))
	}
	if mean := sum / float64(len(ratios)); longtest.Whole() && mean > maxBurstRatio {
		t.Errorf("the mean ratio of the bursts is %.2f, want at most %.2f", mean, maxBurstRatio)
	}
}
