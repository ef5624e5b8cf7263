package auction

import (
	"cmp"
	"fmt"
	"slices"

	"gavel/raftfsm/escrow"
)

// checkPrices returns an error if there are too many bids or an amount is out of range.
func checkPrices(prices []escrow.Credits) error {
	if len(prices) > MaxAsks {
		return fmt.Errorf("%w: %d bids, want at most %d", ErrRefused, len(prices), MaxAsks)
	}
	for i, p := range prices {
		if p < 0 || !p.Valid() {
			return fmt.Errorf("%w: bid %d has a price of %v, want 0 to %v", ErrRefused, i, p, escrow.MaxCredits)
		}
	}
	return nil
}

// byPrice returns the indexes of prices, highest price first. Equal prices keep
// their order.
func byPrice(prices []escrow.Credits) []int {
	order := make([]int, len(prices))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(x, y int) int { return cmp.Or(cmp.Compare(prices[y], prices[x]), cmp.Compare(x, y)) })
	return order
}

// SellOne is Vickrey's auction among buyers (J. Finance 1961). The highest bid wins if it reaches the
// reserve, and pays the second highest bid or the reserve, whichever is more. SellOne returns the winner's
// index, or −1 for none. Among equal bids the earliest wins.
func SellOne(prices []escrow.Credits, reserve escrow.Credits) (winner int, payment escrow.Credits, err error) {
	if err := checkPrices(prices); err != nil {
		return -1, 0, fmt.Errorf("selling one unit: %w", err)
	}
	if reserve < 0 || !reserve.Valid() {
		return -1, 0, fmt.Errorf("selling one unit: %w: the reserve price is %v, want 0 to %v", ErrRefused, reserve, escrow.MaxCredits)
	}
	order := byPrice(prices)
	if len(order) == 0 || prices[order[0]] < reserve {
		return -1, 0, nil
	}
	payment = reserve
	if len(order) > 1 {
		payment = max(reserve, prices[order[1]])
	}
	return order[0], payment, nil
}

// SellSlots runs the generalised second-price auction for ordered slots (Edelman, Ostrovsky, Schwarz, AER
// 2007). The highest bid gets the first slot and pays the next bid, and so on. The last winner pays the
// first loser's bid, or 0. SellSlots returns the winners' indexes in slot order, and their payments.
func SellSlots(prices []escrow.Credits, slots int) (order []int, payments []escrow.Credits, err error) {
	if err := checkPrices(prices); err != nil {
		return nil, nil, fmt.Errorf("selling slots: %w", err)
	}
	if slots < 1 {
		return nil, nil, fmt.Errorf("selling slots: %w: %d slots, want at least 1", ErrRefused, slots)
	}
	all := byPrice(prices)
	order = all[:min(slots, len(all))]
	for i := range order {
		var pays escrow.Credits
		if i+1 < len(all) {
			pays = prices[all[i+1]]
		}
		payments = append(payments, pays)
	}
	return order, payments, nil
}
