package scenarios

import (
	"fmt"
	"testing"

	"gavel/internal/testkit/longtest"
	. "gavel/raftfsm"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// Builds under the newest rules end in every way that a record can show, with runs that hit limits,
// long builds, stakes that are held elsewhere and results that nobody uploads. The judge recomputes each.
func TestJudgeAgreesWithRandomBuilds(t *testing.T) {
	for i, lane := range []build.Lane{build.LaneSpot, build.LaneBatch, build.LaneLease, build.LaneLottery, build.LaneHouse, build.LaneSpot, build.LaneHouse} {
		t.Run(fmt.Sprint(i+1, lane), func(t *testing.T) {
			longtest.Slow(t)
			t.Parallel()
			c := newOddities(t, lane, 100*longtest.Seed(t)+uint64(i), i > 0 && i < 6) // the last has the usual γ, and so adds most seats
			if i == 5 {
				c.sharePools(uint64(i))
			}
			for turns := longtest.Runs(40_000, 2_000); turns > 0 && !t.Failed(); turns-- {
				c.turn()
			}
			if lane == build.LaneSpot && c.answered == 0 {
				t.Error("no auction with a pass ended with its last answer: the test does not reach it")
			}
			t.Logf("ends %v, %d seats passed on, %d seats without a stake, %d supplements, %d seats for kinds", c.ends, c.passed, c.unstaked, c.supplements, c.kindSeats)
		})
	}
}

// The builds of a farm that switches to pay by time keep their own rules, and old results are challenged under the new ones.
func TestJudgeAgreesWithRandomBuildsAcrossASwitch(t *testing.T) {
	longtest.Slow(t)
	for i := range uint64(longtest.Runs(20, 3)) {
		c := newOdditiesUnder(t, build.RulesPaid, build.LaneSpot, 100*longtest.Seed(t)+i, i%2 == 0)
		for turn := 0; turn < 500 && !t.Failed(); turn++ {
			if turn == 200 {
				c.must(c.rulesCommand(build.RulesTimed, 3))
			}
			c.turn()
		}
		c.same()
	}
}

// oddities is a farm whose workers have little stake, and whose builds end oddly.
type oddities struct {
	*chaos
	seen                          uint64 // settlements that were counted
	passed, unstaked, supplements int
	kindSeats                     int
	answered                      int // auctions with a pass that ended with their last answer
}

func newOddities(t *testing.T, lane build.Lane, seed uint64, kinds bool) *oddities {
	return newOdditiesUnder(t, build.NewestRules, lane, seed, kinds)
}

func newOdditiesUnder(t *testing.T, rules build.Rules, lane build.Lane, seed uint64, kinds bool) *oddities {
	o := farmOptions{lane: lane, workers: 14, replicas: 1, drop: 100_000 * credit, stake: escrow.Credits(30+seed%4*20) * credit, seed: seed, slots: 3, under: rules, rules: func(p *build.Pool, params *build.Params) {
		randomRules(seed)(p, params)
		if p.Lane == build.LaneBatch {
			if p.Batch.Metered = seed%2 == 0; p.Batch.Metered {
				p.Batch.Reserve = credit / 360
			}
		}
		if kinds {
			params.GammaPPM = 140_000 // so that two fifths of the workers are enough for a kind
		}
		if seed%3 == 0 {
			params.UploadFee = 40 * credit
		}
		if seed%5 == 0 {
			params.ValidatorFee = credit / 7
		}
		if seed%7 == 0 {
			p.Domain = build.DomainMachine
		}
	}}
	if seed%4 == 1 {
		o.workers, o.operators = 20, 12
	}
	if lane == build.LaneHouse {
		o.drop, o.stake = 0, 0
	}
	c := &chaos{farm: newFarm(t, o), lane: lane, nonces: map[ID]build.Reveal{}, codes: map[build.Code]int{}, ends: map[build.State]int{}, placed: map[build.Lane]int{}, promise: true}
	c.record = c.certify()
	for w := range c.workers {
		if kinds {
			c.must(c.kindCommand(usualKind(w), w))
		}
	}
	return &oddities{chaos: c}
}

// usualKind is a worker's true kind. Now and then the admin gives it another.
func usualKind(w int) string {
	if w%5 < 2 {
		return "amd"
	}
	return "intel"
}

// allAnswer lets every worker answer its open auctions, so that they close early. By chance that would be rare.
func (c *oddities) allAnswer() {
	for w := range c.workers {
		for _, o := range c.state().Assignments(build.AccountID(c.workers[w])).Auctions {
			if !o.Committed {
				c.send(c.answerAuction(w, o))
			}
		}
	}
}

// turn is one entry, and what coordinators do after it.
func (c *oddities) turn() {
	s := c.state()
	if len(s.Live()) < 5 && c.rng.IntN(4) == 0 {
		c.send(c.command(c.requesters[c.rng.IntN(2)], build.TypeSubmit, &build.Submit{Terms: c.oddTerms()}))
	}
	for _, m := range c.coordinatorCommands() {
		c.send(m)
	}
	for _, d := range c.state().Openings() {
		if c.rng.IntN(60) == 0 {
			c.send(c.vouch(build.TypeMismatch, d.Build, d.Lease, d.Commitment, 2))
		} else {
			c.send(c.openCommand(d))
		}
	}
	for _, b := range c.state().Live() {
		if b.State.Delivering() && c.rng.IntN(8) == 0 {
			c.send(c.storedWithSomeLacking(b))
		}
	}
	if c.rng.IntN(10) == 0 {
		c.allAnswer()
	}
	for w := range c.workers {
		c.work(w)
	}
	switch c.rng.IntN(100) {
	case 0:
		c.tick(5_000)
		if c.rng.IntN(4) == 0 { // all workers stand still
			for range c.rng.IntN(16) {
				c.tick(5_000)
			}
		}
	case 1:
		c.send(c.command(c.requesters[0], build.TypeTickets, &build.BuyTickets{Pool: "pool", Count: 9}))
	case 2:
		if m, ok := c.buyer(); ok {
			c.send(m)
		}
	case 3:
		if m, ok := c.challengeAny(); ok {
			c.send(m)
		}
	case 4:
		maximum := escrow.Credits(c.rng.IntN(2)*c.rng.IntN(60)) * credit
		c.send(c.command(c.workers[c.rng.IntN(len(c.workers))], build.TypeLimit, &build.Limit{Most: maximum}))
	case 5:
		if m, ok := c.cancel(); ok {
			c.send(m)
		}
	case 6:
		w := c.rng.IntN(len(c.workers))
		if c.probe().Internals().HasKinds {
			kind := usualKind(w)
			if c.rng.IntN(6) == 0 {
				kind = []string{"", "rare"}[c.rng.IntN(2)]
			}
			c.must(c.kindCommand(kind, w))
		}
	case 7: // stake leaves, and more of it comes back
		amount := escrow.Credits(c.rng.IntN(20)-8) * credit / 2
		c.send(c.command(c.workers[c.rng.IntN(3)], build.TypeStake, &build.Stake{Amount: amount}))
	default:
		c.tick(int64(c.rng.IntN(400)))
	}
	c.look()
}

// oddTerms are terms with small and large amounts and long builds.
func (c *oddities) oddTerms() build.Terms {
	pool := c.anyPool()
	t := c.terms(pool.Lane)
	t.Pool = pool.Name
	t.Validators = uint32(1 + c.rng.IntN(3))
	t.TimeoutMillis = 3_600_000
	t.DeadlineMillis = c.state().Now() + 60_000
	if c.rng.IntN(4) == 0 {
		t.SamplePPM = 600_000
	}
	if c.rng.IntN(5) == 0 {
		t.Vary = build.VaryHostname
	}
	if pool.Lane == build.LaneHouse {
		return t
	}
	if pool.Lane.Auctions() && !pool.PaysByTime() {
		t.Reserve = escrow.Credits(c.rng.IntN(100)) * credit / 10
		t.Value.Steps[0].Value = t.Reserve
	}
	if c.rng.IntN(2) == 0 {
		t.ValueAtRisk = escrow.Credits(c.rng.IntN(10)) * credit
	}
	if pool.PaysByTime() {
		t.Size = build.Size{Millis: 1 + c.rng.Int64N(2_000), CPUMillis: 1 + c.rng.Uint32N(2_000), MemoryBytes: c.rng.Uint64N(3 << 30), Rows: c.rng.Uint32N(3)}
		t.Reserve = pool.Rate.Most(&t)
		if pool.Lane == build.LaneSpot { // a maximum price that shortens the runs, or one that is higher than they need
			least := pool.Rate.Cost(pool.Rate.ValidatorRate, t.Size, t.Size.Millis)
			t.Reserve = least + escrow.Credits(c.rng.Int64N(2*int64(t.Reserve)))
		}
		t.Value = auction.Constant(t.Reserve)
		if pool.Lane == build.LaneSpot && c.rng.IntN(5) == 0 {
			t.Value.Steps = append(t.Value.Steps, auction.Step{StartMillis: 1 + c.rng.Uint64N(4_000), Value: t.Reserve / 2})
		}
	}
	t.Budget = pool.LeastBudget(&c.genesis.Params, &t)
	if c.rng.IntN(2) == 0 {
		t.Budget += escrow.Credits(c.rng.IntN(40)) * credit
	}
	t.Priority = escrow.Credits(c.rng.IntN(3)) * credit
	return t
}

// work is what a worker does now.
func (c *oddities) work(w int) {
	a := c.state().Assignments(build.AccountID(c.workers[w]))
	if a.Absent && c.rng.IntN(4) == 0 {
		c.send(c.command(c.workers[w], build.TypeUpdate, &build.Update{Platforms: []string{"host"}}))
	}
	for _, l := range a.Leases {
		ref := &build.LeaseRef{Build: l.Build, Lease: l.Lease}
		switch p := c.rng.IntN(80); {
		case p == 0:
			c.send(c.command(c.workers[w], build.TypeAbandon, ref))
		case p < 40:
			c.send(c.command(c.workers[w], build.TypeHeartbeat, ref))
		case !l.Started:
			c.send(c.command(c.workers[w], build.TypeStart, ref))
		default:
			c.send(c.commitCommand(w, l.Build, l.Lease, c.oddResult(w, l.Build)))
		}
	}
	if len(a.Leases) >= 3 && len(a.Auctions) > 0 {
		c.send(c.passCommand(a.Auctions[0].Build, w))
	}
	if len(a.Leases) < 3 {
		switch {
		case len(a.Reveals) > 0:
			c.send(c.reveal(w, a.Reveals[0]))
		case len(a.Auctions) > 0:
			c.send(c.answerAuction(w, a.Auctions[c.rng.IntN(len(a.Auctions))]))
		default:
			if m, ok := c.ask(w, a.Asks); ok {
				c.send(m)
			}
		}
	}
}

// oddResult is a result by the build's kind, which its id decides.
func (c *oddities) oddResult(w int, id ID) build.Opening {
	content, status, p := "right", build.StatusExited, c.rng.IntN(100)
	switch kind := id[0] % 8; {
	case kind < 3 && p < 30, p < 2:
		content, status = "", []build.Status{build.StatusTimeout, build.StatusOOM}[c.rng.IntN(2)]
	case kind == 3 && p < 50:
		content = fmt.Sprint("time ", c.rng.Uint64())
	case kind == 4:
		content = fmt.Sprint("machine ", w%3)
	case kind == 7 && id[2]%4 > 0:
		content = usualKind(w)
	case kind == 5 && p < 25:
		content = "forged"
	case kind == 6 && p < 50:
		status = build.StatusMissingOutput
	}
	o := result(content, status)
	if id[1]%4 > 0 {
		o.StartedWallMillis = 1_000_000
		o.FinishedWallMillis = o.StartedWallMillis + int64(id[1]%4)*int64(c.rng.IntN(1_500_000))
	}
	if c.build(id).Terms.Size.Declared() && c.rng.IntN(10) > 0 {
		o.Work.Millis = c.rng.Uint32N(1 << c.rng.IntN(16))
	}
	return o
}

// look counts what the test reaches.
func (c *oddities) look() {
	s := c.state()
	in := c.probe().Internals()
	for _, id := range in.Settled[len(in.Settled)-int(in.Settlements-c.seen):] {
		b := c.build(id)
		c.ends[b.Verdict]++
		c.unstaked += len(b.Unstaked)
		if len(b.Passed) > 0 && b.BiddingDone && b.ClosedAt < b.OpenedAt+s.Genesis().Params.In(s.PoolOf(b)).BiddingMillis {
			c.answered++
		}
		for k := range b.Attempts {
			if b.Attempts[k].State == build.AttemptLimited {
				c.passed++
			}
			if b.OnKindPanel(&b.Attempts[k]) {
				c.kindSeats++
			}
		}
		for _, x := range b.Transfers {
			if x.Purpose == "supplement" {
				c.supplements++
			}
		}
	}
	c.seen = in.Settlements
}
