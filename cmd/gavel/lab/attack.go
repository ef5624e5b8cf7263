package lab

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"runtime/debug"
	"strings"
	"syscall"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"gavel/cmd/gavel/cli"
	"gavel/internal/lab/attack"
	"gavel/internal/lab/chart"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// attackFlags are the flags of gavel lab attack.
type attackFlags struct {
	lanes      []string
	workers    int
	colluders  int
	rules      uint32
	seed       uint64
	span       time.Duration
	trials     int
	play       string
	deviations bool
}

func attackCommand() *cobra.Command {
	f, out := &attackFlags{}, &labOut{}
	c := &cobra.Command{
		Use:   "attack",
		Short: "search for what a dishonest coalition can gain",
		Long: `Searches for what a coalition of dishonest operators can gain by the market's
rules. The coalition has workers and a requester, and plays against honest ones
on made-up farms. Every command goes through the farm's own state machine.

  gavel lab attack                   # all lanes and sizes, in 5 minutes
  gavel lab attack --lane spot --colluders 3 --for 1m
  gavel lab attack --rules 1 --json  # under the rules of the first farms
  gavel lab attack --lane spot --colluders 3 --seed 1 \
      --play 'submit output=marked'  # one strategy, told step by step
  gavel lab attack --deviations      # what one operator gains by overstated
                                     # time, silence or claimed timeouts

A search tries random commands, and then changes what pays. It prints for each
lane and each size of the coalition:
  PROFIT           credits more than by honest play, with 95 % confidence
  WORKERS LOSE     credits that honest workers lose, and how many that is for
                   each credit that the coalition spends
  REQUESTERS LOSE  the same of honest requesters; a build that they do not get
                   counts as 20 credits, and waiting beyond 3 s as 0.1 a second
  FORGERIES PASS   how many forged results end as verified. A build is sold with
                   a promise for that chance: p_max, 10 %
Below the table are the shortest commands that do it, and what repeats them.
Then comes each kind of strategy that breaks a bound: a profit above 0.01, a
loss above 1 and above what the coalition spends, or more forgeries than p_max.

In a play two builds of honest requesters arrive, after 1 and 5 seconds. Each is
paid at most 10 credits, and a forged result is worth 400 to the coalition. Each
worker has a stake of 200. A run takes 0.5 s, and costs half of a validator's
fee or a little more. That fee is 1 credit. A spot or rate pool gets the rate
that pays it, and the maximum price and the stakes follow from that rate. The
commands "market", "work" and "pool" change these circumstances, for honest play
too. Prices, stakes and bounds grow with the cost of a run. Results are means of
at least 100 plays that the search has not seen. A search proves nothing by what
it does not find.

The same --seed and --trials give the same result on every machine. With --for
the result depends on the machine's speed. All processors are used; GOMAXPROCS=1
before the command leaves the others free.

A strategy is a list of commands, separated by semicolons, with these arguments:
` + attack.Manual(),
		Args: cli.Wants(),
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, _ []string) error {
			p, err := f.campaign(c)
			if err != nil {
				return err
			}
			if c.Flags().Changed("play") {
				return f.replay(c, out, p)
			}
			defer debug.SetGCPercent(debug.SetGCPercent(400)) // plays leave much garbage and keep little
			if f.deviations {
				return f.deviate(ctx, c, out, p)
			}
			stop := cli.NewTerminal(c).During(ctx, "searching")
			var results []attack.Result
			err = p.Run(ctx, func(r attack.Result) { results = append(results, r) })
			stop()
			switch {
			case errors.Is(err, attack.ErrFarm):
				return labRefused(err)
			case err != nil:
				return fmt.Errorf("searching: %w", err)
			}
			if err := out.print(c, attackReportOf(p, results), func(w *tabwriter.Writer) { writeAttacks(w, p, results) }); err != nil || out.json {
				return err
			}
			return writeStrategies(c.OutOrStdout(), p, results)
		}),
	}
	out.define(c, "")
	flags := c.Flags()
	flags.StringSliceVar(&f.lanes, "lane", []string{"spot", "batch", "lease", "lottery"}, "the lanes to play in; without this flag also rate, where the rules have it")
	flags.IntVar(&f.workers, "workers", 13, "how many workers the farm has, each of another operator")
	flags.IntVar(&f.colluders, "colluders", 0, "how many of them collude (default: every number up to a quarter)")
	flags.Uint32Var(&f.rules, "rules", uint32(build.NewestRules), "the `NUMBER` of the market's rules")
	flags.Uint64Var(&f.seed, "seed", 1, "the seed of the random numbers")
	flags.DurationVar(&f.span, "for", 5*time.Minute, "how long to search, for all farms together")
	flags.IntVar(&f.trials, "trials", 0, "how many strategies to try on each farm (default: as many as --for allows)")
	flags.StringVar(&f.play, "play", "", "play this `STRATEGY` and tell what happens, in place of a search")
	flags.BoolVar(&f.deviations, "deviations", false, "print what one operator gains by simple ways to cheat, in place of a search; in the lane rate unless --lane is given")
	return c
}

