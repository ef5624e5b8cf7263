package build

import (
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// The admin can change a pool's prices, and a build keeps those of its submission (RulePoolsChange).
// docs/spec/PROTOCOL.md, section 10, has the reasons.

// TypeSetPool is signed by the admin, and changes a pool. Only under RulePoolsChange.
const TypeSetPool Type = 104

// Prices are the constants of a pool that can change: the validators' rate of a rate pool, or the fees of another.
type Prices struct {
	Set                                    bool // false stands for those with which the pool was made
	AuctioneerFee, ValidatorFee, UploadFee escrow.Credits
	ValidatorRate                          escrow.Credits
}

// Code is the canonical encoding.
func (x *Prices) Code(c *wire.Coder) {
	c.Bool(&x.Set)
	if x.Set {
		for _, v := range []*escrow.Credits{&x.AuctioneerFee, &x.ValidatorFee, &x.UploadFee, &x.ValidatorRate} {
			v.Code(c)
		}
	}
}

// Prices returns the prices that hold in a pool.
func (p *Params) Prices(pool *Pool) Prices {
	if pool.Lane == LaneRate {
		return Prices{Set: true, ValidatorRate: pool.Rate.ValidatorRate}
	}
	p = p.In(pool)
	return Prices{Set: true, AuctioneerFee: p.AuctioneerFee, ValidatorFee: p.ValidatorFee, UploadFee: p.UploadFee}
}

// In returns a pool with these prices. It does not change the pool.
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
	return &own
}

// Above says that one of the prices is higher than the other's.
func (x Prices) Above(o Prices) bool {
	return x.AuctioneerFee > o.AuctioneerFee || x.ValidatorFee > o.ValidatorFee || x.UploadFee > o.UploadFee || x.ValidatorRate > o.ValidatorRate
}

// SetPool is the payload of TypeSetPool. What it does not name stays.
type SetPool struct {
	Name                 string
	Prices               Prices
	Close, Open, Default bool
	Profile              Profile // only under RuleOneProfile

	beforeProfiles bool // as in Register
}

// DecodeSetPool decodes the command as a farm with these rules does.
func DecodeSetPool(raw []byte, r Rules) (*SetPool, error) {
	m := &SetPool{beforeProfiles: !r.Has(RuleOneProfile)}
	return m, wire.Decode(raw, m)
}

// Code is the canonical encoding.
func (m *SetPool) Code(c *wire.Coder) {
	c.String(&m.Name, MaxNameBytes)
	m.Prices.Code(c)
	c.Bool(&m.Close)
	c.Bool(&m.Open)
	c.Bool(&m.Default)
	if !m.beforeProfiles && c.More(m.Profile != Profile{}) {
		m.Profile.Code(c)
	}
}
