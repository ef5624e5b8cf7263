package lab

import (
	"encoding/binary"
	"fmt"
	"math"

	"gavel/raftfsm/auction"
	"gavel/raftfsm/escrow"
)

// market describes an auction rule for simulation: how it clears, and how honest bidders bid under it.
type market struct {
	name     string
	reverse  bool
	units    bool // many units
	capacity bool // a bidder may have several units
	reserve  bool // forward: has a minimum price; in a lottery, the ticket's
	shaded   bool // honest bids are the symmetric equilibrium, not the truth
	contest  *play
	clear    func(s *session, offers []offer, seed [32]byte, t *trades) error
}

// offer is a bid under one identity, which may be a bidder's own, a sybil or a shill.
type offer struct {
	owner int     // the bidder behind it, or shill
	price float64 // in lotteries a number of tickets
	units int
}

const shill = -1

// trades contains the result of each offer, in the order of the offers, and the totals for each bidder.
type trades struct {
	deals
	bidders deals
}

type deals struct {
	got    []float64 // units, or a share of one
	chance []float64 // the same, before any draw
	paid   []float64 // to the offer's owner in reverse mechanisms, otherwise by it
}

func (d *deals) reset(n int) {
	for _, list := range []*[]float64{&d.got, &d.chance, &d.paid} {
		*list = append((*list)[:0], make([]float64, n)...)
	}
}

// credits converts a float amount in credits to the farm's micro-credits. amount converts back.
func credits(x float64) escrow.Credits { return escrow.Credits(math.Round(x * float64(escrow.One))) }

func amount(c escrow.Credits) float64 { return float64(c) / float64(escrow.One) }

var markets = []market{
	{name: "second-price", reserve: true, clear: sellOne(false)},
	{name: "first-price", reserve: true, shaded: true, clear: sellOne(true)},
	{name: "dutch", reserve: true, shaded: true, clear: runClock},
	{name: "gsp-slots", units: true, clear: sellSlots},
	{name: "candle", reserve: true, clear: burnCandle},
	{name: "proportional-all-pay", contest: &proportionalPlay, clear: sellShares(false)},
	{name: "proportional-winner-pays", contest: &winnerPaysPlay, clear: sellShares(true)},
	{name: "lottery-all-pay", reserve: true, contest: &ticketPlay, clear: drawTicket(false)},
	{name: "lottery-winner-pays", reserve: true, contest: &freeTicketPlay, clear: drawTicket(true)},
	{name: "vickrey", reverse: true, reserve: true, clear: buyOne},
	{name: "vcg", reverse: true, reserve: true, units: true, capacity: true, clear: buyUnits(auction.PricingVCG)},
	{name: "uniform", reverse: true, reserve: true, units: true, capacity: true, clear: buyUnits(auction.PricingUniform)},
	{name: "uniform-last", reverse: true, reserve: true, units: true, capacity: true, clear: buyUnits(auction.PricingUniformLast)},
	{name: "gsp", reverse: true, reserve: true, units: true, capacity: true, clear: buyUnits(auction.PricingGSP)},
	{name: "first", reverse: true, reserve: true, units: true, capacity: true, clear: buyUnits(auction.PricingFirst)},
}

func prices(offers []offer) []escrow.Credits {
	list := make([]escrow.Credits, len(offers))
	for i := range offers {
		list[i] = credits(offers[i].price)
	}
	return list
}

// sellOne returns a clearing function that sells one unit with auction.SellOne. The winner pays its own bid if own is
// true, and otherwise the second price.
func sellOne(own bool) func(*session, []offer, [32]byte, *trades) error {
	return func(s *session, offers []offer, _ [32]byte, t *trades) error {
		bids := prices(offers)
		winner, payment, err := auction.SellOne(bids, credits(s.Reserve))
		if err != nil || winner < 0 {
			return err
		}
		if own {
			payment = bids[winner]
		}
		t.got[winner], t.chance[winner], t.paid[winner] = 1, 1, amount(payment)
		return nil
	}
}

// sellSlots clears the offers with auction.SellSlots. It assumes that all slots are worth the same.
func sellSlots(s *session, offers []offer, _ [32]byte, t *trades) error {
	if len(offers) == 0 {
		return nil
	}
	order, payments, err := auction.SellSlots(prices(offers), s.Units)
	if err != nil {
		return err
	}
	for j, i := range order {
		t.got[i], t.chance[i], t.paid[i] = 1, 1, amount(payments[j])
	}
	return nil
}

