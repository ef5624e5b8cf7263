package attack

import (
	"context"
	"fmt"
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// Deviation records how much one operator gains by one simple kind of cheating, in one scene.
type Deviation struct {
	Kind    string // such as "silence"
	Role    string // "builder" or "validator"
	Metered bool
	Millis  int64 // of a run
	// Strategy contains the moves that set the scene, and the order to the operator's worker.
	Strategy Strategy
	// Gain is the operator's advantage over honest play, including the costs that it saves. Income is what honest play pays
	// the operator, before costs. Both are sums over Plays plays with the same draws.
	Gain, Income escrow.Credits
	Plays        int
}

// Percent returns the gain from cheating as a percentage of the operator's income when it is honest. To avoid a
// division by almost zero, that income counts as at least a hundredth of a credit for each simulated run.
func (d *Deviation) Percent() float64 {
	return 100 * float64(d.Gain) / max(float64(d.Income), rounding*float64(d.Plays))
}

// These name the deviation in which a worker claims a timeout without running the build. Usually the claim is false. If
// the declared time is so short that every run is stopped, the claim is a correct guess.
const (
	claimedTimeout = "claimed timeout"
	guessedTimeout = "guessed timeout"
)

// deviations lists the ways in which an operator lies about time or leaves work undone. Each has the arguments of the
// move that instructs its worker.
var deviations = []struct{ kind, order string }{
	{"overstated time", "claims=7200000"},
	{"overstated time", "after=late"},
	{"silence", "result=none"},
	{claimedTimeout, "result=timeout after=10 claims=7200000"},
	{claimedTimeout, "result=timeout after=late"},
}

// cell is one test case of Deviations. It has the settings of the simulated market (scene), and the role in which the
// operator cheats (part).
type cell struct {
	scene string
	part  int
}

// grid lists the scenes and roles in which deviations are measured on a farm. The deviating operator is the cheapest
// worker when it builds, and the dearest when it validates. No build has a value at risk, so stakes and fines are
// minimal.
func grid(f Farm) (all []cell) {
	costs, others := []string{"0.01", "0.5", "1", "3", "100"}, []string{""}
	declarations := []string{"work declared=10", "work declared=25", "", "work declared=400", "work declared=first"}
	switch {
	case f.Lane == build.LaneRate:
		costs, others = costs[:3], declarations
	case f.Lane == build.LaneSpot && f.Rules.Has(build.RuleSpotPaysByTime): // higher costs only raise its rate
		costs, others = costs[:2], declarations
	case f.Lane == build.LaneBatch:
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

// Deviations measures what one operator gains by simple cheating, as builder and as validator. The operator overstates
// its run time, stays silent, or claims a timeout.
//
// The cases cover builds of 0.05 s to 2 minutes, at low and high costs, with all or only some builds validated. For a
// pool that pays by time they add first builds and wrong declarations, and for a batch pool they add payment by time.
// Each case is simulated until the operator has had the tested role `plays` times.
func Deviations(ctx context.Context, f Farm, seed uint64, plays int) ([]Deviation, error) {
	f.Colluders = 1
	s, err := NewSearch(f, seed)
	if err != nil {
		return nil, err
	}
	return s.deviate(ctx, grid(f), plays)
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

// doubtfulPlays is the number of simulated runs that measure the gain of a builder who stays silent, if only a sample
// of the builds is validated. It applies only if the first runs show a gain above 1 percent.
//
// That gain varies widely. The silent builder counts as absent and misses later builds, and their pay depends on which
// of them are sampled.
const doubtfulPlays = 100

func doubtful(d Deviation) bool {
	in := d.Strategy.scene()
	return in.moveFor(Market).arg("sampled") == Yes && d.Kind == "silence" && d.Role == "builder" && d.Percent() > 1
}

// deviateIn measures the gain from each kind of simple cheating in the test case c, and writes the results to out. It
// simulates until the operator has had c's role `plays` times, or a limit is reached.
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
