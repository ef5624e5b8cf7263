package attack

import (
	"context"
	"time"

	"gavel/raftfsm/build"
)

// Campaign is a search on several farms, one after the other.
type Campaign struct {
	Lanes     []build.Lane
	Colluders []int // sizes of the coalition, ascending
	Workers   int
	Rules     build.Rules
	Seed      uint64
	For       time.Duration // for all farms together; 0 for no limit
	Trials    int           // strategies tried on each farm; 0 for no limit
}

// Result contains the best strategies that were found for a coalition on one farm.
type Result struct {
	Farm  Farm
	Plays int64
	Finds []Find // one for each goal
	// Breaches are the strategies that break one of the farm's promised limits. Of similar strategies, only one is listed.
	Breaches []Find
}

// searching is the fraction of each farm's time budget that is spent looking for strategies. The rest is spent
// shortening and measuring the best ones.
const searching = 0.85

// Run searches each combination of lane and coalition size, and calls done with each result. A search is seeded with
// the findings of the previous coalition size in the same lane.
func (c *Campaign) Run(ctx context.Context, done func(Result)) error {
	begin, farms := time.Now(), len(c.Lanes)*len(c.Colluders)
	for _, lane := range c.Lanes {
		var smaller *Search
		for _, n := range c.Colluders {
			s, err := NewSearch(Farm{lane, c.Workers, n, c.Rules}, c.Seed)
			if err != nil {
				return err
			}
			if smaller != nil {
				if err := s.Learn(smaller); err != nil {
					return err
				}
			}
			if err := c.search(ctx, s, (c.For-time.Since(begin))/time.Duration(farms)); err != nil {
				return err
			}
			r := Result{Farm: s.world.Farm}
			for _, g := range Goals() {
				f, err := s.Best(g)
				if err != nil {
					return err
				}
				if err := ctx.Err(); err != nil {
					return err
				}
				r.Finds = append(r.Finds, f)
			}
			r.Plays, r.Breaches = s.Plays(), s.Breaches()
			done(r)
			smaller = s
			farms--
		}
	}
	return nil
}

// search looks for strategies on one farm, for its part of the time.
func (c *Campaign) search(ctx context.Context, s *Search, share time.Duration) error {
	limited := ctx
	if c.For > 0 {
		var stop context.CancelFunc
		limited, stop = context.WithTimeout(ctx, max(0, time.Duration(float64(share)*searching)))
		defer stop()
	}
	rounds := (c.Trials + generation - 1) / generation
	if err := s.Round(); err != nil { // all single moves are tried, however short the time
		return err
	}
	if rounds != 1 {
		if err := s.Run(limited, max(0, rounds-1)); err != nil {
			return err
		}
	}
	return ctx.Err()
}
