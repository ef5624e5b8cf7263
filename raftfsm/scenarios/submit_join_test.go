package scenarios

import (
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
)

func (f *farm) cachedTerms() build.Terms {
	t := f.terms(build.LaneSpot)
	t.Cached = true
	return t
}

func (f *farm) cancelCommand(id ID) build.Command {
	return f.command(f.requesters[0], build.TypeCancel, &build.Cancel{Build: id})
}

// The machine of a CI job died, the job began again on another, and both builds were paid.
func TestARepeatedRequestJoinsTheBuild(t *testing.T) {
	f := spotAlone(t, build.NewestRules)
	before, terms := f.balance(build.AccountID(f.requesters[0])), f.cachedTerms()
	id := f.submit(0, terms)
	f.auctioned(id, prices(8)...)
	f.snapshotRestore(1)
	terms.DeadlineMillis++
	terms.Budget = 100_000 * credit // a request that joins needs no credits
	again := f.command(f.requesters[0], build.TypeSubmit, &build.Submit{Terms: terms})
	for range 2 { // a client sends a command again if it has got no answer
		if f.must(again) != id || f.build(id).Waiting() != 2 {
			t.Fatalf("%d requests wait for the build", f.build(id).Waiting())
		}
	}
	if b := f.runsFor(id, 2, after(2)); f.left(0, before) != b.Cost() || len(f.state().Builds()) != 1 {
		t.Errorf("the account has paid %v for a build of %v", f.left(0, before), b.Cost())
	}
}

func TestARequestJoinsOnlyWhatTheCacheWouldShare(t *testing.T) {
	for name, change := range map[string]func(*build.Terms){
		"without the cache":  func(t *build.Terms) { t.Cached = false },
		"another action":     func(t *build.Terms) { t.ActionDigest[0]++ },
		"more validators":    func(t *build.Terms) { t.Validators, t.Budget = 3, 30*credit },
		"a value at risk":    func(t *build.Terms) { t.ValueAtRisk = credit },
		"a variation":        func(t *build.Terms) { t.Vary, t.Budget = build.VaryHostname, 30*credit },
		"another log key":    func(t *build.Terms) { t.LogKey[0]++ },
		"an expected digest": func(t *build.Terms) { t.Expect = []build.Expected{{Path: "app"}} },
		"a higher priority":  func(t *build.Terms) { t.Priority = credit },
	} {
		f := spotAlone(t, build.NewestRules)
		terms := f.cachedTerms()
		id := f.submit(0, terms)
		change(&terms)
		if f.submit(0, terms) == id {
			t.Errorf("a request with %s joins", name)
		}
	}
	f := spotAlone(t, build.NewestRules)
	sampled, warm := f.cachedTerms(), f.cachedTerms()
	sampled.SamplePPM, warm.Warm = 500_000, []string{"cache"}
	for name, weaker := range map[string]build.Terms{"sampled": sampled, "warm": warm} {
		full := weaker
		full.SamplePPM, full.Warm = 1_000_000, nil
		if id := f.submit(0, weaker); f.submit(0, full) == id {
			t.Errorf("a request joins a %s build", name)
		}
	}
	if terms := f.cachedTerms(); f.submit(0, terms) == f.submit(1, terms) {
		t.Error("a request joins the build of another account")
	}
	for rules, joins := range map[build.Rules]bool{build.RulesPaid: false, build.NewestRules: true} { // pay by time ignores the offer
		f := spotAlone(t, rules)
		terms := f.cachedTerms()
		id := f.submit(0, terms)
		terms.Reserve, terms.Value, terms.Budget = 11*credit, auction.Constant(11*credit), 30*credit
		if got := f.submit(0, terms) == id; got != joins {
			t.Errorf("rules %d: a request with a higher maximum price joins: %t", rules, got)
		}
	}
	old := spotAlone(t, build.RulesSized)
	terms := old.cachedTerms()
	if first := old.submit(0, terms); old.submit(0, terms) == first {
		t.Error("a request joins under rules 13")
	}
}

