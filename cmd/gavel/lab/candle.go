package lab

import (
	"context"
	"fmt"
	"math"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"gavel/cmd/gavel/cli"
	"gavel/internal/lab"
	"gavel/internal/lab/chart"
)

// candleReport is the output of gavel lab candle: how much to bid in a candle auction, and what each choice is expected
// to gain. The JSON names alpha, pr (chance to win) and eu (expected utility) are those of the test vectors.
type candleReport struct {
	lab.Candle
	Blocks        int     `json:"blocks"` // n
	Alpha         float64 `json:"alpha"`  // asked for, or the document's
	Chance        float64 `json:"pr"`
	Utility       float64 `json:"eu"`
	AlphaDocument float64 `json:"alpha_document"`
	EUDocument    float64 `json:"eu_document"`
	AlphaBest     float64 `json:"alpha_best"`
	EUBest        float64 `json:"eu_best"`

	Notes []string `json:"notes,omitempty"` // remarks that explain the numbers
}

func candleCommand() *cobra.Command {
	out := &labOut{}
	r := &candleReport{}
	c := &cobra.Command{
		Use:   "candle --blocks N --value V --rival X",
		Short: "compute how to bid in a candle auction",
		Long: `Computes how to bid in a candle auction. Such an auction closes at a time that
is drawn only after it has ended, so a bid that comes late may not count.

  gavel lab candle --blocks 101 --value 100 --rival 60
  gavel lab candle --blocks 101 --value 100 --rival 60 --alpha 0.2 --json
  gavel lab candle --blocks 101 --value 100 --rival 60 --plot candle.svg

The candle may go out in each of n blocks. V is what winning is worth to you, and
X is what it is worth to your highest rival. If you bid X + α·V at once, then
  your chance to win is      Pr = 1 − 1/(αn) + 1/n
  your expected utility is   Pr·(V − X − αV)

The document that proposes this auction advises α = 1/√(n−1). The best α also
depends on V and X, and is shown beside it. If no bid that can win earns
anything, it is best not to bid, and the utility is 0. With a bid above V you
lose money if you win: a note tells you if the document's advice leads to such a
bid.`,
		Args: cli.Wants(),
		RunE: cli.Action(func(_ context.Context, c *cobra.Command, _ []string) error {
			if err := out.check(); err != nil {
				return err
			}
			if !c.Flags().Changed("blocks") || !c.Flags().Changed("value") {
				return cli.Usage("give --blocks N, --value V and --rival X, such as --blocks 101 --value 100 --rival 60")
			}
			r.Blocks = r.Bidders
			if err := r.solve(c.Flags().Changed("alpha")); err != nil {
				return labRefused(err)
			}
			err := out.print(c, r, func(w *tabwriter.Writer) {
				fmt.Fprintf(w, "%d blocks; a value of %s against a rival's %s\n\n", r.Blocks, chart.Short(r.Value), chart.Short(r.Rival))
				fmt.Fprintln(w, "STRATEGY\tALPHA\tBID\tCHANCE\tEXPECTED UTILITY")
				row := func(name string, alpha float64) {
					fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", name, chart.Short(alpha), chart.Short(r.Rival+alpha*r.Value), chart.Short(r.Candle.Chance(alpha)), chart.Short(r.Candle.Utility(alpha)))
				}
				row("the document's", r.AlphaDocument)
				if r.Hopeless() {
					fmt.Fprintln(w, "best\t-\tdo not bid\t0\t0")
				} else {
					row("best", r.AlphaBest)
				}
				if c.Flags().Changed("alpha") {
					row("yours", r.Alpha)
				}
				for i, note := range r.Notes {
					fmt.Fprint(w, []string{"\n", ""}[min(i, 1)])
					fmt.Fprintln(w, note)
				}
			})
			if err != nil {
				return err
			}
			return out.draw(c, func() (*chart.Figure, error) { return r.figure(c.Flags().Changed("alpha")), nil })
		}),
	}
	out.define(c, "the expected utility over α")
	c.Flags().IntVar(&r.Bidders, "blocks", 0, "`N`, the number of blocks in which the candle may go out")
	c.Flags().Float64Var(&r.Value, "value", 0, "`V`, what winning is worth to you")
	c.Flags().Float64Var(&r.Rival, "rival", 0, "`X`, what winning is worth to your highest rival")
	c.Flags().Float64Var(&r.Alpha, "alpha", 0, "also show this strategy of your own, α")
	return c
}

