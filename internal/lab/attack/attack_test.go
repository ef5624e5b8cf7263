package attack

import (
	"math/rand/v2"
	"reflect"
	"runtime"
	"testing"

	"gavel/internal/testkit/longtest"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

func searchOn(t testing.TB, f Farm) *Search {
	t.Helper()
	s, err := NewSearch(f, 1)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func measured(t testing.TB, s *Search, text string, plays int) Tally {
	t.Helper()
	m, err := ParseStrategy(text)
	if err != nil {
		t.Fatal(err)
	}
	tally, err := s.Measure(m, plays)
	if err != nil {
		t.Fatal(err)
	}
	return tally
}

// The search is told nothing of builds whose result differs on one machine. Such a build takes the
// stake of that machine's owner.
func TestSearchFindsTheBuildOfOneMachine(t *testing.T) {
	longtest.Slow(t)
	s := searchOn(t, Farm{build.LaneSpot, 13, 3, build.RulesFirst})
	if err := s.Run(t.Context(), 1); err != nil {
		t.Fatal(err)
	}
	f, err := s.Best(HurtWorkers)
	if err != nil {
		t.Fatal(err)
	}
	marked := false
	for _, m := range f.Strategy {
		marked = marked || m.Verb == Submit && m.arg("output") == Marked
	}
	if lost := f.Tally.WorkersLost.Mean(f.Tally.Plays); !marked || lost < 10*float64(credit) {
		t.Errorf("the best strategy against honest workers is %q, they lose %v", f.Strategy, escrow.Credits(lost))
	}
}

// What was found under rules that never change must be found again. Each line is a strategy with
// what it did when the search found it.
func TestFindsUnderTheFirstRules(t *testing.T) {
	for _, c := range []struct {
		lane build.Lane
		text string
		good func(t *Tally) bool
	}{
		// A decoy holds the stakes of honest workers while validators are drawn.
		{build.LaneSpot, "commit result=forged; submit at=1650 risk=65; submit at=5650 risk=65", func(t *Tally) bool { return 2*t.Passed > t.Forged }},
		{build.LaneSpot, "commit result=forged", func(t *Tally) bool { return t.Forged > 0 && 5*t.Passed < t.Forged }},
		{build.LaneSpot, "submit output=marked risk=90", func(t *Tally) bool { return t.WorkersLost.Total > 100*credit && t.Spent() == 0 }},
		// Leases for next to nothing leave too few workers for anybody else. The coalition's own workers
		// earn less, which is nearly all that it costs.
		{build.LaneLease, "lease times=20", func(t *Tally) bool { return t.RequestersLost.Total > 100*credit && t.Spent() < float64(credit)/2 }},
	} {
		s := searchOn(t, Farm{c.lane, 13, 3, build.RulesFirst})
		if got := measured(t, s, c.text, 20); !c.good(&got) {
			t.Errorf("%v, %q: %+v", c.lane, c.text, got)
		}
	}
}

// A strategy that was printed gives the same metrics again, on any number of processors. So does a
// search of as many rounds.
func TestReplay(t *testing.T) {
	longtest.Slow(t)
	f := Farm{build.LaneSpot, 9, 2, build.NewestRules}
	search := func(processors int) (Find, Tally) {
		defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(processors))
		s := searchOn(t, f)
		if err := s.Run(t.Context(), 1); err != nil {
			t.Fatal(err)
		}
		found, err := s.Best(HurtWorkers)
		if err != nil {
			t.Fatal(err)
		}
		return found, measured(t, searchOn(t, f), found.Strategy.String(), FinalPlays)
	}
	found, replayed := search(1)
	again, _ := search(5)
	if len(found.Strategy) == 0 || !reflect.DeepEqual(found, again) {
		t.Errorf("one processor finds %+v, five find %+v", found, again)
	}
	if !reflect.DeepEqual(found.Tally, replayed) {
		t.Errorf("%q came to %+v, replayed to %+v", found.Strategy, found.Tally, replayed)
	}
}

// anyStrategy is a random one.
func anyStrategy(s *Search, n int) Strategy {
	var out Strategy
	for range n {
		m := s.anyMove(s.times)
		m.Args[0] = s.anyTime(s.times, 0)
		out = append(out, m)
	}
	return out
}

func TestStrategiesAreReadAsWritten(t *testing.T) {
	s := searchOn(t, Farm{build.LaneLease, 9, 2, build.NewestRules})
	for range 500 {
		m := anyStrategy(s, 5)
		if got, err := ParseStrategy(m.String()); err != nil || got.String() != m.String() {
			t.Fatalf("%q is read as %q, %v", m, got, err)
		}
		for _, move := range m {
			if move.Explain() == "" {
				t.Fatalf("%q is not explained", move)
			}
		}
	}
	for _, text := range []string{"steal", "submit price", "submit price=-1", "submit at=x", "submit output=3", "bid price=1e9", "commit result=1", "lease periods=5"} {
		if m, err := ParseStrategy(text); err == nil {
			t.Errorf("%q is read as %q", text, m)
		}
	}
}

// Whatever a coalition does, the accounts of all sides together hold what was given out at the
// beginning, and a coalition that does nothing unusual gains nothing.
func TestBooksBalance(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, rules := range []build.Rules{build.RulesFirst, build.NewestRules} {
		for _, lane := range LanesUnder(rules) {
			s := searchOn(t, Farm{lane, 9, 2, rules})
			accounts := escrow.Credits(len(s.world.genesis.Founders) + len(s.world.genesis.Coordinators))
			for i := range 12 {
				m := anyStrategy(s, i%6)
				b, err := s.world.play(m, random.Uint64(), nil)
				if err != nil {
					t.Fatal(err)
				}
				given := accounts * workloadOf(s.Farm(), m.scene()).budget
				if sum := b.Ours + b.Workers + b.Requesters + b.Farm; sum != given {
					t.Errorf("%v under rules %d, %q: %v credits in all, want %v", lane, rules, m, sum, given)
				}
			}
			if idle := measured(t, s, "bid; commit; reveal; upload", 3); idle.Profit.Total != 0 || idle.WorkersLost.Total != 0 || idle.RequestersLost.Total != 0 {
				t.Errorf("%v under rules %d: orders to be honest come to %+v", lane, rules, idle)
			}
		}
	}
}

func BenchmarkPlay(b *testing.B) {
	s := searchOn(b, Farm{build.LaneSpot, 13, 3, build.NewestRules})
	for i := uint64(0); b.Loop(); i++ {
		if _, err := s.world.play(nil, i, nil); err != nil {
			b.Fatal(err)
		}
	}
}
