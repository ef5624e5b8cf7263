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

// stampPrefix begins the last component of a class that has a stamp.
const stampPrefix = "/tools-"

// ReasonToolsDiffer is the Reason of a build whose results differ between classes of tools.
const ReasonToolsDiffer = "machines with different tools gave different results, and too few machines of this pool have the same tools. " +
	"Nobody is paid or fined. Build in an image (--image), which gives every machine the same tools"

// Stamped returns a class with the stamp of the machine's own tools, which changes whenever they
// do. Workers declare it under RuleToolsStamped.
func Stamped(class, stamp string) string { return class + stampPrefix + stamp }

// ToolClass returns the class of tools of a worker's class: system, architecture and the digest of the tools'
// versions. Processor, kernel, sandbox and stamp are left out.
func ToolClass(class string) string {
	class, _, _ = strings.Cut(class, stampPrefix)
	machine, tools, ok := strings.Cut(class, "/host-")
	if parts := strings.SplitN(machine, "/", 3); ok && len(parts) == 3 {
		return parts[0] + "/" + parts[1] + "/host-" + tools
	}
	return class
}

// alike reports whether a machine of one class may judge a result of the other. Stamps differ
// between machines that installed the same tools at different times, so they do not count.
func (r Rules) alike(a, b string) bool {
	if r.Has(RuleOneClass) {
		return ToolClass(a) == ToolClass(b)
	}
	if r.Has(RuleToolsStamped) {
		a, _, _ = strings.Cut(a, stampPrefix)
		b, _, _ = strings.Cut(b, stampPrefix)
	}
	return a == b
}

// Classes are the classes of tools in a build without an image. They are fixed with the eligible workers.
type Classes struct {
	// Of has the class of each eligible worker, in their order, or one class if all have it. The list never changes.
	Of []string
	// Domains counts the domains that would be eligible without regard to classes. Their colluders may all claim
	// one class. It is 0 if all workers have one class, or if no class is large enough.
	Domains uint32
}

// Code is the canonical encoding.
func (k *Classes) Code(c *wire.Coder) {
	c.Strings(&k.Of, MaxWorkers, MaxClassBytes)
	c.U32(&k.Domains)
}

// across says that no class was large enough, so that workers of all classes are drawn together.
func (k *Classes) across() bool { return len(k.Of) > 1 && k.Domains == 0 }

// shortened returns a list of classes, or its first one if all are equal.
func shortened(of []string) []string {
	if len(of) > 0 && !slices.ContainsFunc(of, func(class string) bool { return class != of[0] }) {
		return []string{of[0]}
	}
	return of
}

// classesOf looks up the classes of the workers that are eligible for a platform.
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

// withinClasses narrows a field to the classes that are large enough, if there are any. All of them compete for the
// build. Each needs another stake, so the field has the lowest stake at which such classes have the most domains.
func (e *Env) withinClasses(rules Rules, t *Terms, f Field, stake stakeOf, by margin) Field {
	if f.Classes = e.classesOf(rules, t.Platform, f.Eligible); len(f.Classes.Of) < 2 {
		return f
	}
	colluders, forKinds := auction.Colluders(uint64(e.Params.GammaPPM), f.Domains-1), f.Kinds.stake(e.Params, t)
	has := make([]escrow.Credits, len(f.Eligible))
	for i, c := range f.Eligible {
		if !e.house() {
			has[i] = stake(e.Peek(c.Worker)) - forKinds
		}
	}
	needs := map[int]escrow.Credits{} // by the size of a class; −1 if it is too small
	largest := e.largestClass(&f)
	var best map[string]escrow.Credits
	bestLevel, most := escrow.Credits(0), 0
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
		if domains > most {
			best, bestLevel, most = large, level, domains
		}
		level = next
	}
	if best == nil {
		return f
	}
	g := Field{Present: f.Present, Odds: f.Odds, Classes: Classes{Domains: uint32(f.Domains)}}
	for i, c := range f.Eligible {
		if s, ok := best[f.Classes.Of[i]]; ok && has[i] >= bestLevel {
			if len(g.Eligible) == 0 || g.Eligible[len(g.Eligible)-1].Domain != c.Domain {
				g.Domains++
			}
			g.Eligible, g.Classes.Of, g.Stake = append(g.Eligible, c), append(g.Classes.Of, f.Classes.Of[i]), max(g.Stake, s)
		}
	}
	if len(f.Kinds.Of) > 0 {
		g.Kinds = e.kindsOf(g.Eligible)
	}
	g.Classes.Of, g.Kinds.LeftOut = shortened(g.Classes.Of), f.Kinds.LeftOut
	g.Stake += g.Kinds.stake(e.Params, t)
	return g
}

