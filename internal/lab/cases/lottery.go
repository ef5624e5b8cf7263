package cases

import (
	"encoding/hex"
	"slices"

	"gavel/raftfsm/auction"
	"gavel/raftfsm/draw"
	"gavel/raftfsm/wire"
)

// Tickets are the tickets of one owner in a lottery. The farm sorts owners by key before it draws.
// If no keys are given, the owners are taken in the order of the list.
type Tickets struct {
	Owner   string `json:"owner"`
	Key     string `json:"key,omitempty"` // 32 bytes in hex; for all owners or none
	Tickets uint64 `json:"tickets"`
	Most    uint64 `json:"most,omitempty"` // slots it can be drawn for; none given: as many as it has tickets
}

// maxPermutation limits the names of a drawn permutation.
const maxPermutation = auction.MaxDomains

// lottery draws the owners of the next slots.
func lottery(c *Case) (Result, error) {
	seed, err := c.seed()
	if err != nil {
		return nil, err
	}
	draws := 1
	if c.Draws != nil {
		draws = *c.Draws
	}
	if draws < 1 || draws > auction.MaxSlots {
		return nil, refuse("out-of-range", "%d draws: want 1 to %d", draws, auction.MaxSlots)
	}
	holdings, who, err := c.holdings()
	if err != nil {
		return nil, err
	}
	places, err := auction.DrawTickets(seed, holdings, draws)
	if err != nil {
		return nil, renamed(err, who)
	}
	owners := make([]string, len(places))
	for i, at := range places {
		owners[i] = who[holdings[at].Owner]
	}
	return Result{"owners": owners}, nil
}

// holdings returns the case's tickets, sorted as the farm sorts them.
func (c *Case) holdings() ([]auction.Holding, map[[32]byte]string, error) {
	if len(c.Tickets) < 1 || len(c.Tickets) > auction.MaxHolders {
		return nil, nil, refuse("out-of-range", "%d ticket owners: want 1 to %d", len(c.Tickets), auction.MaxHolders)
	}
	if err := distinct("tickets", c.Tickets, func(t *Tickets) string { return t.Owner }); err != nil {
		return nil, nil, err
	}
	who := make(map[[32]byte]string, len(c.Tickets))
	list := make([]auction.Holding, len(c.Tickets))
	for i, t := range c.Tickets {
		if err := checkName("tickets", i, t.Owner); err != nil {
			return nil, nil, err
		}
		if t.Tickets == 0 {
			return nil, nil, refuse("out-of-range", "%q holds 0 tickets: want 1 or more", t.Owner)
		}
		if (t.Key == "") != (c.Tickets[0].Key == "") {
			return nil, nil, refuse("malformed", "only some ticket owners have a key: give a key to every owner or to none")
		}
		key := bidderKey(i)
		if t.Key != "" {
			raw, err := hex.DecodeString(t.Key)
			if err != nil || len(raw) != len(key) {
				return nil, nil, refuse("malformed", "the key of %q is not 32 bytes in hex", t.Owner)
			}
			key = [32]byte(raw)
		}
		if _, ok := who[key]; ok {
			return nil, nil, refuse("duplicate", "the key of %q also belongs to another owner", t.Owner)
		}
		who[key], list[i] = t.Owner, auction.Holding{Owner: key, Tickets: t.Tickets, Most: t.Most}
	}
	slices.SortFunc(list, func(a, b auction.Holding) int { return wire.Compare32(a.Owner, b.Owner) })
	return list, who, nil
}

// seed returns the case's 32 bytes of randomness.
func (c *Case) seed() (seed [32]byte, err error) {
	raw, err := hex.DecodeString(c.SeedHex)
	if err != nil || len(raw) != len(seed) {
		return seed, refuse("malformed", "seed_hex is not 32 bytes in hex")
	}
	return [32]byte(raw), nil
}

// permutation draws an order of n names.
func permutation(c *Case) (Result, error) {
	seed, err := c.seed()
	if err != nil {
		return nil, err
	}
	if c.Many < 1 || c.Many > maxPermutation {
		return nil, refuse("out-of-range", "the permutation size n is %d: want 1 to %d", c.Many, maxPermutation)
	}
	return Result{"permutation": draw.NewStream(seed).Permutation(c.Many)}, nil
}
