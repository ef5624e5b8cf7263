package statement

import (
	"strings"
	"testing"

	"gavel/raftfsm"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// A build of 60 s on one core, among six operators. Its builder asks 0.011, and the next one 0.012.
func TestBuildersLineHasItsWholeRate(t *testing.T) {
	spot := &build.Pool{Lane: build.LaneSpot}
	rate := &build.Pool{Lane: build.LaneRate, Rate: build.DefaultRateRules()}
	for name, c := range map[string]struct {
		pool    *build.Pool
		rules   build.Rules
		verdict build.State
		paid    escrow.Credits
		want    string // the columns from cores to other_credits
	}{
		"spot":            {spot, build.RulesTimed, build.Agreed, 912_304, "1.000,0.020,0.0152,1,60.000,0,0,0.000,0"},
		"spot, flaky":     {spot, build.RulesTimed, build.NonDeterministic, 660_220, "1.000,0.020,0.011,1,60.000,0,0,0.000,0"},
		"rate":            {rate, build.RulesTimed, build.Agreed, 912_304, "1.000,0.020,0.0152,1,60.000,0,0,0.000,0"},
		"rate, flaky":     {rate, build.RulesTimed, build.NonDeterministic, 660_220, "1.000,0.020,0.011,1,60.000,0,0,0.000,0"},
		"rate, rules 14":  {rate, build.RulesTimed - 1, build.Agreed, 720_240, "1.000,0.020,0.012,1,60.000,0,0,0.000,0"},
		"spot, flat fees": {spot, build.RulesTimed - 1, build.Agreed, 720_240, ",,,,,,,,"},
	} {
		const reserve = 4_800_400
		builder, requester := raftfsm.ID{1}, raftfsm.ID{7}
		transcript := &build.Transcript{Pool: *c.pool.Under(c.rules), Build: build.Build{
			ID: raftfsm.ID{9}, Rules: c.rules, Verdict: c.verdict, Domains: 6, AwardedAt: 1,
			Terms: build.Terms{
				Reserve: reserve, Value: auction.Constant(reserve), TimeoutMillis: 600_000, Size: build.Size{Millis: 60_000}, Validators: 2, SamplePPM: 1_000_000,
			},
			Bids:     []build.Bid{{Worker: builder, Domain: "a", Price: 660_220, Revealed: true}, {Domain: "b", Price: 720_240, Revealed: true}},
			Price:    660_220,
			Attempts: []build.Attempt{{Round: build.RoundFirst, Worker: builder, State: build.AttemptOpened}},
		}}
		b := &transcript.Build
		b.Reference = reserve - 720_240
		if c.pool == rate {
			b.Price, b.Share = 11_000, 12_000
		}
		e := entryLines{byKey: map[lineKey]*line{}}
		pay := e.line(lineKey{account: builder, other: requester, build: b.ID, kind: kindPrice})
		pay.amount = c.paid
		e.addMeters(transcript, requester)
		if got := strings.Join(pay.meter.columns(pay.amount), ","); got != c.want {
			t.Errorf("%s: the builder's line has %s, want %s", name, got, c.want)
		}
	}
}
