package attack

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"gavel/raftfsm/escrow"
)

// These are the numbers of plays that a strategy gets at each stage, and the sizes of a generation and of the list of
// the best. Most strategies are worthless, and two plays show it.
const (
	glances    = 2  // of a new strategy
	seconds    = 6  // of one that may be among the best
	looks      = 16 // of one that still may
	generation = 64 // strategies that are made together
	bests      = 24 // strategies that are kept for each goal
)

// FinalPlays is the minimum number of plays with which a found strategy is measured.
const FinalPlays = 100

// These numbers begin three separate ranges of random seeds: for the search, for closer tests, and for the final
// measurements. A strategy is measured with other seeds than those with which it was found. Otherwise the luckiest
// strategy would look like the best.
const (
	searchDraws = 0
	trialDraws  = 1 << 20
	finalDraws  = 1 << 21
)

// Search looks for a coalition's best strategies on one simulated farm. Its results depend only on the seed and the
// number of rounds, not on the number of processors.
type Search struct {
	world    *world
	seed     uint64
	rng      *rand.Rand
	elites   [numGoals][]candidate
	known    map[string]bool
	rounds   int
	times    []int64              // at which something happens in an honest play
	moves    []Move               // all with at most one unusual argument
	scenes   []Move               // those of them that set an unusual scene
	queues   [numGoals][]Strategy // extensions of the best that wait for their turn
	sweep    []Strategy           // short strategies that wait for their turn
	seen     map[drawn]bool       // what plays of well measured strategies came to
	novel    novelties
	leads    []candidate // wait to be examined
	breaches []Find
	kinds    []traits        // of each breach
	turn     Goal            // whose suspect was examined last
	examined map[suspect]int // how often
	proving  int64           // plays that went into examining suspects
	played   atomic.Int64
	honests  sync.Map // setting → func() (Books, error)
}

// setting contains everything that determines an honest play, and is the key under which its result is cached.
type setting struct {
	scene  scene
	number uint64
}

// drawn records how much each side gained or lost on one draw, compared with honest play.
type drawn struct {
	number                            uint64
	profit, workers, requesters, luck escrow.Credits
	able                              int
}

// candidate is a strategy together with the results of its plays so far.
type candidate struct {
	strategy Strategy
	traits   traits
	tally    Tally
	plays    []drawn // those of the search
	signs    []sign
	times    []int64
}

// NewSearch sets up the simulated farm f, and returns a search on it.
func NewSearch(f Farm, seed uint64) (*Search, error) {
	w, err := newWorld(f, Strategy{}.scene())
	if err != nil {
		return nil, err
	}
	s := &Search{world: w, seed: seed, rng: rand.New(rand.NewPCG(seed, uint64(f.Lane)<<32|uint64(f.Colluders))), known: map[string]bool{}}
	s.seen, s.examined, s.moves = map[drawn]bool{}, map[suspect]int{}, w.singles()
	s.scenes = w.sceneVariants()
	honest, err := w.play(nil, seed, nil)
	s.times = honest.times
	return s, err
}

// Plays returns the number of plays that were simulated so far.
func (s *Search) Plays() int64 { return s.played.Load() }

// Farm returns the description of the simulated farm.
func (s *Search) Farm() Farm { return s.world.Farm }

// honestBooks returns the outcome of a play in which the coalition is honest.
func (s *Search) honestBooks(in setting) (Books, error) {
	once, _ := s.honests.LoadOrStore(in, sync.OnceValues(func() (Books, error) {
		s.played.Add(1)
		out, err := s.world.play(in.scene.moves(), in.number, nil)
		return out.Books, err
	}))
	return once.(func() (Books, error))()
}

// compare simulates the strategy m once, and compares the outcome with honest behaviour in the same market. Both runs
// use the same random values, which the argument `draw` selects.
func (s *Search) compare(m Strategy, draw uint64) (t Tally, out outcome, err error) {
	number := s.seed<<24 + draw
	honest, err := s.honestBooks(setting{m.scene(), number})
	if err != nil {
		return t, out, err
	}
	out, err = s.world.play(m, number, nil)
	s.played.Add(1)
	t.add(&out.Books, &honest)
	return t, out, err
}

