package client

import (
	"context"
	"testing"
	"time"

	"google.golang.org/grpc"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/protocol/buildsize"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// timedDraft returns the draft of a build in a new market's default pool. An expected time of 0 is a first build.
func timedDraft(t *testing.T, expected time.Duration, change ...func(*Order)) *draft {
	t.Helper()
	o, err := NewOrder(t.TempDir(), []string{"true"})
	if err != nil {
		t.Fatal(err)
	}
	o.ExpectTime = expected
	for _, c := range change {
		c(o)
	}
	rules := (&build.Pool{Name: "default", Lane: build.LaneSpot, Domain: build.DomainOperator}).Under(build.NewestRules)
	pool := &gavelv1.Pool{Name: rules.Name, Lane: rules.Lane.String(), Rules: wire.Encode(rules), SpotRate: int64(build.DefaultSpotRate)}
	d := &draft{order: o, rules: rules, pool: pool, info: &gavelv1.InfoResponse{Rules: uint32(build.NewestRules), AuctioneerFee: 10_000, Pools: []*gavelv1.Pool{pool}}}
	d.estimate = o.request().EstimateOr(d.firstBuild())
	d.fitter = fitter{pool: rules, derive: d.termsUnder}
	if d.terms, err = d.termsUnder(fit{}); err != nil {
		t.Fatal(err)
	}
	return d
}

func TestSmallBalanceShortensTheLimitOnlyWhileTheCommandCanEnd(t *testing.T) {
	for _, c := range []struct {
		expected    time.Duration
		balance     escrow.Credits
		limitMillis int64 // 0: the balance is too small
	}{
		{0, escrow.One, 16_479},
		{0, 70_000, 0},
		{time.Second, 100_000, 1_479},
		{time.Minute, 4 * escrow.One, 0},
	} {
		d := timedDraft(t, c.expected)
		fits := new(Farm).fitToBalance(d, c.balance)
		if limit := d.rules.LimitMillis(d.terms); fits != (c.limitMillis > 0) || fits && (limit != c.limitMillis || d.terms.Budget > c.balance) {
			t.Errorf("%v with %v credits: fits %v, with a limit of %d ms and a budget of %v", c.expected, c.balance, fits, limit, d.terms.Budget)
		}
	}
}

// smallStakes is a farm whose sellers have the stake for builds that declare up to so many milliseconds.
type smallStakes struct {
	gavelv1.FarmClient
	declaredMillis int64
}

func (s smallStakes) Pools(_ context.Context, in *gavelv1.PoolsRequest, _ ...grpc.CallOption) (*gavelv1.PoolsResponse, error) {
	var terms build.Terms
	err := wire.Decode(in.Terms, &terms)
	if terms.Size.Millis > s.declaredMillis {
		return &gavelv1.PoolsResponse{Obstacle: &gavelv1.Obstacle{Why: "too little stake"}}, err
	}
	return new(gavelv1.PoolsResponse), err
}

func TestSmallStakesShortenTheDeclaredTime(t *testing.T) {
	day := func(o *Order) { o.Action.TimeoutMillis = build.MaxTimeoutMillis }
	sampled := func(o *Order) { o.SamplePPM = 50_000 }
	for name, c := range map[string]struct {
		draft *draft
		fits  bool
	}{
		"a first build with a long timeout":    {timedDraft(t, 0, day), true},
		"half an hour":                         {timedDraft(t, 30*time.Minute, day), true},
		"an hour, which could not end":         {timedDraft(t, time.Hour, day), false},
		"a build that pays its declared time":  {timedDraft(t, 30*time.Minute, day, sampled), false},
		"a first build, which is always rerun": {timedDraft(t, 0, day, sampled), true},
	} {
		d, before := c.draft, c.draft.terms.Size
		fits := d.fitter.toStakes(t.Context(), smallStakes{declaredMillis: 624_000}, d.terms)
		millis := d.terms.Size.Millis
		if fits != c.fits || fits && (millis > 624_000 || millis < 624_000*3/4) || !fits && d.terms.Size != before {
			t.Errorf("%s: fits %v, and declares %d ms", name, fits, millis)
		}
		if caps := buildsize.CapsOf(d.terms, buildsize.Params(d.info), d.rules); caps != (buildsize.Caps{}) {
			t.Errorf("%s: the next try would take the fit for the user's limit: %+v", name, caps)
		}
	}
}

func TestStoppedBuildGetsMoreTimeUnlessItsBuyerHasSetTheLimit(t *testing.T) {
	hurry := func(o *Order) { o.WorthPerMinute = new(escrow.One) }
	price := func(credits escrow.Credits) func(*Order) {
		return func(o *Order) { o.MaxPrice = new(credits * escrow.One) }
	}
	for name, c := range map[string]struct {
		draft       *draft
		limitMillis int64 // of the next try; 0 if there is none
	}{
		"a repeated build":                 {timedDraft(t, time.Second), 80_000},
		"the default offer for speed":      {timedDraft(t, 0, hurry), 600_000},
		"the same offer, but typed":        {timedDraft(t, 0, hurry, price(10)), 499_979},
		"a price that has ended the build": {timedDraft(t, 0, price(2)), 0},
	} {
		d := c.draft
		stopped := &gavelv1.Build{Id: make([]byte, 32), Pool: "default", Status: buildsize.Stopped, Terms: wire.Encode(d.terms), LimitMillis: d.rules.LimitMillis(d.terms)}
		next, err := newNextTry(stopped, d.info)
		if (err == nil) != (c.limitMillis > 0) || err == nil && d.rules.LimitMillis(next.terms) != c.limitMillis {
			t.Errorf("%s: the next try has the terms %+v, %v", name, next.terms, err)
		}
	}
}

// The farm may switch its rules between two tries, and the old budget may be too small for the new pool.
func TestInterruptedBuildOfFlatFeesIsTriedAgainByTime(t *testing.T) {
	old, now := spotDraft(t, 9*time.Minute, nil), timedDraft(t, 0)
	next, err := newNextTry(&gavelv1.Build{Id: make([]byte, 32), Pool: "default", Terms: wire.Encode(old.terms)}, now.info)
	if err != nil {
		t.Fatal(err)
	}
	if err := next.terms.Validate(buildsize.Params(now.info), now.rules); err != nil || next.terms.Budget > old.terms.Budget {
		t.Errorf("the next try has the terms %+v, %v", next.terms, err)
	}
}
