package client

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/internal/protocol/buildsize"
	"gavel/raftfsm/build"
	"gavel/raftfsm/draw"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// salesAsked is how many of a pool's most recent paid builds are used to estimate a builder's price.
const salesAsked = 5

// feeMillis is the run time that one validator's fee covers (docs/spec/PROTOCOL.md, 9.1).
const feeMillis = 600_000

// Quote is the estimated cost of a build. Amounts are micro-credits, and all are 0 in a private pool.
type Quote struct {
	Pool string `json:"pool"`
	Lane string `json:"lane"`
	// Expected is Builder + Validators + Fees. Most is the worst-case cost, also with a dispute. Escrow is the amount that
	// is held from the account until the build has settled.
	Expected   int64 `json:"expected"`
	Builder    int64 `json:"builder"`
	Validators int64 `json:"validators"` // an average, if the pool rebuilds only a sample
	Fees       int64 `json:"fees"`
	Most       int64 `json:"most"`
	Escrow     int64 `json:"escrow"`
	// PriceKnown is false if there is no price to estimate from: the pool has had no paid build, or no worker has
	// offered a price yet. Builder is then the maximum payment to a builder.
	PriceKnown bool `json:"price_known"`
	// Rate and ValidatorRate are prices per core-second in a pool that pays by time. ForgoneRate is the part of Rate that
	// pays the builder for the validations which it gives up, and the rest is the second price.
	Rate          int64 `json:"rate,omitempty"`
	ForgoneRate   int64 `json:"forgone_rate,omitempty"`
	ValidatorRate int64 `json:"validator_rate,omitempty"`

	// ExpectedMillis is the command's expected run time. Basis says where that figure comes from: "given", "earlier builds" or "guess".
	ExpectedMillis int64  `json:"expected_millis"`
	Basis          string `json:"basis"`
	CPUMillis      int64  `json:"cpu_millis,omitempty"` // the thousandths of a core that the pool charges for, if it pays by time
	LimitMillis    int64  `json:"limit_millis"`         // the time after which a run is stopped
	TimeoutMillis  int64  `json:"timeout_millis"`
	SamplePPM      uint32 `json:"sample_ppm"` // the probability of a rebuild, in millionths

	// Warning says why the build would probably be refused, wait or get a smaller machine.
	Warning string `json:"warning,omitempty"`
}

// Quote estimates the cost of an order, without uploading or submitting anything. It uses only public prices, from
// settled builds and from workers' revealed asks (price offers), so a quote gives nothing away about a sealed ask.
func (f *Farm) Quote(ctx context.Context, order *Order) (*Quote, error) {
	d, err := f.draft(ctx, order)
	if err != nil {
		return nil, err
	}
	if d.pool.Closed {
		return nil, refusal.Because(fmt.Errorf("pool %s is closed, so it takes no builds: choose another pool with --pool", d.pool.Name))
	}
	t := d.terms
	if err := t.Validate(buildsize.Params(d.info), d.rules); err != nil {
		return nil, refusal.Because(err)
	}
	pools, err := prospect(ctx, f.Farm(), t)
	if err != nil {
		return nil, fmt.Errorf("asking for pool %s: %w", d.pool.Name, refusal.Plain(err))
	}
	if pools.Obstacle != nil && d.fitter.toStakes(ctx, f.Farm(), t) { // as a submission would
		pools.Obstacle = nil
	}
	var market build.Market
	if len(pools.Pools) != 1 || wire.Decode(pools.Pools[0].Rules, d.rules) != nil || wire.Decode(pools.Pools[0].Market, &market) != nil {
		return nil, fmt.Errorf("this gavel release cannot read the rules of pool %s: use the same gavel release as the farm", d.pool.Name)
	}
	q := &Quote{
		Pool: d.pool.Name, Lane: d.pool.Lane, ExpectedMillis: min(d.estimate.Millis, t.TimeoutMillis), Basis: d.basis,
		LimitMillis: d.rules.LimitMillis(t), TimeoutMillis: t.TimeoutMillis, SamplePPM: t.SamplePPM, Escrow: int64(t.Budget + t.Priority),
	}
	if d.estimate.Guess && d.rules.PaysByTime() {
		q.ExpectedMillis = t.Size.Millis
	}
	q.Warning = cmp.Or(obstacleWarning(pools.Obstacle), sizeWarning(d.pool, t.Size.Need()))
	if err := f.quotePrices(ctx, d, &market, q); err != nil {
		return nil, fmt.Errorf("asking for the prices of pool %s: %w", d.pool.Name, refusal.Plain(err))
	}
	q.Expected, q.Most = q.Builder+q.Validators+q.Fees, q.Most+int64(t.Priority)
	return q, nil
}

