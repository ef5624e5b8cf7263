package lab

import (
	"context"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"gavel/cmd/gavel/cli"
	"gavel/internal/lab/cases"
	"gavel/internal/lab/chart"
	"gavel/internal/project/buildoptions"
	"gavel/raftfsm/auction"
)

// oddsFlags are the flags that describe a pool, for gavel lab odds and gavel lab stake.
type oddsFlags struct {
	workers, colluders, validators, panel int
	sample                                string
	rates                                 []uint32 // of sample, in ppm
}

func (f *oddsFlags) define(c *cobra.Command) {
	c.Flags().IntVar(&f.workers, "workers", 0, "`N` independent parties that can be drawn, without the winner's")
	c.Flags().IntVar(&f.colluders, "colluders", 0, "`C` of these parties collude")
	c.Flags().IntVar(&f.validators, "validators", 2, "`K` validators are drawn")
	c.Flags().IntVar(&f.panel, "panel", 0, "the number of panel seats: an odd number, or 0 for no panel (default: 2K+1, or the largest odd number that the remaining parties allow)")
	c.Flags().StringVar(&f.sample, "sample", "", "the share of builds that is validated, such as 5%, or several: 100%,10%,1%")
}

// read validates the flags, sets the defaults of those that were not given, and parses --sample. It returns the exact
// probability of each outcome of a forgery. It also returns the JSON fields that gavel lab odds and gavel lab stake
// both print.
func (f *oddsFlags) read(c *cobra.Command) (o auction.Odds, r cases.Result, err error) {
	if !c.Flags().Changed("workers") || !c.Flags().Changed("colluders") {
		return o, nil, cli.Usage("give --workers N and --colluders C, such as --workers 20 --colluders 6")
	}
	if !c.Flags().Changed("panel") {
		f.panel = auction.PanelSize(f.workers, f.validators)
	}
	if f.rates, err = parseRates(f.sample); err != nil {
		return o, nil, err
	}
	if o, err = f.at(f.colluders); err != nil {
		return o, nil, err
	}
	r, err = f.report(o)
	return o, r, err
}

// at returns the exact probability of each outcome of a forged build, if the given number of workers collude.
func (f *oddsFlags) at(colluders int) (auction.Odds, error) {
	o, err := cases.OddsOf(f.workers, colluders, f.validators, f.panel)
	if err != nil {
		return o, labRefused(err)
	}
	return o, nil
}

// outcomes returns the four possible outcomes of a forged build, with their probabilities.
func outcomes(o auction.Odds) []chance {
	return []chance{
		{"all", "forgery agreed", "all validators collude, and the forgery is accepted", o.PAll},
		{"flip", "honest convicted", "an honest validator objects, and the panel judges it wrong", o.PFlip},
		{"slash", "forger convicted", "the panel judges the forger wrong", o.PSlash},
		{"split", "undecided", "the panel decides nothing", o.PSplit},
	}
}

// chance is one way in which a forged build can end. The table, the chart and the JSON (p_all,
// …) use the same name for it.
type chance struct {
	name, title, sentence string
	p                     *big.Rat
}

// report returns the JSON about a pool that odds and stake have in common.
func (f *oddsFlags) report(o auction.Odds) (cases.Result, error) {
	r, err := cases.AllColluding(f.workers, f.colluders, f.validators)
	if err != nil {
		return nil, cli.Refused(err)
	}
	r["workers"], r["colluders"], r["validators"], r["panel"] = f.workers, f.colluders, f.validators, f.panel
	for _, x := range outcomes(o) {
		r["p_"+x.name] = cases.Fraction(x.p)
	}
	return r, nil
}

