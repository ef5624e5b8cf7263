package build

import (
	"slices"

	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// Public returns a copy of the market with only the data that everybody may see. For an epoch whose prices are not
// fixed yet, it shows which workers have asks, but neither their prices nor their capacities.
func (m *Market) Public() *Market {
	p := *m
	p.Epoch.Asks = slices.Clone(m.Epoch.Asks)
	for i := range p.Epoch.Asks {
		a := &p.Epoch.Asks[i]
		p.Epoch.Asks[i] = Ask{Worker: a.Worker, Commitment: a.Commitment, Bond: a.Bond, Opened: a.Opened}
	}
	p.Epoch.Lots, p.Epoch.Units = nil, nil
	return &p
}

// Accounts returns the ids of all accounts that appear in the market, sorted.
func (m *Market) Accounts() []ID {
	set := map[ID]bool{}
	lists := [][]Ask{m.Epoch.Next, m.Epoch.Asks}
	if m.Epoch.Last != nil {
		lists = append(lists, m.Epoch.Last.Asks)
	}
	for _, asks := range lists {
		for i := range asks {
			set[asks[i].Worker] = true
		}
	}
	for i := range m.Candle.Bids {
		set[m.Candle.Bids[i].Bid.Bidder] = true
	}
	if l := m.Candle.Last; l != nil {
		if l.Worker != (ID{}) {
			set[l.Worker] = true
		}
		for i := range l.Bids {
			set[l.Bids[i].Bid.Bidder] = true
		}
	}
	for i := range m.Leases {
		set[m.Leases[i].Holder], set[m.Leases[i].Worker] = true, true
	}
	l := &m.Lottery
	for i := range l.Holders {
		set[l.Holders[i].Owner] = true
	}
	for _, s := range slices.Concat(l.Upcoming, l.Taken) {
		set[s.Owner] = true
	}
	for i := range l.Drawn {
		for _, h := range l.Drawn[i].Holdings {
			set[h.Owner] = true
		}
	}
	return wire.SortedKeys(set, wire.Compare32)
}

// LotCase holds the data needed to recompute the prices of one Lot after its auction round has ended. A Lot is a set of
// workers' price offers (asks) whose builds are priced together.
//
// Asks lists the cheapest ask first. The Capacity of each ask excludes what it has sold in other Lots.
type LotCase struct {
	Asks  []Ask // Capacity and Given are of this lot alone
	Paid  []escrow.Credits
	Units uint64
}

// Lot returns the data needed to recompute the prices of l.Lots[i], a set of price offers whose builds were priced
// together. ok is false if i is out of range.
func (l *Clearing) Lot(i int) (c LotCase, ok bool) {
	if i < 0 || i >= len(l.Lots) {
		return c, false
	}
	lot := &l.Lots[i]
	given := make([]uint64, len(l.Asks))
	for _, u := range l.Units {
		if u.Lot == uint32(i) {
			given[u.Ask]++
		}
	}
	order := make([]int, len(lot.Asks)) // positions in lot.Asks
	for j := range order {
		order[j] = j
	}
	slices.SortFunc(order, func(x, y int) int {
		if l.Asks[lot.Asks[x]].cheaper(&l.Asks[lot.Asks[y]]) {
			return -1
		}
		return 1
	})
	c.Units = lot.Units
	for _, j := range order {
		at := lot.Asks[j]
		a := l.Asks[at]
		a.Capacity, a.Given = a.capacityLeft(given[at]), given[at]
		if a.Capacity == 0 {
			continue
		}
		c.Asks = append(c.Asks, a)
		c.Paid = append(c.Paid, lot.Paid[j])
	}
	return c, true
}
