package scenarios

import (
	"slices"
	"strings"
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// span lists the numbers from first up to end, without end.
func span(first, end int) (out []int) {
	for i := first; i < end; i++ {
		out = append(out, i)
	}
	return out
}

func (f *farm) kindCommand(kind string, workers ...int) build.Command {
	m := &build.SetKind{Kind: kind}
	for _, w := range workers {
		m.Workers = append(m.Workers, build.AccountID(f.workers[w]))
	}
	return f.command(f.admin, build.TypeKind, m)
}

// minority is how many of twoKinds' 20 workers are of the smaller kind: just enough for γ = 0.15.
const minority = 7

func twoKinds(t *testing.T, rules build.Rules) *farm {
	f := newFarm(t, farmOptions{lane: build.LaneSpot, workers: 20, replicas: 2, drop: 10_000 * credit, stake: 2_000 * credit, seed: 1, under: rules,
		rules: func(_ *build.Pool, p *build.Params) { p.GammaPPM = 150_000 }})
	if rules.Has(build.RuleKinds) {
		f.must(f.kindCommand("amd", span(0, minority)...))
		f.must(f.kindCommand("intel", span(minority, 20)...))
	}
	return f
}

// playKinds takes a build that worker 0 wins to its end, and returns what each worker has gained.
func (f *farm) playKinds(output func(w int) string, afterAward ...build.Command) (*build.Build, []escrow.Credits) {
	gains := make([]escrow.Credits, len(f.workers))
	for w := range gains {
		gains[w] = -f.balance(build.AccountID(f.workers[w]))
	}
	id := f.submit(0, f.terms(build.LaneSpot))
	f.auctioned(id, bids(2)...)
	for _, m := range afterAward {
		f.must(m)
	}
	f.run(id, func(w int, _ *build.Attempt) (string, build.Status) { return output(w), build.StatusExited })
	f.snapshotRestore(1)
	if f.build(id).Delivers {
		f.deliver(id)
	}
	f.same()
	for w := range gains {
		gains[w] += f.balance(build.AccountID(f.workers[w]))
	}
	return f.build(id), gains
}

func byProcessor(w int) string {
	if w < minority {
		return "amd"
	}
	return "intel"
}

// A requester's command reads the processor's vendor. Under rules 6 a panel of the larger kind
// convicts honest workers of the smaller one.
func TestMinorityKindLosesNothing(t *testing.T) {
	for _, rules := range []build.Rules{build.RulesSecured, build.RulesGuarded, build.NewestRules} {
		f, lost, confirmed := twoKinds(t, rules), false, false
		for range 10 {
			b, gains := f.playKinds(byProcessor)
			lost = lost || slices.Min(gains) < 0
			if strings.Contains(b.Reason, "kind amd") {
				confirmed = true
				if b.Verdict != build.EnvironmentDependent || b.Payment != bids(1)[0] || !b.Has(b.Builder()) && !rules.Has(build.RuleNeverContradicted) {
					t.Errorf("the build is %v and paid %v: want the builder's bid, and before rules 9 its result", b.Verdict, b.Payment)
				}
			}
		}
		if want := rules.Has(build.RuleKinds); lost == want || confirmed != want {
			t.Errorf("rules %d: an honest worker lost stake: %v; a kind confirmed its result: %v", rules, lost, confirmed)
		}
	}
}

// Five machines of a kind confirm their result, and five others have the judged one. Neither could be
// delivered, so one more machine is asked.
func TestTieOfAKindIsBroken(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneSpot, workers: 20, replicas: 1, drop: 10_000 * credit, stake: 2_000 * credit, seed: 1,
		rules: func(_ *build.Pool, p *build.Params) { p.GammaPPM = 200_000 }})
	f.must(f.kindCommand("amd", span(0, 9)...))
	for range 200 { // about one build in eight has the tie
		id := f.submit(0, f.terms(build.LaneSpot))
		f.auctioned(id, prices(2)...)
		others := map[int]bool{}
		b := f.finished(id, func(w int, _ *build.Attempt) (string, build.Status) {
			if w < 9 {
				return "amd", build.StatusExited
			}
			others[w] = true
			return "other", build.StatusExited
		})
		if len(others) == 5 && b.OnKindPanel(&b.Attempts[len(b.Attempts)-1]) {
			if b.Delivered != result2("amd") || len(b.Agreeing()) != 6 {
				t.Errorf("%v with %d machines: %s", b.Verdict, len(b.Agreeing()), b.Reason)
			}
			return
		}
	}
	t.Error("no build had the tie")
}

