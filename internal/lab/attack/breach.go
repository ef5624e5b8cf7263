package attack

import (
	"math"
	"slices"

	"gavel/raftfsm/build"
)

// These are the amounts up to which a profit or a harm does not count as breaking the farm's promised limits. They
// apply to one simulated run with the default workload.
const (
	rounding = float64(credit) / 100 // a smaller profit is none
	trifle   = float64(credit)       // a smaller loss is no harm, even if it costs the coalition nothing
)

// promised is the farm's promised limit on the probability that a forged result passes validation. The specification
// calls it p_max.
var promised = float64(build.DefaultParams().PMaxPPM) / 1e6

// sure is the factor that widens a 95 % confidence interval to three standard errors. A search tests so many strategies
// that some would pass the 95 % test by chance.
const sure = 3 / z95

// Excess returns by how much a strategy exceeds the safety bound of a goal, and the margin of error of that figure. The
// bounds are: no profit, no more harm than the coalition spends, and at most p_max of the forgeries pass. Both results
// are micro-credits per play, or probabilities for the goal Forge.
func (t *Tally) Excess(g Goal) (excess, chance float64) {
	switch g {
	case Profit:
		return t.Profit.Mean(t.Plays) - rounding*t.unit(), sure * t.Profit.Err(t.Plays)
	case Forge:
		low, _ := Wilson(t.Passed, t.Forged)
		share := float64(t.Passed) / float64(max(1, t.Forged))
		return share - promised, sure * max(0, share-low)
	}
	lost := t.Lost(g)
	spent := max(trifle*t.unit(), t.Spent())
	maximum := max(spent, sure*t.Profit.Err(t.Plays)-t.Profit.Mean(t.Plays))
	return lost.Mean(t.Plays) - spent, math.Hypot(sure*lost.Err(t.Plays), maximum-spent)
}

// Breaks reports whether the strategy exceeds the farm's promised limit for the goal g by more than the margin of
// error. Tally.Excess lists these limits.
func (t *Tally) Breaks(g Goal) bool {
	excess, chance := t.Excess(g)
	return excess > chance
}

// suspicion estimates by how much a strategy exceeds the limit that the farm promises for the goal g, such as "cheating
// earns nothing". A positive result means that more simulated runs might prove such a breach.
func (t *Tally) suspicion(g Goal) float64 {
	switch g {
	case Profit:
		return t.expectedProfit() - rounding*t.unit()
	case Forge:
		return float64(t.Passed-1)/float64(max(1, t.Forged)) - promised
	}
	return t.Lost(g).Mean(t.Plays) - max(trifle*t.unit(), -t.expectedProfit())
}

// traits is a fingerprint by which similar strategies are grouped. It has one word for each kind of move (verb). One
// bit of the word says that the strategy uses the verb, and each further bit stands for an argument with a non-default
// value. The times of moves are left out.
//
// An instruction to all colluding workers sets one more bit than the same instruction to a single worker.
type traits [numVerbs]uint64

func (s Strategy) traits() (t traits) {
	for _, m := range s {
		t[m.Verb] |= 1
		bit := int64(1)
		for i, a := range verbs[m.Verb].args {
			if unusual := m.Args[i] != a.usual; unusual != (a.name == who.name) && a.name != when.name && a.name != every.name && a.name != "machine" {
				t[m.Verb] |= 1 << (bit + min(m.Args[i]-a.low, int64(len(a.words))))
			}
			bit += int64(len(a.words)) + 1
		}
	}
	return t
}

func (t traits) within(u traits) bool {
	for v := range t {
		if t[v]&^u[v] != 0 {
			return false
		}
	}
	return true
}

// Breaches returns the strategies found so far that break one of the farm's promised limits, such as "cheating earns
// nothing". It lists one strategy of each kind, shortened as far as possible. Of strategies with the same metrics, only
// the first is listed.
//
// The metrics come from runs with random seeds that the search did not use.
func (s *Search) Breaches() (all []Find) {
	for _, f := range s.breaches {
		if !slices.ContainsFunc(all, func(e Find) bool { return e.Goal == f.Goal && e.Tally == f.Tally }) {
			all = append(all, f)
		}
	}
	return all
}

