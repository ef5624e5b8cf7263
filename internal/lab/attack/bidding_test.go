package attack

import (
	"slices"
	"testing"

	"gavel/internal/testkit/longtest"
	"gavel/raftfsm/build"
)

// auctionsOf plays a strategy once, and returns the records of its builds.
func auctionsOf(t *testing.T, rules build.Rules, text string, number uint64) (all []*build.Build) {
	t.Helper()
	s, err := ParseStrategy(text)
	if err != nil {
		t.Fatal(err)
	}
	c := s.scene()
	w, err := newWorld(Farm{build.LaneSpot, 13, 3, rules}, c)
	if err != nil {
		t.Fatal(err)
	}
	p, err := w.newPlay(*c.moveFor(Market), number)
	if err != nil {
		t.Fatal(err)
	}
	p.scheduleMarket()
	p.scheduleMoves(s)
	p.run()
	return p.state.Builds()
}

func TestTheCoalitionChoosesHowAndWhenItAnswers(t *testing.T) {
	for text, want := range map[string]struct {
		bids, passes    int
		closed, awarded int64 // after the opening
		awardedUnder11  int64
	}{
		"":                                {13, 0, 0, 0, 300},
		"bid answer=pass":                 {10, 3, 0, 0, 300},
		"bid answer=pass when=last":       {10, 3, 50, 50, 300},
		"bid answer=none worker=2":        {12, 0, 300, 300, 300},
		"bid when=last":                   {13, 0, 50, 50, 300},
		"bid when=limit worker=3":         {13, 0, 299, 299, 300},
		"bid when=free":                   {13, 0, 0, 0, 300},
		"bid when=busy":                   {13, 0, 299, 299, 300}, // the rival has a slot all the time
		"reveal when=limit":               {13, 0, 0, 2_000, 2_300},
		"bid when=last; reveal when=last": {13, 0, 50, 100, 350},
	} {
		b := auctionsOf(t, build.RulesFair, text, 1)[0]
		if len(b.Bids) != want.bids || len(b.Passed) != want.passes || b.ClosedAt-b.OpenedAt != want.closed || b.AwardedAt-b.OpenedAt != want.awarded {
			t.Errorf("%q: %d bids, %d passes, closed after %d ms, awarded after %d ms; want %+v", text, len(b.Bids), len(b.Passed), b.ClosedAt-b.OpenedAt, b.AwardedAt-b.OpenedAt, want)
		}
		if b = auctionsOf(t, build.RulesShared, text, 1)[0]; len(b.Bids) != want.bids || b.AwardedAt-b.OpenedAt != want.awardedUnder11 {
			t.Errorf("%q under rules 11: %d bids, awarded after %d ms; want %+v", text, len(b.Bids), b.AwardedAt-b.OpenedAt, want)
		}
	}
}

func TestHonestWorkersPassWhenTheyDecline(t *testing.T) {
	for _, b := range auctionsOf(t, build.RulesFair, "submit price=0 risk=0", 1) {
		if b.Terms.Reserve == 0 {
			if b.Verdict != build.NoBids || len(b.Passed) != 13 || b.ClosedAt != b.OpenedAt {
				t.Errorf("a build for nothing ends %v, with %d passes after %d ms", b.Verdict, len(b.Passed), b.ClosedAt-b.OpenedAt)
			}
			return
		}
	}
	t.Error("the coalition's build was not taken")
}

// In a rush the moment depends on the rival. Whatever the coalition chooses, no auction closes without an answer of each worker.
func TestTheCoalitionWaitsForItsRival(t *testing.T) {
	for text, timed := range map[string]bool{
		"pool rush=yes":                 false,
		"pool rush=yes; bid when=busy":  true,
		"pool rush=yes; bid when=free":  true,
		"pool rush=slow; bid when=busy": true,
	} {
		var all []*build.Build
		for number := range uint64(4) {
			all = append(all, auctionsOf(t, build.RulesFair, text, number)...)
		}
		between := func(b *build.Build) bool { return !slices.Contains([]int64{0, slowMillis, 299}, b.ClosedAt-b.OpenedAt) }
		if got := slices.ContainsFunc(all, between); got != timed {
			t.Errorf("%q: an auction closes at a moment that the rival decides: %t", text, got)
		}
		for _, b := range all {
			if len(b.Bids)+len(b.Passed) != 13 {
				t.Errorf("%q: an auction closes after %d ms with %d bids and %d passes", text, b.ClosedAt-b.OpenedAt, len(b.Bids), len(b.Passed))
			}
		}
	}
}

// A late answer once paid in a rush, because a full worker passed. It then needed a free slot both when it answered and at the award.
func TestLongWaitsDoNotPayInARush(t *testing.T) {
	longtest.Slow(t)
	s := searchOn(t, Farm{build.LaneSpot, 13, 3, build.NewestRules})
	for _, text := range []string{"bid when=last", "bid when=limit", "bid when=busy", "reveal when=last", "reveal when=busy"} {
		if got := measured(t, s, "pool rush=yes; "+text, FinalPlays); got.Breaks(Profit) {
			t.Errorf("%q gains %v in %d plays", text, got.Profit.Total, got.Plays)
		}
	}
}

// The last worker to open its bid chooses the moment of the award. That pays without the early close too, so the
// early close has not brought this weakness.
func TestAShortWaitPaysInARush(t *testing.T) {
	longtest.Slow(t)
	const text = "pool rush=yes; reveal when=soon"
	for _, rules := range []build.Rules{build.RulesShared, build.NewestRules} {
		s := searchOn(t, Farm{build.LaneSpot, 13, 3, rules})
		f := Find{Goal: Profit, Tally: measured(t, s, text, FinalPlays)}
		f.Strategy, _ = ParseStrategy(text)
		if name, err := explain(s, f); !f.Tally.Breaks(Profit) || name != "late answers" {
			t.Errorf("rules %d: a profit of %v in %d plays is explained by %q, %v", rules, f.Tally.Profit.Total, f.Tally.Plays, name, err)
		}
	}
}

func TestTheSearchTriesEveryMoment(t *testing.T) {
	for lane, tried := range map[build.Lane]bool{build.LaneSpot: true, build.LaneLease: true, build.LaneBatch: false} {
		s := searchOn(t, Farm{lane, 13, 3, build.NewestRules})
		var texts []string
		for _, m := range s.shortStrategies() {
			texts = append(texts, m.String())
		}
		for _, move := range []string{"bid answer=pass", "bid answer=none", "bid when=last", "bid when=limit", "bid when=busy", "bid when=free", "reveal when=busy", "reveal when=soon"} {
			if slices.Contains(texts, "pool rush=slow; "+move) != tried {
				t.Errorf("%v: %q is tried in a rush: %t", lane, move, !tried)
			}
		}
	}
}
