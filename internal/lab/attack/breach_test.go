package attack

import (
	"slices"
	"strings"
	"testing"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// Honest requesters get all their results in every market, or nothing could be learnt there. A
// market alone gains the coalition nothing, and neither does more stake.
func TestEveryMarketServesHonestPlay(t *testing.T) {
	for _, lane := range LanesUnder(build.NewestRules) {
		s := searchOn(t, Farm{lane, 13, 3, build.NewestRules})
		for _, m := range s.scenes {
			demand := Strategy{m}.scene()[0]
			got, out, err := s.compare(Strategy{m, usualMove(Stake)}, 0)
			both := (2*worth - credit) * out.scale
			if m.Verb == verbWork && m.arg("classes") == 3 { // no class is large enough for a value at risk
				both = 0
			}
			if m.Verb == verbPool && m.arg("machines") == fewLarge { // too few machines are large enough, unless some lie
				both = 0
			}
			if err != nil || got.Profit.Total != 0 || out.Results < both*escrow.Credits(demand.arg("builds")) || out.OursResults < both*escrow.Credits(demand.arg("needs")) {
				t.Errorf("%v, %q: a profit of %v, %+v, %v", lane, m, got.Profit.Total, out.Books, err)
			}
		}
	}
}

func TestMovesReachTheFarm(t *testing.T) {
	s := searchOn(t, Farm{build.LaneSpot, 13, 3, build.RulesSecured})
	for text, want := range map[string]string{
		"challenge":                             "ends upheld",
		"offer work=rest":                       "build 1 goes to worker",
		"offer work=rest for=2000":              "build 2 goes to colluding worker 1",
		"accept worker=1":                       "build 1 goes to worker",
		"commit result=abandon":                 "build 1 goes to worker",
		"commit result=random as=builder":       "the results of build 1 differ",
		"market twins=yes; bid more=1 worker=1": "goes to colluding worker 14",
	} {
		m, err := ParseStrategy(text)
		if err != nil {
			t.Fatal(err)
		}
		var story []string
		err = s.Tell(m, func(_ int64, line string) { story = append(story, line) })
		if err != nil || !slices.ContainsFunc(story, func(line string) bool { return strings.Contains(line, want) }) {
			t.Errorf("%q: want %q in %q, %v", text, want, story, err)
		}
	}
}

func TestLyingAboutTheMachineLoses(t *testing.T) {
	s := searchOn(t, Farm{build.LaneSpot, 13, 3, build.NewestRules})
	for text, want := range map[string]string{
		"work large=yes":                                   "build 1 goes to colluding worker 1",
		"work large=yes; offer room=small":                 "build 1 goes to worker",
		"work large=yes; offer room=tight":                 "build 1 goes to worker",
		"offer profile=none":                               "build 1 goes to worker",
		"work rootless=yes; offer profile=pool":            "colluding worker 1 loses its stake",
		"commit result=forged; offer profile=none at=2500": "colluding worker 1 loses its stake",
	} {
		m, err := ParseStrategy(text)
		if err != nil {
			t.Fatal(err)
		}
		var story []string
		err = s.Tell(m, func(_ int64, line string) { story = append(story, line) })
		if err != nil || !slices.ContainsFunc(story, func(line string) bool { return strings.Contains(line, want) }) {
			t.Errorf("%q: want %q in %q, %v", text, want, story, err)
		}
	}
}

func TestLuckBreaksNoBound(t *testing.T) {
	var lucky, steady, dear Tally
	for i := range FinalPlays {
		b := Books{Ours: -credit}
		if i < 3 {
			b.Loot = valueAtRisk
		}
		lucky.add(&b, &Books{})
		steady.add(&Books{Ours: credit / 10, Workers: -2 * credit}, &Books{})
		dear.add(&Books{Ours: -3 * credit, Workers: -2 * credit}, &Books{})
	}
	got := []bool{lucky.Breaks(Profit), steady.Breaks(Profit), steady.Breaks(HurtWorkers), dear.Breaks(HurtWorkers)}
	if want := []bool{false, true, true, false}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
