package transcript

import (
	"bytes"
	"cmp"
	"fmt"
	"math/big"
	"math/bits"
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// This file checks pools that pay by time (build.RuleRates, build.RuleSpotPaysByTime), declared sizes and pool settings.

// rated reports whether the build is in a rate pool. Such a pool holds no auction for each build.
func (j *judge) rated() bool { return j.t.Pool.Lane == build.LaneRate }

// timedSpot reports whether the build is in a spot pool, and is paid by time. That follows from the build's rules, whatever
// the recorded pool says. Only the challenge of a build without a size has flat fees.
func (j *judge) timedSpot() bool {
	sizeless := j.b.Contest != nil && j.b.Terms.Size == build.Size{}
	return j.t.Pool.Lane == build.LaneSpot && j.has(build.RuleSpotPaysByTime) && !sizeless
}

// timed reports whether every run of the build is paid a price for each core-second.
func (j *judge) timed() bool { return j.rated() || j.timedSpot() }

// spotRates returns the rate rules that a spot pool has for this build (PROTOCOL 9.1). They are zero if its fees are flat.
func (j *judge) spotRates() build.RateRules {
	if !j.timedSpot() {
		return build.RateRules{}
	}
	return build.RateRules{
		EpochMillis: 10_000, ValidatorRate: cmp.Or(j.b.Prices.SpotRate, defaultSpotRate),
		FixedMillis: 20, Multiple: 4, FloorMillis: 2_500, CoreBytes: 4 << 30,
	}
}

// defaultSpotRate is the validators' rate of a spot pool whose admin has set none.
const defaultSpotRate = 20_000

// ownParams works out the parameters, such as fees and the bidding time, that apply to this build. The pool's settings
// and the build's declared size can override the farm's values, so it checks those too. It then replaces j.t with a
// copy that has the resulting Params.
func (j *judge) ownParams() {
	t := *j.t
	s, p := &t.Pool.Settings, &t.Params
	if *s != (build.Settings{}) && (j.house || !j.has(build.RulePoolSettings)) {
		j.deviate("Pool.Settings", "no settings in a private pool, or before rules version 9", "settings")
	}
	if s.OwnFees {
		p.AuctioneerFee, p.ValidatorFee, p.UploadFee = s.AuctioneerFee, s.ValidatorFee, s.UploadFee
	}
	p.BiddingMillis = cmp.Or(s.BiddingMillis, p.BiddingMillis)
	if lease := j.b.LeaseMillis; lease != 0 && j.between("Build.LeaseMillis", lease, 2_000, 600_000) {
		p.LeaseMillis = lease
		j.notChecked("that the admin had set the worker timeout to %d ms: only an audit of the log can check this", lease)
	}
	j.t = &t
	j.checkSize()
	j.bidFee = p.ValidatorFee
	switch t.Pool.Lane {
	case build.LaneRate:
		j.rateRules()
		p.AuctioneerFee = 0
	case build.LaneSpot:
		if want := j.spotRates(); t.Pool.Rate != want {
			j.deviatef("Pool.Rate", fmt.Sprintf("%+v, which follows from the build's rules and prices", want), "%+v", t.Pool.Rate)
			t.Pool.Rate = want
		}
	}
	if j.timed() {
		p.ValidatorFee = j.cost(t.Pool.Rate.ValidatorRate, j.b.Terms.Size.Millis)
		p.UploadFee = p.ValidatorFee
	}
}

// checkSize checks that the run time, processors, memory and number of actions that the requester declared are within
// their ranges. The declaration is optional, except in a pool that charges by the core-second.
func (j *judge) checkSize() {
	s := j.b.Terms.Size
	if s == (build.Size{}) && !j.timed() {
		return
	}
	if !j.has(build.RuleDeclaredSize) {
		j.deviate("Build.Terms.Size", "no declared size before rules version 9", "a declared size")
	}
	j.between("Build.Terms.Size.Millis", s.Millis, 1, j.b.Terms.TimeoutMillis)
	j.between("Build.Terms.Size.CPUMillis", int64(s.CPUMillis), 1, 1_024_000)
	j.between("Build.Terms.Size.MemoryBytes", int64(s.MemoryBytes), 0, 1<<44)
	j.between("Build.Terms.Size.Rows", int64(s.Rows), 0, build.MaxRows)
}

func (j *judge) rateRules() {
	r := &j.t.Pool.Rate
	expect(j, "Pool.Settings.OwnFees", false, j.t.Pool.Settings.OwnFees)
	j.between("Pool.Rate.EpochMillis", r.EpochMillis, 100, day)
	j.between("Pool.Rate.ValidatorRate", int64(r.ValidatorRate), 1, 1<<36)
	j.between("Pool.Rate.FixedMillis", r.FixedMillis, 0, 60_000)
	j.between("Pool.Rate.Multiple", int64(r.Multiple), 1, 100)
	j.between("Pool.Rate.FloorMillis", r.FloorMillis, 0, day)
	j.between("Pool.Rate.CoreBytes", int64(r.CoreBytes), 1<<24, 1<<44)
}

// limit returns a run's time limit in milliseconds. With flat fees that is the build's timeout. A pool that pays by time
// also limits the run to a multiple of the time that the requester declared. A spot pool limits it further, to the time
// that the reserve price buys at the validators' rate. A challenge has no reserve price.
func (j *judge) limit() int64 {
	t, r := &j.b.Terms, &j.t.Pool.Rate
	if !j.timed() {
		return t.TimeoutMillis
	}
	limit := min(t.TimeoutMillis, int64(r.Multiple)*max(t.Size.Millis, r.FloorMillis))
	if j.rated() || j.b.Contest != nil || j.cost(r.ValidatorRate, limit) <= t.Reserve {
		return limit
	}
	return largest(min(limit, day), func(millis int64) bool { return j.cost(r.ValidatorRate, millis) <= t.Reserve })
}

// largest returns the largest number from 1 to most that fits, or 0 if none does. If a number fits, all smaller ones must.
func largest(most int64, fits func(int64) bool) (found int64) {
	for step := int64(1) << bits.Len64(uint64(max(0, most))>>1); step > 0; step >>= 1 {
		if found+step <= most && fits(found+step) {
			found += step
		}
	}
	return found
}

// cost returns the price of a run of the given milliseconds, at the given price for a core-second. The pool adds a
// fixed time to every run. The number of cores comes from the processors or the memory that the requester declared, and
// is at least 1. The result is rounded down.
func (j *judge) cost(rate escrow.Credits, millis int64) escrow.Credits {
	s, r := j.b.Terms.Size, &j.t.Pool.Rate
	cores := max(1000, uint64(s.CPUMillis), s.MemoryBytes*1000/max(1, r.CoreBytes))
	cost := new(big.Int).SetUint64(cores)
	cost.Mul(cost, big.NewInt(int64(rate))).Mul(cost, big.NewInt(r.FixedMillis+millis)).Div(cost, big.NewInt(ppm))
	if !cost.IsInt64() || cost.Int64() > maxAmount {
		return maxAmount + 1
	}
	return escrow.Credits(cost.Int64())
}

// maxFee returns the highest fee that a validator can earn for one run.
func (j *judge) maxFee() escrow.Credits {
	if !j.timed() {
		return j.t.Params.ValidatorFee
	}
	return j.cost(j.t.Pool.Rate.ValidatorRate, j.limit())
}

// paidTime returns the run time for which an attempt is paid: the lower median of the declared time and the times that other workers reported. For a
// cancelled build, it is the time from the run's start to the cancellation, up to the time limit.
func (j *judge) paidTime(a indexedAttempt) int64 {
	b := j.b
	if j.stopped() {
		if a.StartedAt == 0 {
			return 0
		}
		return min(b.VerdictAt-a.StartedAt, j.limit())
	}
	return lowerMedian(append(j.othersTimes(a), b.Terms.Size.Millis))
}

// othersTimes returns the run times, in milliseconds, that workers other than the one of run a reported. Repeated runs
// are left out. Each time is capped at the run's time limit. It is also capped at the number of actions in the build ×
// (2 s + the time that the farm measured from assignment to commitment).
func (j *judge) othersTimes(a indexedAttempt) (times []int64) {
	for _, o := range slices.Concat(j.attempts.builders, j.attempts.seats, j.attempts.panel, j.attempts.kin) {
		if reported := int64(o.Opening.Work.Millis); o.opened() && o.Worker != a.Worker && reported > 0 {
			times = append(times, min(reported, j.limit(), int64(max(1, j.b.Terms.Size.Rows))*(o.CommittedAt-o.AssignedAt+2_000)))
		}
	}
	return times
}

// lowerMedian returns the median, or the lower of the two middle values. It returns 0 if there are no times.
func lowerMedian(times []int64) int64 {
	if len(times) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(times))[(len(times)-1)/2]
}

