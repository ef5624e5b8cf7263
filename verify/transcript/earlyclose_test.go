package transcript

import (
	"slices"
	"strings"
	"testing"

	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
)

// answered returns a judge of an auction that opened at 1000 and closed at 1050. Worker 1 has bid, worker 2 has passed, and workers 3 and 4 are
// barred. The operators of 3 and 4 each have a coordinator, and that of 3 is the auctioneer.
func answered() *judge {
	b := &build.Build{
		Rules: build.RulesFair, OpenedAt: 1000, ClosedAt: 1050, VerdictAt: 9000, BiddingDone: true, Auctioneer: build.ID{13},
		Bids: []build.Bid{{Worker: build.ID{1}, Domain: "a"}}, Passed: []build.ID{{2}}, Barred: []build.ID{{3}, {4}},
	}
	j := &judge{t: new(build.Transcript), b: b, report: new(Report), eligible: map[[32]byte]string{}, proofs: map[string]build.DrawProof{build.PurposeAuctioneer: {}}}
	j.t.Params.BiddingMillis, j.t.Pool.Domain = 300, build.DomainOperator
	j.t.Coordinators = []build.Coordinator{{ID: build.ID{13}, Operator: "c"}, {ID: build.ID{14}, Operator: "d"}}
	for i, domain := range []string{"a", "b", "c", "d"} {
		id := build.ID{byte(i + 1)}
		b.Eligible = append(b.Eligible, build.Candidate{Worker: id, Domain: domain})
		j.eligible[id] = domain
	}
	return j
}

func mentions(lines []string, text string) bool {
	return slices.ContainsFunc(lines, func(line string) bool { return strings.Contains(line, text) })
}

// A forger can name a bidder that it cut off as barred. So the report lists every barred worker whose reason the record does not show.
func TestBarredWorkersAreProvenOrListed(t *testing.T) {
	for name, c := range map[string]struct {
		change    func(*judge)
		proven    bool
		unchecked string
	}{
		"one of another operator": {func(*judge) {}, true, "1 invited worker was leased to another requester:"},
		"only the auctioneer's operator": {func(j *judge) {
			j.b.Passed, j.b.Barred = []build.ID{{2}, {4}}, []build.ID{{3}}
		}, true, ""},
		"a replaced auctioneer": {func(j *judge) { j.b.AuctioneerRound = 1 }, false, "2 invited workers were leased to another requester, or owned by"},
		"a pool of machines":    {func(j *judge) { j.t.Pool.Domain = build.DomainMachine }, false, "2 invited workers were leased to another requester, or owned by"},
	} {
		j := answered()
		c.change(j)
		j.checkBiddingEnd()
		r := j.report
		if len(r.Deviations) > 0 || mentions(r.Proven, "1 barred worker belongs") != c.proven {
			t.Errorf("%s: violations %v, proven %q", name, r.Deviations, r.Proven)
		}
		if mentions(r.NotChecked, c.unchecked) != (c.unchecked != "") {
			t.Errorf("%s: not checked %q, want %q", name, r.NotChecked, c.unchecked)
		}
	}
}

