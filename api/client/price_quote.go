package client

import (
	"cmp"
	"context"
	"fmt"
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
	// Expected is Builder + Validators + Fees. Most is the worst-case cost, with a dispute. Escrow is the amount that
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
	// Rate and ValidatorRate are prices per core-second in a rate pool. A spot pool has only ValidatorRate.
	Rate          int64 `json:"rate,omitempty"`
	ValidatorRate int64 `json:"validator_rate,omitempty"`

	// ExpectedMillis is the command's expected run time. Basis says where that figure comes from: "given", "earlier builds" or "guess".
	ExpectedMillis int64  `json:"expected_millis"`
	Basis          string `json:"basis"`
	CPUMillis      int64  `json:"cpu_millis,omitempty"` // the thousandths of a core that a rate pool charges for
	LimitMillis    int64  `json:"limit_millis"`         // the time after which a run is stopped
	TimeoutMillis  int64  `json:"timeout_millis"`
	SamplePPM      uint32 `json:"sample_ppm"` // the probability of a rebuild, in millionths

	// Warning says why the build would probably be refused, wait, find no builder or get a smaller machine.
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
	pools, err := f.Farm().Pools(ctx, &gavelv1.PoolsRequest{Name: d.pool.Name, ReadsRules: uint32(build.NewestRules), Terms: wire.Encode(t)})
	if err != nil {
		return nil, fmt.Errorf("asking for pool %s: %w", d.pool.Name, refusal.Plain(err))
	}
	var market build.Market
	if len(pools.Pools) != 1 || wire.Decode(pools.Pools[0].Rules, d.rules) != nil || wire.Decode(pools.Pools[0].Market, &market) != nil {
		return nil, fmt.Errorf("this gavel release cannot read the rules of pool %s: use the same gavel release as the farm", d.pool.Name)
	}
	q := &Quote{
		Pool: d.pool.Name, Lane: d.pool.Lane, ExpectedMillis: min(d.estimate.Millis, t.TimeoutMillis), Basis: d.basis,
		LimitMillis: d.rules.LimitMillis(t), TimeoutMillis: t.TimeoutMillis, SamplePPM: t.SamplePPM, Escrow: int64(t.Budget + t.Priority),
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
	if d.rules.Lane == build.LaneRate {
		quoteRate(d, market, large, q)
		return nil
	}
	return f.quoteFlat(ctx, d, large, small, q)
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

// quoteRate estimates a draft's price in a rate pool, from the rates that the available workers among large currently offer.
func quoteRate(d *draft, market *build.Market, large []*gavelv1.Worker, q *Quote) {
	present := map[string]bool{}
	for _, w := range large {
		present[string(w.Id)] = !w.Absent && !w.Draining && w.Rest == nil
	}
	e, rules := market.Estimate(d.rules, d.terms, func(worker build.ID) bool { return present[string(worker[:])] }), &d.rules.Rate
	q.Rate, q.ValidatorRate, q.CPUMillis = int64(e.Rate), int64(rules.ValidatorRate), rules.PaidCPUMillis(d.terms.Size)
	q.Builder, q.Validators, q.Most, q.PriceKnown = int64(e.Builder), int64(e.Validators), int64(e.Most), len(market.Rates()) > 0
}

// quoteFlat fills in q for a pool with prices that is not a rate pool. It estimates the builder's price from the pool's newest paid builds.
// large and small are the results of splitBySize.
func (f *Farm) quoteFlat(ctx context.Context, d *draft, large []*gavelv1.Worker, small map[string]bool, q *Quote) error {
	list, err := f.Farm().ListBuilds(ctx, &gavelv1.ListBuildsRequest{Limit: salesAsked, SoldIn: d.pool.Name})
	if err != nil {
		return err
	}
	unpaid := func(b *gavelv1.Build) bool {
		return b.Pool != d.pool.Name || b.Payment <= 0 || b.State != build.Settled.String()
	}
	sales := slices.DeleteFunc(list.Builds, unpaid) // filter here too, because coordinators of earlier releases ignore the request's SoldIn filter
	usual := func(figure func(*gavelv1.Build) int64, maximum escrow.Credits) escrow.Credits {
		var all []int64
		for _, b := range sales {
			if !small[b.Winner] {
				all = append(all, figure(b))
			}
		}
		if q.PriceKnown = len(all) > 0; !q.PriceKnown {
			return maximum
		}
		return min(maximum, escrow.Credits(buildsize.Median(all)))
	}
	t, params := d.terms, buildsize.Params(d.info).In(d.rules)
	switch {
	case d.rules.Lane == build.LaneBatch && d.rules.Batch.Metered:
		q.Builder = int64((&build.BatchRules{Metered: true, Reserve: usual((*gavelv1.Build).GetShare, d.rules.Batch.Reserve)}).Most(q.ExpectedMillis))
	case d.rules.Lane == build.LaneLottery:
		q.Builder, q.PriceKnown = int64(min(params.ValidatorFee, params.UploadFee)), true
	default:
		own := slices.DeleteFunc(slices.Clone(d.earlier), unpaid)
		sellers, err := f.sellersOf(ctx, d, large, slices.Concat(sales, own))
		if err != nil {
			return err
		}
		if len(sellers) > 0 {
			q.Builder, q.PriceKnown = int64(auctionPrice(sellers, t, d.rules.Settings.Chance)), true
			q.Warning = cmp.Or(q.Warning, lowPriceWarning(sellers, t))
			break
		}
		own = slices.DeleteFunc(own, func(b *gavelv1.Build) bool { return small[b.Winner] })
		if len(own) > 0 { // without bids, this command's last price is the best guide
			sales = own[:1]
		}
		q.Builder = int64(usual((*gavelv1.Build).GetPayment, t.Reserve))
	}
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