// runFee returns the validator fee for one run of an attempt.
func (j *judge) runFee(a indexedAttempt) escrow.Credits {
	if !j.timed() {
		return j.t.Params.ValidatorFee
	}
	return j.cost(j.t.Pool.Rate.ValidatorRate, j.paidTime(a))
}

// limitFines adds to losses each run that hit a time or memory limit, although other runs showed that the command can
// finish within the limits. It applies only to pools that charge by the core-second.
func (j *judge) limitFines(losses map[int]escrow.Credits) {
	if !j.timed() {
		return
	}
	runs := slices.Concat(j.attempts.builders, j.attempts.seats, j.attempts.panel, j.attempts.kin)
	delivered := j.ending.delivers && !slices.ContainsFunc(runs, func(a indexedAttempt) bool { return a.opened() && a.limited() && a.result() == j.ending.result })
	if !delivered && (!j.ending.judged || j.ending.atLimit) {
		return
	}
	for _, a := range runs {
		if _, loses := losses[a.index]; loses || !a.limited() || !a.opened() {
			continue
		}
		losses[a.index] = 0 // a worker that is listed in losses earns no fee, even if its loss is 0
		unchecked := a.Round == build.RoundFirst && a.Seat == 0 && j.b.Terms.SamplePPM < ppm
		if j.staked(a.index) && len(j.b.Terms.Warm) == 0 && (2*j.paidTime(a) <= j.limit() || unchecked) {
			losses[a.index] = min(j.b.Stake, j.runFee(a))
		}
	}
}