// LargeEnough says that a class of n domains among all domains of the pool gets builds without an image, if it has the stake.
// Since RuleOddsKept a class of a private pool must also meet the odds, or be the largest.
func (p *Pool) LargeEnough(farm *Params, validators uint32, n, all int) bool {
	e, t := Env{Params: farm, Pool: p}, Terms{Validators: validators, SamplePPM: draw.PPM, Reserve: 1}
	_, out := e.stakeAmong(NewestRules, &t, n, min(n-1, auction.Colluders(uint64(farm.GammaPPM), all-1)), fullMargin)
	return out.Code == Done
}

// classSizes counts the domains of each class, of the eligible workers for whose index counts is true.
func (f *Field) classSizes(counts func(i int) bool) (names []string, sizes map[string]int) {
	sizes, last := map[string]int{}, map[string]string{}
	for i, c := range f.Eligible { // sorted by domain
		if class := f.Classes.Of[i]; counts(i) && (sizes[class] == 0 || last[class] != c.Domain) {
			if sizes[class]++; sizes[class] == 1 {
				names = append(names, class)
			}
			last[class] = c.Domain
		}
	}
	return names, sizes
}

// classOf returns the class that was fixed for a worker. A newcomer has the builder's. ok is false if the build has an
// image, and for a newcomer to a build across classes.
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

// changedMachine says that a worker no longer has the class that was fixed for it, or does not give the build's profile.
func (b *Build) changedMachine(e *Env, w *Worker) bool {
	class, ok := b.classOf(Candidate{Domain: w.DomainIn(e.Pool), Worker: w.ID})
	return ok && class != ToolClass(w.Class) || !e.gives(w, b.Profile, b.Terms.Platform)
}

// peers returns the eligible workers that may check the builder: those of its class, unless the build runs across classes.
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

// colluders is how many domains beside the builder's are assumed to collude.
func (b *Build) colluders(e *Env) int {
	return auction.Colluders(uint64(e.Params.GammaPPM), int(max(b.Domains, b.Classes.Domains))-1)
}

// others is how many domains may check the builder.
func (b *Build) others() int {
	if len(b.Classes.Of) < 2 {
		return int(b.Domains) - 1
	}
	return len(slices.CompactFunc(slices.Clone(b.peers()), func(x, y Candidate) bool { return x.Domain == y.Domain })) - 1
}

// onlyToolsDiffer says that the first results of a build across classes differ, but never within a class.
func (b *Build) onlyToolsDiffer() bool {
	if !b.Classes.across() {
		return false
	}
	votes, differ := b.votes(), false
	for i, a := range votes {
		for _, o := range votes[:i] {
			if a.Result() != o.Result() {
				differ = true
				if b.Rules.alike(a.Class, o.Class) {
					return false
				}
			}
		}
	}
	return differ
}

// toolsMayExplain says that a build across classes has a vote against the judged result that its own class does not
// refute. That takes more domains than can collude, because colluders could claim the class of an honest worker.
func (b *Build) toolsMayExplain(e *Env, judged ID) bool {
	if !b.Classes.across() || b.limits(judged) {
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

// votedAcross says that a build with prices has votes of several classes. Its panel then seldom agrees. If it were paid
// all the same, made-up results would earn their authors the fees of a dispute.
func (b *Build) votedAcross(e *Env) bool {
	votes := b.votes()
	return b.Classes.across() && !e.house() && slices.ContainsFunc(votes, func(a *Attempt) bool { return !b.Rules.alike(a.Class, votes[0].Class) })
}

// toolsDiffer says that the build has ended because results differ between classes.
func (b *Build) toolsDiffer() bool { return b.Reason == ReasonToolsDiffer }

// OtherTools says that no worker with the tools of a class has confirmed the result of a build without an image.
func (b *Build) OtherTools(class string) bool {
	return len(b.Classes.Of) > 0 && !slices.ContainsFunc(b.Agreeing(), func(i int) bool { return b.Rules.alike(b.Attempts[i].Class, class) })
}