// campaign validates the flags, and returns the search for attack strategies that they describe.
func (f *attackFlags) campaign(c *cobra.Command) (*attack.Campaign, error) {
	p := &attack.Campaign{Workers: f.workers, Rules: build.Rules(f.rules), Seed: f.seed, For: f.span, Trials: f.trials}
	if f.span <= 0 || f.trials < 0 {
		return nil, cli.Usage("--for is %v and --trials is %d: both must be above 0", f.span, f.trials)
	}
	for _, name := range []string{"play", "colluders", "for", "trials"} {
		if f.deviations && c.Flags().Changed(name) {
			return nil, cli.Usage("--deviations runs a fixed set of strategies for one operator: leave --%s out", name)
		}
	}
	if f.trials > 0 && !c.Flags().Changed("for") {
		p.For = 0
	}
	if err := distinctNames("--lane", f.lanes); err != nil {
		return nil, err
	}
	for _, name := range f.lanes {
		lane, err := build.ParseLane(name)
		if err != nil {
			return nil, labRefused(err)
		}
		p.Lanes = append(p.Lanes, lane)
	}
	if !c.Flags().Changed("lane") {
		p.Lanes = attack.LanesUnder(p.Rules)
	}
	if c.Flags().Changed("colluders") {
		p.Colluders = []int{f.colluders}
	} else {
		for n := 1; n <= max(1, attack.MaxColluders(f.workers)); n++ {
			p.Colluders = append(p.Colluders, n)
		}
	}
	for _, lane := range p.Lanes {
		for _, n := range p.Colluders {
			if err := (attack.Farm{Lane: lane, Workers: p.Workers, Colluders: n, Rules: p.Rules}).Validate(); err != nil {
				return nil, labRefused(err)
			}
		}
	}
	return p, nil
}

// replay simulates the strategy of --play on one farm, and prints its course and its outcome.
func (f *attackFlags) replay(c *cobra.Command, out *labOut, p *attack.Campaign) error {
	m, err := attack.ParseStrategy(f.play)
	if err != nil {
		return labRefused(err)
	}
	s, err := attack.NewSearch(attack.Farm{Lane: p.Lanes[0], Workers: p.Workers, Colluders: p.Colluders[len(p.Colluders)-1], Rules: p.Rules}, p.Seed)
	if err != nil {
		return err
	}
	t, err := s.Measure(m, attack.FinalPlays)
	if errors.Is(err, attack.ErrStrategy) {
		return labRefused(err)
	} else if err != nil {
		return err
	}
	r := attack.Result{Farm: s.Farm(), Plays: s.Plays(), Finds: []attack.Find{{Goal: attack.Profit, Strategy: m, Tally: t}}}
	if out.json {
		return out.print(c, attackReportOf(p, []attack.Result{r}), nil)
	}
	w := c.OutOrStdout()
	if _, err := fmt.Fprintf(w, "%s, %d of %d workers collude, rules %d, seed %d; the first of %d plays:\n\n", r.Farm.Lane, r.Farm.Colluders, r.Farm.Workers, r.Farm.Rules, p.Seed, t.Plays); err != nil {
		return err
	}
	if err := s.Tell(m, func(millis int64, text string) { fmt.Fprintf(w, "%7.2f s  %s\n", float64(millis)/1000, text) }); err != nil {
		return err
	}
	fmt.Fprintln(w)
	return out.print(c, nil, func(w *tabwriter.Writer) {
		fmt.Fprintf(w, "profit\t%s\n", credits(&t.Profit, t.Plays))
		fmt.Fprintf(w, "its workers' honest income\t%s\n", chart.Short(float64(t.Income)/float64(t.Plays)/float64(escrow.One)))
		fmt.Fprintf(w, "honest workers lose\t%s\n", harm(&t, attack.HurtWorkers))
		fmt.Fprintf(w, "honest requesters lose\t%s\n", harm(&t, attack.HurtRequesters))
		fmt.Fprintf(w, "forgeries that pass\t%s\n", passing(&t))
	})
}

// credits formats the mean of s over a number of simulated plays as credits, with its margin of error.
func credits(s *attack.Sum, plays int) string {
	return fmt.Sprintf("%s ± %s", chart.Short(s.Mean(plays)/float64(escrow.One)), chart.Short(s.Err(plays)/float64(escrow.One)))
}

