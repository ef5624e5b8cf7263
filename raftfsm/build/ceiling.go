package build

import (
	"gavel/raftfsm/auction"
	"gavel/raftfsm/escrow"
)

// Since RulesGuarded an auction has a ceiling if so few workers are free that colluders could set
// its price alone. Otherwise a coalition could keep the others busy with builds of its own, and be
// paid a stranger's maximum price. docs/spec/PROTOCOL.md, 7.4.

// ceilingTimes is the ceiling as a multiple of the going price. It leaves room for dearer workers.
const ceilingTimes = 2

// watchCrowding gives the auction a ceiling if the pool is crowded now. An overdue build gets none,
// because it may really cost more than most.
func (b *Build) watchCrowding(e *Env) {
	if !b.Rules.Has(RuleCeiling) || b.Ceiling > 0 || b.OpenedAt >= b.overdueAt() || !b.crowded(e) {
		return
	}
	if ceiling := ceilingTimes * e.goingPrice(); ceiling < b.Terms.Reserve {
		b.Ceiling = ceiling
	}
}

// crowded says that some eligible domains cannot take the build now, and that fewer than two can
// beside those that may collude. A second price needs two honest bids.
func (b *Build) crowded(e *Env) bool {
	domains := int(b.Domains)
	wanted, last := min(domains, auction.Colluders(uint64(e.Params.GammaPPM), max(domains, int(b.Classes.Domains)))+2), ""
	for _, c := range b.Eligible { // sorted by domain
		if c.Domain == last {
			continue
		}
		if b.free(e, c.Worker, b.Stake) {
			if wanted, last = wanted-1, c.Domain; wanted == 0 {
				return false
			}
		}
	}
	return true
}

// capped is a price, or the auction's ceiling if that is lower.
func (b *Build) capped(price escrow.Credits) escrow.Credits {
	if b.Ceiling > 0 {
		return min(price, b.Ceiling)
	}
	return price
}
