package build

import (
	"cmp"
	"fmt"
	"slices"

	"gavel/raftfsm/draw"
	"gavel/raftfsm/escrow"
)

// The eligible workers of a build, its field, are those that may bid for it or be drawn to validate it. The field is fixed
// before the bidding opens. Only a private pool adds validators later, if the drawn names run out.
// The files eligible_*.go each add one condition.

// Field is the set of workers that could serve a build, and the stake that each needs.
type Field struct {
	Eligible []Candidate // sorted by domain, then worker
	Domains  int
	Stake    escrow.Credits
	// Present, Kinds, Classes and Odds have the same meaning as the fields of Build with these names.
	Present uint32
	Kinds   Kinds
	Classes Classes
	Odds    Odds
}

// takesWork reports whether a worker can get work: it is present, is not draining, offers a platform and accepts the
// validator's fee. Its machine kind must also have enough independent parties.
func (e *Env) takesWork(w *Worker) bool {
	return !w.Absent && !w.Draining && len(w.Platforms) > 0 && !e.declinesFee(w) && !e.kindTooSmall(w)
}

// kindField holds the eligible workers (the Field) that similar builds share. ok is false if the pool cannot serve such
// builds.
type kindField struct {
	Field
	ok bool
}

// kindField returns the eligible workers for b. The result is cached for all similar builds (see the type kind). It
// counts each worker's whole stake, which does not change when builds begin and lock a part of it.
func (e *Env) kindField(b *Build) kindField {
	k := kindOf(b)
	if e.Pool.timedAuctions() {
		k.timed = b.Rules.Has(RuleSpotPaysByTime)
		k.size = b.Terms.Size
	}
	f, known := e.fields[k]
	if !known {
		field, out := b.field(e.forBuild(b), e.wholeStake)
		f = kindField{field, out.Code == Done}
		if e.fields == nil {
			e.fields = map[kind]kindField{}
		}
		e.fields[k] = f
	}
	return f
}

// recordField copies the eligible workers from f to the build, together with the required stake, machine kinds, tool classes
// and odds.
func (b *Build) recordField(f *Field) {
	b.Eligible, b.Domains, b.Stake, b.Present, b.Kinds, b.Classes = f.Eligible, uint32(f.Domains), f.Stake, f.Present, f.Kinds, f.Classes
	b.Odds = f.Odds
}

// Field computes which workers are eligible for a build with terms t. An eligible worker is present, offers the
// platform, supports the sandbox profile, accepts the validator's fee and has the required stake. The requester's own
// operator is left out, and under older rules so are workers that are leased to other accounts.
//
// The required stake depends on the number of parties (domains), which in turn depends on who has that stake. So Field
// repeatedly removes the workers that lack the stake and computes it again, until all remaining workers have it.
func (e *Env) Field(t *Terms, requester ID, operator string, stake stakeOf) (Field, Outcome) {
	return e.forTerms(t).fieldUnder(e.Rules, e.Profile, t, requester, operator, stake, fullMargin)
}

