//go:build linux

package worker

import (
	"context"
	"encoding/json"

	"github.com/spf13/cobra"

	"gavel/cmd/gavel/cli"
	"gavel/internal/display/words"
	"gavel/internal/project/buildoptions"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/worker"
)

// costFlags are the flags that describe a machine's running cost, from which a worker computes its rate.
type costFlags struct {
	perHour    cli.Credits
	cores, use uint32
}

func (m *costFlags) add(c *cobra.Command) {
	f := c.Flags()
	f.Var(&m.perHour, "cost-per-hour", "what the machine costs an hour, in credits; the rate for a core-second follows from it")
	f.Var(cli.NumberOf(&m.cores, 1, build.MaxCPUMillis/1000), "cores", "with --cost-per-hour: how many cores the machine has (default: as this one)")
	f.Var(cli.NumberOf(&m.use, 1, 100), "use-percent", "with --cost-per-hour: in how much of the time they have paid work (default 50)")
	f.Lookup("cores").DefValue, f.Lookup("use-percent").DefValue = "", ""
}

// applyTo returns the machine cost from a configuration, overridden by the flags that were given. configured may be nil.
func (m *costFlags) applyTo(configured *worker.Machine) (*worker.Machine, error) {
	if configured == nil && !m.perHour.Given {
		if m.cores+m.use > 0 {
			return nil, cli.Usage("--cores and --use-percent need --cost-per-hour")
		}
		return nil, nil
	}
	var out worker.Machine
	if configured != nil {
		out = *configured
	}
	if m.perHour.Given {
		out.CostPerHour = *m.perHour.Amount()
	}
	if m.cores > 0 {
		out.Cores = int(m.cores)
	}
	if m.use > 0 {
		out.UsePercent = int(m.use)
	}
	if _, err := out.Rate(); err != nil {
		return nil, cli.Usage("--cost-per-hour: %v", err)
	}
	return &out, nil
}

func rateCommand() *cobra.Command {
	var cost costFlags
	var asJSON bool
	c := &cobra.Command{
		Use:   "rate --cost-per-hour CREDITS",
		Short: "compute a worker's rate from what its machine costs an hour",
		Long: `Computes the price of a core-second that covers what a machine costs. It needs
no farm and changes nothing.

  gavel worker rate --cost-per-hour 180 --cores 8 --use-percent 50

In a spot or a rate pool, ask your true cost. Your own rate decides only whether
you win a build. A winner gets the next operator's rate, and is paid for the
validations that it gives up. So it earns at least what a loser can expect.

A run is paid for the time that the other machines took. If yours takes twice as
long as they do, ask twice the rate that this command computes. A worker that
asks more than a pool's validators' rate gets no work in that pool.

gavel worker takes the same flags, or the result as --rate. A worker runs one
build in each slot, so give it enough --slots to use its cores.`,
		Args: cli.Wants(),
		RunE: cli.Action(func(_ context.Context, c *cobra.Command, _ []string) error {
			if !cost.perHour.Given {
				return cli.Usage("the machine's cost is missing: give --cost-per-hour, in credits")
			}
			given, err := cost.applyTo(nil)
			if err != nil {
				return err
			}
			m := given.WithDefaults()
			rate, _ := m.Rate() // over has checked it
			if asJSON {
				return json.NewEncoder(c.OutOrStdout()).Encode(map[string]int64{
					"cost_per_hour": int64(m.CostPerHour), "cores": int64(m.Cores), "use_percent": int64(m.UsePercent), "rate": int64(rate),
				})
			}
			term := cli.NewTerminal(c)
			term.Print("%s credits an hour / (3600 s × %s × %d %% in use) = %s credits a core-second", escrow.Credits(m.CostPerHour), words.Count(m.Cores, "core"), m.UsePercent, rate)
			term.Print(`Give the worker --rate %s, or write "rate": "%s" into its configuration.`, rate, rate)
			if usual := build.DefaultRateRules().ValidatorRate; rate > usual {
				term.Print("That is above %s, the validators' rate of a new farm. The worker gets no work there, unless the admin raises that rate.", usual)
			}
			return nil
		}),
	}
	cost.add(c)
	c.Flags().BoolVar(&asJSON, "json", false, "print JSON, amounts in micro-credits")
	return c
}

// signedCredits is a flag for an amount that may be below 0.
type signedCredits struct{ cli.Credits }

// Set implements pflag's Value.
func (c *signedCredits) Set(text string) (err error) {
	c.Value, err = buildoptions.ParseCredits(text)
	c.Given = err == nil
	return err
}
