package builds

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/cmd/gavel/ui"
	"gavel/internal/project/placeoutputs"
	"gavel/raftfsm/build"
)

// SubmitFlags holds the flags of gavel submit.
type SubmitFlags struct {
	// Following, unless nil, gets the id of each build that Build begins to wait for.
	Following func(id [32]byte)

	Farm         string
	JSON         bool
	Key          string
	priority     cli.Credits
	detach       bool
	download     bool
	worth        cli.Credits
	valueAtRisk  cli.Credits
	onUnverified onUnverified
	receipt      string
	Image        string
	Env          []string
	Outputs      []string
	Reports      []string
	Warm         []string
	Expect       []string
	vary         []string
	Timeout      time.Duration
	source       string
	git          bool
	withhold     bool
	voice        ui.Voice
	logged       bool                 // CarryOut writes the command's output in blocks
	unsaved      error                // why the receipt was not written
	target       *placeoutputs.Target // for --download
	set          *pflag.FlagSet       // the command's flag set; flags that have no field in this struct are read from here

	Given func(flag string) bool
}

func SubmitCommand() *cobra.Command {
	f := &SubmitFlags{}
	c := &cobra.Command{
		Use:   "submit [--output PATH]… DIR -- COMMAND…",
		Short: "build a directory on the farm, and verify the result",
		Long:  submitHelp,
	}
	f.command(c, (*SubmitFlags).CarryOut)
	f.voice.AddFlags(c)
	c.Flags().BoolVar(&f.download, "download", false, "put the outputs beside the sources if the build passes; the reports are written in any case")
	c.Flags().BoolVar(&f.voice.Web, "web", false, "open the build's page in the browser, or print its link")
	return c
}

// command defines the arguments and flags of gavel submit on c. When c runs, it makes an order, connects to the farm, and calls `run`.
func (f *SubmitFlags) command(c *cobra.Command, run func(*SubmitFlags, context.Context, *cli.Terminal, *client.Farm, *client.Order) error) *cobra.Command {
	c.Args = func(c *cobra.Command, args []string) error {
		switch {
		case len(args) == 0:
			return cli.Usage("the directory and the command are missing: give DIR -- COMMAND…")
		case c.ArgsLenAtDash() == 0 && (len(args) == 1 || !isDir(args[0])): // the form `-- DIR COMMAND` is valid too
			return cli.Usage("the directory is missing: write DIR before --, such as . for the current directory")
		case f.download && c.ArgsLenAtDash() > 1:
			return cli.Usage("--download takes no value, because it writes into the directory that is built. For another one, run gavel download BUILD -o DIR afterwards")
		case len(args) == 1:
			return cli.Usage("the command that builds %s is missing: give it after --, such as -- make", args[0])
		case c.ArgsLenAtDash() < 0 && (f.voice.Verbose || f.voice.Quiet):
			return cli.Usage("-v and -q could be meant for gavel or for %s: write -- before the command", args[1])
		}
		return nil
	}
	c.RunE = cli.Action(func(ctx context.Context, c *cobra.Command, args []string) error {
		f.Given = c.Flags().Changed
		if err := f.misplacedVary(args, c.ArgsLenAtDash()); err != nil {
			return err
		}
		term := f.voice.Terminal(c, f.JSON || f.detach)
		order, err := f.checkedOrder(term, args[0], args[1:])
		if err != nil {
			return err
		}
		order.Purpose = purposeOf(ctx, order)
		session, err := connect.AsJob(ctx, term, f.Farm, f.Key)
		if err != nil {
			return err
		}
		defer session.Close()
		return session.Submit(ctx, func(farm *client.Farm) error { return run(f, ctx, term, farm, order) })
	})
	f.addMarket(c)
	flags := c.Flags()
	flags.SetInterspersed(true)
	flags.StringVar(&f.Image, "image", "host", "run COMMAND in the image with this `NAME` or digest; a digest begins with sha256:, and host means the worker's own tools")
	flags.StringSliceVar(&f.vary, "vary", nil, "make validators also build with a changed environment, to test whether the result depends on it; give all, or some of "+build.VaryAll.String())
	flags.Lookup("vary").NoOptDefVal = VaryDefault
	flags.StringArrayVar(&f.Outputs, "output", nil, "the `PATH` of a file or directory that COMMAND makes; it is relative to DIR; repeat it for more")
	flags.StringArrayVar(&f.Reports, "report", nil, "keep this `PATH`, such as a JUnit report, but do not compare it; it is a file or directory, relative to DIR; repeat it for more")
	flags.StringArrayVar(&f.Warm, "warm", nil, "a cache `DIR` below /tmp that each worker keeps for your next builds, such as /tmp/.cache/go-build; repeat it for more")
	flags.String("disk", "", "how much the command may write to the worker's disk, such as 20GiB (default: 4GiB in memory, which counts against --memory)")
	flags.String("pids", "", "how many processes and threads the command may have at once (default 512)")
	flags.StringArray("lock", nil, "give the build the packages listed in the lock file at `PATH` (relative to DIR), such as go.sum; repeat it for more; --lock none fetches no packages (default: the lock file of COMMAND's tool)")
	flags.StringArray("fetch", nil, "download a file on this machine and add it to the build's inputs, given as `URL=sha256:HEX[=PATH]`; repeat it for more")
	flags.StringArrayVar(&f.Expect, "expect", nil, "compare outputs with published checksums, given as `PATH=sha256:HEX` or as a file such as SHA256SUMS; repeat it for more")
	flags.BoolVar(&f.git, "git", false, "upload only what git tracks or does not ignore; the upload has the same form in every clone")
	flags.StringVar(&f.source, "source", "", "state that DIR is a clean checkout of `git+URL@COMMIT`; COMMIT is the full id")
	flags.BoolVar(&f.withhold, "withhold", false, "do not show the command and its environment in attestations")
	flags.Bool("cache", false, "reuse the result of an identical build of yours; it must be verified, and you pay nothing")
	flags.DurationVar(&f.Timeout, "timeout", client.DefaultTimeout, "how long the command may run")
	return c
}