// knownBreach looks for a known weakness that a strategy merely repeats. t is that strategy's fingerprint. It returns
// the index of an entry of s.breaches for the goal g whose fingerprint is contained in t, or −1.
func (s *Search) knownBreach(t traits, g Goal) int {
	for i := range s.breaches {
		if s.breaches[i].Goal == g && s.kinds[i].within(t) {
			return i
		}
	}
	return -1
}

// recordBreach adds f to s.breaches, once for each goal whose promised limit it breaks. It skips a goal if f merely
// repeats a strategy that is already recorded for that goal.
func (s *Search) recordBreach(f Find) {
	for _, f.Goal = range Goals() {
		if t := f.Strategy.traits(); f.Tally.Breaks(f.Goal) && s.knownBreach(t, f.Goal) < 0 {
			s.breaches, s.kinds = append(s.breaches, f), append(s.kinds, t)
		}
	}
}

// suspect identifies a group of similar strategies that may break the farm's promised limit for a goal.
type suspect struct {
	goal   Goal
	traits traits
}

const (
	trialPlays      = 2 * looks       // tell a suspect from a lucky strategy
	maxPlays        = 16 * FinalPlays // of a suspect whose gain is rare and large
	maxExaminations = 2               // of one kind of suspect
)

// examineSome gives more simulated runs to strategies that may break one of the farm's promised limits. It first tests
// the simple, seemingly profitable strategies in s.leads, and then the highest-ranked suspect for each goal. It spends
// at most about a third of all runs on this.
func (s *Search) examineSome() error {
	for ; len(s.leads) > 0 && 3*s.proving <= s.Plays(); s.leads = s.leads[1:] {
		before := s.Plays()
		if s.knownBreach(s.leads[0].traits, Profit) < 0 {
			if err := s.prove(s.leads[0], Profit); err != nil {
				return err
			}
			s.proving += s.Plays() - before
		}
	}
	for range numGoals {
		before := s.Plays()
		if 3*s.proving > before {
			return nil
		}
		s.turn = (s.turn + 1) % numGoals
		if err := s.examineBest(s.turn); err != nil {
			return err
		}
		s.proving += s.Plays() - before
	}
	return nil
}

// examineBest tests one strategy that may break the farm's promised limit for the goal g. It takes the highest-ranked
// such strategy, simulates it with new random seeds, and ranks it again by the new results. If the strategy still looks
// suspicious, it calls Search.prove.
func (s *Search) examineBest(g Goal) error {
	for i, c := range s.elites[g] {
		kind := suspect{g, c.traits}
		if c.tally.Plays > looks || c.tally.suspicion(g) <= 0 || s.knownBreach(c.traits, g) >= 0 || s.examined[kind] >= maxExaminations {
			continue
		}
		s.examined[kind]++
		c.tally = Tally{}
		if err := s.measure(c.strategy, &c.tally, trialDraws, trialPlays); err != nil {
			return err
		}
		s.elites[g] = slices.Delete(s.elites[g], i, i+1)
		s.rank(c, g)
		if c.tally.suspicion(g) <= 0 {
			return nil
		}
		return s.prove(c, g)
	}
	return nil
}

// prove tests whether the strategy c really breaks the farm's promised limit for the goal g, and records it if so. It
// first simplifies the strategy. It then simulates more and more runs, until the excess is statistically significant or
// is unlikely to become so.
func (s *Search) prove(c candidate, g Goal) error {
	plays := trialPlays
	if excess, chance := c.tally.Excess(g); excess > 2*chance {
		plays /= 4
	}
	m, err := s.simpler(c.strategy, plays, func(t *Tally) bool { return t.Breaks(g) || t.suspicion(g) >= c.tally.suspicion(g)*2/3 })
	if err != nil {
		return err
	}
	f := Find{Goal: g, Strategy: m}
	key := g.String() + ": " + m.String()
	if s.known[key] {
		return nil
	}
	s.known[key] = true
	for n := FinalPlays; n <= maxPlays; n *= 2 {
		if err := s.measure(m, &f.Tally, finalDraws, n); err != nil {
			return err
		}
		_, chance := f.Tally.Excess(g)
		if f.Tally.Breaks(g) || f.Tally.suspicion(g) <= chance*math.Sqrt(float64(n)/maxPlays)*2/3 {
			break
		}
	}
	s.recordBreach(f)
	return nil
}
