package transcript

import (
	"fmt"
	"math/big"
	"path"
	"slices"
	"strings"
	"unicode/utf8"

	"gavel/internal/base/shortid"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// These limits come from PROTOCOL sections 1, 2 and 7.1.
const (
	day       = 86_400_000 // milliseconds
	maxAmount = 1 << 55    // largest amount in terms
	maxFee    = 1 << 50
	maxPeriod = 1 << 40 // longest duration of a parameter, in milliseconds
	maxInputs = 1 << 50 // bytes
	ppm       = 1_000_000
)

// checkBounds checks that the parameters are in their ranges, so that later sums cannot overflow.
func (j *judge) checkBounds() {
	p := &j.t.Params
	for _, v := range []struct {
		name   string
		millis int64
	}{
		{"TickMillis", p.TickMillis}, {"BiddingMillis", p.BiddingMillis}, {"RevealMillis", p.RevealMillis}, {"AuctioneerMillis", p.AuctioneerMillis},
		{"LeaseMillis", p.LeaseMillis}, {"GraceMillis", p.GraceMillis}, {"UploadMillis", p.UploadMillis}, {"MaxDeadlineMillis", p.MaxDeadlineMillis},
		{"RetryMillis", p.RetryMillis}, {"UnbondMillis", p.UnbondMillis}, {"EpochMillis", p.EpochMillis},
	} {
		j.between("Params."+v.name, v.millis, 1, maxPeriod)
	}
	j.between("Params.MillisPerMB", p.MillisPerMB, 0, 1<<20)
	j.between("Params.PanelGapMillis", p.PanelGapMillis, 0, maxPeriod)
	j.between("Params.AuctioneerFee", int64(p.AuctioneerFee), 0, maxFee)
	j.between("Params.ValidatorFee", int64(p.ValidatorFee), 0, maxFee)
	j.between("Params.UploadFee", int64(p.UploadFee), 0, maxFee)
	j.between("Params.ChallengeBond", int64(p.ChallengeBond), 0, maxFee)
	j.between("Params.GammaPPM", int64(p.GammaPPM), 0, ppm)
	j.between("Params.PMaxPPM", int64(p.PMaxPPM), 0, ppm)
	j.between("Params.Treasury", int64(p.Treasury), 1, 3)
	if s := &j.t.Pool.Settings; *s != (build.Settings{}) {
		j.between("Pool.Settings.AuctioneerFee", int64(s.AuctioneerFee), 0, maxFee)
		j.between("Pool.Settings.ValidatorFee", int64(s.ValidatorFee), 0, maxFee)
		j.between("Pool.Settings.UploadFee", int64(s.UploadFee), 0, maxFee)
		j.between("Pool.Settings.BiddingMillis", s.BiddingMillis, 0, 600_000)
	}
	lanes := build.LaneLottery
	if j.has(build.RuleRates) {
		lanes = build.LaneRate
	}
	j.between("Pool.Lane", int64(j.t.Pool.Lane), int64(build.LaneSpot), int64(lanes))
	j.between("Pool.Domain", int64(j.t.Pool.Domain), int64(build.DomainOperator), int64(build.DomainMachine))
}

func (j *judge) between(field string, v, low, high int64) bool {
	if v < low || v > high {
		j.deviatef(field, fmt.Sprintf("%d to %d", low, high), "%d", v)
		return false
	}
	return true
}

// checkTerms checks that the terms match the build's id, and that they are valid.
func (j *judge) checkTerms() {
	t := &j.b.Terms
	id := wire.NewHasher("build").Fixed(j.t.Cluster).Fixed(j.b.Requester).Var(j.b.Request[:]).Var(wire.Encode(t)).Sum()
	expect(j, "Build.ID", id, j.b.ID)
	if j.b.Order != ([32]byte{}) {
		j.notChecked("that the requester's standing order %s allowed a coordinator to sign these terms for the requester: only an audit of the log can check this", shortid.Of(j.b.Order))
	}
	j.between("Build.Terms.TimeoutMillis", t.TimeoutMillis, 1, day)
	j.between("Build.Terms.Validators", int64(t.Validators), 1, build.MaxSeats)
	if j.once() {
		expect(j, "Build.Terms.ValueAtRisk", 0, t.ValueAtRisk)
		expect(j, "Build.Terms.Vary", 0, t.Vary)
	} else {
		j.between("Build.Terms.SamplePPM", int64(t.SamplePPM), 1, ppm)
	}
	if t.InputBytes > maxInputs {
		j.deviatef("Build.Terms.InputBytes", fmt.Sprintf("at most %d", uint64(maxInputs)), "%d", t.InputBytes)
	}
	if t.Vary != 0 {
		j.between("Build.Terms.Vary", int64(t.Vary), 0, 1<<10-1)
		j.between("Build.Terms.TimeoutMillis", t.TimeoutMillis, 1, day/15)
	}
	if t.Platform == "" || t.Platform == "images" {
		j.deviate("Build.Terms.Platform", "the platform \"host\", or one specific image", show(t.Platform))
	}
	for i := range t.Expect {
		if p := t.Expect[i].Path; !cleanPath(p) || i > 0 && t.Expect[i-1].Path >= p {
			j.deviate(fmt.Sprintf("Build.Terms.Expect[%d].Path", i), "clean relative paths in ascending order", show(p))
		}
	}
	j.namedTerms()
	j.warmTerms()
	if t.Once && !(j.house && j.once() && j.has(build.RuleBuildsOnce)) {
		j.deviate("Build.Terms.Once", "false, except in a private pool with a sampling rate of 0 (since rules version 9)", "true")
	}
	if j.house {
		if t.Reserve != 0 || t.Budget != 0 || t.Priority != 0 || t.ValueAtRisk != 0 || len(t.Value.Steps) != 0 {
			j.deviate("Build.Terms", "no price, budget or other amount in a private pool", "an amount")
		}
		return
	}
	inRange := j.between("Build.Terms.Reserve", int64(t.Reserve), 0, maxAmount)
	inRange = j.between("Build.Terms.Budget", int64(t.Budget), 0, maxAmount) && inRange
	inRange = j.between("Build.Terms.Priority", int64(t.Priority), 0, maxAmount) && inRange
	inRange = j.between("Build.Terms.ValueAtRisk", int64(t.ValueAtRisk), 0, maxAmount) && inRange
	j.valueFunction()
	j.lanePrice()
	if need := j.leastBudget(); inRange && t.Budget < need {
		j.deviate("Build.Terms.Budget", fmt.Sprintf("at least the reserve price and the highest fees that the pool puts into escrow: %v", need), show(t.Budget))
	}
}

// rebuilds returns how many validator fees the budget must cover, including a possible dispute. With k validators that
// is 4k + 2. It is 7k + 3 if the requester asked for extra runs in a varied environment (--vary).
func (j *judge) rebuilds() int64 {
	k := int64(j.b.Terms.Validators)
	if j.b.Terms.Vary != 0 {
		return 7*k + 3
	}
	return 4*k + 2
}

// validatorRuns returns how many runs the validators make if there is no dispute.
func (j *judge) validatorRuns() int64 {
	k := int64(min(j.b.Terms.Validators, build.MaxSeats))
	if j.b.Terms.Vary != 0 {
		return 2 * k
	}
	return k
}

func (j *judge) leastBudget() escrow.Credits {
	p := &j.t.Params
	if j.timedSpot() { // it covers the first round, and no dispute
		runs := escrow.Credits(max(1, j.validatorRuns()))
		return j.b.Terms.Reserve + p.AuctioneerFee + min(j.maxFee(), maxAmount/runs+1)*runs
	}
	if j.rated() { // the reserve price, plus (j.rebuilds() + 1) times the highest fee of one run
		runs := escrow.Credits(j.rebuilds() + 1)
		return j.b.Terms.Reserve + min(j.maxFee(), maxAmount/runs+1)*runs
	}
	return j.b.Terms.Reserve + p.AuctioneerFee + escrow.Credits(j.rebuilds())*p.ValidatorFee + p.UploadFee
}

func (j *judge) valueFunction() {
	t := &j.b.Terms
	bound := t.Reserve
	ok := len(t.Value.Steps) > 0 && t.Value.Steps[0].StartMillis == 0
	for i, s := range t.Value.Steps {
		ok = ok && s.Value >= 0 && s.Value <= bound && (i == 0 || s.StartMillis > t.Value.Steps[i-1].StartMillis)
		bound = s.Value
	}
	if !ok {
		j.deviate("Build.Terms.Value", "a step function that starts at 0 ms, never rises, and stays between 0 and the reserve price", fmt.Sprint(t.Value.Steps))
	}
}

// value returns the build's worth to the requester at a finish time: V(finish), a step function that the terms define.
func (j *judge) value(finish int64) escrow.Credits {
	var worth escrow.Credits
	for _, s := range j.b.Terms.Value.Steps {
		if s.StartMillis <= uint64(max(0, finish)) {
			worth = s.Value
		}
	}
	return worth
}

// lanePrice checks the build's reserve price, which is the highest price that the requester offers. The allowed values
// depend on how the pool assigns builds. For example, the price must be 0 in a pool with execution tickets.
func (j *judge) lanePrice() {
	t := &j.b.Terms
	switch j.t.Pool.Lane {
	case build.LaneSpot:
		if j.timedSpot() { // Params.ValidatorFee is the declared size at the validators' rate
			j.between("Build.Terms.Reserve", int64(t.Reserve), max(1, int64(j.t.Params.ValidatorFee)), maxAmount)
		}
	case build.LaneLottery:
		expect(j, "Build.Terms.Reserve", 0, t.Reserve)
	case build.LaneRate:
		expect(j, "Build.Terms.Value", 1, len(t.Value.Steps))
		j.between("Build.Terms.Reserve", int64(t.Reserve), int64(j.maxFee()), maxAmount)
	case build.LaneBatch:
		expect(j, "Build.Terms.Value", 1, len(t.Value.Steps))
		maximum := big.NewInt(int64(j.t.Pool.Batch.Reserve))
		if j.t.Pool.Batch.Metered {
			maximum.Mul(maximum, big.NewInt(t.TimeoutMillis))
			maximum.Add(maximum, big.NewInt(999))
			maximum.Div(maximum, big.NewInt(1000))
		}
		if maximum.Cmp(big.NewInt(int64(t.Reserve))) > 0 {
			j.deviate("Build.Terms.Reserve", fmt.Sprintf("at least %v micro-credits, the most that a build costs in the pool", maximum), show(t.Reserve))
		}
	}
}

func cleanPath(p string) bool {
	return p != "" && utf8.ValidString(p) && !strings.ContainsRune(p, 0) && !path.IsAbs(p) && path.Clean(p) == p && p != "." && p != ".." && !strings.HasPrefix(p, "../")
}

// checkEligible checks the build's eligible workers, their number of independent parties, and the stake. It fills j.eligible.
func (j *judge) checkEligible() {
	b := j.b
	j.eligible = map[[32]byte]string{}
	domains := map[string]bool{}
	for i, c := range b.Eligible {
		field := fmt.Sprintf("Build.Eligible[%d]", i)
		if i > 0 {
			if before := b.Eligible[i-1]; before.Domain > c.Domain || before.Domain == c.Domain && show(before.Worker) >= show(c.Worker) {
				j.deviate(field, "workers sorted by independent party, then by id", fmt.Sprintf("%q, %s", c.Domain, show(c.Worker)))
			}
		}
		if _, twice := j.eligible[c.Worker]; twice {
			j.deviate(field+".Worker", "each worker once", show(c.Worker))
		}
		if domain, party := j.domainOf(c.Worker); party {
			expect(j, field+".Domain", domain, c.Domain)
		}
		operator, known := c.Domain, j.t.Pool.Domain == build.DomainOperator
		if !known {
			operator, known = j.operators[c.Worker]
		}
		if known && operator == b.Operator && b.Operator != "" {
			j.deviate(field+".Domain", "a worker that does not belong to the requester's operator", show(c.Domain))
		}
		if known && len(j.t.Pool.Operators) > 0 && !slices.Contains(j.t.Pool.Operators, operator) {
			j.deviate(field+".Domain", "an operator that the pool admits", show(operator))
		}
		j.eligible[c.Worker], domains[c.Domain] = c.Domain, true
	}
	n := len(domains)
	expect(j, "Build.Domains", uint32(n), b.Domains)
	j.checkPresent()
	switch {
	case b.Contest != nil: // a challenge inherits the challenged build's stake, which j.checkChallengedBuild checks
	case n == 0:
		expect(j, "Build.Stake", 0, b.Stake)
	default:
		j.checkStake(n)
	}
}

// checkStake recomputes the build's stake for n eligible independent parties (PROTOCOL section 9).
func (j *judge) checkStake(n int) {
	t := &j.b.Terms
	k := int(t.Validators)
	if k < 1 || k > build.MaxSeats || n > build.MaxWorkers { // j.checkTerms or the decoder reports this violation
		return
	}
	least := 1 + k
	if !j.house {
		least += 3
	}
	if n = min(n, slices.Min(j.classSizes())); n < least {
		j.deviatef("Build.Domains", fmt.Sprintf("at least %d independent parties for %d validators", least, k), "%d", n)
		return
	}
	if j.house {
		expect(j, "Build.Stake", 0, j.b.Stake)
		return
	}
	var s escrow.Credits
	for _, size := range j.classSizes() {
		own, ok := j.stakeAmong(size, k)
		if !ok {
			return
		}
		s = max(s, own)
	}
	whole := func(s escrow.Credits) escrow.Credits {
		return min(max(s, j.leastStake(k))+j.kindStake(), escrow.MaxCredits)
	}
	if half := whole(max(t.Reserve+j.lotteryPrice(), s/2+1)); j.priced(build.RuleHalfStake) && j.b.Stake == half && half < whole(s) {
		j.notChecked("that too few workers had the full stake of %v: the build has a reduced stake of %v, at which forging still loses money", whole(s), half)
		return
	}
	expect(j, "Build.Stake", whole(s), j.b.Stake)
}

// stakeAmong returns the stake that is needed if the builder and its k validators come from n independent parties (S₀
// in PROTOCOL 7.1). It returns false if no stake makes forging unprofitable. It also reports a violation if the chance
// of drawing only colluders exceeds Params.PMaxPPM.
func (j *judge) stakeAmong(n, k int) (escrow.Credits, bool) {
	t := &j.b.Terms
	others := n - 1
	colluders := min(others, j.poolColluders())
	all := new(big.Int).Binomial(int64(others), int64(k))
	bad := new(big.Int).Mul(new(big.Int).Binomial(int64(colluders), int64(k)), big.NewInt(ppm))
	if bad.Cmp(new(big.Int).Mul(all, big.NewInt(int64(j.t.Params.PMaxPPM)))) > 0 {
		j.deviatef("Build.Domains", fmt.Sprintf("enough independent parties that the chance of %d colluding validators is at most %d ppm", k, j.t.Params.PMaxPPM), "%d parties, of which %d may collude", n, colluders)
	}
	s, ok := stakeOf(others, colluders, k, t.Reserve+j.lotteryPrice(), t.ValueAtRisk, j.stakedRate())
	if !ok {
		j.deviatef("Build.Stake", "a stake that makes cheating unprofitable", "%v, but no stake is high enough for that", j.b.Stake)
	}
	return s, ok
}

// stakeOf returns the stake that a builder must lock (S₀ in PROTOCOL 7.1). That is the reserve price or the result of
// lossOf, whichever is higher. The k validators are drawn from n independent parties, of which c collude. stakeOf
// returns false if no stake makes forging unprofitable.
func stakeOf(n, c, k int, reserve, risk escrow.Credits, sample int64) (escrow.Credits, bool) {
	least, ok := lossOf(n, c, k, reserve, risk, sample)
	return max(reserve, least), ok
}

// lossOf returns the loss D at which a forger expects to lose twice what it gains. It computes in exact fractions:
// D = ⌈2·(G·(1 − s + s·(P_all + P_flip)) + s·R·P_split) / (s·P_slash)⌉. R is reserve, G is R + risk, and s is the sampling rate.
// P_all is the chance that all k validators collude.
// P_flip, P_slash and P_split are the chances that the panel convicts the honest workers, convicts the forger, or splits.
func lossOf(n, c, k int, reserve, risk escrow.Credits, sample int64) (escrow.Credits, bool) {
	if reserve+risk == 0 {
		return 0, true
	}
	panel := min(2*k+1, n-k)
	if panel%2 == 0 {
		panel--
	}
	if panel < 3 || sample < 1 {
		return 0, false
	}
	choose := func(n, k int) *big.Int {
		if k < 0 || k > n {
			return new(big.Int)
		}
		return new(big.Int).Binomial(int64(n), int64(k))
	}
	all, flip, slash, split := new(big.Int), new(big.Int), new(big.Int), new(big.Int)
	for first := 0; first <= k; first++ { // colluders among the validators
		seats := new(big.Int).Mul(choose(c, first), choose(n-c, k-first))
		if seats.Sign() == 0 {
			continue
		}
		for second := 0; second <= panel; second++ { // colluders on the panel
			ways := new(big.Int).Mul(choose(c-first, second), choose(n-c-(k-first), panel-second))
			ways.Mul(ways, seats)
			end := split
			switch {
			case first == k:
				end = all
			case 3*second >= 2*panel:
				end = flip
			case 3*(panel-second) >= 2*panel:
				end = slash
			}
			end.Add(end, ways)
		}
	}
	total := new(big.Int).Mul(choose(n, k), choose(n-k, panel))
	chance := func(ways *big.Int) *big.Rat { return new(big.Rat).SetFrac(ways, total) }
	s := big.NewRat(sample, ppm)
	if slash.Sign() == 0 {
		return 0, false
	}
	gain := new(big.Rat).Add(chance(all), chance(flip))
	gain.Mul(gain, s).Add(gain, new(big.Rat).Sub(big.NewRat(1, 1), s)).Mul(gain, big.NewRat(int64(reserve)+int64(risk), 1))
	loss := new(big.Rat).Mul(chance(split), s)
	loss.Mul(loss, big.NewRat(int64(reserve), 1))
	loss.Add(loss, gain).Mul(loss, big.NewRat(2, 1))
	loss.Quo(loss, new(big.Rat).Mul(s, chance(slash)))
	least, rest := new(big.Int).QuoRem(loss.Num(), loss.Denom(), new(big.Int))
	if rest.Sign() > 0 {
		least.Add(least, big.NewInt(1))
	}
	if !least.IsInt64() || least.Int64() > int64(escrow.MaxCredits) {
		return 0, false
	}
	return escrow.Credits(least.Int64()), true
}
