package cases

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"slices"

	"gavel/raftfsm/auction"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// Bid is a seller's or buyer's bid in a case. Amounts are in micro-credits; nil means that the
// case does not give one.
type Bid struct {
	ID       string          `json:"id"`
	Value    *escrow.Credits `json:"value"`
	Price    *escrow.Credits `json:"price"`
	Capacity *uint64         `json:"capacity"` // absent is 1
	// Domain names the independent party, such as an operator, to which the bidder belongs. If it is empty, ID is used.
	Domain string `json:"domain"`

	// The following fields are for blind bids.
	Prepaid    *escrow.Credits `json:"prepaid"`
	PriceTotal *escrow.Credits `json:"price_total"`
	Quantity   *uint64         `json:"quantity"`
	Revealed   *bool           `json:"revealed"` // absent is true

	// The following fields are for bids in a candle auction.
	First     uint8           `json:"first"`
	Last      uint8           `json:"last"`
	PerPeriod *escrow.Credits `json:"per_period"`

	// Prices is for cases with different builds. It has the price of each build that the bidder can do.
	Prices map[string]escrow.Credits `json:"prices"`
}

// amount identifies one of a bid's amounts by its name in cases.
type amount struct {
	name   string
	of     func(*Bid) *escrow.Credits
	signed bool // may be below 0
}

var (
	value     = amount{name: "value", of: func(b *Bid) *escrow.Credits { return b.Value }}
	price     = amount{name: "price", of: func(b *Bid) *escrow.Credits { return b.Price }}
	prepaid   = amount{name: "prepaid", of: func(b *Bid) *escrow.Credits { return b.Prepaid }}
	perPeriod = amount{name: "per_period", of: func(b *Bid) *escrow.Credits { return b.PerPeriod }}
	total     = amount{name: "price_total", of: func(b *Bid) *escrow.Credits { return b.PriceTotal }}

	// scored is the price in a score auction. A seller that pays for being chosen asks less than 0.
	scored = amount{name: "price", of: price.of, signed: true}
)

// maxIDBytes limits a bidder's id, which is also used as its independence domain.
const maxIDBytes = auction.MaxDomainBytes

// maxBids limits the bids of a case, as the farm limits the asks of a clearing.
const maxBids = auction.MaxAsks

// checkBids checks a list of bids: it must exist, every bid must have an id and the required amounts,
// and all amounts must be in range.
func checkBids(list string, bids []Bid, amounts ...amount) error {
	if bids == nil {
		return refuse("malformed", "%s is missing: want a list, [] for none", list)
	}
	if len(bids) > maxBids {
		return refuse("out-of-range", "%s has %d entries, want at most %d", list, len(bids), maxBids)
	}
	for i := range bids {
		b := &bids[i]
		if err := checkName(list, i, b.ID); err != nil {
			return err
		}
		if len(b.Domain) > maxIDBytes {
			return refuse("out-of-range", "the field `domain` of %q is longer than %d bytes", b.ID, maxIDBytes)
		}
		for _, a := range amounts {
			if a.of(b) == nil {
				return refuse("malformed", "entry %q in %s has no %s: want micro-credits", b.ID, list, a.name)
			}
		}
		for _, a := range []amount{value, price, prepaid, perPeriod, total} {
			x := a.of(b)
			if x != nil && x.Valid() && slices.ContainsFunc(amounts, func(s amount) bool { return s.signed && s.name == a.name }) {
				continue
			}
			if err := inRange(x, "the %s of %q", a.name, b.ID); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkName returns a refusal if id, the name of the i-th entry of a list, is empty or too long.
func checkName(list string, i int, id string) error {
	switch {
	case id == "":
		return refuse("malformed", "entry %d of %s has no name: want a short text", i+1, list)
	case len(id) > maxIDBytes:
		return refuse("out-of-range", "entry %d of %s has a name of %d bytes, want at most %d", i+1, list, len(id), maxIDBytes)
	}
	return nil
}

// distinct refuses a list in which two entries have the same name.
func distinct[T any](list string, entries []T, name func(*T) string) error {
	seen := make(map[string]struct{}, len(entries))
	for i := range entries {
		id := name(&entries[i])
		if _, ok := seen[id]; ok {
			return refuse("duplicate", "%q is in %s twice", id, list)
		}
		seen[id] = struct{}{}
	}
	return nil
}

// checkUniqueBids is like checkBids, but also refuses a bidder that bids twice.
func checkUniqueBids(list string, bids []Bid, amounts ...amount) error {
	if err := checkBids(list, bids, amounts...); err != nil {
		return err
	}
	return distinct(list, bids, func(b *Bid) string { return b.ID })
}

// inRange refuses an amount, if there is one, below 0 or beyond 2^62.
func inRange(x *escrow.Credits, what string, args ...any) error {
	if x == nil || *x >= 0 && x.Valid() {
		return nil
	}
	return refuse("out-of-range", what+" is %d micro-credits: want 0 to 2^62", append(args, int64(*x))...)
}

// requiredAmount returns *x, or a refusal if the amount is missing or out of range.
func requiredAmount(x *escrow.Credits, name string) (escrow.Credits, error) {
	if x == nil {
		return 0, refuse("malformed", "%s is missing: want micro-credits", name)
	}
	return *x, inRange(x, "%s", name)
}

// optionalAmount returns *x after checking its range. If x is nil, it returns the default `otherwise`.
func optionalAmount(x *escrow.Credits, name string, otherwise escrow.Credits) (escrow.Credits, error) {
	if x == nil {
		return otherwise, nil
	}
	return *x, inRange(x, "%s", name)
}

// requiredCount returns *x, or a refusal if the count is missing or out of range.
func requiredCount(x *uint64, name string) (uint64, error) {
	switch {
	case x == nil:
		return 0, refuse("malformed", "%s is missing: want a whole number", name)
	case *x < 1 || *x > auction.MaxUnits:
		return 0, refuse("out-of-range", "%s is %d: want 1 to %d", name, *x, uint64(auction.MaxUnits))
	}
	return *x, nil
}

// outcome is the realised value in a case. It distinguishes an amount, null for a failure, and a missing field.
type outcome struct {
	given bool
	value *escrow.Credits
}

// UnmarshalJSON distinguishes null from a missing value.
func (o *outcome) UnmarshalJSON(raw []byte) error {
	o.given = true
	err := json.Unmarshal(raw, &o.value)
	if t, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		t.Field = "realized"
	}
	return err
}

// bidderKey returns a made-up key for bidder number n, which must be below 2^32. The farm's auction code identifies
// bidders by keys, but a case has only names. The keys sort like the numbers. They differ in their first bytes, because
// error messages show only these.
func bidderKey(n int) (key [32]byte) {
	binary.BigEndian.PutUint32(key[:], uint32(n))
	return key
}

// ranks returns the index of each name in the sorted list.
func ranks(names map[string]struct{}) map[string]int {
	out := make(map[string]int, len(names))
	for i, name := range wire.SortedKeys(names, compareText) {
		out[name] = i
	}
	return out
}