func TestCancellingOneRequestLeavesTheBuildToTheOther(t *testing.T) {
	f := spotAlone(t, build.NewestRules)
	terms := f.cachedTerms()
	id := f.submit(0, terms)
	f.submit(0, terms)
	f.auctioned(id, prices(8)...)
	first := f.cancelCommand(id)
	for range 2 { // a client sends a command again if it has got no answer
		if f.must(first) != (ID{}) || f.build(id).Verdict != 0 {
			t.Fatalf("the first cancellation has left the build %v", f.build(id).State)
		}
		f.snapshotRestore(1)
	}
	if f.must(f.cancelCommand(id)) != id || f.build(id).Verdict != build.Cancelled {
		t.Errorf("the second cancellation has left the build %v", f.build(id).State)
	}
	next := f.submit(0, terms)
	if next == id || f.submit(0, terms) != next {
		t.Error("a request joins the cancelled build, or not the new one")
	}
	if f.must(f.command(f.admin, build.TypeCancel, &build.Cancel{Build: next})) != next {
		t.Error("the admin cannot end a build for which two requests wait")
	}
}

func TestABuildIsTriedAgainOnlyOnce(t *testing.T) {
	f := spotAlone(t, build.NewestRules)
	terms := f.cachedTerms()
	first := f.submit(0, terms)
	f.submit(0, terms)
	terms.Replaces = first
	f.refused(build.CodeWrongState, f.command(f.requesters[0], build.TypeSubmit, &build.Submit{Terms: terms}))
	f.must(f.command(f.admin, build.TypeCancel, &build.Cancel{Build: first}))
	stranger, second := f.submit(1, terms), f.submit(0, terms)
	f.snapshotRestore(1)
	terms.DeadlineMillis++
	if again := f.submit(0, terms); again != second || second == stranger {
		t.Errorf("the tries are %x and %x, and a stranger's is %x", second[:4], again[:4], stranger[:4])
	}
	if next, _ := f.state().NextTry(build.TryKey(f.build(first).Requester, first, &terms)); next != second || f.build(second).Waiting() != 2 {
		t.Errorf("the first try leads to %x, for which %d requests wait", next[:4], f.build(second).Waiting())
	}
	old := spotAlone(t, build.RulesSized)
	old.refused(build.CodeMalformed, old.command(old.requesters[0], build.TypeSubmit, &build.Submit{Terms: terms}))
}

// A weaker try could name a build that had passed. The old id then led to a result that nobody had rebuilt.
func TestATryReplacesNoResultAndDemandsNoLess(t *testing.T) {
	f := spotAlone(t, build.NewestRules)
	terms := f.terms(build.LaneSpot)
	try := func(t build.Terms) build.Command {
		return f.command(f.requesters[0], build.TypeSubmit, &build.Submit{Terms: t})
	}
	passed := f.submit(0, terms)
	f.auctioned(passed, prices(8)...)
	f.runsFor(passed, 2, after(2))
	terms = f.terms(build.LaneSpot)
	terms.Replaces = passed
	f.refused(build.CodeWrongState, try(terms))

	terms.Replaces = ID{}
	terms.Validators, terms.ValueAtRisk, terms.Budget = 3, credit, 60*credit
	terms.Replaces = f.submit(0, terms)
	f.must(f.cancelCommand(terms.Replaces))
	for _, weaken := range []func(*build.Terms){
		func(t *build.Terms) { t.Validators-- },
		func(t *build.Terms) { t.SamplePPM-- },
		func(t *build.Terms) { t.ValueAtRisk = 0 },
		func(t *build.Terms) { t.Warm = []string{".cache"} },
		func(t *build.Terms) { t.Expect = []build.Expected{{Path: "app"}} },
	} {
		weaker := terms
		weaken(&weaker)
		f.refused(build.CodeWrongState, try(weaker))
	}
	f.must(try(terms))

	terms.Replaces = ID{42} // the farm state cannot compare a try with a build that it has dropped
	weaker := terms
	weaker.Validators--
	f.must(try(weaker))
	f.refused(build.CodeWrongState, try(terms))
}
