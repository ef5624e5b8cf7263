package attack

import (
	"slices"

	"gavel/raftfsm/build"
)

// maxBuilds bounds the builds that a strategy of the search adds to a play, because each takes
// time. It is enough to fill every slot of the usual farm.
const maxBuilds = 30

// builds returns the number of builds that a strategy submits.
func (s Strategy) builds() (n int64) {
	for _, m := range s {
		if m.Verb == Submit {
			n += m.arg("times")
		}
	}
	return n
}

// invent derives a new strategy from the kept ones. It adds a move, crosses two strategies, changes the scene, or
// mutates a strategy. Sometimes it starts from scratch instead.
func (s *Search) invent() Strategy {
	from := s.parent()
	out := slices.Clone(from.strategy)
	switch s.rng.IntN(11) {
	case 0, 1, 2:
		m := pick(s, s.moves)
		m.Args[0] = s.anyTime(from.times, 0)
		out = append(out, m)
	case 3:
		out = append(out, s.parent().strategy...)
	case 4:
		out = slices.DeleteFunc(append(out, s.parent().strategy...), func(Move) bool { return s.rng.IntN(3) == 0 })
	case 5:
		out = append(out, pick(s, s.scenes))
	case 6, 7:
		out = Strategy{pick(s, s.scenes), s.anyMove(s.times)}
	default:
		for out = s.mutate(out, from.times); s.rng.IntN(3) == 0; {
			out = s.mutate(out, from.times)
		}
	}
	out = out.oneScene()
	return out[:min(len(out), MaxMoves)]
}

func pick[T any](s *Search, from []T) T { return from[s.rng.IntN(len(from))] }

// parent picks an existing strategy from which a new one will be derived. Usually it takes one of the highest-scoring
// strategies, and better ones are more likely. Otherwise it takes one that was kept because it caused a new kind of
// event.
func (s *Search) parent() candidate {
	if kept := pick(s, s.elites[:]); len(kept) > 0 && s.rng.IntN(3) > 0 {
		return kept[min(s.rng.IntN(len(kept)), s.rng.IntN(len(kept)))]
	}
	if len(s.novel.kept) == 0 {
		return candidate{times: s.times}
	}
	return pick(s, s.novel.kept)
}

// mutate applies one random change to a strategy.
func (s *Search) mutate(m Strategy, times []int64) Strategy {
	if len(m) == 0 {
		return Strategy{s.anyMove(times)}
	}
	at := s.rng.IntN(len(m))
	switch s.rng.IntN(8) {
	case 0:
		return slices.Delete(m, at, at+1)
	case 1, 2:
		return slices.Insert(m, s.rng.IntN(len(m)+1), s.anyMove(times))
	case 3: // the same again, for the next build of a stranger
		again := m[at]
		again.Args[0] = min(latestMillis, again.At()+arrivals[1]-arrivals[0])
		return append(m, again)
	case 4: // an exception to an order
		m, at = append(m, usualMove(m[at].Verb)), len(m)
	}
	s.vary(&m[at], s.rng.IntN(len(verbs[m[at].Verb].args)), times)
	return m
}

// singles returns all moves with at most one non-default argument.
func (w *world) singles() (all []Move) {
	for v := range numVerbs {
		if w.supports(v, "") {
			all = append(append(all, usualMove(v)), w.variants(usualMove(v))...)
		}
	}
	return all
}

// sceneVariants returns all moves that change one setting of the scene, and those that make machines unequal.
func (w *world) sceneVariants() (all []Move) {
	for v := Market; v < numVerbs; v++ {
		all = append(all, w.variants(usualMove(v))...)
	}
	return append(all, w.sizeScenes()...)
}

// variants returns the moves that differ from m by one more non-default argument. For orders to a single worker, it
// names only the first worker.
func (w *world) variants(m Move) (all []Move) {
	for i, a := range verbs[m.Verb].args {
		if m.Args[i] != a.usual || !m.matters(a.name) || !w.supports(m.Verb, a.name) {
			continue
		}
		for _, x := range a.some {
			made := m
			if x != a.usual && (a.name != who.name || x == 1) {
				made.Args[i] = x
				all = append(all, made)
			}
		}
	}
	return all
}

