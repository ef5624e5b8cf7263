//go:build linux

package worker

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"gavel/cmd/gavel/cli"
	"gavel/internal/base/dataformat"
	"gavel/internal/base/userinput"
	"gavel/internal/node/daemon"
	"gavel/internal/node/supervisor"
	"gavel/internal/protocol/buildsize"
	"gavel/internal/testkit/cheat"
	"gavel/worker"
)

func Command() *cobra.Command {
	var config, joinFile string
	var tethered bool
	var given workerFlags
	c := &cobra.Command{
		Use:   "worker --config FILE | worker --name NAME --dir DIR --endpoint HOST:PORT --key FILE --operator NAME --machine NAME",
		Short: "run one worker; join a farm; list, drain or remove workers",
		Long: `Runs one worker until it gets SIGTERM. The worker bids for builds, runs those
that it wins, and builds others again when it is drawn as a validator.
After SIGTERM it takes no new work, ends its builds within --grace and says
goodbye. A second signal ends it at once.

  gavel worker --config farm/worker-3/worker-3.json

  gavel keys new worker-9
  gavel worker --name worker-9 --dir w9 --endpoint 127.0.0.1:7300 \
      --key worker-9 --operator operator-9 --machine machine-9 \
      --rate 0.012 --stake 1000

The first command also starts a worker of gavel up again that died, while gavel
up still runs.

gavel worker join makes key and configuration from an invitation. Without one,
the farm's admin must admit the worker's operator (gavel account admit), and the
worker's account must have the stake. A container joins and runs in one step:

  gavel worker --join-file /run/secrets/invitation --dir /var/lib/gavel-worker

For a farm on another machine, give its id with --cluster; gavel cluster status
prints it there. The worker then sends nothing to anybody else.

The configuration is JSON. Amounts are credits, such as "1.25". Relative paths
count from the file's directory. Flags override the file. Some keys have no
flag, such as memory_bytes and max_stake. All keys are in
docs/spec/CONFIGURATION.md.

The worker asks one rate for a core-second, in every lane. gavel worker rate
computes it from what the machine costs an hour. Without rate and machine_cost
its rate is ask_per_second, price_per_second, or else 0.015.

In an auction the worker bids its rate times the build's cores and declared
time. A spot or a rate pool pays every run for its measured time, so a flat
price and min_fee do not count there. In a lease pool, price and
price_per_second come before the rate.

In a batch pool the cheapest worker gets work first, up to its capacity, then
the next one. A worker that asks for more than the pool's reserve gets none.

SIGHUP makes the worker open its log file again, so that another program can move
it away. At 16 MiB the worker renames the file to NAME.1 by itself.`,
		Args: cli.Wants(),
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, _ []string) error {
			if joinFile != "" {
				if config != "" || given.Dir == "" {
					return cli.Usage("--join-file needs --dir for the configuration that it writes, and cannot be used with --config")
				}
				var err error
				config, err = joinFrom(ctx, cli.NewTerminal(c), joinFile, &given.Config)
				if ctx.Err() != nil {
					return nil
				} else if err != nil {
					return err
				}
			}
			var cfg worker.Config
			if config != "" {
				var err error
				if cfg, err = worker.ReadConfig(config); err != nil {
					return cli.Refused(err)
				}
			}
			if err := given.apply(c, &cfg); err != nil {
				return err
			}
			if cfg.Name == "" || cfg.Dir == "" {
				return cli.Usage("the worker's settings are missing: give --config FILE, or --name, --dir and the other flags in its usage")
			}
			if err := given.daemon.Apply(c, &cfg.LogFormat, &cfg.LogLevel, &cfg.MetricsListen, &cfg.MetricsRemote); err != nil {
				return err
			}
			if err := dataformat.Check(dataformat.Worker(cfg.Dir)...); err != nil { // before it says that it runs
				return err
			}
			if err := cfg.CheckPrivate(config); err != nil {
				return cli.Refused(err)
			}
			if !tethered && cfg.LogFile != daemon.Stderr {
				cli.NewTerminal(c).Say("%s is running. Its log is in %s", cfg.Name, cmp.Or(cfg.LogFile, filepath.Join(cfg.Dir, "worker.log")))
			}
			err := supervisor.RunNode(context.WithoutCancel(ctx), ctx, tethered, cli.ReadVersion().Version, func(ctx context.Context, h daemon.Host) error {
				cfg.Host = h
				if !tethered {
					cfg.Host = sayWhyItWaits(h, cli.NewTerminal(c), cfg.Name)
				}
				return cheat.Run(ctx, cfg)
			})
			if errors.Is(err, cheat.ErrRefused) {
				return cli.Refused(err)
			}
			return err
		}),
	}
	c.Flags().StringVar(&config, "config", "", "the worker's configuration `FILE`")
	c.Flags().StringVar(&joinFile, "join-file", "", "first join the farm with the invitation in this `FILE`, as gavel worker join does")
	given.add(c)
	cli.TetherFlag(c, &tethered)
	c.AddCommand(append(manageCommands(), rateCommand(), joinCommand())...)
	return c
}

