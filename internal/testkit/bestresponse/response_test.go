package bestresponse

import (
	"cmp"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"gavel/internal/testkit/longtest"
	"gavel/raftfsm/build"
	"gavel/raftfsm/draw"
	"gavel/raftfsm/escrow"
)

// flatRules are the last rules under which a spot pool pays its validators a flat fee.
const flatRules build.Rules = 14

// maxGain is the part of her profit that a seller may gain by another rate than her true one.
var maxGain = big.NewRat(2, 100)

var (
	smallMarkets = []int{7, 12}
	largeMarkets = []int{40} // takes most of the time
	buildTimes   = []time.Duration{time.Second, time.Minute, 30 * time.Minute}
)

// The seller who won six builds once earned 0.08 credits, and each loser 2.40 as a validator.
func TestATrueRateIsTheBestResponse(t *testing.T) {
	for _, lane := range []build.Lane{build.LaneSpot, build.LaneRate} {
		t.Run(lane.String(), func(t *testing.T) {
			t.Parallel()
			settings := allSettings(build.NewestRules, lane, smallMarkets)
			settings = append(settings, longtest.Some(t, 1, allSettings(build.NewestRules, lane, largeMarkets))...)
			for _, takes := range buildTimes {
				settings = append(settings, setting{rules: build.NewestRules, lane: lane, sellers: smallMarkets[0], takes: takes, sample: draw.PPM / 4})
				if lane == build.LaneSpot { // a rate pool stops a long first build
					settings = append(settings, setting{rules: build.NewestRules, lane: lane, sellers: smallMarkets[0], takes: takes, first: true})
				}
			}
			for _, r := range tabulate(t, settings) {
				if !r.holds() {
					t.Errorf("want no gain above 2 %%, and a winner who earns at least as much as each loser:\n%s\n%v", heading, r)
				}
			}
		})
	}
}

func TestATrueRateIsNotTheBestResponseUnderRules14(t *testing.T) {
	for _, lane := range []build.Lane{build.LaneSpot, build.LaneRate} {
		t.Run(lane.String(), func(t *testing.T) {
			t.Parallel()
			for _, r := range tabulate(t, allSettings(flatRules, lane, cheapSizes())) {
				if r.holds() {
					t.Errorf("the check passes rules that pay a winner nothing for the validations that she gives up:\n%s\n%v", heading, r)
				}
			}
		})
	}
}

// The manual says that a seller can gain by another rate in a batch or lease pool, and that a lottery ignores her rate.
func TestPoolsWithFlatFeesAreAsTheManualSays(t *testing.T) {
	for _, lane := range []build.Lane{build.LaneBatch, build.LaneLease, build.LaneLottery} {
		t.Run(lane.String(), func(t *testing.T) {
			t.Parallel()
			rows := tabulate(t, allSettings(build.NewestRules, lane, cheapSizes()))
			if gains := slices.ContainsFunc(rows, func(r row) bool { return r.best.gain.Sign() > 0 }); gains != (lane != build.LaneLottery) {
				t.Errorf("a seller gains by another rate: %t; correct docs/guides/MARKET.md", gains)
			}
		})
	}
}

// cheapSizes leaves out the large market, unless all cases are wanted.
func cheapSizes() []int {
	if longtest.Whole() {
		return slices.Concat(smallMarkets, largeMarkets)
	}
	return smallMarkets
}

func allSettings(rules build.Rules, lane build.Lane, sizes []int) (all []setting) {
	for _, sellers := range sizes {
		for _, takes := range buildTimes {
			all = append(all, setting{rules: rules, lane: lane, sellers: sellers, takes: takes})
		}
	}
	return all
}

// row is what the sellers of one setting can expect. Amounts are micro-credits.
type row struct {
	setting
	// If all state their true rates, winner is the builder's mean profit. loser is the highest profit that a seller can
	// expect when another one builds.
	winner, loser *big.Rat
	best          response // the one with the highest gain; those above maxGain come first
}

// response is a rate that a seller states while all others state their true ones.
type response struct {
	seller       int
	rate         escrow.Credits
	honest, gain *big.Rat // her profit with her true rate, and what this rate adds
}

// excess returns by how much the gain is above the allowed one.
func (r response) excess() *big.Rat {
	allowed := new(big.Rat).Abs(r.honest)
	return allowed.Sub(r.gain, allowed.Mul(allowed, maxGain))
}

func (r row) holds() bool { return r.best.excess().Sign() <= 0 && r.winner.Cmp(r.loser) >= 0 }

const heading = "rules\tpool\tsellers\tbuild\twinner\tbest loser\thighest gain\tby"

func (r row) String() string {
	name := r.takes.String()
	if r.first {
		name += ", first"
	}
	if r.sample > 0 {
		name += fmt.Sprintf(", %d %% verified", r.sample/10_000)
	}
	gain := "none\t"
	if b := r.best; b.gain.Sign() > 0 {
		gain = fmt.Sprintf("%s on %s\tseller %d at %v", inCredits(b.gain), inCredits(b.honest), b.seller+1, b.rate)
	}
	return fmt.Sprintf("%d\t%v\t%d\t%s\t%s\t%s\t%s", r.rules, r.lane, r.sellers, name, inCredits(r.winner), inCredits(r.loser), gain)
}

func inCredits(micro *big.Rat) string {
	return new(big.Rat).Quo(micro, big.NewRat(int64(escrow.One), 1)).FloatString(6)
}

// tabulate measures the settings, and logs their table.
func tabulate(t *testing.T, settings []setting) (rows []row) {
	var table strings.Builder
	w := tabwriter.NewWriter(&table, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, heading)
	for _, s := range settings {
		r := newMarket(s).measure(t)
		rows = append(rows, r)
		fmt.Fprintln(w, r)
	}
	must(0, w.Flush())
	t.Logf("expected profits in credits:\n%s", &table)
	return rows
}

// measure lets each seller try other rates.
func (m *market) measure(t *testing.T) row {
	e := &expecter{market: m, t: t}
	e.checkPayIgnoresTheDraw()
	r := row{setting: m.setting, winner: new(big.Rat)}
	var losers []*big.Rat
	var responses []response
	for seller := range m.sellers {
		honest := e.expect(seller, m.costs[seller])
		r.winner.Add(r.winner, &honest.asWinner)
		if honest.loses.Sign() > 0 {
			losers = append(losers, new(big.Rat).Quo(&honest.asLoser, &honest.loses))
		}
		for _, rate := range m.otherRates(seller) {
			gain := e.expect(seller, rate).profit()
			responses = append(responses, response{seller, rate, honest.profit(), gain.Sub(gain, honest.profit())})
		}
	}
	r.loser = slices.MaxFunc(losers, (*big.Rat).Cmp)
	r.best = slices.MaxFunc(responses, func(a, b response) int {
		return cmp.Or(cmp.Compare(max(0, a.excess().Sign()), max(0, b.excess().Sign())), a.gain.Cmp(b.gain))
	})
	return r
}

// otherRates returns the rates that a seller tries: the lowest, two near her own, one on each side of her cheapest
// rival, the validators' rate, and one above it. No rate equals a rival's, so no tie is drawn.
func (m *market) otherRates(seller int) []escrow.Credits {
	own := m.costs[seller]
	rivals := slices.Delete(slices.Clone(m.costs), seller, seller+1)
	rates := []escrow.Credits{1, own * 9 / 10, own * 11 / 10, rivals[0] - 1, rivals[0] + 1, build.DefaultSpotRate, build.DefaultSpotRate + 1}
	return slices.DeleteFunc(rates, func(rate escrow.Credits) bool { return slices.Contains(rivals, rate) })
}