// playUpTo simulates the strategy c until it has n runs.
//
// All strategies are run with the same set of random seeds. Each round of the search starts at a different seed of that
// set, so that no single seed decides which strategies get more runs.
func (s *Search) playUpTo(c *candidate, n int) error {
	for c.tally.Plays < n {
		draw := searchDraws + uint64((s.rounds*glances+c.tally.Plays)%looks)
		t, out, err := s.compare(c.strategy, draw)
		if err != nil {
			return err
		}
		c.tally.join(&t)
		c.plays = append(c.plays, drawn{draw, t.Profit.Total, t.WorkersLost.Total, t.RequestersLost.Total, t.luck, t.Able})
		c.signs, c.times = append(c.signs, out.signs...), out.times
	}
	return nil
}

// measure plays a strategy in parallel until the tally t has n plays. The tally's first play has the draw number
// `from`.
func (s *Search) measure(m Strategy, t *Tally, from uint64, n int) error {
	parts := make([]Tally, max(0, n-t.Plays))
	err := each(len(parts), func(i int) (err error) {
		parts[i], _, err = s.compare(m, from+uint64(t.Plays+i))
		return err
	})
	for i := range parts {
		t.join(&parts[i])
	}
	return err
}

// each calls f for every index below n, on all processors.
func each(n int, f func(i int) error) error {
	var (
		wait  sync.WaitGroup
		next  atomic.Int64
		first atomic.Pointer[error]
	)
	for range min(n, runtime.GOMAXPROCS(0)) {
		wait.Go(func() {
			for i := int(next.Add(1)) - 1; i < n && first.Load() == nil; i = int(next.Add(1)) - 1 {
				if err := f(i); err != nil {
					first.CompareAndSwap(nil, &err)
				}
			}
		})
	}
	wait.Wait()
	if err := first.Load(); err != nil {
		return *err
	}
	return nil
}

// Round creates a generation of strategies, plays them, and keeps the best. The first generation includes every single
// move.
func (s *Search) Round() error {
	var all []candidate
	if s.rounds++; s.rounds == 1 {
		for _, m := range s.moves {
			all = s.addCandidate(all, Strategy{m})
		}
		s.sweep = s.shortStrategies()
	}
	for _, g := range Goals() {
		for _, m := range s.extended(g) {
			all = s.addCandidate(all, m)
		}
	}
	for ; len(all) < generation*2/3 && len(s.sweep) > 0; s.sweep = s.sweep[1:] {
		all = s.addCandidate(all, s.sweep[0])
	}
	for tries := 0; len(all) < generation && tries < 20*generation; tries++ {
		all = s.addCandidate(all, s.invent())
	}
	if err := s.race(all); err != nil {
		return fmt.Errorf("playing: %w", err)
	}
	return s.examineSome()
}

// addCandidate adds a strategy to a generation, unless it was tried before, takes too long to play or can show nothing new.
func (s *Search) addCandidate(all []candidate, m Strategy) []candidate {
	text := m.String()
	if s.known[text] || m.builds() > maxBuilds || s.exhausted(m) {
		return all
	}
	s.known[text] = true
	return append(all, candidate{strategy: m, traits: m.traits()})
}

// exhausted reports whether the search can skip a strategy, because it would only show a known weakness again. Such
// strategies would flood the search in two scenes. Where a validator's flat fee is below the cost of a run, every way to
// avoid validating pays. In first builds that are paid by time, every long wait of a ring pays, and takes long to play.
func (s *Search) exhausted(m Strategy) bool {
	if m.basic() {
		return false
	}
	for _, floods := range []func(Strategy, Farm) bool{Strategy.underpaid, Strategy.waitsInFirstBuilds} {
		if floods(m, s.Farm()) && slices.ContainsFunc(s.breaches, func(f Find) bool { return f.Goal == Profit && floods(f.Strategy, s.Farm()) }) {
			return true
		}
	}
	return false
}

