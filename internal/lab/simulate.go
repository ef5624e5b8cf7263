package lab

import (
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"
	"strconv"

	"golang.org/x/sync/errgroup"
)

// session has the data that stays the same during an experiment.
type session struct {
	Experiment
	market      *market
	draws       *distribution
	ticket      float64   // a lottery's price; 0 is no lottery
	falseValues []float64 // of shills
	honestly    *shading  // set if honest bids are shaded
	colluding   *shading  // the same for the best of a ring against the outsiders
	domains     []string  // of names
	undrawn     bool      // a ticket lottery returns chances and expected payments, and draws no ticket
}

// round has the random values of one round.
type round struct {
	values, quantiles []float64
	seed              [32]byte // for ties and tickets
}

const (
	chunkRounds = 1024 // rounds from one source of randomness, so that the number of workers changes nothing
	pilotRounds = 2 * chunkRounds
)

// Simulate runs an experiment. Honest play and the deviation use the same random values (common
// random numbers). The strategy of sybils is the one with the best mean gain in a pilot, which
// uses other random values, so that the choice does not bias the estimate. Errors wrap ErrInput or
// are the context's.
func Simulate(ctx context.Context, e Experiment) (*Report, error) {
	s, err := newSession(e)
	if err != nil {
		return nil, fmt.Errorf("simulating: %w", err)
	}
	with, err := s.pilot(ctx)
	if err != nil {
		return nil, fmt.Errorf("simulating: %w", err)
	}
	sums, err := s.run(ctx, s.Rounds, 0, with)
	if err != nil {
		return nil, fmt.Errorf("simulating: %w", err)
	}
	return &Report{
		Experiment: s.Experiment, Strategy: s.describe(with),
		Revenue: sums[revenue].estimate(), Efficiency: sums[efficiency].estimate(),
		Fairness: sums[fairness].estimate(), Gini: sums[gini].estimate(),
		HonestRevenue: sums[honestRevenue].estimate(), Utility: sums[utility].estimate(),
		HonestUtility: sums[honestUtility].estimate(), Gain: sums[gain].estimate(),
	}, nil
}

func newSession(e Experiment) (*session, error) { return newSessionOf(e, markets) }

// newSessionOf is like newSession, but looks the experiment's mechanism up in markets.
func newSessionOf(e Experiment, markets []market) (*session, error) {
	m, d, err := e.validate(markets)
	if err != nil {
		return nil, err
	}
	s := &session{Experiment: e, market: m, draws: d}
	if m.name == "lottery-all-pay" || m.name == "lottery-winner-pays" {
		s.ticket = e.Reserve
		if s.ticket == 0 {
			s.ticket = d.quantile(0.5) / 100
		}
		s.ticket = amount(credits(s.ticket))
	}
	for j := range e.Shills {
		s.falseValues = append(s.falseValues, d.value(float64(j+1)/float64(e.Shills+1)))
	}
	if m.shaded {
		s.honestly = newShading(d, e.Bidders-1, e.Reserve)
		if e.Ring > 0 {
			s.colluding = newShading(d, e.Bidders-e.Ring, e.Reserve)
		}
	}
	for i := range e.names() {
		s.domains = append(s.domains, strconv.Itoa(i))
	}
	return s, nil
}

// pilot chooses how the cheating bidder bids under its extra identities (sybils). It runs a short simulation of each
// way, and returns the one with the highest mean gain.
func (s *session) pilot(ctx context.Context) (strategy, error) {
	all := s.strategies()
	best, maximum := all[0], math.Inf(-1)
	for _, with := range all {
		if len(all) == 1 {
			break
		}
		sums, err := s.run(ctx, min(s.Rounds, pilotRounds), 1<<63, with)
		if err != nil {
			return best, err
		}
		if sums[gain].mean > maximum {
			best, maximum = with, sums[gain].mean
		}
	}
	return best, nil
}

// These are the indexes of the metrics that are measured in each round.
const (
	revenue = iota
	efficiency
	fairness
	gini
	honestRevenue
	utility
	honestUtility
	gain
	measures
)

type tallies [measures]moments

// run plays rounds and adds their results.
func (s *session) run(ctx context.Context, rounds int, stream uint64, with strategy) (*tallies, error) {
	chunks, err := inChunks(ctx, s.Seed, stream, rounds, func(random *rand.Rand, rounds int, into *tallies) error {
		return s.chunk(random, rounds, with, into)
	})
	if err != nil {
		return nil, err
	}
	total := new(tallies)
	for c := range chunks {
		for i := range total {
			total[i].merge(chunks[c][i])
		}
	}
	return total, nil
}

// inChunks plays rounds in chunks, each with its own source of randomness, and returns the results
// in order. So they depend only on the seed, the stream and the number of rounds.
func inChunks[T any](ctx context.Context, seed, stream uint64, rounds int, play func(random *rand.Rand, rounds int, into *T) error) ([]T, error) {
	chunks := make([]T, (rounds+chunkRounds-1)/chunkRounds)
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(runtime.GOMAXPROCS(0))
	for c := range chunks {
		group.Go(func() error {
			if err := ctx.Err(); err != nil {
				return err
			}
			random := rand.New(rand.NewPCG(seed, stream|uint64(c)))
			return play(random, min(chunkRounds, rounds-c*chunkRounds), &chunks[c])
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	return chunks, nil
}

func (s *session) newRound() *round {
	return &round{values: make([]float64, s.Bidders), quantiles: make([]float64, s.Bidders)}
}

func (s *session) chunk(random *rand.Rand, rounds int, with strategy, into *tallies) error {
	r := s.newRound()
	var t trades
	for range rounds {
		s.draw(random, r)
		honest, err := s.play(r, s.honest(r), &t)
		if err != nil {
			return err
		}
		deviant, err := s.play(r, s.deviantOffers(r, with), &t)
		if err != nil {
			return err
		}
		for i, x := range [measures]float64{
			revenue: deviant.revenue, efficiency: deviant.efficiency, fairness: deviant.fairness, gini: deviant.gini,
			honestRevenue: honest.revenue, utility: deviant.utility, honestUtility: honest.utility, gain: roundToNano(deviant.utility - honest.utility),
		} {
			into[i].add(x)
		}
	}
	return nil
}

func (s *session) draw(random *rand.Rand, r *round) {
	for i := range r.values {
		r.quantiles[i] = random.Float64()
		r.values[i] = s.draws.value(r.quantiles[i])
	}
	for i := 0; i < len(r.seed); i += 8 {
		binary.BigEndian.PutUint64(r.seed[i:], random.Uint64())
	}
}
