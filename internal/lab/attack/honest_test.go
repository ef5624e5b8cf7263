package attack

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"gavel/internal/testkit/longtest"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// What honest workers meet in a career.
const (
	careerWorkers = 16
	careerBuilds  = 10_000
	stallOdds     = 200   // a worker stalls during one of so many assignments
	stallMillis   = 8_000 // longer than a worker may be silent
	flakyPercent  = 5     // of the builds are tests that fail in one of four runs
	guessPercent  = 10    // of the builds are their command's first
	buildsApart   = 1_500 // ms
)

// career is a long play in which everybody is honest. Machines have three classes of tools and speeds of 1 to 4.
type career struct {
	*play
	rng          *rand.Rand
	stalledUntil []int64           // by worker
	delayed      [][]build.Command // by worker: what it sends when its stall ends
	assignments  []int             // by worker
	earned, lost []escrow.Credits  // by worker
	worth        []escrow.Credits  // by worker, after the last entry
	refusals     []string
	verdicts     map[build.State]int
	open         []build.ID // builds that are not counted in verdicts yet
}

func newCareer(t *testing.T, lane build.Lane, rules build.Rules, tools func(worker int) int) *career {
	t.Helper()
	w, err := newWorld(Farm{lane, careerWorkers, 1, rules}, Strategy{}.scene())
	if err != nil {
		t.Fatal(err)
	}
	for i := range w.machines {
		m := &w.machines[i]
		m.ours, m.tools, m.lag = false, tools(i), int64(i%4)
		m.offer.Class = className(m.tools)
	}
	plain, _ := ParseStrategy("market risk=0") // as by default, so no ask counts on the rent for a value at risk
	p, err := w.newPlay(plain[0], longtest.Seed(t))
	if err != nil {
		t.Fatal(err)
	}
	n := len(p.workers)
	c := &career{
		play: p, rng: rand.New(rand.NewPCG(longtest.Seed(t), uint64(lane))), verdicts: map[build.State]int{},
		stalledUntil: make([]int64, n), delayed: make([][]build.Command, n), assignments: make([]int, n),
		earned: make([]escrow.Credits, n), lost: make([]escrow.Credits, n), worth: make([]escrow.Credits, n),
	}
	for i := range p.workers {
		c.worth[i] = p.budget
		p.claimMachine(i, usualMove(Offer))
		p.command(p.workers[i].id, build.TypeStake, &build.Stake{Amount: p.budget / 2}, nil) // no worker runs short, so none escapes fines
	}
	for _, id := range p.strangers {
		p.command(build.AccountID(p.genesis.AdminKey), build.TypeMint, &build.Money{Account: id, Amount: 100 * p.budget}, func(out build.Outcome) {
			if err := build.Failure(out); err != nil {
				t.Fatal(err)
			}
		})
	}
	p.apply()
	return c
}

// order submits a customer's build with the default terms.
func (c *career) order(n int) {
	o := buildRequest{by: c.strangers[n%len(c.strangers)], price: maxPrice, validators: validators}
	o.job = job{label: fmt.Sprint("build ", n), needed: true, image: c.rng.IntN(2) == 0, sleeps: c.millis * c.rng.Int64N(3)}
	if c.rng.IntN(100) < flakyPercent {
		o.job.output, o.job.odds = Chance, 4
	}
	o.declaredMillis = 2 * (c.millis + o.job.sleeps)
	if c.rng.IntN(100) < guessPercent {
		o.declaredMillis = c.firstMillis()
	}
	c.submit(o, 0)
	take := c.answers[len(c.answers)-1]
	c.answers[len(c.answers)-1] = func(out build.Outcome) {
		take(out)
		if out.Code == build.Done {
			c.open = append(c.open, out.Subject)
		} else {
			c.refusals = append(c.refusals, out.Detail)
		}
	}
}

// send applies the commands of all who are not stalled, and says whether there were any.
func (c *career) send() bool {
	commands, answers := c.commands, c.answers
	c.commands, c.answers = nil, nil
	for k, m := range commands {
		i, isWorker := c.byID[m.Sender]
		if isWorker && c.state.Now() < c.stalledUntil[i] {
			m.Payload = slices.Clone(m.Payload)
			if m.Type != build.TypeHeartbeat {
				c.delayed[i] = append(c.delayed[i], m)
			}
			continue
		}
		c.commands, c.answers = append(c.commands, m), append(c.answers, answers[k])
		if isWorker && m.Type == build.TypeStart {
			c.assignments[i]++
			if c.rng.IntN(stallOdds) == 0 {
				c.stall(i)
			}
		}
	}
	defer c.count()
	return c.apply()
}

