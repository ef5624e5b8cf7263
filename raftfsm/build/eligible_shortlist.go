package build

import (
	"slices"

	"gavel/raftfsm/draw"
	"gavel/raftfsm/wire"
)

// This file keeps the cost of a build in a private pool from growing with the pool.

// leastListed is the minimum number of parties (domains) on a shortlist, the random part of a large pool that a build
// records. It leaves many spare workers after a builder, its validators and a panel, and adds about 5 kB to a
// transcript.
const leastListed = 64

// shortlist reduces the eligible workers f to those of some randomly chosen independent parties, so that a build in a
// large private pool records only a short list. It runs before the build's first builder is drawn, and only under
// RuleShortlist.
//
// It leaves f unchanged if the workers have different installed tools, because each group with the same tools must stay
// large enough. It also leaves f unchanged for a build with one validator. If all listed workers then left, no panel
// could be formed, and it would take two newly arrived workers to outvote the builder.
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
			return b.canBegin(e, w) && w.Serves(b.Requester) && !e.suspended(w.ID)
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

// listSize returns how many independent parties (operators or machines) a shortlist for this build has. In a large
// pool, a build records only a random part of the eligible workers, its shortlist, and not all of them.
func (b *Build) listSize() int { return max(leastListed, 4*int(b.Terms.Validators+1)) }

// mayBeShortlisted reports whether the build's eligible workers may be only a random part of the pool, so that the pool
// may have other suitable workers.
func (b *Build) mayBeShortlisted(e *Env) bool {
	return b.Rules.Has(RuleShortlist) && e.house() && b.Domains >= leastListed
}

// hasUnlistedBuilder reports whether a new draw from the whole pool, not only from the build's shortlist, would find a
// worker that has not tried the build yet.
func (b *Build) hasUnlistedBuilder(e *Env) bool {
	if !b.mayBeShortlisted(e) {
		return false
	}
	f, out := b.field(e, b.stakeAt(e))
	return out.Code == Done && slices.ContainsFunc(f.Eligible, func(c Candidate) bool { return !b.tried(c.Worker) })
}

// servable returns a refusal if the pool has too few eligible workers for a build with terms t. It gives the same
// answer as [Env.Field], but is faster in a large private pool. Unless kinds of hardware are assigned, such a pool only
// needs enough independent parties. So servable first looks at just 64 workers (leastListed), which usually suffice.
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
