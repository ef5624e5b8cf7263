package market

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/internal/display"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// The ranges that pool create tells by flag are those of the farm: at each end a pool
// is valid, and a step beyond neither the command nor the farm takes it.
func TestPoolFlagsHaveTheFarmsRanges(t *testing.T) {
	day := 24 * time.Hour
	rules := func(f *poolFlags, lane build.Lane) *build.Pool {
		p := &build.Pool{Name: "p", Lane: lane, Domain: build.DomainOperator}
		_ = f.rules(p, func(string) bool { return true }) // what it says is looked at below
		return p
	}
	for _, c := range []struct {
		what string
		lane build.Lane
		set  func(*poolFlags, int64)
		low  int64 // −1: none
		high int64
		step int64
		flag bool // the flag itself keeps to the range
	}{
		{"epoch", build.LaneBatch, func(f *poolFlags, v int64) { f.epoch = time.Duration(v) }, int64(minWait), int64(day), int64(time.Millisecond), false},
		{"reserve", build.LaneBatch, func(f *poolFlags, v int64) { f.reserve.Value = escrow.Credits(v) }, 1, int64(maxUnitReserve), 1, false},
		{"rate epoch", build.LaneRate, func(f *poolFlags, v int64) { f.epoch = time.Duration(v) }, int64(minWait), int64(day), int64(time.Millisecond), false},
		{"validator-rate", build.LaneRate, func(f *poolFlags, v int64) { f.rate.validators.Value = escrow.Credits(v) }, 1, int64(maxRate), 1, false},
		{"fixed", build.LaneRate, func(f *poolFlags, v int64) { f.rate.fixed = time.Duration(v) }, 0, int64(maxFixed), int64(time.Millisecond), false},
		{"floor", build.LaneRate, func(f *poolFlags, v int64) { f.rate.floor = time.Duration(v) }, 0, int64(maxFloor), int64(time.Millisecond), false},
		{"multiple", build.LaneRate, func(f *poolFlags, v int64) { f.rate.multiple = uint32(v) }, 1, maxMultiple, 1, true},
		{"core-memory", build.LaneRate, func(f *poolFlags, v int64) { f.rate.coreMemory = fmt.Sprint(v) }, minCoreBytes, build.MaxMemoryBytes, 1, false},
		{"fee", build.LaneSpot, func(f *poolFlags, v int64) { f.settings.upload = cli.Credits{Value: escrow.Credits(v), Given: true} }, 0, int64(maxFee), 1, false},
		{"bidding", build.LaneSpot, func(f *poolFlags, v int64) { f.settings.bidding = time.Duration(v) }, -1, int64(maxBidding), int64(time.Millisecond), false},
		{"chance", build.LaneSpot, func(f *poolFlags, v int64) { f.settings.chance = uint32(v) }, -1, build.MaxInvited - 1, 1, true},
		{"period", build.LaneLease, func(f *poolFlags, v int64) { f.period = time.Duration(v) }, int64(minPeriod), int64(maxPeriod), int64(time.Millisecond), false},
		{"opening", build.LaneLease, func(f *poolFlags, v int64) { f.opening = time.Duration(v) }, 0, int64(maxPeriod), int64(time.Millisecond), false},
		{"ending", build.LaneLease, func(f *poolFlags, v int64) { f.ending = time.Duration(v) }, int64(20 * time.Millisecond), int64(maxPeriod), int64(time.Millisecond), false},
		{"samples", build.LaneLease, func(f *poolFlags, v int64) { f.samples = uint32(v) }, 1, maxSamples, 1, true},
		{"slots", build.LaneLease, func(f *poolFlags, v int64) { f.slots = uint32(v) }, 1, maxSlots, 1, true},
		{"lease reserve", build.LaneLease, func(f *poolFlags, v int64) { f.reserve.Value = escrow.Credits(v) }, 0, int64(client.MaxAmount), 1, false},
		{"ticket", build.LaneLottery, func(f *poolFlags, v int64) { f.ticket.Value = escrow.Credits(v) }, 0, int64(client.MaxAmount), 1, false},
		{"lookahead", build.LaneLottery, func(f *poolFlags, v int64) { f.lookahead = uint32(v) }, -1, maxLookahead, 1, true},
		{"slot", build.LaneLottery, func(f *poolFlags, v int64) { f.slot = time.Duration(v) }, int64(minWait), int64(day), int64(time.Millisecond), false},
	} {
		try := func(v int64) (said, farm error) {
			f := defaultPoolFlags()
			f.epoch, f.period, f.opening, f.ending, f.slot = time.Second, time.Hour, time.Second, time.Second, time.Second
			f.pricing, f.rule = "vcg", "all-pay"
			c.set(f, v)
			p := rules(f, c.lane)
			said = f.settings.set(&p.Settings, func(string) bool { return f.settings.bidding != 0 })
			return firstOf(said, f.rules(p, func(string) bool { return true })), p.Validate()
		}
		for _, v := range []int64{max(0, c.low), c.high} {
			if said, farm := try(v); said != nil || farm != nil {
				t.Errorf("%s at %d, an end of its range: the command says %v, the farm %v", c.what, v, said, farm)
			}
		}
		beyond := []int64{c.high + c.step}
		if c.low >= 0 {
			beyond = append(beyond, c.low-c.step)
		}
		for _, v := range beyond {
			said, farm := try(v)
			if farm == nil || said == nil && !c.flag {
				t.Errorf("%s at %d, beyond its range: the command says %v, the farm %v", c.what, v, said, farm)
			}
		}
	}
}

