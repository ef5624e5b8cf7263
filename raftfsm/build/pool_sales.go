package build

import (
	"cmp"
	"slices"

	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// Sale records the price that was paid for a build. Seller identifies the builder's operator, as H("operator" ‖
// name). The requester is not recorded, because anybody may open many accounts.
type Sale struct {
	At     int64 // farm milliseconds
	Seller ID
	Price  escrow.Credits
}

// Sales lists the prices of a pool's builds in the last day. Since RulesSecured, the minimum bid for a lease is derived
// from them.
type Sales struct {
	Pool string
	List []Sale // oldest first
}

// These constants limit the sales that a pool remembers.
const (
	saleMillis   = 86_400_000
	maxSales     = 256
	maxSalesEach = 16 // of one seller, so that nobody fills the list
)

// Code encodes or decodes the value in its canonical form.
func (s *Sales) Code(c *wire.Coder) {
	c.String(&s.Pool, MaxNameBytes)
	wire.List(c, &s.List, maxSales, func(c *wire.Coder, s *Sale) {
		c.I64(&s.At)
		c.Bytes32(&s.Seller)
		s.Price.Code(c)
	})
}

// Add appends a sale. If its seller already has too many sales in the list, Add drops that seller's oldest one.
// Otherwise it drops the oldest of all sales if the list is full.
func (s *Sales) Add(sale Sale) {
	own, first := 0, -1
	for i := range s.List {
		if s.List[i].Seller == sale.Seller {
			own++
			if first < 0 {
				first = i
			}
		}
	}
	switch {
	case own >= maxSalesEach:
		s.List = slices.Delete(s.List, first, first+1)
	case len(s.List) >= maxSales:
		s.List = slices.Delete(s.List, 0, 1)
	}
	s.List = append(s.List, sale)
}

// weightedMedianPrice returns the median price of the last day's sales, weighted by the amounts paid, or 0 if nothing was sold. No
// seller has more weight than the median seller, so that a few sellers cannot set the price by ordering builds from
// themselves.
func weightedMedianPrice(now int64, all []Sale) escrow.Credits {
	all = slices.DeleteFunc(slices.Clone(all), func(s Sale) bool { return s.At <= now-saleMillis })
	slices.SortStableFunc(all, func(a, b Sale) int { return cmp.Compare(a.Price, b.Price) })
	spent := map[ID]escrow.Credits{}
	for i := range all {
		all[i].Price = min(all[i].Price, maxSupplement) // sums stay in range
		spent[all[i].Seller] += all[i].Price
	}
	var maximum escrow.Credits
	if len(spent) > 0 {
		var each []escrow.Credits
		for _, seller := range wire.SortedKeys(spent, wire.Compare32) {
			each = append(each, spent[seller])
		}
		slices.Sort(each)
		maximum = each[(len(each)-1)/2]
	}
	weights, sum := make([]escrow.Credits, len(all)), escrow.Credits(0)
	for i := range all {
		weights[i] = all[i].Price
		if of := spent[all[i].Seller]; of > maximum {
			w, err := weights[i].MulDivCeil(int64(maximum), int64(of))
			must(err)
			weights[i] = w
		}
		sum += weights[i]
	}
	for i, reached := 0, escrow.Credits(0); i < len(all); i++ {
		if reached += weights[i]; 2*reached >= sum {
			return all[i].Price
		}
	}
	return 0
}

// recordSale records the price that a builder was paid for a build.
func (e *Env) recordSale(builder ID, price escrow.Credits) {
	if e.Sold == nil || !e.Rules.Has(RuleGoingPrice) {
		return
	}
	var operator string
	if w := e.Peek(builder); w != nil {
		operator = w.Operator
	}
	e.Sold(Sale{At: e.Now, Seller: wire.NewHasher("operator").Text(operator).Sum(), Price: price})
}

// goingPrice returns the typical price of a build in the last day, but at least a validator's fee.
func (e *Env) goingPrice() escrow.Credits {
	if e.Sales == nil {
		return e.Params.ValidatorFee
	}
	return max(e.Params.ValidatorFee, weightedMedianPrice(e.Now, e.Sales()))
}

// leastLease returns the minimum bid for one lease period, which is never below the pool's reserve. Under
// RuleGoingPrice, each hour of the period must also cost at least the going price of a build.
func (e *Env) leastLease() escrow.Credits {
	least := e.Pool.Lease.Reserve
	if !e.Rules.Has(RuleGoingPrice) || e.Sales == nil {
		return least
	}
	period, err := e.goingPrice().MulDivCeil(e.Pool.Lease.PeriodMillis, 3_600_000)
	if err != nil {
		return maxAmount
	}
	return max(least, period)
}

// noteSale adds a builder's pay to the pool's past prices. It does nothing in batch pools and rate pools, which have
// already recorded their prices.
func (b *Build) noteSale(e *Env, price escrow.Credits) {
	if price <= 0 || b.Priced {
		return
	}
	e.quote(QuotePaid, price, 1)
	if b.Ceiling == 0 { // a capped price is not recorded as a sale, because it would raise the next auction's cap
		e.recordSale(b.Builder().Worker, price)
	}
}