// unpaidRecheck reports whether a is a worker's repeated run that earns no fee. That happens only in a pool that
// charges by the core-second. The extra validators must have found that the command hits a time or memory limit,
// although this worker's first run hit none.
func (j *judge) unpaidRecheck(a indexedAttempt) bool {
	return j.timed() && a.Round == build.RoundRecheck && j.ending.judged && j.ending.atLimit &&
		slices.ContainsFunc(j.firstParties(), func(p indexedAttempt) bool { return p.Worker == a.Worker && !p.limited() })
}

// rateAward checks the choice of the builder in a pool that charges by the core-second. Build.Bids records the lowest
// prices that workers asked. The builder and its price must follow from those prices.
func (j *judge) rateAward() {
	b, w := j.b, j.attempts.winner
	expect(j, "Build.Allotted", [32]byte{}, b.Allotted)
	expect(j, "Build.Seal", 0, b.Seal)
	expect(j, "Build.Posted", w != nil, b.Posted)
	expect(j, "Build.Priced", w != nil, b.Priced)
	seed, drawn := j.seed(build.PurposeBuilder)
	if w == nil {
		j.checkUnauctioned(0)
		expect(j, "Build.Epoch", 0, b.Epoch)
		expect(j, "Build.Share", 0, b.Share)
		if drawn {
			j.deviate("Build.Draws", "no draw of a builder, because the build has no builder", show(build.PurposeBuilder))
		}
		return
	}
	j.checkPosted()
	j.noAuctioneer()
	expect(j, "Build.Sigma", j.proofs[build.PurposeBuilder].Signature, b.Sigma)
	if b.Epoch == 0 {
		j.deviate("Build.Epoch", "the number of the epoch from which the workers' asks were taken (at least 1)", "0")
	}
	if !j.between("Build.Bids", int64(len(b.Bids)), 1, int64(max(1, j.t.Pool.Settings.Chance))+1) {
		return
	}
	j.leadingAsks()
	rate, among := j.t.Pool.Rate.ValidatorRate, b.Bids
	if last := len(b.Bids) - 1; last > 0 {
		rate, among = b.Bids[last].Price, b.Bids[:last]
	}
	if !drawn && (len(among) > 1 || len(b.Bids) > 1 && rate == among[0].Price) {
		j.deviate("Build.Draws", "the builder's draw, because several operators could win", "none")
	}
	lot := func(i int) []byte {
		h := wire.NewHasher("chance").Fixed(seed).Text(j.operators[among[i].Worker]).Sum()
		return h[:]
	}
	winner := 0
	for i := range among {
		if bytes.Compare(lot(i), lot(winner)) < 0 {
			winner = i
		}
	}
	expect(j, "Build.Winner", uint32(winner), b.Winner)
	expect(j, w.field("Worker"), among[winner].Worker, w.Worker)
	expect(j, "Build.Price", among[winner].Price, b.Price)
	expect(j, "Build.Share", rate, b.Share)
	j.proven("the builder's ask is among the lowest recorded asks, and the builder is paid the highest recorded ask (or the validators' rate, if only one ask is recorded)")
	j.notChecked("that no free worker had a lower ask than the recorded ones after epoch %d. Only an audit of the log can check this", b.Epoch)
	j.notProven("that the run times are true: the builder and the validators reported them, and nobody else can check them")
}