// solve computes the bidder's chance to win and its expected gain. The bid is the best rival's bid plus α times the
// bidder's own value. solve also computes the gain for the α that lab.Candle.Document recommends, and for the α with
// the highest gain.
//
// own is true if the user gave --alpha. Otherwise r.Alpha is set to the recommended α.
func (r *candleReport) solve(own bool) error {
	if err := r.Validate(); err != nil {
		return err
	}
	r.AlphaDocument = r.Document()
	if !own {
		r.Alpha = r.AlphaDocument
	}
	if least := r.least(); !(r.Alpha >= least && r.Alpha <= 1) {
		return fmt.Errorf("--alpha is %v: want a number from 1/(N+1) = %v to 1", r.Alpha, least)
	}
	r.Chance, r.Utility = r.Candle.Chance(r.Alpha), r.Candle.Utility(r.Alpha)
	r.EUDocument = r.Candle.Utility(r.AlphaDocument)
	r.AlphaBest, r.EUBest = r.Best()
	r.Notes = r.notes()
	return nil
}

func (r *candleReport) notes() (notes []string) {
	bid := r.Rival + r.AlphaDocument*r.Value
	if bid > r.Value {
		notes = append(notes, fmt.Sprintf("The document's α, 1/√(%d−1) = %s, means a bid of %s. This is above the value of %s: if you win, you lose money.",
			r.Bidders, chart.Short(r.AlphaDocument), chart.Short(bid), chart.Short(r.Value)))
	}
	if r.Hopeless() {
		notes = append(notes, "No bid that can win earns anything: do not bid.")
	}
	return notes
}

// least returns the value of α up to which a bid has no chance to win. The bid is the best rival's bid plus α times
// the bidder's own value.
func (r *candleReport) least() float64 { return 1 / float64(r.Bidders+1) }

// figure returns a chart of the bidder's expected gain against α. The bid is the best rival's bid plus α times the
// bidder's own value. The chart covers at least the range from the smallest α that can win to the α at which winning
// earns nothing. own is true if the user gave --alpha.
func (r *candleReport) figure(own bool) *chart.Figure {
	const points = 400
	least := r.least()
	maximum := max((r.Value-r.Rival)/r.Value, r.AlphaDocument, 2*least)
	if own {
		maximum = max(maximum, r.Alpha)
	}
	maximum = min(1, maximum*1.05)
	s := chart.Series{Name: "expected utility"}
	for i := range points + 1 {
		// The points are closer together at the left end, where the curve is steep.
		alpha := least + (maximum-least)*math.Pow(float64(i)/points, 2)
		s.X, s.Y = append(s.X, alpha), append(s.Y, r.Candle.Utility(alpha))
	}
	mark := func(name string, alpha float64) chart.Mark {
		return chart.Mark{Name: fmt.Sprintf("%s α %s: %s", name, chart.Short(alpha), chart.Short(r.Candle.Utility(alpha))), X: alpha, Y: r.Candle.Utility(alpha)}
	}
	p := chart.Panel{
		X: "α: the bid is the rival's and α times one's own value", Y: "expected utility, credits",
		Series: []chart.Series{s}, Marks: []chart.Mark{mark("the document's", r.AlphaDocument), mark("the best", r.AlphaBest)},
	}
	if r.Hopeless() {
		p.Marks[1].Name = "the best: do not bid"
	}
	if own {
		p.Marks = append(p.Marks, mark("your", r.Alpha))
	}
	return &chart.Figure{
		Title:  fmt.Sprintf("A candle of %d blocks, a value of %s against %s", r.Blocks, chart.Short(r.Value), chart.Short(r.Rival)),
		Panels: []chart.Panel{p},
	}
}
