package buildterms

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// The steps are valid for all amounts, never below the line, and above it by at most a thirtieth of its fall, or a millisecond's.
func TestFallingValueFollowsItsLine(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 5_000 {
		maximum, perMinute, last := escrow.Credits(r.Int64N(2<<r.IntN(54))), escrow.Credits(r.Int64N(2<<r.IntN(54))), 60_000+r.Int64N(2<<r.IntN(26))
		v := fallingValue(maximum, perMinute, last)
		if err := v.Validate(maximum); err != nil {
			t.Fatalf("%v less %v a minute until %d ms: %v", maximum, perMinute, last, err)
		}
		line := func(millis int64) float64 { return max(0, float64(maximum)-float64(perMinute)*float64(millis)/60_000) }
		at := r.Int64N(last) >> r.IntN(20)
		rounding := 2 + float64(maximum)/1e9
		if above := float64(v.At(uint64(at))) - line(at); above < -rounding || above > (line(0)-line(last))/30+float64(perMinute)/30_000+rounding {
			t.Fatalf("%v less %v a minute until %d ms: at %d ms the value is %v", maximum, perMinute, last, at, v.At(uint64(at)))
		}
	}
}

func TestWorthNeedsAnAuction(t *testing.T) {
	for lane, ok := range map[string]bool{"spot": true, "lease": true, "house": false, "batch": false, "lottery": false, "rate": false} {
		terms := &build.Terms{Reserve: DefaultMaxPrice, TimeoutMillis: 600_000}
		err := (&Request{WorthPerMinute: new(escrow.One)}).setValueOfSpeed(terms, &gavelv1.Pool{Name: "p", Lane: lane})
		if ok != (err == nil) || ok != (len(terms.Value.Steps) > 1) || !ok && !strings.Contains(err.Error(), "--worth-per-minute") {
			t.Errorf("lane %s: %d steps, %v", lane, len(terms.Value.Steps), err)
		}
	}
}

// A smaller budget would buy a smaller fine for a forger.
func TestDefaultBudgetCoversTheValueAtRisk(t *testing.T) {
	info := &gavelv1.InfoResponse{Rules: uint32(build.NewestRules), Pools: []*gavelv1.Pool{{Name: "spot", Lane: "spot"}}}
	for want, o := range map[escrow.Credits]Request{250 * escrow.One: {}, 750 * escrow.One: {SamplePPM: 500_000}, 30 * escrow.One: {Budget: new(30 * escrow.One)}} {
		o.Validators, o.ValueAtRisk, o.Action.TimeoutMillis = 2, new(1_000*escrow.One), 1_000
		if terms, _, err := o.Terms(info, [32]byte{}); err != nil || terms.Budget != want {
			t.Errorf("the terms are %+v, want a budget of %v: %v", terms, want, err)
		}
	}
}

func TestTheBudgetCoversTheRiskInEachLaneWithPrices(t *testing.T) {
	rate := &build.Pool{Name: "rate", Lane: build.LaneRate, Domain: build.DomainOperator, Rate: build.DefaultRateRules()}
	for _, pool := range []*gavelv1.Pool{{Name: "spot", Lane: "spot"}, {Name: "rate", Lane: "rate", Rules: wire.Encode(rate)}} {
		o := Request{Validators: 2, ValueAtRisk: new(1_000 * escrow.One)}
		o.Action.TimeoutMillis = 1_000
		terms, _, err := o.Terms(&gavelv1.InfoResponse{Rules: uint32(build.NewestRules), Pools: []*gavelv1.Pool{pool}}, [32]byte{})
		if err != nil || terms.Budget != terms.RiskBudget() {
			t.Errorf("pool %s: the terms are %+v: %v", pool.Name, terms, err)
		}
	}
}

// A maximum price that a batch pool cannot keep is refused with the sum it comes
// from and the ways out; none given, it is that sum.
func TestBatchPrice(t *testing.T) {
	for _, c := range []struct {
		metered bool
		reserve escrow.Credits
		timeout int64
		given   escrow.Credits // 0: none
		want    escrow.Credits
		says    string
	}{
		{metered: true, reserve: 2 * escrow.One, timeout: 3000, want: 6 * escrow.One},
		{metered: true, reserve: 2 * escrow.One, timeout: 3000, given: 7 * escrow.One, want: 7 * escrow.One},
		{metered: true, reserve: 2 * escrow.One, timeout: 3000, given: 3 * escrow.One,
			says: "--max-price 3 is below 6, which is the most that a build can cost in pool p (the reserve price of 2 per core-second for the full --timeout of 3s). Give --max-price 6, or a shorter --timeout"},
		{reserve: 2 * escrow.One, timeout: 3000, given: escrow.One, says: "--max-price 1 is below 2, which is the reserve price of pool p. Give --max-price 2"},
		{reserve: 2 * escrow.One, timeout: 3000, want: 2 * escrow.One},
		{metered: true, reserve: 1 << 48, timeout: build.MaxTimeoutMillis, says: "give a shorter --timeout"},
	} {
		o := &Request{}
		if c.given > 0 {
			o.MaxPrice = &c.given
		}
		o.Action.TimeoutMillis = c.timeout
		price, err := o.batchPrice("p", &build.BatchRules{Reserve: c.reserve, Metered: c.metered})
		if c.says == "" && (err != nil || price != c.want) || c.says != "" && (err == nil || !strings.Contains(err.Error(), c.says)) {
			t.Errorf("%+v: %v, %v", c, price, err)
		}
	}
}

func TestCleanWarm(t *testing.T) {
	got, err := CleanWarm([]string{"/tmp/target/", "~/.cache/go-build", "$HOME/.cache/go-build"})
	if err != nil || !slices.Equal(got, []string{".cache/go-build", "target"}) {
		t.Errorf("got %q, %v", got, err)
	}
	for _, bad := range [][]string{{""}, {"~/"}, {"/tmp"}, {"target"}, {"/tmp/../etc"}, {"/tmp/a", "/tmp/a/b"}} {
		if got, err := CleanWarm(bad); err == nil {
			t.Errorf("CleanWarm(%q) = %q", bad, got)
		}
	}
}
