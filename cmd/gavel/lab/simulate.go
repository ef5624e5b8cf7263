package lab

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"gavel/cmd/gavel/cli"
	"gavel/internal/lab"
	"gavel/internal/lab/chart"
)

func simulateCommand() *cobra.Command {
	out := &labOut{}
	var e lab.Experiment
	c := &cobra.Command{
		Use:   "simulate --mechanism M",
		Short: "simulate whether cheating pays under a rule",
		Long: `Plays many rounds of a market with the farm's own code, first with honest
bidders, then the same rounds with a cheater, and shows whether cheating pays.

  gavel lab simulate --mechanism vickrey --bidders 8 --reserve 2 --sybils 3
  gavel lab simulate --mechanism uniform --bidders 6 --units 6 --capacity 2 \
      --reserve 2 --shade 0.2
  gavel lab simulate --mechanism second-price --bidders 5 --ring 2 \
      --plot ring.png

Ways to cheat:
  --ring     bidders agree not to bid against each other
  --sybils   one bidder bids under several names
  --shills   the other side makes false bids
  --shade    a bid is worse than the honest one, by a part of it

In each round new values or costs are drawn, and each bidder knows only its own.
The table shows means with their 95 % confidence intervals. The gain is computed
for each round: if its whole interval is above 0, cheating pays.

Mechanisms: ` + strings.Join(lab.SimulatedMechanisms(), ", ") + `.

Distributions: uniform on [0, 1], exponential with mean 1, lognormal with median
1 and sigma 1, pareto from 1 with shape 3. The same --seed gives the same
numbers on every machine.`,
		Args: cli.Wants(),
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, _ []string) error {
			if err := out.check(); err != nil {
				return err
			}
			if e.Mechanism == "" {
				return cli.Usage("the mechanism is missing: give --mechanism with one of %s", strings.Join(lab.SimulatedMechanisms(), ", "))
			}
			if names := lab.SimulatedMechanisms(); !slices.Contains(names, e.Mechanism) {
				return labRefused(unknownMechanism(e.Mechanism, names))
			}
			if e.Units < 1 || e.Capacity < 1 { // 0 would be taken for not given
				return labRefused(fmt.Errorf("--units is %d and --capacity is %d: both must be at least 1", e.Units, e.Capacity))
			}
			r, err := lab.Simulate(ctx, e)
			switch {
			case errors.Is(err, lab.ErrInput):
				return labRefused(err)
			case err != nil:
				return fmt.Errorf("simulating: %w", err)
			}
			if err := out.print(c, r, func(w *tabwriter.Writer) { writeReport(w, r) }); err != nil {
				return err
			}
			return out.draw(c, func() (*chart.Figure, error) { return simulation(r), nil })
		}),
	}
	out.define(c, "means and intervals")
	f := c.Flags()
	f.StringVar(&e.Mechanism, "mechanism", "", "the rule to simulate")
	f.StringVar(&e.Distribution, "distribution", "uniform", "the distribution from which values or costs are drawn: "+strings.Join(lab.Distributions(), ", "))
	f.IntVar(&e.Bidders, "bidders", 8, "how many bidders, without false names")
	f.IntVar(&e.Units, "units", 1, "how many units or slots are traded")
	f.IntVar(&e.Capacity, "capacity", 1, "how many units each bidder can supply")
	f.Float64Var(&e.Reserve, "reserve", 0, "if sellers bid, the most that is paid for a unit; if buyers bid, its lowest price; in a lottery, the price of a ticket")
	f.IntVar(&e.Rounds, "rounds", 10_000, "how many rounds are played")
	f.Uint64Var(&e.Seed, "seed", 1, "the seed of the random numbers")
	f.IntVar(&e.Ring, "ring", 0, "how many bidders collude")
	f.IntVar(&e.Sybils, "sybils", 0, "how many more names one bidder uses; with --ring, the best bidder of the ring")
	f.IntVar(&e.Shills, "shills", 0, "how many false bids the other side makes")
	f.Float64Var(&e.Shade, "shade", 0, "by which part the cheater's bid is worse than an honest one, such as 0.2")
	return c
}

