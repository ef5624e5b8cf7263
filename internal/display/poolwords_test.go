package display

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

func TestWhen(t *testing.T) {
	for ahead, want := range map[int64]string{
		1: "in about 1 s", 12_400: "in about 12 s", 119_600: "in about 2 min", 7_199_000: "in about 2 h", 259_200_000: "in about 3 days",
		0: "just now", -999: "just now", -1000: "1 s ago", -3_600_000: "60 min ago",
	} {
		if got := When(5000, 5000+ahead); got != want {
			t.Errorf("%d ms ahead: %q, want %q", ahead, got, want)
		}
	}
}

// The farm acts on a deadline at its next tick. Until then the deadline must not read as past.
func TestADeadlineIsNeverPast(t *testing.T) {
	got := Epoch(&build.Epoch{Number: 2, State: build.EpochRunning, Deadline: 1000}, 3000)
	if want := "epoch 2 takes builds, and fixes their prices in about 1 s"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

func workerName(id build.ID) string { return fmt.Sprint("w", id[0]) }

// clearedLot clears asks of 1, 2, 3 … credits with these capacities, as the farm does.
func clearedLot(t *testing.T, rules *build.BatchRules, units uint64, capacities ...uint64) *build.LotCase {
	var asks []auction.Ask
	for i, n := range capacities {
		asks = append(asks, auction.Ask{Price: escrow.Credits(i+1) * escrow.One, Capacity: n})
	}
	out, err := auction.ClearBatch(asks, units, rules.Reserve, rules.Pricing)
	if err != nil {
		t.Fatal(err)
	}
	lot := &build.LotCase{Units: units, Paid: out.Payments}
	for i, a := range asks {
		lot.Asks = append(lot.Asks, build.Ask{Worker: build.ID{byte(i + 1)}, Price: a.Price, Capacity: a.Capacity, Given: out.Allocation[i]})
	}
	return lot
}

func TestPaymentNamesTheReplacements(t *testing.T) {
	rules := &build.BatchRules{Reserve: 5 * escrow.One, Pricing: auction.PricingVCG}
	lot := clearedLot(t, rules, 5, 4, 2, 2)
	check := func(want string) {
		t.Helper()
		if got := Payment(rules, lot, 0, workerName); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
	check("w1 is paid 13 for 4 builds. Without w1, w2 would build 1 more at 2, w3 would build 2 more at 3, 1 build would cost the reserve price of 5")
	rules.Pricing = auction.PricingGSP
	check("w1 is paid 13 for 4 builds")
	rules.Pricing, lot.Paid[0] = auction.PricingVCG, 14*escrow.One
	check("w1 is paid 14 for 4 builds")
}

// The asks that a line names add up to what the farm's own rule pays.
func TestEveryVCGPaymentIsExplained(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 0))
	for range 500 {
		rules := &build.BatchRules{Reserve: escrow.Credits(1+rng.IntN(6)) * escrow.One, Pricing: auction.PricingVCG}
		capacities := make([]uint64, 1+rng.IntN(6))
		var supply uint64
		for i := range capacities {
			capacities[i] = 1 + rng.Uint64N(4)
			if escrow.Credits(i+1)*escrow.One <= rules.Reserve {
				supply += capacities[i]
			}
		}
		lot := clearedLot(t, rules, 1+rng.Uint64N(supply), capacities...)
		for i, a := range lot.Asks {
			if got := Payment(rules, lot, i, workerName); a.Given > 0 && !strings.Contains(got, ". Without ") {
				t.Fatalf("%d builds, capacities %v, reserve %s: %s", lot.Units, capacities, rules.Reserve, got)
			}
		}
	}
}

func TestALargeDrawNamesItsLargestHolders(t *testing.T) {
	var d build.TicketDraw
	for n := range byte(6) {
		d.Holdings = append(d.Holdings, auction.Holding{Owner: build.ID{n}, Tickets: uint64(n) + 1})
	}
	want := "w5 with 6 tickets, w4 with 5 tickets, w3 with 4 tickets, w2 with 3 tickets and 2 more"
	if got := Entrants(&d, workerName); got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestASpotPoolIsDescribedByItsRules(t *testing.T) {
	made := &build.Pool{Lane: build.LaneSpot, Settings: build.Settings{OwnFees: true, AuctioneerFee: 10_000, ValidatorFee: escrow.One, UploadFee: 100_000}}
	for rules, want := range map[build.Rules]string{
		build.RulesTimed - 1: `a validator earns 0.02 credits a core-second if that is more than its fee, and a worker that asks more gets no work
fees are 0.01 for the auctioneer, 1 for a validator and 0.1 for an upload`,
		build.RulesTimed: `a validator earns 0.02 credits a core-second, and a worker that asks more gets no work
the builder's rate also pays for the validations that it gives up
a run is paid for its time and 20ms, and each 4 GiB of memory count as a core
a run is stopped after 4 times its declared time, and not before 10s, unless it uses up the maximum price earlier
the auctioneer's fee is 0.01, and the fine for a late or unopened bid starts at 1`,
	} {
		p := made.Under(rules)
		if got := strings.Join(slices.Concat(Rate(p), SpotRate(p, build.DefaultSpotRate), Settings(p)), "\n"); got != want {
			t.Errorf("under rules %d:\n%s\nwant\n%s", rules, got, want)
		}
	}
}