// fieldUnder computes the eligible workers like Field, but under the given rules, sandbox profile and stake margin.
// Since RulesSecured, leased workers are eligible for every requester, because they validate for everybody. Since then
// a worker may also limit the stake that it puts at risk.
func (e *Env) fieldUnder(rules Rules, profile Profile, t *Terms, requester ID, operator string, stake stakeOf, m margin) (Field, Outcome) {
	free := stake
	if rules.Has(RuleStakeLimit) && e.Accepts != nil {
		stake = func(w *Worker) escrow.Credits { return min(free(w), e.Accepts(w.ID)) }
	}
	var offered bool
	workers := e.Workers
	if e.ByDomain != nil {
		workers = e.ByDomain
	}
	all := workers()
	architecture, assigned := SplitKind(t.Kind) // an architecture is a worker's own claim, so it does not change the odds
	if assigned != "" {
		if all = slices.DeleteFunc(slices.Clone(all), func(w *Worker) bool { return !e.ofKind(w, assigned) }); len(all) == 0 {
			return Field{}, Refuse(CodePlatform, "no worker of pool %q is of the kind %q: the admin assigns kinds with gavel worker kind WORKER... %[2]s", e.Pool.Name, assigned)
		}
	}
	members := make([]*Worker, 0, len(all)) // those that may serve the build
	var otherSandbox []*Worker
	for _, w := range all {
		if !e.runs(w, t.Platform) || !w.hasArchitecture(t.Kind) {
			continue
		}
		offered = true
		mine := operator != "" && w.Operator == operator
		if w.Absent || w.Draining || mine || e.declinesFee(w) || !rules.Has(RuleLeasedValidateForAll) && !w.Serves(requester) {
			continue
		}
		if !e.supportsProfile(w, profile, t.Platform) {
			otherSandbox = append(otherSandbox, w)
			continue
		}
		members = append(members, w)
	}
	if architecture != "" && !slices.ContainsFunc(all, func(w *Worker) bool { return w.hasArchitecture(t.Kind) }) {
		return Field{}, Refuse(CodePlatform, "the build is for %s, but no worker of pool %q has that architecture: name a pool of such workers, in Bazel with the property Pool (gavel pool list shows the pools)", architecture, e.Pool.Name)
	}
	if !offered && assigned != "" {
		return Field{}, Refuse(CodePlatform, "no worker of the kind %q in pool %q offers %s", assigned, e.Pool.Name, t.Platform)
	}
	if !offered {
		return Field{}, Refuse(CodePlatform, "no worker of pool %q offers %s; the workers offer: %s%s", e.Pool.Name, t.Platform, e.offers(), e.platformHint(t.Platform))
	}
	stake, small := e.withRoom(rules, t, members, stake)
	f, out := e.stakedField(rules, t, members, stake, m)
	if out.Code == Done {
		if rules.Has(RuleOddsKept) {
			f.Odds = e.oddsOf(t, e.presentParties(all, operator))
		}
		switch large, ok := e.withinSize(rules, t, needOf(rules, t), f, stake, m); {
		case ok:
			f = large
		case e.house(): // a private pool runs the build all the same
			f = e.withinClasses(rules, t, f, stake, m)
		default:
			return f, e.sizeRefusal(rules, t, f, stake, m)
		}
		if f.Classes.across() && t.ValueAtRisk > 0 {
			return f, Refuse(CodeTooFew, "too few workers of pool %q have the same tools, so a forger could blame its tools and would lose no stake: a build with a value at risk needs an image (--image) or more --validators", e.Pool.Name)
		}
		return f, out
	}
	if out.Code == CodeTooFew {
		if refusal, tooLarge := e.tooLargeAtAnyStake(rules, t, members, m); tooLarge {
			return f, refusal
		}
		if lacking := e.sellersLacking(rules, members, stake); lacking != "" {
			out.Detail = lacking
		}
		out.Detail += e.profileHint(profile, t.Platform, otherSandbox) + e.sickHint(all, t.Platform)
	}
	if out.Code == CodeTooFew && small > 0 {
		out.Detail += fmt.Sprintf(". Workers without room for the %d MiB of inputs and image count as having no stake: there are %d. Upload less, or give them a larger --store-size", t.InputBytes>>20, small)
	}
	if out.Code == CodeTooFew && assigned != "" {
		out.Detail += ". Only workers of the kind " + assigned + " count (gavel worker kind)"
	}
	if out.Code == CodeTooFew && slices.ContainsFunc(all, func(w *Worker) bool {
		return w.Offers(t.Platform) && !(e.runs(w, t.Platform) && w.hasArchitecture(t.Kind))
	}) {
		out.Detail += ". Only workers of the architecture " + cmp.Or(architecture, e.poolArchitecture()) + " count"
	}
	if out.Code == CodeTooFew && e.Pool.Lane == LaneRate && slices.ContainsFunc(all, e.declinesFee) {
		out.Detail += fmt.Sprintf(". Workers that ask more than the validators' rate of %s do not count (gavel pool show %s)", e.Pool.Rate.ValidatorRate, e.Pool.Name)
	}
	if out.Code == CodeTooFew && slices.ContainsFunc(all, e.declinesSpotRate) {
		out.Detail += fmt.Sprintf(". Workers that ask more than the validators' rate of %s credits a core-second do not count: the admin raises it with gavel pool set %s --validator-rate",
			e.Prices.SpotRateIn(e.Pool, e.Rules), e.Pool.Name)
	}
	return f, out
}

