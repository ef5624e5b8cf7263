package scenarios

import (
	"cmp"
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/build"
)

// A job that timed out once on busy machines stayed "FAILED cached timeout".
func TestResultThatALimitEndedIsNotServedFromTheCache(t *testing.T) {
	for _, rules := range []build.Rules{build.RulesFair, build.NewestRules} {
		for kind, end := range ends[:3] {
			f := newFarm(t, farmOptions{lane: build.LaneHouse, workers: 3, replicas: 1, under: rules})
			terms := f.terms(build.LaneHouse)
			terms.Cached = true
			first := f.submit(0, terms)
			f.duties()
			f.play(first, []int{kind}, []int{kind}, []int{kind})
			f.deliver(first)
			want := !end.status.ResourceLimit() || !rules.Has(build.RuleLimitsNotCached)
			if cached := f.submit(0, terms) == first; cached != want {
				t.Errorf("rules %d, status %v: served from the cache: %t", rules, end.status, cached)
			}
		}
	}
}

// Each CI login is a new account, so no CI job ever got a result from the cache.
func TestASuccessAnswersTheLaterJobsOfItsRule(t *testing.T) {
	for _, c := range []struct {
		name                         string
		rules                        build.Rules
		end                          build.Status
		firstIsolated, laterIsolated bool
		otherRule, shared            bool
	}{
		{name: "a success", rules: build.NewestRules, shared: true},
		{name: "earlier rules", rules: build.RulesFair},
		{name: "a failure", rules: build.NewestRules, end: build.StatusMissingOutput},
		{name: "from an isolated job", rules: build.NewestRules, firstIsolated: true},
		{name: "to an isolated job", rules: build.NewestRules, laterIsolated: true},
		{name: "another rule", rules: build.NewestRules, otherRule: true},
	} {
		f := newFarm(t, farmOptions{lane: build.LaneHouse, workers: 3, replicas: 2, under: c.rules})
		addRule := func(name string) ID {
			return f.must(f.command(f.admin, build.TypeCIRule, &build.ChangeCIRule{Rule: build.CIRule{Name: name, System: build.GitLab, Payer: build.AccountID(f.requesters[0]), LifeMillis: jobLife}}))
		}
		terms := f.terms(build.LaneHouse)
		terms.Cached = true
		submitAs := func(rule ID, n int, isolated bool) ID {
			job := f.jobOf(rule, n)
			job.Isolated, job.Run = isolated, ID{byte(n + 1)}
			f.must(f.startJob(job, 2))
			return f.must(f.command(job.Key, build.TypeSubmit, &build.Submit{Terms: terms}))
		}
		rule := addRule("app")
		first := submitAs(rule, 0, c.firstIsolated)
		f.duties()
		f.run(first, func(int, *build.Attempt) (string, build.Status) { return "same", cmp.Or(c.end, build.StatusExited) })
		f.deliver(first)
		if !f.build(first).Verified() {
			t.Fatalf("%s: the first build is %v", c.name, f.build(first).State)
		}
		f.wallAt(jobLife)
		f.wallAt(10 * jobLife) // the first job's account is closed
		f.snapshotRestore(1)
		if c.otherRule {
			rule = addRule("other")
		}
		if shared := submitAs(rule, 1, c.laterIsolated) == first; shared != c.shared {
			t.Errorf("%s: served from the cache: %t", c.name, shared)
		}
		if f.submit(0, terms) == first {
			t.Errorf("%s: the payer gets the job's result", c.name)
		}
		f.same()
	}
}