// stall stops a worker. It then sends what has waited, and reports back for work.
func (c *career) stall(worker int) {
	c.stalledUntil[worker], c.orders[worker].uploads = c.state.Now()+stallMillis, false
	c.at(c.stalledUntil[worker], func() {
		for _, m := range c.delayed[worker] {
			c.commands, c.answers = append(c.commands, m), append(c.answers, nil)
		}
		c.delayed[worker], c.orders[worker].uploads = nil, true
		c.updateOffer(worker, offerAll)
	})
}

// count notes by how much the last entry has made each worker richer or poorer.
func (c *career) count() {
	for i, w := range c.workers {
		a, _ := c.state.Ledger().Account(w.id)
		now := a.Available + a.Held + a.Stake
		c.earned[i] += max(0, now-c.worth[i])
		c.lost[i] += max(0, c.worth[i]-now)
		c.worth[i] = now
	}
	c.open = slices.DeleteFunc(c.open, func(id build.ID) bool {
		b, _ := c.state.Build(id)
		if b.State == build.Settled {
			c.verdicts[b.Verdict]++
		}
		return b.State == build.Settled
	})
}

// run plays until so many builds have settled.
func (c *career) run(builds int) {
	for n := range builds {
		c.at(arrivals[0]+int64(n)*buildsApart, func() { c.order(n) })
	}
	for len(c.agenda) > 0 || len(c.state.Live()) > 0 {
		for len(c.agenda) > 0 && c.agenda[0].at <= c.state.Now() {
			do := c.agenda[0].do
			c.agenda = c.agenda[1:]
			do()
			c.send()
		}
		for c.duties(); c.send(); c.duties() {
		}
		c.tick(min(c.next()-c.state.Now(), heartbeatMillis))
		c.count()
	}
}

// losers describes each worker that ends at or below zero, or has lost more than a tenth of its earnings.
// Workers with fewer than 200 assignments do not count.
func (c *career) losers(t *testing.T) (all []string) {
	t.Helper()
	var earned, lost escrow.Credits
	counted, worst := 0, 0.0
	for i := range c.workers {
		if c.assignments[i] < 200 {
			continue
		}
		counted, earned, lost = counted+1, earned+c.earned[i], lost+c.lost[i]
		worst = max(worst, float64(c.lost[i])/float64(c.earned[i]))
		if c.earned[i] == 0 || 10*c.lost[i] > c.earned[i] {
			all = append(all, fmt.Sprintf("%s earned %v and lost %v in %d assignments", workerName(i), c.earned[i], c.lost[i], c.assignments[i]))
		}
	}
	t.Logf("%d workers had 200 assignments or more. Together they lost %.1f %% of their earnings, and each at most %.1f %%; verdicts: %v", counted, 100*float64(lost)/float64(earned), 100*worst, c.verdicts)
	if len(c.refusals) > len(c.jobs)/100 {
		t.Errorf("the farm refused %d builds, the first because %s", len(c.refusals), c.refusals[0])
	}
	if counted < careerWorkers/2 {
		t.Errorf("only %d of %d workers had 200 assignments", counted, careerWorkers)
	}
	return all
}

// The classes of a career's machines. Only builds in an image can be verified where no class is large enough.
var careerTools = map[string]func(worker int) int{
	"one large class": func(worker int) int { return map[int]int{5: 1, 10: 1, 15: 2}[worker] },
	"no large class":  func(worker int) int { return worker % 3 },
}

func TestHonestWorkersEndAboveZero(t *testing.T) {
	longtest.Long(t)
	for _, lane := range LanesUnder(build.NewestRules) {
		for name, tools := range careerTools {
			t.Run(lane.String()+"/"+name, func(t *testing.T) {
				t.Parallel()
				c := newCareer(t, lane, build.NewestRules, tools)
				c.run(careerBuilds)
				for _, loser := range c.losers(t) {
					t.Error(loser)
				}
			})
		}
	}
}

// One lane shows the difference that rules 10 make. It plays all builds, because a worker can lose more than a tenth in a shorter run.
func TestHonestWorkersLostUnderRulesNine(t *testing.T) {
	longtest.Slow(t)
	for rules, lose := range map[build.Rules]bool{build.RulesAssured: true, build.NewestRules: false} {
		c := newCareer(t, build.LaneRate, rules, careerTools["one large class"])
		c.run(careerBuilds)
		if losers := c.losers(t); len(losers) > 0 != lose {
			t.Errorf("rules %d: workers that lose: %q", rules, losers)
		}
	}
}
