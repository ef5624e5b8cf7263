package build

import (
	"slices"
	"strings"

	"gavel/raftfsm/auction"
	"gavel/raftfsm/draw"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// Builder, validators and panel of a build without an image have the same tools (RuleOneClass).
// docs/spec/PROTOCOL.md, 8.6, has the reasons.

// stampPrefix introduces the stamp at the end of a worker's class. The stamp identifies the exact state of the
// machine's tools (see Stamped).
const stampPrefix = "/tools-"

// ReasonToolsDiffer is the Reason of a build whose results differ between classes of tools.
const ReasonToolsDiffer = "machines with different tools gave different results, and too few machines of this pool have the same tools. " +
	"Nobody is paid or fined. Build in an image (--image), which gives every machine the same tools"

// Stamped appends a stamp to a worker's class. The stamp identifies the machine's installed tools, and changes whenever
// they do. Workers report a stamped class under RuleToolsStamped.
func Stamped(class, stamp string) string { return class + stampPrefix + stamp }

// ToolClass returns the part of a worker's class that describes its tools: the system, the architecture and the digest
// of the tools' versions. It leaves out the processor, kernel, sandbox and stamp.
func ToolClass(class string) string {
	class, _, _ = strings.Cut(class, stampPrefix)
	machine, tools, ok := strings.Cut(class, "/host-")
	if parts := strings.SplitN(machine, "/", 3); ok && len(parts) == 3 {
		return parts[0] + "/" + parts[1] + "/host-" + tools
	}
	return class
}

// sameTools reports whether two workers have the same installed tools, so that one may validate the other's result. a
// and b are the workers' class strings.
//
// Under RuleOneClass it compares only their ToolClass. Before that it compares the whole strings, but under
// RuleToolsStamped without the stamp at the end. The stamp differs between machines that installed the same tools at
// different times.
func (r Rules) sameTools(a, b string) bool {
	if r.Has(RuleOneClass) {
		return ToolClass(a) == ToolClass(b)
	}
	if r.Has(RuleToolsStamped) {
		a, _, _ = strings.Cut(a, stampPrefix)
		b, _, _ = strings.Cut(b, stampPrefix)
	}
	return a == b
}

// Classes records the tool classes of the eligible workers in a build without an image. It is set together with the
// eligible workers.
type Classes struct {
	// Of lists the tool class of each eligible worker, in the order of Eligible. If all workers have the same class, it has
	// only that one element. The list is never modified.
	Of []string
	// Domains is the number of parties that would be eligible if tool classes and the machines' sizes were ignored. It
	// matters because all colluders among them may claim the same class and size. It is 0 if all workers have one class and
	// are large enough, or if no class is large enough.
	Domains uint32
}

// Code encodes or decodes the value in its canonical form.
func (k *Classes) Code(c *wire.Coder) {
	c.Strings(&k.Of, MaxWorkers, MaxClassBytes)
	c.U32(&k.Domains)
}

// across reports whether workers of all tool classes are drawn together, because no single class was large enough.
func (k *Classes) across() bool { return len(k.Of) > 1 && k.Domains == 0 }

// at returns the class of the i-th eligible worker, or "" for a build in an image.
func (k *Classes) at(i int) string {
	if len(k.Of) == 0 {
		return ""
	}
	return k.Of[min(i, len(k.Of)-1)]
}

// shortened returns the list unchanged, or only its first element if all elements are equal.
func shortened(of []string) []string {
	if len(of) > 0 && !slices.ContainsFunc(of, func(class string) bool { return class != of[0] }) {
		return []string{of[0]}
	}
	return of
}

// classesOf returns the tool classes of the eligible workers. The result is empty for a build in an image, and before
// RuleOneClass.
func (e *Env) classesOf(rules Rules, platform string, eligible []Candidate) Classes {
	if !rules.Has(RuleOneClass) || platform != PlatformHost {
		return Classes{}
	}
	of, known := make([]string, len(eligible)), map[string]string{}
	for i, c := range eligible {
		class, _, _ := strings.Cut(e.Peek(c.Worker).Class, stampPrefix)
		if known[class] == "" {
			known[class] = ToolClass(class)
		}
		of[i] = known[class]
	}
	return Classes{Of: shortened(of)}
}

// withinClasses removes from f the workers that have too few peers to validate their results. Peers are workers with
// the same installed tools, and together they form a tool class. All classes that are large enough compete for the
// build. If no class is large enough, no worker is removed.
func (e *Env) withinClasses(rules Rules, t *Terms, f Field, stake stakeOf, by margin) Field {
	if f.Classes = e.classesOf(rules, t.Platform, f.Eligible); len(f.Classes.Of) < 2 {
		return f
	}
	f, _ = e.largeClasses(rules, t, f, stake, by, func(int) bool { return false })
	return f
}

// largeClasses returns the workers of f whose tool class is large enough. A worker f.Eligible[i] for which small(i) is
// true counts for no class, and is removed. If no class is large enough, largeClasses returns f and false.
//
// The stake that a build requires depends on the size of the class. Of the possible amounts, largeClasses picks the
// one at which the most independent parties remain, and the lowest if several tie.
func (e *Env) largeClasses(rules Rules, t *Terms, f Field, stake stakeOf, by margin, small func(i int) bool) (Field, bool) {
	colluders, forKinds := auction.Colluders(uint64(e.Params.GammaPPM), f.Domains-1), f.Kinds.extraStake(e.Params, t)
	has := make([]escrow.Credits, len(f.Eligible))
	var smallOnes []Candidate
	for i, c := range f.Eligible {
		if small(i) {
			has[i] = -1
			smallOnes = append(smallOnes, c)
		} else if !e.house() {
			has[i] = stake(e.Peek(c.Worker)) - forKinds
		}
	}
	needs := map[int]escrow.Credits{} // by the size of a class; −1 if it is too small
	largest := max(e.largestClass(&f, small), e.trustedDomains(smallOnes))
	var best map[string]escrow.Credits
	bestLevel, maximum := escrow.Credits(0), 0
	for level := escrow.Credits(0); level >= 0; {
		large, domains, next := map[string]escrow.Credits{}, 0, escrow.Credits(-1)
		names, sizes := f.classSizes(func(i int) bool { return has[i] >= level && !e.suspended(f.Eligible[i].Worker) })
		for _, class := range names {
			n := sizes[class]
			if _, known := needs[n]; !known {
				s, out := e.stakeAmong(rules, t, n, min(colluders, n-1), by)
				needs[n] = s
				if out.Code != Done || e.classTooSmall(rules, t, &f, n, largest) {
					needs[n] = -1
				}
			}
			if s := needs[n]; s > level && (next < 0 || s < next) {
				next = s
			} else if s >= 0 && s <= level {
				large[class], domains = s, domains+n
			}
		}
		if domains > maximum {
			best, bestLevel, maximum = large, level, domains
		}
		level = next
	}
	if best == nil {
		return f, false
	}
	g := Field{Present: f.Present, Odds: f.Odds, Classes: Classes{Domains: uint32(f.Domains)}}
	for i, c := range f.Eligible {
		if s, ok := best[f.Classes.at(i)]; ok && has[i] >= bestLevel {
			if len(g.Eligible) == 0 || g.Eligible[len(g.Eligible)-1].Domain != c.Domain {
				g.Domains++
			}
			g.Eligible, g.Classes.Of, g.Stake = append(g.Eligible, c), append(g.Classes.Of, f.Classes.at(i)), max(g.Stake, s)
		}
	}
	if len(f.Kinds.Of) > 0 {
		g.Kinds = e.kindsOf(g.Eligible)
	}
	g.Classes.Of, g.Kinds.LeftOut = shortened(g.Classes.Of), f.Kinds.LeftOut
	if len(f.Classes.Of) == 0 { // a build in an image has no classes
		g.Classes.Of = nil
	}
	g.Stake += g.Kinds.extraStake(e.Params, t)
	return g, true
}

// LargeEnough reports whether a group of workers with the same installed tools is large enough to get builds that use
// no image. The group has n independent parties, and the whole pool has `all`. It assumes that the workers have enough
// stake.
//
// It omits one condition of RuleOddsKept. In a private pool the group must also be the largest, or keep the chance that
// all validators collude within the farm's limit.
func (p *Pool) LargeEnough(farm *Params, validators uint32, n, all int) bool {
	e, t := Env{Params: farm, Pool: p}, Terms{Validators: validators, SamplePPM: draw.PPM, Reserve: 1}
	_, out := e.stakeAmong(NewestRules, &t, n, min(n-1, auction.Colluders(uint64(farm.GammaPPM), all-1)), fullMargin)
	return out.Code == Done
}

// classSizes counts the parties (domains) in each tool class. It considers f.Eligible[i] only if counts(i) is true.
func (f *Field) classSizes(counts func(i int) bool) (names []string, sizes map[string]int) {
	sizes, last := map[string]int{}, map[string]string{}
	for i, c := range f.Eligible { // sorted by domain
		if class := f.Classes.at(i); counts(i) && (sizes[class] == 0 || last[class] != c.Domain) {
			if sizes[class]++; sizes[class] == 1 {
				names = append(names, class)
			}
			last[class] = c.Domain
		}
	}
	return names, sizes
}

// classOf returns which installed tools (which class) the build has recorded for a worker. A worker that became
// eligible only after the build began counts as having the builder's class.
//
// ok is false if the build runs in an image. It is also false for such a late worker, if the build draws workers of
// several classes together.
func (b *Build) classOf(c Candidate) (class string, ok bool) {
	switch of := b.Classes.Of; len(of) {
	case 0:
		return "", false
	case 1:
		return of[0], true
	}
	i, ok := slices.BinarySearchFunc(b.Eligible, c, draw.Compare)
	if a := b.Builder(); !ok && a != nil && !b.Classes.across() {
		i, ok = slices.BinarySearchFunc(b.Eligible, Candidate{Domain: a.Domain, Worker: a.Worker}, draw.Compare)
	}
	if !ok {
		return "", false
	}
	return b.Classes.Of[i], true
}

// changedMachine reports whether a worker no longer has the tool class that the build recorded for it, lacks the
// architecture that the terms name, or does not support the build's sandbox profile.
func (b *Build) changedMachine(e *Env, w *Worker) bool {
	class, ok := b.classOf(Candidate{Domain: w.DomainIn(e.Pool), Worker: w.ID})
	return ok && class != ToolClass(w.Class) || !w.hasArchitecture(b.Terms.Kind) || !e.supportsProfile(w, b.Profile, b.Terms.Platform)
}

// peers returns the eligible workers that may validate the builder's result. These are the workers of the builder's
// tool class, or all eligible workers if the build mixes classes.
func (b *Build) peers() []Candidate {
	if len(b.Classes.Of) < 2 || b.Classes.across() {
		return b.Eligible
	}
	a := b.Builder()
	class, _ := b.classOf(Candidate{Domain: a.Domain, Worker: a.Worker})
	var out []Candidate
	for i, c := range b.Eligible {
		if b.Classes.Of[i] == class {
			out = append(out, c)
		}
	}
	return out
}

// colluders returns how many parties (domains) other than the builder's are assumed to collude.
func (b *Build) colluders(e *Env) int {
	return auction.Colluders(uint64(e.Params.GammaPPM), int(max(b.Domains, b.Classes.Domains))-1)
}

// peerDomains returns how many independent parties (domains) may validate the builder's result.
func (b *Build) peerDomains() int {
	if len(b.Classes.Of) < 2 {
		return int(b.Domains) - 1
	}
	return len(slices.CompactFunc(slices.Clone(b.peers()), func(x, y Candidate) bool { return x.Domain == y.Domain })) - 1
}

// onlyToolsDiffer reports whether the first results of a build that mixes tool classes differ between classes, but
// agree within each class.
func (b *Build) onlyToolsDiffer() bool {
	if !b.Classes.across() {
		return false
	}
	votes, differ := b.votes(), false
	for i, a := range votes {
		for _, o := range votes[:i] {
			if a.Result() != o.Result() {
				differ = true
				if b.Rules.sameTools(a.Class, o.Class) {
					return false
				}
			}
		}
	}
	return differ
}

// toolsMayExplain reports whether a worker may have lost a dispute only because it has other tools installed. The
// argument `judged` is the result that won. It applies to a build whose workers have different tools.
//
// Tools are ruled out as the cause if workers with the loser's own tools got the winning result. These must come from
// more parties than are assumed to collude, because colluders could falsely claim to have the loser's tools.
func (b *Build) toolsMayExplain(e *Env, judged ID) bool {
	if !b.Classes.across() || b.isLimitResult(judged) {
		return false
	}
	votes, with := b.votes(), map[string]int{}
	for _, a := range votes {
		if a.Result() == judged {
			with[ToolClass(a.Class)]++
		}
	}
	return slices.ContainsFunc(votes, func(a *Attempt) bool {
		class := ToolClass(a.Class)
		return a.Result() != judged && with[class] <= b.colluders(e) && len(with) > min(1, with[class])
	})
}

// votedAcross reports whether a build in a pool with prices has results from several tool classes. The panel of such a
// build seldom agrees. If that panel were paid anyway, workers could earn the fees of a dispute by making up results.
func (b *Build) votedAcross(e *Env) bool {
	votes := b.votes()
	return b.Classes.across() && !e.house() && slices.ContainsFunc(votes, func(a *Attempt) bool { return !b.Rules.sameTools(a.Class, votes[0].Class) })
}

// toolsDiffer reports whether the build has ended because machines with different tools gave different results.
func (b *Build) toolsDiffer() bool { return b.Reason == ReasonToolsDiffer }

// OtherTools reports whether a build without an image was confirmed only by workers whose tools differ from the given
// class.
func (b *Build) OtherTools(class string) bool {
	return len(b.Classes.Of) > 0 && !slices.ContainsFunc(b.Agreeing(), func(i int) bool { return b.Rules.sameTools(b.Attempts[i].Class, class) })
}