// stakedField computes the stake that a build requires, and returns the workers among members that have this stake.
func (e *Env) stakedField(rules Rules, t *Terms, members []*Worker, stake stakeOf, m margin) (Field, Outcome) {
	f := e.fieldOf(members)
	able := f.Domains
	var leftOut []string
	withKinds := rules.Has(RuleKinds) && e.Kind != nil && t.Reserve+t.ValueAtRisk+t.leastStake(e.Params, rules) > 0
	if withKinds {
		members, leftOut = e.withoutSmallKinds(members)
		f = e.fieldOf(members)
		if _, out := e.requiredStake(rules, t, f.Domains, m); f.Domains < able && (out.Code == CodeTooFew || e.tooFewHaveStake(t, f.Domains, able)) {
			return f, e.smallKindsRefusal(leftOut, f.Domains, able)
		}
	}
	var needed escrow.Credits
	for ; ; f = e.fieldOf(members) {
		s, out := e.requiredStake(rules, t, f.Domains, m)
		if out.Code == CodeTooFew && f.Domains < able || rules.Has(RuleStakeWidelyHeld) && e.tooFewHaveStake(t, f.Domains, able) {
			return f, Refuse(CodeTooFew, "too few independent validators: of %d %ss that could serve this build, %d have the stake of %s credits that the build's price and value at risk require; %s", able, e.Pool.Domain, f.Domains, needed, e.stakeAdvice(rules, t))
		}
		if out.Code != Done {
			return f, out
		}
		if withKinds && s > 0 {
			f.Kinds = e.kindsOf(f.Eligible)
			f.Kinds.LeftOut = leftOut
			s = min(s+f.Kinds.extraStake(e.Params, t), escrow.MaxCredits)
		}
		needed = s
		f.Stake = s
		if rules.Has(RuleStakeWidelyHeld) && t.ValueAtRisk > 0 {
			f.Present = uint32(able)
		}
		rest := slices.DeleteFunc(slices.Clone(members), func(w *Worker) bool { return stake(w) < s })
		if len(rest) == len(members) {
			return f, Outcome{}
		}
		members = rest
	}
}

// stakeAdvice says what helps if too few workers have the stake that a build requires.
func (e *Env) stakeAdvice(rules Rules, t *Terms) string {
	advice := "lower --max-price or --value-at-risk, or ask for more --validators"
	bySize := e.Pool.Lane == LaneRate || e.Pool.timedAuctions() && t.Reserve <= e.Pool.Rate.Most(t)
	if bySize {
		advice = "declare a smaller size, sample more builds, lower --value-at-risk, or ask for more --validators"
	}
	if !rules.Has(RuleMachineSizes) {
		return advice
	}
	if bySize {
		advice = "give a shorter --expect-time or --timeout, " + advice
	}
	return advice + ". Otherwise the sellers need more stake (gavel worker stake)"
}

// percent formats parts per million as a percentage.
func percent(ppm uint32) string { return (escrow.Credits(ppm) * 100).String() }

// platformHint returns advice to append to the error that no worker offers a platform.
func (e *Env) platformHint(platform string) string {
	host := false
	for _, w := range e.Workers() {
		host = host || w.Offers(PlatformHost)
	}
	switch {
	case platform == PlatformHost:
		return " (these workers run images only: name one with --image; gavel image list shows the farm's)"
	case host:
		return " (these workers run no images)"
	case e.Rules.Has(RuleHealth):
		return " (no worker takes images now: gavel worker list shows their states)"
	}
	return " (load it into the workers' engine: docker load or docker import; its id is what docker image inspect -f '{{.Id}}' prints)"
}

// offers lists the pool's platforms for an error message.
func (e *Env) offers() string {
	var all []string
	for _, w := range e.Workers() {
		all = append(all, w.Platforms...)
	}
	slices.Sort(all)
	all = slices.Compact(all)
	if len(all) == 0 {
		return "none"
	}
	text := all[0]
	for _, p := range all[1:min(len(all), 8)] {
		text += ", " + p
	}
	if len(all) > 8 {
		text += ", …"
	}
	return text
}

func (e *Env) fieldOf(members []*Worker) Field {
	f := Field{Eligible: make([]Candidate, 0, len(members))}
	for _, w := range members {
		f.Eligible = append(f.Eligible, Candidate{Domain: w.DomainIn(e.Pool), Worker: w.ID})
	}
	slices.SortFunc(f.Eligible, draw.Compare) // in one pass, if members came sorted by domain
	for i := range f.Eligible {
		if i == 0 || f.Eligible[i].Domain != f.Eligible[i-1].Domain {
			f.Domains++
		}
	}
	return f
}