func TestTheCloseFollowsFromTheAnswers(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*build.Build)
		want   string
	}{
		"the last answer in the extra time": {func(b *build.Build) { b.ClosedAt = 4299 }, ""},
		"an answer after the extra time":    {func(b *build.Build) { b.ClosedAt = 4300 }, "Build.ClosedAt"},
		"a close before the opening":        {func(b *build.Build) { b.ClosedAt = 999 }, "Build.ClosedAt"},
		"all answered, and no close":        {func(b *build.Build) { b.BiddingDone = false }, "Build.BiddingDone"},
		"barred in another order":           {func(b *build.Build) { slices.Reverse(b.Barred) }, "Build.Barred"},
		"one barred and one silent":         {func(b *build.Build) { b.Barred = b.Barred[:1] }, "Build.Barred"},
		"silence for the whole time":        {func(b *build.Build) { b.Barred, b.ClosedAt = nil, 1300 }, ""},
		"silence for less":                  {func(b *build.Build) { b.Barred, b.ClosedAt = nil, 1299 }, "Build.ClosedAt"},
		"a time, and no close":              {func(b *build.Build) { b.Barred, b.BiddingDone = nil, false }, "Build.ClosedAt"},
		"all barred, and no answer":         {func(b *build.Build) { b.Bids, b.Passed, b.Eligible = nil, nil, b.Eligible[2:] }, "Build.Barred"},
		"only the invited count":            {func(b *build.Build) { b.Invitation, b.Barred = &build.Invitation{Workers: []build.ID{{2}, {1}}}, nil }, ""},
		"a pass without an invitation":      {func(b *build.Build) { b.Invitation, b.Barred = &build.Invitation{Workers: []build.ID{{1}}}, nil }, "Build.Passed[0]"},
	} {
		j := answered()
		c.change(j.b)
		j.checkBiddingEnd()
		var got []string
		for _, d := range j.report.Deviations {
			got = append(got, d.Field)
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: %v, want %q", name, j.report.Deviations, c.want)
		}
	}
}

func TestALoneBidIsNotedOnlyIfAWorkerDidNotAnswer(t *testing.T) {
	for name, c := range map[string]struct {
		silent   bool
		closedAt int64
		noted    bool
	}{
		"all have answered":     {false, 1050, false},
		"without extra time":    {true, 1300, true},
		"after the extra time":  {true, 4300, false},
		"just before it is out": {true, 4299, true},
	} {
		j := answered()
		j.b.ClosedAt = c.closedAt
		if c.silent {
			j.b.Barred = nil
		}
		j.awards = []award{{attempt: indexedAttempt{Attempt: &build.Attempt{AssignedAt: 5000}}}}
		j.noteLoneBid()
		if mentions(j.report.NotChecked, "only one independent party") != c.noted {
			t.Errorf("%s: %q", name, j.report.NotChecked)
		}
	}
}

func TestACloseByTimeCountsTheSilent(t *testing.T) {
	j := answered()
	j.b.Barred, j.b.ClosedAt = nil, 1300
	j.checkBiddingEnd()
	if want := "bidding ended after its time: of 4 invited workers, 1 bid, 1 passed, and 2 did not answer"; !mentions(j.report.Proven, want) {
		t.Errorf("%q is not in %q", want, j.report.Proven)
	}
}

// The report named another party's score for a lone bid, left out the ceiling, and drew "among the 1 best scores".
func TestTheAwardSaysNoMoreThanIsSo(t *testing.T) {
	rival := build.Bid{Worker: build.ID{2}, Domain: "b", Price: 2, Revealed: true}
	for name, c := range map[string]struct {
		change    func(*judge)
		want, not string
	}{
		"lone":    {func(*judge) {}, "from the build's value alone", "best score of another"},
		"a rival": {func(j *judge) { j.b.Bids = append(j.b.Bids, rival) }, "price), and its pay is computed from the best score of another party", "ceiling"},
		"ceiling": {func(j *judge) { j.b.Ceiling = 2_400_000 }, "at most the recorded ceiling of 2.4", "best score of another"},
		"skipped": {func(j *judge) {
			j.b.Bids = append(j.b.Bids, build.Bid{Worker: build.ID{2}, Domain: "b", Revealed: true, Skipped: true})
		}, "apart from bids that were skipped", "best score of another"},
		"one candidate": {func(j *judge) {
			j.t.Pool.Settings.Chance, j.b.Bids = 3, append(j.b.Bids, rival)
		}, "has the best score", "drawn"},
	} {
		j := answered()
		j.b.Terms = build.Terms{Reserve: 10_000_000, Value: auction.Constant(10_000_000)}
		j.b.Bids[0].Price, j.b.Bids[0].Revealed = 1, true
		j.awards = []award{{attempt: indexedAttempt{Attempt: &build.Attempt{Worker: build.ID{1}}}}}
		c.change(j)
		j.checkClearing()
		if got := j.report.Proven; !mentions(got, c.want) || mentions(got, c.not) {
			t.Errorf("%s: %q", name, got)
		}
	}
}
