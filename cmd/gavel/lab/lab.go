package lab

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"gavel/cmd/gavel/cli"
	"gavel/internal/lab/cases"
	"gavel/internal/lab/chart"
)

func Command() *cobra.Command {
	c := &cobra.Command{
		Use:   "lab",
		Short: "try the market's rules on numbers of your own",
		Long: `Tries the market's rules on numbers of your own. It needs no farm.

  gavel lab mechanisms            # all rules
  gavel lab compare --values 4,2  # what bidders do under each rule
  gavel lab simulate --mechanism vickrey --reserve 2 --sybils 3
                                           does it pay to cheat?
  gavel lab odds --workers 20 --colluders 6 --validators 3
                                           can drawn validators be trusted?
  gavel lab stake --workers 20 --colluders 6 --validators 3 \
      --max-price 0.001 --value-at-risk 0.999
                                           which stake prevents forgery?
  gavel lab candle --blocks 101 --value 100 --rival 60
                                           how to bid in a candle auction
  gavel lab clear case.json       # one case, by the farm's own code
  gavel lab attack --for 5m       # what can a dishonest coalition gain?

Equilibria and simulations are floating-point numbers, for people. Odds, stakes
and cleared cases are exact. All commands take --json, and those that can draw a
chart take --plot FILE.svg or FILE.png.

If it has no answer to your numbers, it says why, with a code (malformed,
out-of-range, overflow, duplicate, unknown-rule or no-stake) and exit status 2.`,
		Args: cli.Wants(),
		RunE: cli.Action(func(_ context.Context, c *cobra.Command, _ []string) error { return c.Help() }),
	}
	c.AddCommand(clearCommand(), mechanismsCommand(), oddsCommand(), stakeCommand(), compareCommand(), simulateCommand(), candleCommand(), attackCommand())
	return c
}

// labRefused returns the error for input values that a gavel lab command cannot compute with.
func labRefused(err error) error { return cli.Refused(cases.RefusalOf(err)) }

// labOut holds the output flags of a gavel lab subcommand, --json and --plot.
type labOut struct {
	json bool
	plot string
}

func (o *labOut) define(c *cobra.Command, subject string) {
	c.Flags().BoolVar(&o.json, "json", false, "print JSON")
	if subject != "" {
		c.Flags().StringVar(&o.plot, "plot", "", "draw a chart of "+subject+" into `FILE`, .svg or .png")
	}
}

// check refuses a wrong file name for a chart before anything is computed.
func (o *labOut) check() error {
	if o.plot == "" {
		return nil
	}
	if _, err := chart.Format(o.plot); err != nil {
		return cli.Usage("--plot: %v", err)
	}
	if dir, err := os.Stat(filepath.Dir(o.plot)); err != nil || !dir.IsDir() {
		return cli.Usage("--plot %s: there is no directory %s", o.plot, filepath.Dir(o.plot))
	}
	return nil
}

// draw writes the chart, if --plot was given.
func (o *labOut) draw(c *cobra.Command, figure func() (*chart.Figure, error)) error {
	if o.plot == "" {
		return nil
	}
	f, err := figure()
	if err != nil {
		return err
	}
	if err := chart.Write(o.plot, f); err != nil {
		return fmt.Errorf("--plot: %w", err)
	}
	fmt.Fprintf(c.ErrOrStderr(), "drawn: %s\n", o.plot)
	return nil
}

// print writes v as JSON if --json is given. Otherwise it calls table to write tab-separated cells.
func (o *labOut) print(c *cobra.Command, v any, table func(w *tabwriter.Writer)) error {
	if o.json {
		return json.NewEncoder(c.OutOrStdout()).Encode(v)
	}
	w := tabwriter.NewWriter(c.OutOrStdout(), 0, 0, 2, ' ', 0)
	table(w)
	return w.Flush()
}

// Amounts is a flag value that holds a comma-separated list of numbers, such as 4,2.
type Amounts []float64

// String, Set and Type implement pflag's Value.
func (a *Amounts) String() string { return strings.Join(texts(*a, plainNumber), ",") }

// Set reads the list.
func (a *Amounts) Set(text string) error {
	var out []float64
	for part := range strings.SplitSeq(text, ",") {
		x, err := strconv.ParseFloat(strings.TrimSpace(part), 64)
		if err != nil || math.IsNaN(x) || math.IsInf(x, 0) {
			return &cases.Refusal{Code: "malformed", Detail: fmt.Sprintf("%q is not a number: want a list such as 4,2", part)}
		}
		out = append(out, x)
	}
	*a = out
	return nil
}

// Type returns the placeholder for the flag's value in the help text.
func (a *Amounts) Type() string { return "NUMBERS" }

func plainNumber(x float64) string { return strconv.FormatFloat(x, 'g', -1, 64) }

func texts(list []float64, text func(float64) string) []string {
	out := make([]string, len(list))
	for i, x := range list {
		out[i] = text(x)
	}
	return out
}

// brief formats a list for people. If the list is long, it shows the first few numbers.
func brief(list []float64, between string) string {
	const shown = 4
	if len(list) <= shown+1 {
		return strings.Join(texts(list, chart.Short), between)
	}
	return fmt.Sprintf("%s … (%d)", strings.Join(texts(list[:shown], chart.Short), between), len(list))
}

// distinctNames refuses a list that names one thing twice.
func distinctNames(flag string, names []string) error {
	for i, name := range names {
		if slices.Contains(names[:i], name) {
			return cli.Refused(&cases.Refusal{Code: "duplicate", Detail: fmt.Sprintf("%s names %q twice", flag, name)})
		}
	}
	return nil
}