// harm formats the loss of the honest parties, and the griefing factor: their loss for each credit that the attackers
// spend.
func harm(t *attack.Tally, g attack.Goal) string {
	lost := t.Lost(g)
	switch factor, ok := t.Griefing(g); {
	case lost.Total <= 0:
		return "nothing"
	case !ok:
		return credits(lost, t.Plays) + ", at no cost"
	default:
		return fmt.Sprintf("%s, %s for each spent", credits(lost, t.Plays), chart.Short(factor))
	}
}

// passing formats how many forged results passed as verified, with a confidence interval for that share.
func passing(t *attack.Tally) string {
	if t.Forged == 0 {
		return "none made"
	}
	low, high := attack.Wilson(t.Passed, t.Forged)
	return fmt.Sprintf("%d of %d (%.0f–%.0f %%)", t.Passed, t.Forged, 100*low, 100*high)
}

func writeAttacks(w *tabwriter.Writer, p *attack.Campaign, results []attack.Result) {
	fmt.Fprintf(w, "%d workers, rules %d, seed %d, %d processors; credits a play\n\n", p.Workers, p.Rules, p.Seed, runtime.GOMAXPROCS(0))
	fmt.Fprintln(w, "LANE\tCOLLUDERS\tPROFIT\tWORKERS LOSE\tREQUESTERS LOSE\tFORGERIES PASS")
	for i := range results {
		r := &results[i]
		of := func(g attack.Goal) *attack.Tally { return &r.Finds[g].Tally }
		fmt.Fprintf(w, "%v\t%d\t%s\t%s\t%s\t%s\n", r.Farm.Lane, r.Farm.Colluders, credits(&of(attack.Profit).Profit, of(attack.Profit).Plays),
			harm(of(attack.HurtWorkers), attack.HurtWorkers), harm(of(attack.HurtRequesters), attack.HurtRequesters), passing(of(attack.Forge)))
	}
}

var attackGoals = map[attack.Goal]string{
	attack.Profit: "the largest profit", attack.HurtWorkers: "the most harm to honest workers",
	attack.HurtRequesters: "the most harm to honest requesters", attack.Forge: "the most forgeries that pass",
}

// writeStrategies prints the strategies found for the largest coalition in each lane, with the commands that replay
// them.
func writeStrategies(w io.Writer, p *attack.Campaign, results []attack.Result) error {
	var text strings.Builder
	for i := range results {
		r := &results[i]
		if r.Farm.Colluders != p.Colluders[len(p.Colluders)-1] {
			continue
		}
		for _, f := range r.Finds {
			if len(f.Strategy) == 0 {
				continue
			}
			fmt.Fprintf(&text, "\n%v, %d colluders: %s\n", r.Farm.Lane, r.Farm.Colluders, attackGoals[f.Goal])
			for _, m := range f.Strategy {
				fmt.Fprintf(&text, "  at %.2f s %s\n", float64(m.At())/1000, m.Explain())
			}
			fmt.Fprintf(&text, "  %s\n", replayOf(p, r.Farm, f.Strategy))
		}
	}
	writeBreaches(&text, p, results)
	_, err := io.WriteString(w, text.String())
	return err
}

// writeBreaches prints the strategies that exceed one of the farm's promised limits, and then the search's seed, number
// of plays and processor time.
func writeBreaches(text *strings.Builder, p *attack.Campaign, results []attack.Result) {
	var plays int64
	for _, r := range results {
		plays += r.Plays
		if len(r.Breaches) > 0 {
			fmt.Fprintf(text, "\n%v, %d colluders: strategies that break a bound\n", r.Farm.Lane, r.Farm.Colluders)
		}
		for _, f := range r.Breaches {
			figure := harm(&f.Tally, f.Goal)
			switch f.Goal {
			case attack.Profit:
				figure = credits(&f.Tally.Profit, f.Tally.Plays)
			case attack.Forge:
				figure = passing(&f.Tally)
			}
			fmt.Fprintf(text, "  %v %s: '%s'\n", f.Goal, figure, f.Strategy)
		}
	}
	fmt.Fprintf(text, "\nseed %d, %d plays", p.Seed, plays)
	var use syscall.Rusage
	if p.For > 0 && syscall.Getrusage(syscall.RUSAGE_SELF, &use) == nil { // with --trials alone the output is always the same
		fmt.Fprintf(text, ", %v of processor time", time.Duration(use.Utime.Nano()+use.Stime.Nano()).Round(time.Second))
	}
	text.WriteString("\n")
}

// replayOf is the command that repeats a strategy.
func replayOf(p *attack.Campaign, f attack.Farm, m attack.Strategy) string {
	return fmt.Sprintf("gavel lab attack --lane %v --workers %d --colluders %d --rules %d --seed %d --play '%s'", f.Lane, f.Workers, f.Colluders, f.Rules, p.Seed, m)
}