// line is a named estimate in the report of a simulation.
type line struct {
	name string
	of   lab.Estimate
}

// sellersBid reports whether the named mechanism is a reverse auction, in which sellers bid to be paid.
func sellersBid(mechanism string) bool {
	return slices.ContainsFunc(lab.Mechanisms(), func(m lab.Mechanism) bool { return m.Name == mechanism && m.Reverse })
}

// lines returns a report's estimates in three groups: the total payments, the cheater's utility, and the distribution
// of units. If sellers bid, the payments are those that the buyer makes.
func lines(r *lab.Report) (money, deviator, allocation []line) {
	paid := "revenue"
	if sellersBid(r.Mechanism) {
		paid = "paid out"
	}
	return []line{{paid + ", all honest", r.HonestRevenue}, {paid, r.Revenue}},
		[]line{{"cheater's utility if honest", r.HonestUtility}, {"cheater's utility", r.Utility}, {"gain from cheating", r.Gain}},
		[]line{{"efficiency", r.Efficiency}, {"fairness", r.Fairness}, {"gini", r.Gini}}
}

// deviates reports whether anybody cheats in an experiment.
func deviates(e *lab.Experiment) bool {
	return e.Ring > 0 || e.Sybils > 0 || e.Shills > 0 || e.Shade != 0
}

func writeReport(w *tabwriter.Writer, r *lab.Report) {
	drawn := "values"
	if sellersBid(r.Mechanism) {
		drawn = "costs"
	}
	fmt.Fprintf(w, "%d rounds of %s, %d bidders, %s %s, seed %d\n", r.Rounds, r.Mechanism, r.Bidders, drawn, r.Distribution, r.Seed)
	if r.Strategy != "" {
		fmt.Fprintf(w, "the cheater: %s\n", r.Strategy)
	}
	fmt.Fprintln(w)
	money, deviator, allocation := lines(r)
	fmt.Fprintln(w, "PER ROUND\tMEAN\t95 % INTERVAL")
	for _, l := range slices.Concat(money, deviator, allocation) {
		fmt.Fprintf(w, "%s\t%s\t%s to %s\n", l.name, chart.Short(l.of.Mean), chart.Short(l.of.Low), chart.Short(l.of.High))
	}
	switch {
	case !deviates(&r.Experiment):
	case r.Gain.Low > 0:
		fmt.Fprintln(w, "\nCheating pays.")
	case r.Gain.High < 0:
		fmt.Fprintln(w, "\nCheating does not pay: the cheater loses.")
	default:
		fmt.Fprintln(w, "\nThese rounds do not show whether cheating pays: try more --rounds.")
	}
}

// simulation returns the chart of a simulation's report.
func simulation(r *lab.Report) *chart.Figure {
	panel := func(title, x string, lines []line) chart.Panel {
		p := chart.Panel{Title: title, X: x, Series: make([]chart.Series, 1)}
		s := &p.Series[0]
		for _, l := range lines {
			p.Names = append(p.Names, l.name)
			s.Y, s.Low, s.High = append(s.Y, l.of.Mean), append(s.Low, l.of.Low), append(s.High, l.of.High)
		}
		return p
	}
	money, deviator, allocation := lines(r)
	return &chart.Figure{
		Title: fmt.Sprintf("%s, %d bidders, %d rounds: means and 95 %% intervals", r.Mechanism, r.Bidders, r.Rounds),
		Panels: []chart.Panel{
			panel("What is paid in all", "credits a round", money),
			panel("Does it pay? "+r.Strategy, "credits a round", deviator),
			panel("Who gets it", "efficiency: 1 is best; fairness: geometric mean of allocations; gini: 0 is equal", allocation),
		},
	}
}
