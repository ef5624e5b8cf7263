package build

import (
	"slices"

	"gavel/raftfsm/draw"
	"gavel/raftfsm/wire"
)

// This file keeps the cost of a build in a private pool from growing with the pool.

// leastListed is how many domains a shortlist has at least. It leaves many spare names after a builder, its
// validators and a panel, and adds some 5 kB to a transcript.
const leastListed = 64

// shortlist narrows the field of a build's first builder to some domains that the seed picks, under RuleShortlist.
// A field with several classes stays whole, because each class must stay large enough. So does that of a build with one
// validator: if the listed workers leave, no panel sits, and only two newcomers can outvote the builder.
func (b *Build) shortlist(e *Env, f *Field, seed [32]byte) {
	size := b.listSize()
	if !b.Rules.Has(RuleShortlist) || !e.house() || b.Terms.Validators < 2 || len(b.Attempts) > 0 || f.Domains <= size || len(f.Classes.Of) > 1 || len(f.Kinds.Of) > 0 {
		return
	}
	starts := make([]int, 0, f.Domains+1) // of each domain in f.Eligible
	for i, c := range f.Eligible {
		if i == 0 || c.Domain != f.Eligible[i-1].Domain {
			starts = append(starts, i)
		}
	}
	starts = append(starts, len(f.Eligible))
	canBuild := func(domain int) bool {
		return slices.ContainsFunc(f.Eligible[starts[domain]:starts[domain+1]], func(c Candidate) bool {
			w := e.Peek(c.Worker)
			return w.Idle() && w.Serves(b.Requester) && !e.suspended(w.ID)
		})
	}
	order := draw.NewStream(wire.NewHasher("shortlist").Fixed(seed).Sum()).Permutation(f.Domains)
	if first := slices.IndexFunc(order, canBuild); first >= size { // else a busy pool would draw again and again
		order[size-1] = order[first]
	}
	var listed []Candidate
	for _, domain := range slices.Sorted(slices.Values(order[:size])) {
		listed = append(listed, f.Eligible[starts[domain]:starts[domain+1]]...)
	}
	if b.Rules.Has(RuleOddsKept) {
		f.Odds.Unlisted = uint32(e.trustedDomains(f.Eligible) - e.trustedDomains(listed))
	}
	f.Eligible, f.Domains = listed, size
}

// listSize is the number of domains on the build's shortlist, if it has one.
func (b *Build) listSize() int { return max(leastListed, 4*int(b.Terms.Validators+1)) }

// mayBeShortlisted says that the pool may have suitable workers which the build's eligible set lacks.
func (b *Build) mayBeShortlisted(e *Env) bool {
	return b.Rules.Has(RuleShortlist) && e.house() && b.Domains >= leastListed
}

// hasUnlistedBuilder says that another draw would find a worker that has not had the build.
func (b *Build) hasUnlistedBuilder(e *Env) bool {
	if !b.mayBeShortlisted(e) {
		return false
	}
	f, out := b.field(e, b.stakeAt(e))
	return out.Code == Done && slices.ContainsFunc(f.Eligible, func(c Candidate) bool { return !b.tried(c.Worker) })
}

// servable returns the outcome of Field. A private pool without kinds asks only for a number of domains, so its
// first workers usually prove that it has enough.
func (e *Env) servable(t *Terms, requester ID, operator string) Outcome {
	if e.Rules.Has(RuleShortlist) && e.house() && e.ByDomain != nil && e.Kind == nil {
		if all := e.ByDomain(); len(all) > leastListed {
			few := *e
			few.ByDomain = func() []*Worker { return all[:leastListed] }
			if _, out := few.Field(t, requester, operator, e.wholeStake); out.Code == Done {
				return out
			}
		}
	}
	_, out := e.Field(t, requester, operator, e.wholeStake)
	return out
}