// All three colluders are of the smaller kind. They cannot confirm their forgery, not even in a
// build that depends on the kind of machine.
func TestForgerCannotHideBehindItsKind(t *testing.T) {
	f, heard := twoKinds(t, build.NewestRules), 0
	for i := range 20 {
		b, gains := f.playKinds(func(w int) string {
			switch {
			case w < 3:
				return "forged"
			case i%2 == 0:
				return byProcessor(w)
			}
			return "right"
		})
		if !b.OnKindPanel(&b.Attempts[len(b.Attempts)-1]) {
			continue
		}
		heard++
		if b.Has(b.Builder()) || gains[0] >= 0 || slices.Max(gains[:3]) > 0 || slices.Min(gains[3:]) < 0 {
			t.Errorf("build %d is %v, the forgery delivered: %v, workers gained %v", i, b.Verdict, b.Has(b.Builder()), gains)
		}
	}
	if heard == 0 {
		t.Error("no kind was asked")
	}
}

func TestKindsAreFixedBeforeTheDraw(t *testing.T) {
	f := twoKinds(t, build.NewestRules)
	b, gains := f.playKinds(byProcessor, f.kindCommand("intel", span(0, minority)...))
	if kind := b.KindOf(b.Builder()); kind != "amd" || slices.Min(gains) < 0 {
		t.Errorf("the builder counts as %q, and workers gained %v", kind, gains)
	}
}

// Every operator has a machine of each kind, and the permutation names only one of them.
func TestOperatorSitsForEachOfItsKinds(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneSpot, workers: 27, operators: 9, replicas: 2, drop: 10_000 * credit, stake: 2_000 * credit, seed: 1})
	f.must(f.kindCommand("amd", span(0, minority)...))
	f.must(f.kindCommand("intel", span(minority, 27)...))
	for range 6 {
		if b, gains := f.playKinds(byProcessor); slices.Min(gains) < 0 {
			t.Errorf("the build is %v, and workers gained %v", b.Verdict, gains)
		}
	}
}

func TestSmallKindTakesNoStakedWork(t *testing.T) {
	f := twoKinds(t, build.NewestRules)
	f.must(f.command(f.workers[5], build.TypeUpdate, &build.Update{Platforms: []string{"host"}, Draining: true})) // its kind stays large enough
	f.must(f.kindCommand("arm", span(14, 20)...))
	b, _ := f.playKinds(func(int) string { return "right" })
	if b.Domains != 13 || !slices.Equal(b.Kinds.LeftOut, []string{"arm"}) {
		t.Errorf("%d workers are eligible and kinds %q left out, want 13 and arm", b.Domains, b.Kinds.LeftOut)
	}
	terms := f.terms(build.LaneSpot)
	terms.ValueAtRisk = credit
	if why := f.refused(build.CodeTooFew, f.command(f.requesters[0], build.TypeSubmit, &build.Submit{Terms: terms})); !strings.Contains(why, "needs 7 operators before it may run builds that require stake, but arm has 6") {
		t.Errorf("refused with %q", why)
	}
}

func TestOnlyTheAdminSetsKinds(t *testing.T) {
	f := twoKinds(t, build.NewestRules)
	worker := build.AccountID(f.workers[0])
	f.refused(build.CodeNotAllowed, f.command(f.workers[0], build.TypeKind, &build.SetKind{Workers: []ID{worker}, Kind: "mine"}))
	f.refused(build.CodeMalformed, f.kindCommand("two words", 0))
	f.refused(build.CodeMalformed, f.kindCommand("nobody"))
	older := f.kindCommand("old", 0)
	f.must(older)
	f.must(f.kindCommand("", 0))
	f.must(older) // answered as it was, and without effect
	f.refused(build.CodeUnknownAccount, f.command(f.admin, build.TypeKind, &build.SetKind{Workers: []ID{worker, {1}}, Kind: "half"}))
	if kind := f.state().Kind(worker); kind != "" {
		t.Errorf("the worker is of kind %q, want none", kind)
	}
	old := twoKinds(t, build.RulesSecured) // refuses it like any unknown command
	old.refused(build.CodeNotAllowed, old.kindCommand("amd", 0))
	old.refused(build.CodeMalformed, old.command(old.workers[0], build.TypeKind, &build.SetKind{}))
}