// shortStrategies returns the short strategies that the search tries exhaustively, even if their single moves gain
// nothing.
//
// It varies each single move in three ways: with a second non-default argument, in each setting of the simulated
// market, and timed just after each step of the first build. Strategies that add builds take longest to simulate, so
// they come later in the list.
func (s *Search) shortStrategies() (all []Strategy) {
	for _, m := range s.moves {
		if m.Verb.setsScene() {
			continue
		}
		for _, v := range s.world.variants(m) {
			all = append(all, Strategy{v})
		}
		for _, scene := range s.scenes {
			all = append(all, Strategy{scene, m})
		}
		for _, t := range s.times {
			m.Args[0] = t + timeStep
			if t > 0 && t < arrivals[1] {
				all = append(all, Strategy{m})
			}
		}
	}
	s.rng.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	slices.SortStableFunc(all, func(a, b Strategy) int { return a.sweepOrder() - b.sweepOrder() })
	for _, one := range all { // then all of them again, in every scene
		for _, scene := range s.scenes {
			if len(one) == 1 && one.builds() == 0 {
				all = append(all, Strategy{scene, one[0]})
			}
		}
	}
	return all
}

// basic reports whether s is one of the simplest strategies, which have exactly two moves. The first changes one
// setting of the simulated market. The second changes how a worker ends its part in a build. If the market has a rush
// of short builds, it may instead delay a worker's answer to an auction. If builds are sized, it may lie about
// the machine's size, and the machines may then be unequal too.
//
// There are few such strategies, and their gain depends on the market's settings. So the search tries them first, and
// examines each that seems profitable.
func (s Strategy) basic() bool {
	if len(s) != 2 || !s[0].Verb.setsScene() || s[1].unusual() != 1 || s[1].At() != 0 {
		return false
	}
	if s[0].Verb == verbPool && s[1].statesOfSize(s[0]) != statesTruth {
		return s[0].unusual() == 1 || s[0].unusual() == 2 && s[0].arg("machines") != allLarge
	}
	if s[0].unusual() != 1 {
		return false
	}
	return s[1].Verb == Commit || s[0].Verb == verbPool && s[0].arg("rush") != rushNone && s[1].delays()
}

// delays reports whether a move makes workers bid or reveal late, or never answer an auction.
func (m Move) delays() bool {
	return (m.Verb == Bid || m.Verb == Reveal) && m.arg(moment.name) != whenOnce || m.Verb == Bid && m.arg("answer") == answerNone
}

// unusual counts the arguments that do not have their usual value.
func (m Move) unusual() (n int) {
	for i, a := range verbs[m.Verb].args {
		if m.Args[i] != a.usual {
			n++
		}
	}
	return n
}

// sweepOrder returns the key by which the short strategies are sorted before the search tries them all. The simplest
// ones (see Strategy.basic) come first. The others follow in the order of how many builds they submit.
func (s Strategy) sweepOrder() int {
	if s.basic() {
		return -1
	}
	return int(s.builds())
}

// extended returns the next batch of strategies from Search.extensions, each of which adds one move to a good strategy
// for the goal g. The batch is larger as long as no strategy has broken the farm's promised limit for that goal.
func (s *Search) extended(g Goal) []Strategy {
	if len(s.queues[g]) == 0 {
		s.queues[g] = s.extensions(g)
	}
	n := generation / 8
	if slices.ContainsFunc(s.breaches, func(f Find) bool { return f.Goal == g }) {
		n /= 4
	}
	next := s.queues[g][:min(n, len(s.queues[g]))]
	s.queues[g] = s.queues[g][len(next):]
	return next
}

// extensions returns new strategies that each add one move to a good strategy for the goal g. Every single move is
// tried, timed shortly before each step of the first build.
//
// The base is the shortest strategy in the list of the best. Strategies that exploit a known weakness, were extended
// before, or have MaxMoves moves are passed over.
func (s *Search) extensions(g Goal) (all []Strategy) {
	left := slices.DeleteFunc(slices.Clone(s.elites[g]), func(c candidate) bool {
		return s.known["from "+c.strategy.String()] || s.knownBreach(c.traits, g) >= 0 || len(c.strategy) >= MaxMoves
	})
	if len(left) == 0 {
		return nil
	}
	from := slices.MinFunc(left, func(a, b candidate) int { return len(a.strategy) - len(b.strategy) }).strategy
	s.known["from "+from.String()] = true
	for _, m := range s.moves {
		for _, t := range s.times {
			m.Args[0] = t - 3*timeStep
			if t >= arrivals[0] && t < arrivals[1] {
				all = append(all, append(slices.Clone(from), m).oneScene())
			}
		}
	}
	s.rng.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}

