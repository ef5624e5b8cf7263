package statement

import (
	"bytes"
	"encoding/csv"
	"slices"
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

// The formula is that of MONEY.md, without other_credits, which would make any line add up.
func TestRateAndTimeGiveThePayOfEachRunInASpotPool(t *testing.T) {
	books := NewBooks(november)
	replay(whole, books.Observe)
	_, text, err := books.Close()
	rows := must(csv.NewReader(bytes.NewReader(must(text, err))).ReadAll())
	passed := map[string]bool{}
	for _, row := range rows {
		if row[3] == kindBuild && row[6] == "spot" && row[11] != "" && row[20] == "passed" {
			passed[row[5]] = true
		}
	}
	checked := map[string]int{}
	for _, row := range rows {
		if !passed[row[5]] || row[1] == "treasury" || row[3] != kindPrice && row[3] != "validator" || strings.HasPrefix(row[10], "-") {
			continue
		}
		cell := func(name string) int64 { return int64(must(escrow.Parse(row[slices.Index(header, name)]))) / 1000 }
		rate, runs := must(escrow.Parse(row[13])), cell("runs")/1000
		pay := build.PriceOfWork(rate, cell("cores")*(runs*cell("fixed_seconds")+cell("paid_seconds")))
		if more := pay - must(escrow.Parse(row[10])); more < 0 || more >= escrow.Credits(runs) {
			t.Errorf("the formula gives %s for %v", pay, row)
		}
		checked[row[3]]++
	}
	if checked[kindPrice] == 0 || checked["validator"] == 0 {
		t.Errorf("the statement has only these lines of the pool: %v", checked)
	}
}