// AddMarket adds the flags that are common to all commands that submit builds.
func (f *SubmitFlags) AddMarket(c *cobra.Command) {
	f.addMarket(c)
	f.voice.AddVerbose(c)
}

// addMarket adds the same flags as AddMarket, except --verbose. gavel quote uses these flags too.
func (f *SubmitFlags) addMarket(c *cobra.Command) {
	flags := c.Flags()
	f.set = flags
	cli.FarmFlag(c, &f.Farm)
	flags.BoolVar(&f.JSON, "json", false, "print the result as JSON; progress goes to standard error")
	flags.Var(new(cli.Credits), "max-price", "the most that one run earns, in credits; a lower price shortens the time limit (default: the pay for a run until its time limit; 10 in a pool that does not pay by time)")
	flags.Var(&f.worth, "worth-per-minute", "pay for speed: your offer starts at --max-price, and falls by this many credits each minute (--max-price is then at least 10 by default)")
	flags.Var(new(cli.Credits), "budget", "the most that you pay in total, in credits; a lower budget shortens the time limit (default: enough for the builder and the validators to run until that limit, and the fees)")
	flags.String("pool", "", "the pool that runs the build (default: the farm's default pool; gavel pool list shows all)")
	flags.Var(&f.priority, "priority", "the most that you pay to move up in the queue, in credits; you pay the highest --priority of the builds behind yours")
	cli.KeyFlag(c, &f.Key)
	flags.BoolVar(&f.detach, "detach", false, "do not wait for the result: print the build's id and exit")
	flags.Var(&f.valueAtRisk, "value-at-risk", "the most that a forger could gain from a wrong result, in credits; a higher value means higher stakes for the workers")
	flags.Uint32("validators", client.DefaultValidators, "how many other machines repeat the build to check it")
	flags.String("verify", "100%", "the chance that other machines repeat the build, such as 5%, or never")
	flags.StringVar(&f.receipt, "receipt", "", "save the farm's signed receipt in `FILE`; to check later that the build is in the log, run gavel audit --receipt")
	f.onUnverified.add(c)
	flags.StringArrayVar(&f.Env, "env", nil, "set an environment variable, as `K=V`; repeat it for more")
	flags.String("memory", "", "how much memory the command may use, such as 4GiB (default 2GiB)")
	flags.Duration("expect-time", 0, "how long you expect the command to run; a run that takes four times as long is stopped, paid and submitted again (default: the time of your earlier builds in this project; a first build may take its whole --timeout)")
	flags.String("cpus", "", "how many CPUs the command may use, such as 1.5 (default: 1 in a pool that pays by time or under sandbox profile 2, otherwise all)")
}

// checkedOrder makes an order from the command line, and warns about common mistakes.
func (f *SubmitFlags) checkedOrder(term *cli.Terminal, dir string, command []string) (*client.Order, error) {
	order, err := f.Order(dir, command)
	if err != nil {
		return nil, err
	}
	if f.download {
		switch {
		case f.detach:
			return nil, cli.Usage("--download and --detach cannot be used together: run gavel download after gavel wait")
		case len(order.Action.Outputs)+len(order.Reports) == 0:
			return nil, cli.Usage("--download has nothing to write: name the files with --output or --report")
		}
		f.target = placeoutputs.NewTarget(order.Dir, declaredBy(order))
		order.Listed = f.target.NoteUpload
		order.Products = declaredBy(order).Earlier(dir) // any other file there may be a source that the command changes
	}
	if i := slices.IndexFunc(order.Action.Outputs, client.IsPattern); i >= 0 {
		term.Say("--output %s: %s", order.Action.Outputs[i], client.PatternAdvice)
	}
	if text := client.OneWord(dir, command); text != "" {
		if !strings.Contains(command[0], "/") { // a command with a slash may be a valid path in the image, so it only gets a warning
			return nil, cli.Usage("%s", text)
		}
		term.Say("%s", text)
	}
	return order, nil
}

// onUnverified is the value of the flag --on-unverified.
type onUnverified string

func (o *onUnverified) add(c *cobra.Command) {
	c.Flags().StringVar((*string)(o), "on-unverified", "fail", "the exit status if the command succeeded, but its result is not verified: fail (3) or warn (0)")
}

func (o onUnverified) check() error {
	if o != "fail" && o != "warn" {
		return cli.Usage("--on-unverified %q: want fail or warn", string(o))
	}
	return nil
}

func (o onUnverified) warn() bool { return o == "warn" }
