package build

import (
	"slices"

	"gavel/internal/assurance"
	"gavel/raftfsm/wire"
)

// CacheKey is the key under which a verified result answers later submissions: those of
// the same requester, pool and action.
func CacheKey(requester ID, t *Terms) ID {
	return wire.NewHasher("cache").Fixed(requester).Text(t.Pool).Fixed(t.ActionDigest).U64(t.ActionBytes).Sum()
}

// Verified says whether the build's result may answer later submissions. It must have
// been delivered, and validators or a panel must have confirmed it.
func (b *Build) Verified() bool {
	return b.State == Settled && b.Verdict.Assured() == assurance.Reproduced && b.Delivers
}

// Answers says whether b's result is verified at least as well as terms ask for: as
// many validators, as much at risk, enough domains to draw them from, and the same
// dimensions varied.
func (b *Build) Answers(t *Terms, house bool) bool {
	domains := 1 + t.Validators
	if !house {
		domains += 3
	}
	if !house && b.DeliveredAnnex() != nil && b.Terms.LogKey != t.LogKey {
		return false // its streams are encrypted to another key
	}
	a := b.Assurance()
	a.Contradictions = 0 // rules 1 to 8 ignore them here; under RuleCacheKnowsTools State.Meets counts them
	enough := a.Meets(assurance.Order{Validators: int(t.Validators), Cold: len(t.Warm) == 0}) == nil
	return t.Cached && slices.Equal(b.Terms.Expect, t.Expect) && b.Verified() && enough && b.Terms.ValueAtRisk >= t.ValueAtRisk && b.Domains >= domains && t.Vary&^b.Varied() == 0 &&
		(t.Kind == "" || t.Kind == b.Terms.Kind)
}