// workerFlags are the flags of gavel worker, which override the keys of its configuration file.
type workerFlags struct {
	worker.Config
	price                               signedCredits
	cost                                costFlags
	rate, pricePerSecond, stake, minFee cli.Credits
	grace                               time.Duration
	misbehave                           string
	daemon                              cli.NodeFlags
}

func (w *workerFlags) add(c *cobra.Command) {
	f := c.Flags()
	f.StringVar(&w.Name, "name", "", "the worker's name, which no other worker of the farm may have")
	f.StringVar(&w.Dir, "dir", "", "the worker's own `DIR`, for its journal, caches and log")
	f.StringArrayVar(&w.Endpoints, "endpoint", nil, "`HOST:PORT` of a coordinator; repeat it for more")
	f.StringVar(&w.Cluster, "cluster", "", "the farm's `ID`; whoever answers must show that it is this farm")
	f.StringVar(&w.KeyFile, "key", "", "the worker's signing key: a `FILE` of gavel keys new, or a KMS URI")
	f.StringVar(&w.Pool, "pool", "default", "the pool it works in")
	f.StringVar(&w.Operator, "operator", "", "the operator it belongs to")
	f.StringVar(&w.Machine, "machine", "", "the machine that it runs on, as the admin admitted it")
	f.StringVar(&w.Sandbox, "sandbox", worker.SandboxNative, userinput.Choice(worker.Sandboxes))
	f.StringVar(&w.Runtime, "runtime", "", "the OCI runtime: with --sandbox docker one that the Docker engine knows, with --sandbox oci a program such as crun or runc")
	f.Var(&w.price, "price", "in a lease or a batch pool: the price of a build, however long it takes, in credits; it may be below 0")
	f.Var(&w.pricePerSecond, "price-per-second", "the price of a second of building, in credits")
	f.Var(&w.rate, "rate", "the price of a core-second, in credits; in a lease or a batch pool --price and --price-per-second come first")
	w.cost.add(c)
	f.Var(&w.stake, "stake", "the stake that it pays when it registers, in credits")
	f.Var(&w.minFee, "min-fee", "the lowest flat fee for which it works as a validator, in credits; it does not count in a spot or a rate pool")
	f.IntVar(&w.Slots, "slots", 1, "run `N` builds at once")
	f.DurationVar(&w.grace, "grace", 25*time.Second, "how long it goes on with its builds after SIGTERM")
	f.Int64Var(&w.CacheBytes, "cache-bytes", 4<<30, "the maximum size of its cache of inputs")
	f.Int64Var(&w.ImageBytes, "image-bytes", 32<<30, "the maximum size of the images that it keeps")
	f.StringVar(&w.StoreSize, "store-size", "", "the `SIZE` of its caches and images together, such as 100GB or 50% of its disk; --cache-bytes and --image-bytes come first")
	f.StringVar(&w.LogFile, "log-file", "", "write a line for each event to this file (default DIR/worker.log); - is standard error")
	w.daemon.Add(c)
	f.StringVar(&w.misbehave, "misbehave", "", "make it dishonest on purpose, on a simulated farm only: forge, copy, withhold, lazy, crash, garble, mislead, misprint or parrot")
	_ = f.MarkHidden("misbehave") // never fails: the flag is there
}

