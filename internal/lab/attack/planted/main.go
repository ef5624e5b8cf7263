// Planted checks that the attack search finds a weakness that was planted in the market's rules.
// internal/tools/scripts/planted runs it. Compiled with the weakness, it searches and prints as JSON the strategies
// that break a bound. Compiled without the weakness and run with -judge, it replays these strategies on the same draws,
// and says whether the weakness was found.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"slices"

	"gavel/internal/lab/attack"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// breach is a strategy that breaks a safety bound of the market when a weakness is planted in the rules.
type breach struct {
	Farm           attack.Farm
	Seed           uint64
	Goal           attack.Goal
	Strategy       string
	Plays          int
	Excess, Chance float64
}

func main() {
	var c attack.Campaign
	judging := flag.Bool("judge", false, "judge the breaches on standard input")
	lane := flag.String("lane", "spot", "the lane to play in")
	colluders := flag.Int("colluders", 3, "how many operators collude")
	rules := flag.Uint("rules", uint(build.NewestRules), "the number of the market's rules")
	flag.IntVar(&c.Workers, "workers", 13, "how many operators there are")
	flag.Uint64Var(&c.Seed, "seed", 1, "the seed of the random numbers")
	flag.IntVar(&c.Trials, "trials", 0, "how many strategies to try (default: 2000, or as many as -for allows)")
	flag.DurationVar(&c.For, "for", 0, "how long to search")
	flag.Parse()
	if c.Trials <= 0 && c.For <= 0 {
		c.Trials = 2_000
	}
	c.Colluders, c.Rules = []int{*colluders}, build.Rules(*rules)
	var err error
	if *judging {
		err = judge()
	} else {
		err = search(&c, *lane)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "planted:", err)
		os.Exit(1)
	}
}

func search(c *attack.Campaign, name string) error {
	lane, err := build.ParseLane(name)
	if err != nil {
		return err
	}
	c.Lanes = []build.Lane{lane}
	var all []breach
	if err := c.Run(context.Background(), func(r attack.Result) {
		fmt.Fprintf(os.Stderr, "seed %d, %d plays\n", c.Seed, r.Plays)
		for _, f := range append(r.Breaches, r.Finds...) {
			excess, chance := f.Tally.Excess(f.Goal)
			if b := (breach{r.Farm, c.Seed, f.Goal, f.Strategy.String(), f.Tally.Plays, excess, chance}); f.Tally.Breaks(f.Goal) && !slices.Contains(all, b) {
				all = append(all, b)
			}
		}
	}); err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(all)
}

// verdict says whether a breach shows that the planted weakness was found.
type verdict int

const (
	missed verdict = iota // the strategy does as well without the weakness
	worse                 // it exceeds the bound without the weakness too, but by less
	found                 // it breaks the bound only with the weakness
)

func (v verdict) String() string { return [...]string{"missed", "worse", "found"}[v] }

// against decides whether the strategy b shows the planted weakness. It compares b.Excess, by which the strategy
// exceeds a promised limit under the weakened rules, with the same figure under the normal rules. The argument `excess`
// is that second figure, and `chance` is its margin of error.
func (b *breach) against(excess, chance float64) verdict {
	switch {
	case excess >= b.Excess-b.Chance:
		return missed
	case excess > chance:
		return worse
	}
	return found
}

// judge prints a line for each breach to standard error, and the best verdict to standard output.
func judge() error {
	var all []breach
	if err := json.NewDecoder(os.Stdin).Decode(&all); err != nil {
		return fmt.Errorf("reading breaches: %w", err)
	}
	best, by := missed, ""
	for _, b := range all {
		t, err := b.replay()
		if err != nil {
			return err
		}
		excess, chance := t.Excess(b.Goal)
		unit := float64(escrow.One)
		if b.Goal == attack.Forge {
			unit = 1
		}
		v := b.against(excess, chance)
		text := fmt.Sprintf("%v %+.2f, unpatched %+.2f: %s", b.Goal, b.Excess/unit, excess/unit, b.Strategy)
		fmt.Fprintln(os.Stderr, " ", text)
		if v > best {
			best, by = v, text
		}
	}
	_, err := fmt.Printf("%-7v %s\n", best, by)
	return err
}

func (b *breach) replay() (attack.Tally, error) {
	m, err := attack.ParseStrategy(b.Strategy)
	if err != nil {
		return attack.Tally{}, err
	}
	s, err := attack.NewSearch(b.Farm, b.Seed)
	if err != nil {
		return attack.Tally{}, err
	}
	return s.Measure(m, b.Plays)
}
