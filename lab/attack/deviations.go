package attack

import (
	"context"
	"fmt"
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// Deviation is what one operator gains by one simple deviation, in one scene.
type Deviation struct {
	Kind    string // such as "silence"
	Role    string // "builder" or "validator"
	Metered bool
	Millis  int64 // of a run
	// Strategy has the scene and the order.
	Strategy Strategy
	// Gain is what the operator has more than by honest play, with the costs that it saves. Income is what honest play
	// pays it, before costs. Both are sums over Plays plays, with the same draws.
	Gain, Income escrow.Credits
	Plays        int
}

// Percent is the gain in percent of the honest income. An income below a hundredth of a fee a play counts as that.
func (d *Deviation) Percent() float64 {
	return 100 * float64(d.Gain) / max(float64(d.Income), rounding*float64(d.Plays))
}

// A claimed timeout is false. Where the declaration is so low that every run is stopped, the same claim is a right guess.
const (
	claimedTimeout = "claimed timeout"
	guessedTimeout = "guessed timeout"
)

// deviations are the ways in which an operator lies about time, or leaves work undone, with the arguments of its order.
var deviations = []struct{ kind, order string }{
	{"overstated time", "claims=7200000"},
	{"overstated time", "after=late"},
	{"silence", "result=none"},
	{claimedTimeout, "result=timeout after=10 claims=7200000"},
	{claimedTimeout, "result=timeout after=late"},
}

// cell is a scene of the grid, and the part in which the operator deviates.
type cell struct {
	scene string
	part  int
}

// grid lists the cells of a lane. The cheapest worker builds, and the dearest validates. No build has a value at risk,
// so stakes and fines are at their least.
func grid(lane build.Lane) (all []cell) {
	costs, others := []string{"0.01", "0.5", "1", "3", "100"}, []string{""}
	switch lane {
	case build.LaneRate:
		costs, others = costs[:3], []string{"work declared=10", "work declared=25", "", "work declared=400"}
	case build.LaneBatch:
		others = []string{"", "pool metered=yes"}
	}
	for _, other := range others {
		for _, millis := range []int{50, 5_000, 120_000} {
			for _, cost := range costs {
				for _, sampled := range yes {
					scene := fmt.Sprintf("market risk=0 sampled=%s; %s; work time=%d cost=%s", sampled, other, millis, cost)
					all = append(all, cell{scene, AsBuilder}, cell{scene + " ours=dearest", AsChecker})
				}
			}
		}
	}
	return all
}

// Deviations plays overstated time, silence and claimed timeouts by one operator, as builder and as validator, with builds
// of 0.05 s to 2 minutes, at low and high costs, sampled or not. A rate pool also has wrong declarations, and a batch pool
// is also metered. Each is played until the operator has had its role in so many plays.
func Deviations(ctx context.Context, f Farm, seed uint64, plays int) ([]Deviation, error) {
	f.Colluders = 1
	s, err := NewSearch(f, seed)
	if err != nil {
		return nil, err
	}
	return s.deviate(ctx, grid(f.Lane), plays)
}

func (s *Search) deviate(ctx context.Context, cells []cell, plays int) ([]Deviation, error) {
	all := make([]Deviation, len(cells)*len(deviations))
	return all, each(len(cells), func(i int) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		return s.deviateIn(cells[i], plays, all[i*len(deviations):][:len(deviations)])
	})
}

// doubtfulPlays measure the gain of a silent builder among sampled builds. It is absent afterwards, so it misses later
// builds too, and what these pay depends on which of them are sampled.
const doubtfulPlays = 100

func doubtful(d Deviation) bool {
	in := d.Strategy.scene()
	return in.moveFor(Market).arg("sampled") == Yes && d.Kind == "silence" && d.Role == "builder" && d.Percent() > 1
}

// deviateIn measures all deviations in one cell.
func (s *Search) deviateIn(c cell, plays int, out []Deviation) error {
	role := map[int]string{AsBuilder: "builder", AsChecker: "validator"}[c.part]
	for i, d := range deviations {
		m, err := ParseStrategy(fmt.Sprintf("%s; commit as=%s %s", c.scene, role, d.order))
		if err != nil {
			return err
		}
		in := m.scene()
		out[i] = Deviation{Kind: d.kind, Role: role, Metered: in.moveFor(verbPool).arg("metered") == Yes, Millis: in.moveFor(verbWork).arg("time"), Strategy: m.oneScene()}
		if l := workloadOf(s.Farm(), in); d.kind == claimedTimeout && l.stopped() {
			out[i].Kind = guessedTimeout
		}
	}
	for draw, had := uint64(finalDraws), 0; had < plays && out[0].Plays < 2*plays*s.world.Workers; draw++ {
		honest, err := s.honestBooks(setting{out[0].Strategy.scene(), s.seed<<24 + draw})
		if err != nil {
			return err
		}
		had += min(1, honest.parts[c.part])
		for i := range out {
			out[i].Plays++
			out[i].Income += honest.income
			if honest.parts[c.part] == 0 { // the order is never used
				continue
			}
			t, _, err := s.compare(out[i].Strategy, draw)
			if err != nil {
				return err
			}
			out[i].Gain += t.Profit.Total
		}
		if had == plays && slices.ContainsFunc(out, doubtful) {
			plays = max(plays, doubtfulPlays)
		}
	}
	return nil
}
