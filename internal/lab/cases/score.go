package cases

import (
	"cmp"
	"slices"

	"gavel/raftfsm/auction"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// ranked is the result of a score auction, with names.
type ranked struct {
	scores    map[string]escrow.Credits
	winner    *Bid // nil if nobody wins
	reference escrow.Credits
}

// rank solves a score auction, in which the bid with the highest value minus price wins. It uses the farm's own auction
// code.
//
// On a farm, a bid's value depends only on its promised finishing time. So rank gives each distinct value a finishing
// time of its own, and builds a value function with one step for each. That function may have more steps than a real
// requester may use.
//
// A farm breaks ties at random. Here the bidders get keys that make the first of equal scores in the list win.
func rank(bids []Bid, value func(*Bid) escrow.Credits) (*ranked, error) {
	// The farm's own auction takes no price below 0. Scores are differences, so the same amount more
	// for every value and price changes nothing.
	var shift escrow.Credits
	for i := range bids {
		if p := bids[i].Price; p != nil {
			shift = max(shift, -*p)
		}
	}
	values := make([]escrow.Credits, len(bids))
	for i := range bids {
		var err error
		if values[i], err = value(&bids[i]).Add(shift); err != nil {
			return nil, err
		}
	}
	worth := slices.Clone(values)
	slices.SortFunc(worth, dearer)
	worth = slices.Compact(worth)
	var v auction.ValueFunction
	for i, x := range worth {
		v.Steps = append(v.Steps, auction.Step{StartMillis: uint64(i), Value: x})
	}
	keys := keysByTie(len(bids))
	list, at := make([]auction.Bid, len(bids)), make(map[[32]byte]*Bid, len(bids))
	for i := range bids {
		b := &bids[i]
		at[keys[i]] = b
		step, _ := slices.BinarySearchFunc(worth, values[i], dearer)
		list[i] = auction.Bid{Worker: keys[i], Operator: keys[i], Domain: cmp.Or(b.Domain, b.ID), FinishMillis: uint64(step)}
		list[i].Price = shift
		if b.Price != nil {
			var err error
			if list[i].Price, err = b.Price.Add(shift); err != nil {
				return nil, err
			}
		}
	}
	cleared, err := auction.Clear(list, v, nil)
	if err != nil {
		who := make(map[[32]byte]string, len(at))
		for key, b := range at {
			who[key] = b.ID
		}
		return nil, renamed(err, who)
	}
	r := &ranked{scores: map[string]escrow.Credits{}, reference: cleared.Reference}
	for _, x := range cleared.Ranking {
		r.scores[at[x.Worker].ID] = x.Score
	}
	if winner, ok := cleared.Winner(); ok {
		r.winner = at[winner.Worker]
	}
	return r, nil
}

func dearer(a, b escrow.Credits) int { return cmp.Compare(b, a) }

// keysByTie returns n made-up keys for bidders. They are sorted so that an earlier key wins a tie against a later one,
// in an auction that has no random seed.
func keysByTie(n int) [][32]byte {
	type ticket struct{ key, tie [32]byte }
	list := make([]ticket, n)
	for i := range list {
		key := bidderKey(i)
		list[i] = ticket{key, wire.NewHasher("tie").Var(nil).Fixed(key).Sum()}
	}
	slices.SortFunc(list, func(a, b ticket) int { return wire.Compare32(a.tie, b.tie) })
	keys := make([][32]byte, n)
	for i := range list {
		keys[i] = list[i].key
	}
	return keys
}

// result returns the fields that every score auction has.
func (r *ranked) result() Result {
	out := Result{"scores": r.scores, "winner": nil}
	if r.winner != nil {
		out["winner"], out["reference"] = r.winner.ID, r.reference
	}
	return out
}

// limits returns the lowest and the highest payment that the case allows. The case's field c_l is the most that a
// failed build may cost the winner. So if it is set, the lowest payment is at least −c_l.
func (c *Case) limits() (floor, limit escrow.Credits, err error) {
	floor, limit = -escrow.MaxCredits, escrow.MaxCredits
	if c.Cap != nil {
		limit = *c.Cap
	}
	if c.Floor != nil {
		floor = *c.Floor
	}
	if err := cmp.Or(inRange(c.Cap, "cap"), inRange(c.FailureCap, "c_l")); err != nil {
		return 0, 0, err
	}
	if c.FailureCap != nil {
		floor = max(floor, -*c.FailureCap)
	}
	if !floor.Valid() || floor > limit {
		return 0, 0, refuse("out-of-range", "the payment floor is %d and the cap is %d micro-credits: the floor must not exceed the cap, and both must be within ±2^62", int64(floor), int64(limit))
	}
	return floor, limit, nil
}

// contest ranks the case's bids and returns the limits of payments.
func (c *Case) contest() (r *ranked, floor, limit escrow.Credits, err error) {
	if floor, limit, err = c.limits(); err != nil {
		return nil, 0, 0, err
	}
	r, err = rank(c.Sellers, offered)
	return r, floor, limit, err
}

func offered(b *Bid) escrow.Credits { return *b.Value }

func score(c *Case) (Result, error) {
	if err := checkUniqueBids("seller_bids", c.Sellers, value, scored); err != nil {
		return nil, err
	}
	r, floor, limit, err := c.contest()
	if err != nil {
		return nil, err
	}
	out := r.result()
	if r.winner == nil {
		return out, nil
	}
	uncapped, err := auction.Payment(*r.winner.Value, r.reference, escrow.MaxCredits)
	if err != nil {
		return nil, err
	}
	paid, err := auction.PaymentWithin(*r.winner.Value, r.reference, floor, limit)
	if err != nil {
		return nil, err
	}
	out["payment"] = paid
	if c.Cap != nil || c.Floor != nil {
		out["payment_uncapped"], out["net_of_true_cost"] = uncapped, paid-*r.winner.Price
	}
	return out, nil
}

// realized solves a score auction whose payment depends on the result's realised value. A realised value of null means
// that the build failed.
func realized(c *Case) (Result, error) {
	if c.Reported != nil {
		return reported(c)
	}
	if err := checkUniqueBids("seller_bids", c.Sellers, value, scored); err != nil {
		return nil, err
	}
	if !c.Realized.given {
		return nil, refuse("malformed", "\"realized\" is missing: want the result's value, or null for a failure")
	}
	if err := inRange(c.Realized.value, "realized"); err != nil {
		return nil, err
	}
	r, floor, limit, err := c.contest()
	if err != nil {
		return nil, err
	}
	out := r.result()
	if r.winner == nil {
		return out, nil
	}
	covered := c.Rule == "score-realized-cost-covered"
	var worth escrow.Credits // realised value; for a failure the price, if costs are covered
	switch {
	case c.Realized.value != nil:
		worth = *c.Realized.value
	case covered:
		worth = *r.winner.Price
	}
	paid, err := auction.PaymentWithin(worth, r.reference, floor, limit)
	if err != nil {
		return nil, err
	}
	out["payment"] = paid
	if covered && c.Realized.value == nil {
		out["winner_total_loss"] = *r.winner.Price - paid
	}
	return out, nil
}

// reported solves an auction in which each bidder reports a score that already accounts for its own risk.
func reported(c *Case) (Result, error) {
	worth, err := requiredAmount(c.WinnerValue, "winner_value")
	if err != nil {
		return nil, err
	}
	cost, err := requiredAmount(c.WinnerCost, "winner_cost")
	if err != nil {
		return nil, err
	}
	floor, limit, err := c.limits()
	if err != nil {
		return nil, err
	}
	bids := make([]Bid, 0, len(c.Reported))
	for _, id := range wire.SortedKeys(c.Reported, compareText) {
		if !c.Reported[id].Valid() {
			return nil, refuse("out-of-range", "the score of %q is %d micro-credits: want a value within ±2^62", id, int64(c.Reported[id]))
		}
		// A score below 0 means that the bid costs more than it is worth.
		worth, cost := max(0, c.Reported[id]), max(0, -c.Reported[id])
		bids = append(bids, Bid{ID: id, Value: &worth, Price: &cost})
	}
	if err := checkBids("reported_scores", bids, value, price); err != nil {
		return nil, err
	}
	r, err := rank(bids, offered)
	if err != nil {
		return nil, err
	}
	out := r.result()
	if r.winner == nil {
		return out, nil
	}
	success, err := auction.PaymentWithin(worth, r.reference, floor, limit)
	if err != nil {
		return nil, err
	}
	failure, err := auction.PaymentWithin(cost, r.reference, floor, limit)
	if err != nil {
		return nil, err
	}
	out["payment_on_success"], out["payment_on_failure"] = success, failure
	return out, nil
}
