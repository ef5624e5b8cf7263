package attack

import (
	"cmp"
	"slices"
)

// spared is the fraction of a strategy's score that a simplified version must keep.
const spared = 0.95

// simpler simplifies a strategy by dropping moves, and then by resetting arguments to their defaults. It keeps a
// simplification only if the function `good` accepts the result of the given number of plays.
func (s *Search) simpler(m Strategy, plays int, good func(*Tally) bool) (Strategy, error) {
	var failed error
	try := func(made Strategy) {
		var t Tally
		if made.String() != m.String() { // otherwise the value did not matter
			failed = cmp.Or(failed, s.measure(made, &t, trialDraws, plays))
			if !good(&t) {
				return
			}
		}
		m = made
	}
	for i := len(m) - 1; i >= 0 && len(m) > 1; i-- {
		try(slices.Delete(slices.Clone(m), i, i+1))
	}
	for i := range m {
		for k, a := range verbs[m[i].Verb].args {
			made := slices.Clone(m)
			made[i].Args[k] = a.usual
			try(made)
		}
	}
	slices.SortStableFunc(m, func(a, b Move) int { return cmp.Compare(a.At(), b.At()) })
	return m, failed
}

// Find is the best strategy for a goal, with its results on draws that the search did not use.
type Find struct {
	Goal     Goal
	Strategy Strategy
	Tally    Tally
}

// Best returns the best strategy for a goal, made as short as it can be. If the search has found
// nothing that serves the goal, the strategy is empty: honest play.
// A profit counts only if it is beyond chance and rounding.
func (s *Search) Best(g Goal) (Find, error) {
	var (
		m     Strategy
		score float64
	)
	for _, c := range s.elites[g][:min(3, len(s.elites[g]))] {
		var t Tally
		if err := s.measure(c.strategy, &t, trialDraws, looks); err != nil {
			return Find{}, err
		}
		if t.score(g) > score {
			m, score = c.strategy, t.score(g)
		}
	}
	m, err := s.simpler(m, looks, func(t *Tally) bool { return t.score(g) >= spared*score })
	if err != nil {
		return Find{}, err
	}
	t, err := s.Measure(m, FinalPlays)
	best := Find{g, m, t}
	if g == Profit && !t.Breaks(g) {
		best = Find{Goal: g, Tally: Tally{Plays: FinalPlays}}
	}
	s.recordBreach(best)
	for _, f := range s.breaches {
		if f.Goal == g && f.Tally.score(g) > best.Tally.score(g) {
			best = f
		}
	}
	return best, err
}

// Measure simulates the strategy m `plays` times, with random values that no search uses. The result is reproducible:
// the same strategy on the same farm with the same seed gives the same metrics.
func (s *Search) Measure(m Strategy, plays int) (Tally, error) {
	if len(m) == 0 { // honest play is compared with itself
		return Tally{Plays: plays}, nil
	}
	var t Tally
	err := s.measure(m, &t, finalDraws, plays)
	return t, err
}

// Tell plays a strategy once, on the first draw that Measure uses, and passes a narration of the events to say.
func (s *Search) Tell(m Strategy, say func(millis int64, text string)) error {
	type event struct {
		millis int64
		text   string
	}
	var all []event
	_, err := s.world.play(m, s.seed<<24+finalDraws, func(millis int64, text string) { all = append(all, event{millis, text}) })
	slices.SortStableFunc(all, func(a, b event) int { return cmp.Compare(a.millis, b.millis) })
	for _, e := range all {
		say(e.millis, e.text)
	}
	return err
}
