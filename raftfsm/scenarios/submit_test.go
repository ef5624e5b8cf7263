package scenarios

import (
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/build"
)

// A coordinator tells a requester the result of a submission before the submission is
// in the log. It must be the result that Apply gives later.
func TestSubmissionSaysWhatApplyAnswers(t *testing.T) {
	f, _ := spot(t)
	terms := f.terms(build.LaneSpot)
	terms.Cached = true
	first := f.submit(0, terms)
	f.auctioned(first, prices(8)...)
	f.run(first, honest)
	f.deliver(first)
	told := func(m build.Command, t *build.Terms) Submission { return f.state().Submission(m.Sender, m.Request, t) }
	for name, c := range map[string]struct {
		change   func(*build.Terms)
		code     build.Code
		answered bool
	}{
		"new":            {func(t *build.Terms) { t.ActionDigest[0]++ }, build.Done, false},
		"answered":       {func(*build.Terms) {}, build.Done, true},
		"no pool":        {func(t *build.Terms) { t.Pool = "none" }, build.CodeRefused, false},
		"low budget":     {func(t *build.Terms) { t.Cached, t.Budget = false, 1 }, build.CodeRefused, false},
		"no platform":    {func(t *build.Terms) { t.Cached, t.Platform = false, "sha256:none" }, build.CodePlatform, false},
		"past deadline":  {func(t *build.Terms) { t.Cached, t.DeadlineMillis = false, f.state().Now() }, build.CodeStale, false},
		"beyond balance": {func(t *build.Terms) { t.Cached, t.Budget = false, 1_000_000*credit }, build.CodeFunds, false},
	} {
		other := terms
		c.change(&other)
		m := f.command(f.requesters[0], build.TypeSubmit, &build.Submit{Terms: other})
		before := told(m, &other)
		got := f.send(m)[0]
		if before.Outcome.Code != c.code || before.Taken || before.Answered != c.answered {
			t.Errorf("%s: told %+v", name, before)
		}
		if c.code == build.Done && !c.answered {
			if again := told(m, &other); !again.Taken || again.Outcome != got {
				t.Errorf("%s: once it is taken, told %+v", name, again)
			}
		} else if before.Outcome != got {
			t.Errorf("%s: told %+v, and Apply answers %+v", name, before.Outcome, got)
		}
	}
}

// The table of requests once capped the farm at 218 submits a second. Here one account submits 2,000 a second of
// farm time, for longer than a build takes. The table already holds what that rate leaves while commands are valid.
func TestNoConstantCapsTheFarm(t *testing.T) {
	const (
		rate         = 2000
		perEntry     = 500
		validSeconds = 300 // of a client's command
		buildSeconds = 5   // as in docs/reference/PERFORMANCE.md
	)
	for rules, want := range map[build.Rules]int{build.RulesGuarded: 0, build.NewestRules: (buildSeconds + 1) * rate} {
		f := newFarm(t, farmOptions{lane: build.LaneHouse, workers: 3, replicas: 1, under: rules})
		f.probe().AddRequests(build.AccountID(f.requesters[0]), validSeconds*rate)

		taken, refusal := 0, build.Outcome{}
		for range (buildSeconds + 1) * rate / perEntry {
			var entry []build.Command
			for range perEntry {
				entry = append(entry, f.command(f.requesters[0], build.TypeSubmit, &build.Submit{Terms: f.terms(build.LaneHouse)}))
			}
			for _, out := range f.send(entry...) {
				if out.Code == build.Done {
					taken++
				} else {
					refusal = out
				}
			}
			f.tick(1000 * perEntry / rate)
		}
		if taken != want {
			t.Errorf("rules %d take %d builds, want %d: %v", rules, taken, want, refusal)
		}
	}
}
