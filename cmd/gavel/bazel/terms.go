package bazel

import (
	"time"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/internal/project/buildoptions"
	"gavel/internal/reapi/tokenclient"
)

// OrderFlags are the flags that set how Bazel's actions are built and how much they may cost. Proxies and tokens both
// use them.
type OrderFlags struct {
	pool, verify            string
	validators              uint32
	maxPrice, budget, total cli.Credits
	Lasts                   time.Duration
	testsOnce               bool
	early                   bool
}

// Add adds the flags to a command. lasts is the default of --for. noTotal is the help text for the case that --total is
// not given.
func (f *OrderFlags) Add(c *cobra.Command, lasts time.Duration, noTotal string) {
	flags := c.Flags()
	f.addPool(c)
	f.addAmounts(c, noTotal)
	flags.StringVar(&f.verify, "verify", "100%", "the chance that other machines build an action again, such as 5%")
	flags.DurationVar(&f.Lasts, "for", lasts, "how long the order is valid")
	f.addSpeed(c)
}

func (f *OrderFlags) addPool(c *cobra.Command) {
	c.Flags().StringVar(&f.pool, "pool", "", "the pool that builds (default: the farm's rate pool; its default pool if that is private, or with --max-price or --budget)")
}

// addSpeed adds the flags that shorten Bazel's wait.
func (f *OrderFlags) addSpeed(c *cobra.Command) {
	c.Flags().Var(cli.Tests(&f.testsOnce), "tests", "once: nobody runs a test again; verify: tests are checked like other actions")
	c.Flags().BoolVar(&f.early, "early", false, "give Bazel each result before others have built it again; only in a private pool")
}

// addAmounts adds the flags for validators and credits.
func (f *OrderFlags) addAmounts(c *cobra.Command, noTotal string) {
	flags := c.Flags()
	flags.Uint32Var(&f.validators, "validators", client.DefaultValidators, "how many other machines build an action again")
	flags.Var(&f.maxPrice, "max-price", "the most that one run of an action earns, in credits; a lower price shortens the time limit (default: the pay for a run until its time limit; 10 in a pool that does not pay by time)")
	flags.Var(&f.budget, "budget", "the most that one action costs, in credits; a lower budget shortens the time limit (default: enough for all its runs until that limit, and the fees)")
	flags.Var(&f.total, "total", "the most that all actions cost together, in credits ("+noTotal+")")
}

// Order returns the build settings and spending limits that the flags describe.
func (f *OrderFlags) Order() (o tokenclient.Order, err error) {
	o = tokenclient.Order{
		Each:  client.Order{Pool: f.pool, Validators: f.validators, MaxPrice: f.maxPrice.Asked(), Budget: f.budget.Asked()},
		Total: f.total.Value, For: f.Lasts, Early: f.early, TestsOnce: f.testsOnce,
	}
	if o.Each.SamplePPM, err = buildoptions.ParsePercent(f.verify); err != nil {
		return o, err
	}
	if f.Lasts <= 0 {
		return o, cli.Usage("--for %v: want a time above 0, such as 8h", f.Lasts)
	}
	return o, nil
}