// obstacleWarning says what the farm would do with a build that cannot begin, and why. It returns "" if o is nil.
func obstacleWarning(o *gavelv1.Obstacle) string {
	switch {
	case o == nil:
		return ""
	case o.WaitMillis > 0:
		return "this build would wait for workers: " + o.Why
	}
	return "the farm would refuse this build: " + o.Why
}

// quotePrices fills in the amounts of q, by the rule of the pool's lane.
func (f *Farm) quotePrices(ctx context.Context, d *draft, market *build.Market, q *Quote) error {
	if d.rules.Lane == build.LaneHouse {
		q.PriceKnown = true
		return nil
	}
	list, err := f.Farm().Workers(ctx, &gavelv1.WorkersRequest{})
	if err != nil {
		return err
	}
	large, small := d.splitBySize(list.Workers)
	present := slices.DeleteFunc(large, func(w *gavelv1.Worker) bool {
		return w.Absent || w.Draining || w.Rest != nil || w.Pool != d.rules.Name && w.Pool != d.rules.Shares
	})
	if d.rules.Lane == build.LaneRate {
		q.PriceKnown = len(market.Rates()) > 0
		d.quoteTime(secondAsk(d.rules, market, present), present, q)
		return nil
	}
	sold, err := f.Farm().ListBuilds(ctx, &gavelv1.ListBuildsRequest{Limit: salesAsked, SoldIn: d.pool.Name})
	if err != nil {
		return err
	}
	sales := d.paidAmong(sold.Builds, small)
	if !d.rules.PaysByTime() {
		return d.quoteFlat(sales, d.paidAmong(d.earlier, small), q)
	}
	sales = slices.DeleteFunc(sales, func(b *gavelv1.Build) bool { return b.ValidatorRate == 0 }) // sold under older rules
	q.PriceKnown = len(sales) > 0
	d.quoteTime(usual(sales, func(b *gavelv1.Build) int64 { return b.Rate - b.ForgoneRate }, d.rules.Rate.ValidatorRate), present, q)
	return nil
}

// paidAmong returns those builds of the draft's pool whose builder was paid, and is not one of the small workers.
func (d *draft) paidAmong(builds []*gavelv1.Build, small map[string]bool) []*gavelv1.Build {
	return slices.DeleteFunc(slices.Clone(builds), func(b *gavelv1.Build) bool {
		return b.Pool != d.pool.Name || b.Payment <= 0 || b.State != build.Settled.String() || small[b.Winner]
	})
}

// usual returns the median of a figure over some sales, but at most the maximum. Without a sale it returns the maximum.
func usual(sales []*gavelv1.Build, figure func(*gavelv1.Build) int64, maximum escrow.Credits) escrow.Credits {
	if len(sales) == 0 {
		return maximum
	}
	var all []int64
	for _, b := range sales {
		all = append(all, figure(b))
	}
	return min(maximum, escrow.Credits(buildsize.Median(all)))
}

// splitBySize returns the workers whose machines are large enough for a draft, and the names of the other workers.
func (d *draft) splitBySize(workers []*gavelv1.Worker) (large []*gavelv1.Worker, small map[string]bool) {
	need := d.terms.Size.Need()
	withMemory := build.Need{CPUMillis: need.CPUMillis, MemoryBytes: d.terms.Size.MemoryBytes}
	lacking := 0
	for _, w := range workers {
		if w.MemoryBytes > 0 && w.MemoryBytes < withMemory.MemoryBytes {
			lacking++
		}
	}
	if 4*lacking <= len(workers) { // for the memory of one slot, the farm leaves out at most a quarter (PROTOCOL.md, 8.8)
		need = withMemory
	}
	small = map[string]bool{}
	for _, w := range workers {
		room := build.Room{CPUMillis: w.CpuMillis, MemoryBytes: w.MemoryBytes}
		if room.Holds(need) {
			large = append(large, w)
		} else {
			small[w.Name] = true
		}
	}
	return large, small
}