// sellShares returns a clearing function that allocates in proportion to the bids. Either all bidders pay for shares of
// a divisible unit, or only the drawn winner pays. It uses expected values instead of a draw, which would only widen
// the confidence intervals. The farm has no such lane.
func sellShares(winnerPays bool) func(*session, []offer, [32]byte, *trades) error {
	return func(_ *session, offers []offer, _ [32]byte, t *trades) error {
		sum := 0.0
		for i := range offers {
			sum += offers[i].price
		}
		if sum == 0 {
			return nil
		}
		for i := range offers {
			x := offers[i].price / sum
			t.got[i], t.chance[i], t.paid[i] = x, x, offers[i].price
			if winnerPays {
				t.paid[i] *= x
			}
		}
		return nil
	}
}

// drawTicket returns a clearing function for a lottery, which uses auction.DrawTicket. If the session has draws turned
// off, every bidder gets and pays its expected value.
func drawTicket(winnerPays bool) func(*session, []offer, [32]byte, *trades) error {
	return func(s *session, offers []offer, seed [32]byte, t *trades) error {
		var holdings []auction.Holding
		var places []int
		total := 0.0
		for i := range offers {
			if n := offers[i].price; n > 0 {
				holdings = append(holdings, auction.Holding{Owner: nameOf(i), Tickets: uint64(n)})
				places = append(places, i)
				total += n
			}
		}
		if len(holdings) == 0 {
			return nil
		}
		for _, i := range places {
			t.chance[i] = offers[i].price / total
			if !winnerPays {
				t.paid[i] = offers[i].price * s.ticket
			}
			if s.undrawn {
				t.got[i] = t.chance[i]
				if winnerPays {
					t.paid[i] = t.chance[i] * s.ticket
				}
			}
		}
		if s.undrawn {
			return nil
		}
		drawn, err := auction.DrawTicket(seed, holdings)
		if err != nil {
			return err
		}
		winner := places[drawn]
		t.got[winner] = 1
		if winnerPays {
			t.paid[winner] = s.ticket
		}
		return nil
	}
}

// nameOf returns the bidder key for the offer at index place. The keys sort in the order of the offers.
func nameOf(place int) (key [32]byte) {
	binary.BigEndian.PutUint64(key[:], uint64(place)+1)
	return key
}

// buyOne clears the offers with auction.Clear, as the farm's auction for a single build does. The buyer's value does
// not depend on speed. Every identity counts as an independent operator, as if the farm had admitted all of a bidder's
// fake identities.
func buyOne(s *session, offers []offer, seed [32]byte, t *trades) error {
	bids := make([]auction.Bid, len(offers))
	for i := range offers {
		bids[i] = auction.Bid{Worker: nameOf(i), Operator: nameOf(i), Domain: s.domains[i], Price: credits(offers[i].price)}
	}
	reserve := credits(s.Reserve)
	outcome, err := auction.Clear(bids, auction.Constant(reserve), seed[:])
	if err != nil {
		return err
	}
	winner, ok := outcome.Winner()
	if !ok {
		return nil
	}
	payment, err := auction.Payment(reserve, outcome.Reference, reserve)
	if err != nil {
		return err
	}
	i := int(binary.BigEndian.Uint64(winner.Worker[:])) - 1
	t.got[i], t.chance[i], t.paid[i] = 1, 1, amount(payment)
	return nil
}

// buyUnits returns a clearing function for the farm's batch lane, which uses auction.ClearBatch.
func buyUnits(pricing auction.Pricing) func(*session, []offer, [32]byte, *trades) error {
	return func(s *session, offers []offer, _ [32]byte, t *trades) error {
		asks := make([]auction.Ask, len(offers))
		for i := range offers {
			asks[i] = auction.Ask{Price: credits(offers[i].price), Capacity: uint64(offers[i].units)}
		}
		out, err := auction.ClearBatch(asks, uint64(s.Units), credits(s.Reserve), pricing)
		if err != nil {
			return fmt.Errorf("%w (%v)", err, pricing)
		}
		for i, n := range out.Allocation {
			t.got[i], t.chance[i], t.paid[i] = float64(n), float64(n), amount(out.Payments[i])
		}
		return nil
	}
}
