package buildsize

import (
	"math/rand/v2"
	"strings"
	"testing"

	"gavel/raftfsm/build"
	"gavel/raftfsm/draw"
	"gavel/raftfsm/escrow"
)

var (
	spotPool = (&build.Pool{Name: "default", Lane: build.LaneSpot}).Under(build.NewestRules)
	spotFees = &build.Params{AuctioneerFee: 10_000}
)

func spotTerms(timeoutMillis int64) *build.Terms {
	return &build.Terms{Platform: build.PlatformHost, TimeoutMillis: timeoutMillis, Validators: 2, SamplePPM: draw.PPM}
}

func TestFirstBuildRunsUntilItsTimeout(t *testing.T) {
	for _, timeout := range []int64{1, 9_999, 600_000, 600_001, build.MaxTimeoutMillis} {
		terms := spotTerms(timeout)
		terms.SamplePPM = 1
		err := Declare(terms, spotFees, spotPool, build.Size{CPUMillis: 1000}, FirstBuild(spotPool, timeout), Caps{})
		if err != nil || spotPool.LimitMillis(terms) != timeout || terms.SamplePPM != draw.PPM {
			t.Errorf("with a timeout of %d ms the terms are %+v, %v", timeout, terms, err)
		}
	}
}

func TestLowLimitsShortenASpotPoolsRuns(t *testing.T) {
	const credit = escrow.One
	first, minute := FirstBuild(spotPool, 600_000), Estimate{Millis: 60_000}
	for name, c := range map[string]struct {
		estimate        Estimate
		caps            Caps
		declared, limit int64
		budget          escrow.Credits
		refusal         string
	}{
		"a first build":                 {estimate: first, declared: 150_000, limit: 600_000, budget: 36_011_200},
		"a repeated build":              {estimate: minute, declared: 60_000, limit: 240_000, budget: 14_411_200},
		"a first build, a low price":    {estimate: first, caps: Caps{Price: new(2 * credit)}, declared: 24_996, limit: 99_980, budget: 6_010_000},
		"a first build, one credit":     {estimate: first, caps: Caps{Budget: new(credit)}, declared: 4_120, limit: 16_479, budget: 999_959},
		"a repeated build, a low price": {estimate: minute, caps: Caps{Price: new(2 * credit)}, declared: 60_000, limit: 99_980, budget: 6_010_000},
		"small stakes":                  {estimate: Estimate{Millis: 60_000, AtMost: 20_000}, declared: 20_000, limit: 80_000, budget: 4_811_200},
		"a second try":                  {estimate: After(400_000), declared: 150_000, limit: 600_000, budget: 36_011_200},
		"too low a price":               {estimate: minute, caps: Caps{Price: new(credit)}, refusal: "--max-price 1 is below 1.5004"},
		"too low a budget":              {estimate: minute, caps: Caps{Budget: new(4 * credit)}, refusal: "a budget of 4 is below 4.511201"},
		"too small stakes":              {estimate: Estimate{Millis: 60_000, AtMost: 18_000}, refusal: "stopped before it can end"},
	} {
		terms := spotTerms(600_000)
		err := Declare(terms, spotFees, spotPool, build.Size{CPUMillis: 1000}, c.estimate, c.caps)
		if c.refusal != "" {
			if err == nil || !strings.Contains(err.Error(), c.refusal) {
				t.Errorf("%s: got %v, want %q", name, err, c.refusal)
			}
			continue
		}
		if limit := spotPool.LimitMillis(terms); err != nil || terms.Size.Millis != c.declared || limit != c.limit || terms.Budget != c.budget {
			t.Errorf("%s: %d ms are declared, the limit is %d ms and the budget %v, %v", name, terms.Size.Millis, limit, terms.Budget, err)
		}
	}
}

// A run without validators is paid for its declared time, so a low price must not lower that below the limit.
func TestSingleRunDeclaresAllThatItsPriceBuys(t *testing.T) {
	terms := spotTerms(600_000)
	terms.SamplePPM = 0
	err := Declare(terms, spotFees, spotPool, build.Size{CPUMillis: 1000}, Estimate{Millis: 60_000, Guess: true}, Caps{Price: new(escrow.One / 2)})
	if limit := spotPool.LimitMillis(terms); err != nil || limit != 24_980 || terms.Size.Millis != limit {
		t.Errorf("%d ms are declared, and the limit is %d ms, %v", terms.Size.Millis, limit, err)
	}
}

// A next try knows the user's limits only from the terms of the stopped build.
func TestTypedLimitsHoldOverAllTries(t *testing.T) {
	for seed := range uint64(5_000) {
		r := rand.New(rand.NewPCG(seed, 0))
		terms := spotTerms(1 + r.Int64N(3_600_000))
		terms.Validators = 2 + r.Uint32N(2)
		size := build.Size{CPUMillis: 1000 * (1 + r.Uint32N(4))}
		e := Estimate{Millis: 1 + r.Int64N(60_000), Guess: r.IntN(2) == 0}
		if err := Declare(terms, spotFees, spotPool, size, e, Caps{}); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		near := func(amount escrow.Credits) *escrow.Credits { // the default amount itself is the hardest case
			return []*escrow.Credits{nil, &amount, new(escrow.Credits(r.Int64N(20 * int64(amount))))}[r.IntN(3)]
		}
		typed := Caps{Price: near(terms.Reserve), Budget: near(terms.Budget)}
		var spent escrow.Credits
		for caps := typed; Declare(terms, spotFees, spotPool, size, e, caps) == nil; {
			caps.Mark(terms, spotFees, spotPool)
			if err := terms.Validate(spotFees, spotPool); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
			if typed.Price != nil && terms.Reserve > *typed.Price || typed.Budget != nil && spent+terms.Budget > *typed.Budget {
				t.Fatalf("seed %d: after %v credits the terms %+v pass a limit", seed, spent, terms)
			}
			if typed.Budget != nil && CapsOf(terms, spotFees, spotPool).Budget == nil {
				t.Fatalf("seed %d: the terms %+v do not show the budget", seed, terms)
			}
			limit := spotPool.LimitMillis(terms)
			if limit <= e.Outran {
				t.Fatalf("seed %d: a try of %d ms follows one of %d ms", seed, limit, e.Outran)
			}
			e = After(limit)
			if limit == terms.TimeoutMillis {
				break
			}
			cost := spotPool.Rate.Cost(spotPool.Rate.ValidatorRate, size, limit) * escrow.Credits(terms.Validators)
			spent += cost
			if caps = CapsOf(terms, spotFees, spotPool); caps.Budget != nil {
				*caps.Budget -= cost
			}
		}
		if typed == (Caps{}) && e.Outran != terms.TimeoutMillis {
			t.Fatalf("seed %d: without limits the tries end at %d ms", seed, e.Outran)
		}
	}
}