// secondAsk returns the second price of a core-second in a rate pool, if all present workers are free.
func secondAsk(pool *build.Pool, market *build.Market, present []*gavelv1.Worker) escrow.Credits {
	lowest := map[string]escrow.Credits{} // by operator
	for _, w := range present {
		var id build.ID
		copy(id[:], w.Id)
		rate, stands := market.Rate(id)
		if other, seen := lowest[w.Operator]; stands && rate <= pool.Rate.ValidatorRate && (!seen || rate < other) {
			lowest[w.Operator] = rate
		}
	}
	rates := slices.Sorted(maps.Values(lowest))
	if len(rates) < 2 {
		return pool.Rate.ValidatorRate
	}
	return rates[min(max(1, int(pool.Settings.Chance)), len(rates)-1)]
}

// quoteTime fills in q for a pool that pays by time, from the second price of a core-second.
func (d *draft) quoteTime(second escrow.Credits, present []*gavelv1.Worker, q *Quote) {
	t, rules, fees := d.terms, &d.rules.Rate, buildsize.Params(d.info)
	if build.Rules(d.info.Rules).Has(build.RuleForgoneSeatsPaid) {
		parties := map[string]bool{}
		for _, w := range present {
			parties[(&build.Worker{Operator: w.Operator, Machine: w.Machine}).DomainIn(d.rules)] = true
		}
		q.ForgoneRate = int64(rules.ForgoneRate(second, t, len(parties)))
	}
	q.Rate = int64(second) + q.ForgoneRate
	q.ValidatorRate = int64(rules.ValidatorRate)
	q.CPUMillis = rules.PaidCPUMillis(t.Size)
	q.Builder = int64(rules.Cost(escrow.Credits(q.Rate), t.Size, q.ExpectedMillis))
	validators, _ := rules.Cost(rules.ValidatorRate, t.Size, q.ExpectedMillis).MulDivFloor(t.ValidatorRuns()*int64(t.SamplePPM), draw.PPM) // the budget is higher
	q.Validators = int64(validators)
	q.Fees = int64(fees.For(d.rules, t).AuctioneerFee)
	q.Most = int64(t.Budget)
	if d.rules.Lane == build.LaneRate { // no limit of the user raises what its runs can earn
		least := *t
		least.Reserve = rules.Most(t)
		q.Most = int64(d.rules.LeastBudget(fees, &least))
	}
}

// quoteFlat fills in q for a pool with flat fees. It estimates the builder's price from the pool's newest sales, and from
// the sales of the draft's own command.
func (d *draft) quoteFlat(sales, own []*gavelv1.Build, q *Quote) error {
	t, params := d.terms, buildsize.Params(d.info).In(d.rules)
	switch {
	case d.rules.Lane == build.LaneBatch && d.rules.Batch.Metered:
		q.Builder = int64((&build.BatchRules{Metered: true, Reserve: usual(sales, (*gavelv1.Build).GetShare, d.rules.Batch.Reserve)}).Most(q.ExpectedMillis))
	case d.rules.Lane == build.LaneLottery:
		q.Builder = int64(min(params.ValidatorFee, params.UploadFee))
	case len(own) > 0: // this command's last price is the best guide
		q.Builder = int64(usual(own[:1], (*gavelv1.Build).GetPayment, t.Reserve))
	default:
		q.Builder = int64(usual(sales, (*gavelv1.Build).GetPayment, t.Reserve))
	}
	q.PriceKnown = len(sales)+len(own) > 0 || d.rules.Lane == build.LaneLottery
	if d.rules.Lane.Auctions() {
		q.Fees = int64(params.AuctioneerFee)
	}
	rate := escrow.Credits(d.pool.SpotRate)
	q.ValidatorRate = int64(rate)
	// runPay is what one run of a validator earns, if the budget has enough left.
	runPay := func(millis int64) escrow.Credits {
		return max(params.ValidatorFee*escrow.Credits(max(1, (millis+feeMillis-1)/feeMillis)), t.TimePay(rate, millis))
	}
	validators, err := runPay(q.ExpectedMillis).MulDivFloor(t.ValidatorRuns()*int64(t.SamplePPM), draw.PPM)
	q.Validators = min(int64(validators), int64(t.Budget)-q.Builder-q.Fees) // more than the flat fees is paid only from the rest of the budget
	q.Most = max(int64(t.MinBudget(params)), q.Builder+q.Validators+q.Fees)
	if longest := runPay(t.TimeoutMillis); longest > params.ValidatorFee {
		dear := *params
		dear.ValidatorFee = min(longest, t.Budget)
		q.Most = int64(min(t.Budget, t.MinBudget(&dear)))
	}
	return err
}