// anyMove returns a random move that is possible in the simulated farm's kind of pool. Most of its arguments have their
// default values.
func (s *Search) anyMove(times []int64) Move {
	for {
		m := usualMove(Verb(s.rng.IntN(int(numVerbs))))
		if !s.world.supports(m.Verb, "") {
			continue
		}
		for i := range verbs[m.Verb].args {
			if s.rng.IntN(len(verbs[m.Verb].args)) < 2 {
				s.vary(&m, i, times)
			}
		}
		return m
	}
}

// supports reports whether a verb, or one of its arguments, applies in the farm's lane and under its rules.
func (w *world) supports(v Verb, arg string) bool {
	switch {
	case v == Lease, arg == "leases":
		return w.Lane == build.LaneLease
	case v == Tickets, arg == "tickets":
		return w.Lane == build.LaneLottery
	case arg == "units":
		return w.Lane == build.LaneBatch
	case arg == "metered":
		return w.Lane == build.LaneBatch
	case arg == "chance":
		return (w.Lane.Auctions() || w.Lane == build.LaneRate) && w.Rules.Has(build.RuleEqualChance)
	case arg == "profile", arg == "rootless":
		return w.Rules.Has(build.RuleOneProfile)
	case arg == "room", arg == "large":
		return w.Rules.Has(build.RuleRoom)
	case arg == "size", arg == "machines":
		return w.Rules.Has(build.RuleDeclaredSize)
	case arg == "cpus", arg == "memory":
		return w.Rules.Has(build.RuleMachineSizes)
	case arg == "falls", arg == "answer", arg == moment.name, arg == "rush":
		return w.Lane.Auctions()
	case arg == "declared", arg == "declares", arg == "budget", arg == "rate", arg == "dear":
		return w.Lane == build.LaneRate || w.Lane == build.LaneSpot && w.Rules.Has(build.RuleDeclaredSize)
	case w.Lane == build.LaneRate && v == Submit && (arg == "price" || arg == "ours"):
		return false
	case v == Bid, v == Reveal, v == Submit && (arg == "price" || arg == "ours"):
		return w.Lane != build.LaneLottery
	}
	return true
}

// vary sets argument i of m to one of the values listed for it, or to a random value near the current one.
//
// A move that sets up the simulated market gets only listed values. Each new market is costly, because honest behaviour
// must be simulated in it too, for comparison.
func (s *Search) vary(m *Move, i int, times []int64) {
	switch a, now := &verbs[m.Verb].args[i], m.Args[i]; {
	case !s.world.supports(m.Verb, a.name):
	case a.name == when.name:
		m.Args[i] = s.anyTime(times, now)
	case now > 10 && !m.Verb.setsScene() && s.rng.IntN(4) == 0:
		reach := now >> (1 + s.rng.IntN(5))
		m.Args[i] = min(a.some[len(a.some)-1], max(a.low, now-reach+s.rng.Int64N(2*reach+1)))
	default:
		m.Args[i] = pick(s, a.some)
	}
}

const (
	timeStep     = 50     // how finely a search tries times
	latestMillis = 45_000 // and up to when
)

// anyTime returns a random time for a move: 0, a time near the move's present time `now`, or a time near one of the
// events in the list `times`.
func (s *Search) anyTime(times []int64, now int64) int64 {
	switch {
	case s.rng.IntN(4) == 0:
		return 0
	case now > 0 && s.rng.IntN(2) == 0:
		now += timeStep * (s.rng.Int64N(13) - 6)
	default:
		now = pick(s, times) + timeStep*(s.rng.Int64N(6)-3)
	}
	return min(latestMillis, max(0, now))
}