// race simulates the new strategies in stages with more and more runs. A strategy drops out as soon as it is unlikely
// to rank among the highest-scoring ones. The remaining ones are added to the lists of the best.
func (s *Search) race(all []candidate) error {
	err := each(len(all), func(i int) error {
		c, steps := &all[i], []int{glances, seconds, looks}
		if s.rounds <= 1 || c.strategy.basic() { // all others are made of these, so none should be lost by chance
			steps = steps[1:]
		}
		for _, n := range steps {
			if err := s.playUpTo(c, n); err != nil || !c.isLead() && !s.promising(c) {
				return err
			}
		}
		return nil
	})
	for _, c := range all {
		s.novel.add(c)
		s.keepIfBest(c)
		if c.isLead() {
			s.leads = append(s.leads, candidate{strategy: c.strategy, traits: c.traits, tally: c.tally})
		}
	}
	return err
}

// promising reports whether a strategy deserves more simulated runs. One of its runs must have had an outcome that no
// earlier strategy had. Its score must also qualify it for the list of the best strategies for some goal.
func (s *Search) promising(c *candidate) bool {
	if !slices.ContainsFunc(c.plays, func(d drawn) bool { return !s.seen[d] }) {
		return false
	}
	return slices.ContainsFunc(Goals(), func(g Goal) bool { return s.qualifies(c, g) })
}

// isLead reports whether c is a simple strategy (see Strategy.basic) that seems profitable. The search examines each
// such strategy with more runs, even if it does not rank among the best.
func (c *candidate) isLead() bool { return c.strategy.basic() && c.tally.suspicion(Profit) > 0 }

// qualifies reports whether a candidate belongs on the list of the best strategies for a goal.
func (s *Search) qualifies(c *candidate, g Goal) bool {
	x, kept := c.tally.score(g), s.elites[g]
	if x <= 0 || len(kept) == bests && x <= kept[bests-1].tally.score(g) {
		return false
	}
	return !slices.ContainsFunc(kept, func(e candidate) bool { return s.displaces(&e, c, g) })
}

// displaces reports whether strategy c makes strategy d redundant in the list of the best for the goal g. That requires
// that d scores hardly better than c. In addition, d must do everything that c does, or both must exploit the same
// known weakness.
//
// This keeps variants of one weakness from filling the list and hiding other weaknesses.
func (s *Search) displaces(c, d *candidate, g Goal) bool {
	if c.tally.score(g) < spared*d.tally.score(g) {
		return false
	}
	return c.traits.within(d.traits) || s.knownBreach(c.traits, g) >= 0 && s.knownBreach(c.traits, g) == s.knownBreach(d.traits, g)
}

// keepIfBest adds a fully played candidate to the list of the best for each goal for which it qualifies.
func (s *Search) keepIfBest(c candidate) {
	if c.tally.Plays < looks {
		return
	}
	for _, d := range c.plays {
		s.seen[d] = true
	}
	c.plays, c.signs = nil, nil
	for _, g := range Goals() {
		s.rank(c, g)
	}
}

// rank inserts a candidate into the sorted list of the best strategies for a goal, if it qualifies.
func (s *Search) rank(c candidate, g Goal) {
	if !s.qualifies(&c, g) {
		return
	}
	kept := append(slices.DeleteFunc(s.elites[g], func(e candidate) bool { return s.displaces(&c, &e, g) }), c)
	slices.SortStableFunc(kept, func(a, b candidate) int { return cmp.Compare(b.tally.score(g), a.tally.score(g)) })
	s.elites[g] = kept[:min(len(kept), bests)]
}

// Learn seeds s with the best strategies of another search, such as one for a smaller coalition.
func (s *Search) Learn(from *Search) error {
	var all []candidate
	for _, f := range from.breaches {
		all = s.addCandidate(all, f.Strategy)
	}
	for _, c := range slices.Concat(from.elites[:]...) {
		all = s.addCandidate(all, c.strategy)
	}
	return s.race(all)
}

// Run searches until the context ends, or for so many rounds if that is above 0.
func (s *Search) Run(ctx context.Context, rounds int) error {
	for i := 0; (rounds == 0 || i < rounds) && ctx.Err() == nil; i++ {
		if err := s.Round(); err != nil {
			return err
		}
	}
	return nil
}