// apply writes the flags that were given into cfg, and the defaults for keys that cfg leaves
// empty.
func (w *workerFlags) apply(c *cobra.Command, cfg *worker.Config) error {
	set := func(name string, value *string, to *string) {
		if c.Flags().Changed(name) || *to == "" {
			*to = *value
		}
	}
	set("name", &w.Name, &cfg.Name)
	set("dir", &w.Dir, &cfg.Dir)
	set("cluster", &w.Cluster, &cfg.Cluster)
	set("key", &w.KeyFile, &cfg.KeyFile)
	set("pool", &w.Pool, &cfg.Pool)
	set("operator", &w.Operator, &cfg.Operator)
	set("machine", &w.Machine, &cfg.Machine)
	set("sandbox", &w.Sandbox, &cfg.Sandbox)
	set("runtime", &w.Runtime, &cfg.Runtime)
	set("log-file", &w.LogFile, &cfg.LogFile)
	if c.Flags().Changed("misbehave") {
		cfg.Misbehave = w.misbehave
	}
	if c.Flags().Changed("endpoint") {
		cfg.Endpoints = w.Endpoints
	}
	if c.Flags().Changed("slots") {
		cfg.Slots = w.Slots
	}
	if c.Flags().Changed("grace") {
		if w.grace < 0 || w.grace > 24*time.Hour || w.grace%time.Second != 0 {
			return cli.Usage("--grace %v: want whole seconds from 0s to 24h", w.grace)
		}
		cfg.GraceSeconds = new(int(w.grace / time.Second))
	}
	if c.Flags().Changed("store-size") {
		cfg.StoreSize, cfg.CacheBytes, cfg.ImageBytes, cfg.WarmBytes = w.StoreSize, 0, 0, nil
	}
	if c.Flags().Changed("image-bytes") {
		cfg.ImageBytes = w.ImageBytes
	}
	if c.Flags().Changed("cache-bytes") {
		cfg.CacheBytes = w.CacheBytes
	}
	if w.price.Given && w.pricePerSecond.Given {
		return cli.Usage("--price and --price-per-second cannot be used together")
	}
	if w.price.Given {
		cfg.Price, cfg.PricePerSecond = w.price.Amount(), nil
	}
	if w.pricePerSecond.Given {
		cfg.Price, cfg.PricePerSecond = nil, w.pricePerSecond.Amount()
		if cfg.Rate != nil && *cfg.Rate == worker.Amount(buildsize.DefaultRate) { // gavel worker join wrote it, so the flag holds in rate pools too
			cfg.Rate = nil
		}
	}
	if w.rate.Given && w.cost.perHour.Given {
		return cli.Usage("--rate and --cost-per-hour cannot be used together")
	}
	if w.rate.Given {
		cfg.Rate, cfg.MachineCost = w.rate.Amount(), nil
	}
	var err error
	if cfg.MachineCost, err = w.cost.applyTo(cfg.MachineCost); err != nil {
		return err
	}
	if cfg.MachineCost != nil {
		cfg.Rate = nil
	}
	if w.stake.Given {
		cfg.Stake = *w.stake.Amount()
	}
	if w.minFee.Given {
		cfg.MinFee = *w.minFee.Amount()
	}
	return nil
}

// sayWhyItWaits returns h with callbacks that also write to the terminal. The user sees each sentence of h.Say, and the
// reason why a starting worker waits, such as a proxy that refuses the connection. Every worker reports once at its start
// that it waits, so only the later reports are shown.
func sayWhyItWaits(h daemon.Host, term *cli.Terminal, name string) daemon.Host {
	var said atomic.Value // the last sentence of h.Say, which h.Tell may repeat
	h.Say = func(sentence string) {
		said.Store(sentence)
		term.Say("%s: %s", name, sentence)
	}
	tell := h.Tell
	waited, ready := false, false
	h.Tell = func(c daemon.Condition, sentence string) {
		if c == daemon.Waiting && waited && !ready && said.Load() != sentence {
			term.Say("%s waits: %s", name, sentence)
		}
		waited, ready = waited || c == daemon.Waiting, ready || c == daemon.Ready
		tell(c, sentence)
	}
	return h
}
