package build

import (
	"cmp"

	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// The admin can change a pool's prices, and a build keeps those of its submission (RulePoolsChange).
// docs/spec/PROTOCOL.md, section 10, has the reasons.

// TypeSetPool is the admin's command that changes a pool. It exists only under RulePoolsChange.
const TypeSetPool Type = 104

// Prices are the settings of a pool that the admin can change: the validators' rate in a rate pool, and the fees in any
// other pool. Under RuleSizedCeiling a spot pool's ValidatorRate is the price of a core-second that an auction's
// ceiling allows, and 0 stands for the default. No validator is paid that rate.
type Prices struct {
	Set                                    bool // false stands for those with which the pool was made
	AuctioneerFee, ValidatorFee, UploadFee escrow.Credits
	ValidatorRate                          escrow.Credits
	// SpotRate is what a spot pool pays a validator for a core-second. 0 stands for DefaultSpotRate. It is set only under
	// RuleSpotRate.
	SpotRate escrow.Credits
}

// These are the values of the first byte of encoded Prices. 0 means that they are not set.
const (
	pricesSet          = 1
	pricesWithSpotRate = 2
)

// Code encodes or decodes the value in its canonical form.
func (x *Prices) Code(c *wire.Coder) { x.code(c, pricesWithSpotRate) }

func (x *Prices) code(c *wire.Coder, newestForm uint8) {
	var form uint8
	if x.Set && x.SpotRate != 0 {
		form = pricesWithSpotRate
	} else if x.Set {
		form = pricesSet
	}
	c.U8(&form)
	if form > newestForm {
		c.Refuse("bool is %d", form) // the words of the releases, which an old log may have as an outcome
		return
	}
	if c.Decoding() {
		*x = Prices{Set: form != 0}
	}
	if x.Set {
		for _, v := range []*escrow.Credits{&x.AuctioneerFee, &x.ValidatorFee, &x.UploadFee, &x.ValidatorRate} {
			v.Code(c)
		}
	}
	if form == pricesWithSpotRate {
		x.SpotRate.Code(c)
		if c.Err() == nil && (x.SpotRate < 1 || x.SpotRate > maxRate) {
			c.Refuse("the validators' rate is %s credits, want more than 0 and at most %s", x.SpotRate, escrow.Credits(maxRate))
		}
	}
}

// Prices returns the prices that apply in a pool.
func (p *Params) Prices(pool *Pool) Prices {
	if pool.Lane == LaneRate {
		return Prices{Set: true, ValidatorRate: pool.Rate.ValidatorRate}
	}
	p = p.In(pool)
	return Prices{Set: true, AuctioneerFee: p.AuctioneerFee, ValidatorFee: p.ValidatorFee, UploadFee: p.UploadFee}
}

// In returns a copy of pool with the prices x, or pool itself if x is not set. It does not modify pool.
func (x Prices) In(pool *Pool) *Pool {
	if !x.Set {
		return pool
	}
	own := *pool
	s := &own.Settings
	if pool.Lane == LaneRate {
		own.Rate.ValidatorRate = x.ValidatorRate
	} else {
		s.OwnFees, s.AuctioneerFee, s.ValidatorFee, s.UploadFee = true, x.AuctioneerFee, x.ValidatorFee, x.UploadFee
	}
	if pool.timedAuctions() {
		own.Rate.ValidatorRate = cmp.Or(x.SpotRate, DefaultSpotRate)
	}
	return &own
}

// Above reports whether any price in x is higher than the corresponding price in o.
func (x Prices) Above(o Prices) bool {
	return x.AuctioneerFee > o.AuctioneerFee || x.ValidatorFee > o.ValidatorFee || x.UploadFee > o.UploadFee || x.ValidatorRate > o.ValidatorRate ||
		cmp.Or(x.SpotRate, DefaultSpotRate) > cmp.Or(o.SpotRate, DefaultSpotRate)
}

// SetPool is the payload of TypeSetPool, which changes a pool. A field with its zero value leaves that setting
// unchanged.
type SetPool struct {
	Name                 string
	Prices               Prices
	Close, Open, Default bool
	Profile              Profile // only under RuleOneProfile

	beforeProfiles, beforeRates bool // as in Register
}

// DecodeSetPool decodes a SetPool command in the format of the given rules.
func DecodeSetPool(raw []byte, r Rules) (*SetPool, error) {
	m := &SetPool{beforeProfiles: !r.Has(RuleOneProfile), beforeRates: !r.Has(RuleSpotRate)}
	return m, wire.Decode(raw, m)
}

// Code encodes or decodes the value in its canonical form.
func (m *SetPool) Code(c *wire.Coder) {
	c.String(&m.Name, MaxNameBytes)
	if m.beforeRates {
		m.Prices.code(c, pricesSet)
	} else {
		m.Prices.Code(c)
	}
	c.Bool(&m.Close)
	c.Bool(&m.Open)
	c.Bool(&m.Default)
	if !m.beforeProfiles && c.More(m.Profile != Profile{}) {
		m.Profile.Code(c)
	}
}