func oddsCommand() *cobra.Command {
	f, out := &oddsFlags{}, &labOut{}
	c := &cobra.Command{
		Use:   "odds --workers N --colluders C --validators K",
		Short: "compute the chance that colluding workers get a forgery accepted",
		Long: `Computes how likely it is that workers that collude get a forged build accepted.
The chances are exact.

  gavel lab odds --workers 20 --colluders 6 --validators 3 --json
  gavel lab odds --workers 20 --colluders 6 --validators 3 --sample 100%,10%,1%
  gavel lab odds --workers 20 --colluders 6 --validators 3 --plot odds.svg

C of N independent parties (operators or machines) collude. K validators are
drawn from the N, then a panel from the rest. A forgery can end in four ways:
  all     all K validators collude, and the forgery is accepted
  flip    an honest validator objects, and the panel judges the honest one wrong
  slash   the panel judges the forger wrong
  split   the panel decides nothing

The panel has an odd number of seats, so that it decides. With --sample only a
share of the builds is validated: in all other builds a forgery is not noticed.

In JSON, chances are [numerator, denominator] in lowest terms. The chance that
all validators collude is also there as C(c,k) over C(N,k), in the fields
all_colluding_numerator and denominator.`,
		Args: cli.Wants(),
		RunE: cli.Action(func(_ context.Context, c *cobra.Command, _ []string) error {
			if err := out.check(); err != nil {
				return err
			}
			o, r, err := f.read(c)
			if err != nil {
				return err
			}
			var samples []map[string]any
			for _, rate := range f.rates {
				s := map[string]any{"sample_ppm": rate, "p_unseen": cases.Fraction(unseen(rate))}
				for _, x := range outcomes(o) {
					s["p_"+x.name] = cases.Fraction(sampled(x.p, rate))
				}
				samples = append(samples, s)
			}
			if samples != nil {
				r["samples"] = samples
			}
			if err := out.print(c, r, func(w *tabwriter.Writer) { f.write(w, o) }); err != nil {
				return err
			}
			return out.draw(c, f.figure)
		}),
	}
	f.define(c)
	out.define(c, "the chances over the number of colluders and of validators")
	return c
}

// maxRates limits the number of columns in a table.
const maxRates = 20

// parseRates reads shares of builds such as 100%,5% as parts per million.
func parseRates(text string) ([]uint32, error) {
	if text == "" {
		return nil, nil
	}
	var out []uint32
	for part := range strings.SplitSeq(text, ",") {
		rate, err := buildoptions.ParsePercent(strings.TrimSpace(part))
		if err != nil {
			return nil, cli.Usage("--sample %q: want a percentage above 0%% and up to 100%%, with at most four decimals. Separate several with commas: --sample 100%%,10%%", part)
		}
		if slices.Contains(out, rate) {
			return nil, cli.Refused(&cases.Refusal{Code: "duplicate", Detail: fmt.Sprintf("--sample has %s twice", part)})
		}
		out = append(out, rate)
	}
	if len(out) > maxRates {
		return nil, labRefused(fmt.Errorf("--sample has %d shares: want at most %d", len(out), maxRates))
	}
	return out, nil
}

// sampled scales the probability p of an outcome by the share of builds that are validated, given in parts per million.
func sampled(p *big.Rat, ppm uint32) *big.Rat {
	return new(big.Rat).Mul(p, big.NewRat(int64(ppm), auction.PPM))
}

// unseen returns the chance that a build is not validated.
func unseen(ppm uint32) *big.Rat { return big.NewRat(auction.PPM-int64(ppm), auction.PPM) }

// percentOf formats a probability as a percentage.
func percentOf(p *big.Rat) string {
	x, _ := new(big.Rat).Mul(p, big.NewRat(100, 1)).Float64()
	return chart.Short(x) + " %"
}

// rateText formats a sampling rate, given in parts per million, as a percentage.
func rateText(ppm uint32) string { return percentOf(big.NewRat(int64(ppm), auction.PPM)) }

func (f *oddsFlags) sentence() string {
	return fmt.Sprintf("%d of %d parties collude; %d validators are drawn, then a panel of %d", f.colluders, f.workers, f.validators, f.panel)
}

