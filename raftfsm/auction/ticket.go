package auction

import (
	"fmt"
	"slices"

	"gavel/raftfsm/draw"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// TicketRule says who pays for lottery tickets. Numbers are append-only.
type TicketRule uint8

// These are the rules for when a lottery ticket is paid.
const (
	TicketAllPay     TicketRule = 1 // every ticket is paid when it is bought
	TicketWinnerPays TicketRule = 2 // a ticket is paid when it is drawn
)

func (r TicketRule) String() string {
	switch r {
	case TicketAllPay:
		return "all-pay"
	case TicketWinnerPays:
		return "winner-pays"
	}
	return fmt.Sprintf("ticket-rule-%d", uint8(r))
}

// Valid reports whether r is a known ticket rule.
func (r TicketRule) Valid() bool { return r == TicketAllPay || r == TicketWinnerPays }

// ParseTicketRule parses "all-pay" or "winner-pays".
func ParseTicketRule(text string) (TicketRule, error) {
	for _, r := range []TicketRule{TicketAllPay, TicketWinnerPays} {
		if text == r.String() {
			return r, nil
		}
	}
	return 0, fmt.Errorf("ticket rule %q: %w: want all-pay or winner-pays", text, ErrRefused)
}

const (
	// MaxTickets is the maximum number of tickets in one lottery. It keeps the count from overflowing.
	MaxTickets = 1 << 40

	// MaxHolders is the maximum number of ticket owners in one draw, and MaxSlots the maximum number of slots. The limits
	// are needed because a draw scans all owners for each slot.
	MaxHolders = 1 << 16
	MaxSlots   = 1 << 12
)

// Holding is the number of tickets that one owner has.
type Holding struct {
	Owner   [32]byte
	Tickets uint64
	Most    uint64 // the most slots that the owner can win; 0 means one for each ticket
}

// TicketCost returns the cost of n tickets.
func TicketCost(price escrow.Credits, n uint64) (escrow.Credits, error) {
	if price < 0 || !price.Valid() || n == 0 || n > MaxTickets {
		return 0, fmt.Errorf("pricing %d tickets at %v each: %w: want 1 to %d tickets at a price of at least 0", n, price, ErrRefused, uint64(MaxTickets))
	}
	cost, err := price.MulDivFloor(int64(n), 1)
	if err != nil {
		return 0, fmt.Errorf("pricing %d tickets of %v: %w", n, price, err)
	}
	return cost, nil
}

// DrawTicket draws one ticket uniformly at random, and returns the index of its owner in holdings.
// Holdings must be sorted by owner and have at least one ticket each, so that the result depends only on
// how many tickets each owner has. Splitting tickets over several names does not change the odds.
func DrawTicket(seed [32]byte, holdings []Holding) (int, error) {
	places, err := DrawTickets(seed, holdings, 1)
	if err == nil && len(places) == 0 {
		err = fmt.Errorf("drawing ticket: %w: nobody holds a ticket", ErrRefused)
	}
	if err != nil {
		return 0, err
	}
	return places[0], nil
}

// DrawTickets draws the owners of the next n slots in order, from one stream. Each slot uses up a ticket,
// and an owner leaves the draw after winning Holding.Most slots. If the tickets run out, the remaining
// slots stay empty.
func DrawTickets(seed [32]byte, holdings []Holding, n int) ([]int, error) {
	total, err := countTickets(holdings)
	if err != nil {
		return nil, fmt.Errorf("drawing tickets: %w", err)
	}
	if n < 0 || n > MaxSlots {
		return nil, fmt.Errorf("drawing tickets: %w: %d slots, want 0 to %d", ErrRefused, n, MaxSlots)
	}
	stream, left := draw.NewStream(seed), slices.Clone(holdings)
	var places []int
	for len(places) < n && total > 0 {
		place := ownerOf(left, stream.Below(total))
		h := &left[place]
		h.Tickets--
		total--
		if h.Most--; h.Most == 0 { // if Most was 0 (no limit), it wraps around to a huge number
			total -= h.Tickets
			h.Tickets = 0
		}
		places = append(places, place)
	}
	return places, nil
}

func countTickets(holdings []Holding) (total uint64, err error) {
	if len(holdings) > MaxHolders {
		return 0, fmt.Errorf("%w: %d owners, want at most %d", ErrRefused, len(holdings), MaxHolders)
	}
	for i, h := range holdings {
		if i > 0 && wire.Compare32(holdings[i-1].Owner, h.Owner) >= 0 {
			return 0, fmt.Errorf("%w: owner %x follows %x, want each owner once and in ascending order", ErrRefused, h.Owner[:4], holdings[i-1].Owner[:4])
		}
		if h.Tickets == 0 || h.Tickets > MaxTickets-total {
			return 0, fmt.Errorf("%w: owner %x has %d tickets and the others have %d, want at least 1 per owner and at most %d in total", ErrRefused, h.Owner[:4], h.Tickets, total, uint64(MaxTickets))
		}
		total += h.Tickets
	}
	return total, nil
}

// ownerOf returns the index of the holding that contains the given ticket.
// Tickets are numbered from 0.
func ownerOf(holdings []Holding, before uint64) int {
	for i, h := range holdings {
		if before < h.Tickets {
			return i
		}
		before -= h.Tickets
	}
	panic("auction: broken invariant: a ticket beyond the last")
}