// --reserve has a default for each of its lanes, and the manual says which.
func TestReserveDefaultsByLane(t *testing.T) {
	c := poolCreateCommand()
	if text := c.Flags().FlagUsages(); !strings.Contains(text, "core-second (default 10); lease: the lowest bid for a period (default 0)\n") {
		t.Errorf("the manual says\n%s", text)
	}
	for lane, want := range map[string]escrow.Credits{"batch": 10 * escrow.One, "lease": 0} {
		f := defaultPoolFlags()
		f.lane, f.domain, f.pricing, f.rule, f.epoch, f.period, f.ending = lane, "operator", "vcg", "all-pay", time.Second, time.Hour, time.Second
		p, err := f.pool("p", func(string) bool { return false })
		if err != nil || p.Batch.Reserve+p.Lease.Reserve != want {
			t.Errorf("%s: %v, %+v", lane, err, p)
		}
	}
}

func TestPoolTakesRatesAndSettings(t *testing.T) {
	for flags, want := range map[string]string{
		"--lane rate --validator-rate 0.05 --multiple 3 --chance 2": "validators at 0.05 a core-second; stopped after 3 times; not before 7.5; drawn among the 2 lowest",
		"--validator-fee 0 --bidding 2s":                            "0 for a validator; 2s to bid",
		"--lane rate --validator-fee 1":                             "--validator-fee has no effect with --lane rate",
		"--lane house --bidding 1s":                                 "--bidding has no effect with --lane house",
		"--bidding 0s":                                              "--bidding 0",
		"--lane rate --core-memory lots":                            "--core-memory",
	} {
		f, c := defaultPoolFlags(), new(cobra.Command)
		f.add(c)
		if err := c.ParseFlags(strings.Fields(flags)); err != nil {
			t.Fatal(err)
		}
		p, err := f.pool("p", c.Flags().Changed)
		said := fmt.Sprint(err)
		if err == nil {
			said = fmt.Sprint((&PoolView{rules: *p}).sentence(), display.Rate(p), display.Settings(p))
		}
		for part := range strings.SplitSeq(want, "; ") {
			if !strings.Contains(said, part) {
				t.Errorf("%s: %q lacks %q", flags, said, part)
			}
		}
	}
}