// noAuctioneer checks that the fields of a sealed auction are empty.
func (j *judge) noAuctioneer() {
	b := j.b
	if b.Invitation != nil {
		j.deviate("Build.Invitation", "no invitation, because this build has no auction", "an invitation")
	}
	expect(j, "Build.Penalties", 0, len(b.Penalties))
	expect(j, "Build.BiddingDone", false, b.BiddingDone)
	expect(j, "Build.Passed", 0, len(b.Passed))
	expect(j, "Build.Barred", 0, len(b.Barred))
	expect(j, "Build.ClosedAt", 0, b.ClosedAt)
	expect(j, "Build.RevealsDone", false, b.RevealsDone)
	expect(j, "Build.NoLots", false, b.NoLots)
	expect(j, "Build.Auctioneer", [32]byte{}, b.Auctioneer)
	expect(j, "Build.AuctioneerRound", 0, b.AuctioneerRound)
	expect(j, "Build.Reference", 0, b.Reference)
}

// leadingAsks checks the lowest prices that workers asked for a core-second, which Build.Bids records. The offers must
// come from eligible workers of different operators. They must be sorted by price, and then by H("tie" ‖ Build.Sigma
// ‖ operator).
func (j *judge) leadingAsks() {
	b := j.b
	expect(j, "Build.Earner", [32]byte{}, b.Earner)
	tie := func(i int) []byte {
		h := wire.NewHasher("tie").Var(b.Sigma[:]).Fixed(wire.NewHasher("operator").Text(j.operators[b.Bids[i].Worker]).Sum()).Sum()
		return h[:]
	}
	seen := map[string]bool{}
	for i, ask := range b.Bids {
		domain, eligible := j.eligible[ask.Worker]
		if operator := j.operators[ask.Worker]; !eligible || seen[operator] {
			j.deviate(bidField(i, "Worker"), "an eligible worker whose operator has no other ask in the list", show(ask.Worker))
		} else {
			seen[operator] = true
		}
		if want := (build.Bid{Worker: ask.Worker, Domain: domain, Revealed: true, Price: ask.Price}); ask != want {
			j.deviate(fmt.Sprintf("Build.Bids[%d]", i), "a public ask that has only a worker, an independent party and a rate", "other values")
		}
		j.between(bidField(i, "Price"), int64(ask.Price), 0, int64(j.t.Pool.Rate.ValidatorRate))
		if i > 0 && cmp.Or(cmp.Compare(b.Bids[i-1].Price, ask.Price), bytes.Compare(tie(i-1), tie(i))) > 0 {
			j.deviate(bidField(i, "Price"), "asks sorted by rate, then by their tie-break hash", show(ask.Price))
		}
	}
}