func (f *oddsFlags) write(w *tabwriter.Writer, o auction.Odds) {
	fmt.Fprintf(w, "%s\n\n", f.sentence())
	if len(f.rates) == 0 {
		fmt.Fprintln(w, "END\tCHANCE\tWHAT HAPPENS")
		for _, x := range outcomes(o) {
			fmt.Fprintf(w, "%s\t%s\t%s\n", x.name, percentOf(x.p), x.sentence)
		}
		return
	}
	fmt.Fprint(w, "END, IF VALIDATED ARE")
	for _, rate := range f.rates {
		fmt.Fprintf(w, "\t%s", rateText(rate))
	}
	fmt.Fprintln(w, "\tWHAT HAPPENS")
	row := func(name, sentence string, of func(ppm uint32) *big.Rat) {
		fmt.Fprint(w, name)
		for _, rate := range f.rates {
			fmt.Fprintf(w, "\t%s", percentOf(of(rate)))
		}
		fmt.Fprintf(w, "\t%s\n", sentence)
	}
	row("unseen", "nobody builds it again, and the forgery is not noticed", unseen)
	for _, x := range outcomes(o) {
		row(x.name, x.sentence, func(ppm uint32) *big.Rat { return sampled(x.p, ppm) })
	}
}

// figurePoints limits the number of points of a line in a chart, because the exact probabilities for large pools take
// long to compute.
const figurePoints = 51

// spread returns at most figurePoints evenly spaced integers from low to high.
func spread(low, high int) []int {
	n := min(high-low+1, figurePoints)
	out := make([]int, n)
	for i := range out {
		out[i] = low + (high-low)*i/max(1, n-1)
	}
	return out
}

// endLines returns one chart line for each of the four outcomes of a forged build, with its probability at each value
// of x.
func endLines(x []int, at func(int) (auction.Odds, error)) ([]chart.Series, error) {
	var out []chart.Series
	for _, v := range x {
		o, err := at(v)
		if err != nil {
			return nil, err
		}
		for i, e := range outcomes(o) {
			if i == len(out) {
				out = append(out, chart.Series{Name: e.name + ": " + e.title})
			}
			p, _ := e.p.Float64()
			out[i].X, out[i].Y = append(out[i].X, float64(v)), append(out[i].Y, 100*p)
		}
	}
	return out, nil
}

// colluderPanel draws the chances by the number of colluders.
func (f *oddsFlags) colluderPanel() (chart.Panel, error) {
	series, err := endLines(spread(0, f.workers), f.at)
	if err != nil {
		return chart.Panel{}, err
	}
	o, err := f.at(f.colluders)
	if err != nil {
		return chart.Panel{}, err
	}
	p, _ := o.PSlash.Float64()
	return chart.Panel{
		Title: fmt.Sprintf("How a forged build ends: %d validators, a panel of %d", f.validators, f.panel),
		X:     fmt.Sprintf("colluding parties of %d", f.workers), Y: "chance, %", Series: series,
		Marks: []chart.Mark{{Name: fmt.Sprintf("%d collude: slash %s", f.colluders, percentOf(o.PSlash)), X: float64(f.colluders), Y: 100 * p}},
	}, nil
}

// figure returns two charts of the probability of each outcome of a forgery. The first varies the number of colluders,
// and the second the number of validators.
func (f *oddsFlags) figure() (*chart.Figure, error) {
	over, err := f.colluderPanel()
	if err != nil {
		return nil, err
	}
	maximum := min(f.workers, max(10, 2*f.validators), auction.MaxValidators)
	series, err := endLines(spread(1, maximum), func(k int) (auction.Odds, error) {
		return auction.OddsOf(f.workers, f.colluders, k, auction.PanelSize(f.workers, k))
	})
	if err != nil {
		return nil, labRefused(err)
	}
	return &chart.Figure{
		Title: fmt.Sprintf("Validators of a pool of %d parties", f.workers),
		Panels: []chart.Panel{over, {
			Title: fmt.Sprintf("The same with %d colluders, by how many validators are drawn", f.colluders),
			X:     "validators, each with the farm's panel", Y: "chance, %", Series: series,
		}},
	}, nil
}
