package bazel

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"time"
	"uuid"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/internal/bazel/bazelcall"
	"gavel/internal/bazel/resultcheck"
	"gavel/internal/reapi/tokenclient"
	"gavel/internal/reapi/tokens"
)

// The exit statuses of gavel bazel. Bazel uses none of them.
const (
	exitNotConfirmed = 80
	exitNotChecked   = 81
	exitNoFarm       = 82
)

// runFlags are the flags of gavel bazel.
type runFlags struct {
	proxyFlags
	farm, key string
	accept    []string
	noBES     bool
}

// Command returns the command gavel bazel.
func Command() *cobra.Command {
	f := runFlags{proxyFlags: proxyFlags{OrderFlags: OrderFlags{verify: "100%", Lasts: 12 * time.Hour}, renews: true, onlyMe: knowsCallers}}
	c := &cobra.Command{
		Use:   "bazel [flags] [STARTUP OPTIONS] COMMAND ...",
		Short: "run Bazel on the farm, and check all that it has built",
		Long: `Runs the bazel of your PATH on the farm, and then checks that other machines got
the same results. It needs no proxy and no line in .bazelrc.

  gavel bazel test //...
  gavel bazel run -c opt //:app
  gavel bazel --validators 3 --accept //:stamp build //:app

Gavel's flags stand before Bazel's command. Other flags there are Bazel's startup
options, and all that follows goes to Bazel.

It checks build, test, coverage and run. With run it checks the program before it
starts it. Commands that build nothing, such as query, go to Bazel unchanged.

It checks each output of the targets, their runfiles, validations and tests.
Every command below them needs a step for which two machines besides the builder
vouch, unless --validators gives another number. A copy by CopyFile or
CopyDirectory needs only the bytes of its input.

Bazel may have kept an output or a test's result that the farm cannot vouch for,
such as one of a plain bazel build or of a disk cache. Gavel then deletes it, and
runs Bazel again. It also has steps with too few validators built again.

--accept names a target whose own outputs need no confirmation, such as one that
writes the date. The report lists it, and its inputs are still checked.

Gavel sets Bazel's --remote_executor, --remote_cache and --build_request_id, and
Bazel neither makes nor gets uploads. Gavel also chooses --jobs, unless you give
it on the command line. Only on Linux does it refuse the machine's other users.

Exit status:
  0   Bazel has passed, and other machines have confirmed all that it built
  80  a result is wrong or not confirmed
  81  not everything could be checked
  82  the farm does not answer, or refuses the key or the order
  1   the build has failed, or --build_event_json_file was not written
  2   wrong usage
Any other status is Bazel's own, or that of the program which run has started.`,
		DisableFlagParsing: true,
		RunE: func(c *cobra.Command, args []string) error {
			own, line, err := bazelcall.Split(args, c.Flags())
			if err == nil {
				err = c.Flags().Parse(own)
			}
			if err != nil {
				return cli.Usage("%v", err)
			}
			if c.Flags().Changed("help") {
				c.HelpFunc()(c, own)
				return nil
			}
			return cli.Action(func(ctx context.Context, c *cobra.Command, _ []string) error { return f.run(ctx, c, line) })(c, nil)
		},
	}
	cli.FarmFlag(c, &f.farm)
	cli.KeyFlag(c, &f.key)
	f.addPool(c)
	f.addAmounts(c, "default: no limit")
	f.addSpeed(c)
	c.Flags().Lookup("validators").Usage = "demand that `N` machines besides the builder vouch for each step"
	c.Flags().StringArrayVar(&f.accept, "accept", nil, "pass the outputs of the target `LABEL` without confirmation; can be repeated")
	c.Flags().BoolVar(&f.noBES, "no-bes", false, "send the farm no build events, so that the run's page has no tests and no console")
	return c
}

// checkFlags validates the flags and returns the build settings that they describe, or a usage error.
func (f *runFlags) checkFlags() (tokenclient.Order, error) {
	if f.validators == 0 {
		return tokenclient.Order{}, cli.Usage("--validators 0 confirms nothing: give 1 or more")
	}
	for _, label := range f.accept {
		if err := resultcheck.CheckAccepted(label); err != nil {
			return tokenclient.Order{}, cli.Usage("%v", err)
		}
	}
	order, err := f.Order()
	order.Limits = tokens.ReadOnly | tokens.IgnoreUploads
	return order, err
}

func (f *runFlags) run(ctx context.Context, c *cobra.Command, line bazelcall.Line) error {
	order, err := f.checkFlags()
	if err != nil {
		return err
	}
	program, err := exec.LookPath("bazel")
	if err != nil {
		return cli.Refused(errors.New("the program bazel is not in the PATH: install Bazel, or Bazelisk under that name"))
	}
	b := &bazelcall.Bazel{Program: program, Line: line, Stdin: c.InOrStdin(), Stdout: cli.Underlying(c.OutOrStdout()), Stderr: c.ErrOrStderr()}
	if !line.Builds() {
		return exitAs(b.PassOn(ctx))
	}
	if b.Dir, err = os.MkdirTemp("", "gavel-bazel-"); err != nil {
		return cli.Refused(err)
	}
	defer os.RemoveAll(b.Dir)
	if line.Command == "run" {
		c.SetOut(c.ErrOrStderr()) // the standard output belongs to the program
	}
	r := &gatedRun{bazel: b, term: cli.NewTerminal(c), noPage: f.noBES}
	err = f.build(ctx, r, order)
	if r.status == bazelcall.ExitCommandLine {
		explainLateFlags(r.term, c, line.Rest)
	}
	if err != nil || line.Command != "run" {
		return err
	}
	return exitAs(b.RunProgram(ctx, r.events))
}

// exitAs makes gavel end as the program that it has run.
func exitAs(status int, err error) error {
	if err != nil {
		return cli.Refused(err)
	}
	return exitWith(status)
}

// build connects a run of Bazel to the farm, for as long as Bazel and the gate need it.
func (f *runFlags) build(ctx context.Context, r *gatedRun, order tokenclient.Order) error {
	session, err := connect.AsJob(ctx, r.term, f.farm, f.key)
	if err != nil {
		return withStatus(ctx, exitNoFarm, err)
	}
	defer session.Close()
	farm := session.Farm()
	slots, err := slotsOf(ctx, farm)
	if err != nil {
		return withStatus(ctx, exitNoFarm, err)
	}
	proxy, stop, err := f.startProxy(ctx, r.term, farm, order)
	if err != nil {
		return withStatus(ctx, exitNoFarm, err)
	}
	defer stop()
	id := uuid.NewV4().String()
	r.bazel.Defaults = []string{fmt.Sprintf("--jobs=%d", jobsFor(slots)), fmt.Sprintf("--remote_retries=%d", retries)}
	r.bazel.Forced = []string{"--remote_executor=grpc://" + proxy.address, "--remote_cache=grpc://" + proxy.address, "--build_request_id=" + id, "--noremote_upload_local_results"}
	r.farm = farm
	r.proxy = proxy
	r.build = client.BazelBuild{Invocations: []string{id}, Accept: f.accept, Validators: int(f.validators)}
	return r.run(ctx)
}

// explainLateFlags prints a hint for each gavel flag in args, which are the arguments that Bazel has refused. Such a
// flag must come before Bazel's command.
func explainLateFlags(term *cli.Terminal, c *cobra.Command, args []string) {
	for _, arg := range args {
		flag, _, _ := strings.Cut(arg, "=")
		if name, isFlag := strings.CutPrefix(flag, "--"); isFlag && c.Flags().Lookup(name) != nil {
			term.Say("%s is a flag of gavel, so it must stand before Bazel's command", flag)
		}
	}
}

// runProxy says where Bazel reaches the farm, and where the farm's web pages are. pages may be empty.
type runProxy struct{ address, pages string }

// startProxy serves Bazel on a free port of this machine until stop is called. Ctrl-C does not end it, so Bazel can cancel its actions.
func (f *runFlags) startProxy(ctx context.Context, term *cli.Terminal, farm *client.Farm, order tokenclient.Order) (none runProxy, stop func(), _ error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return none, nil, fmt.Errorf("listening for Bazel: %w", err)
	}
	serving, cancel := context.WithCancel(context.WithoutCancel(ctx))
	ready, ended := make(chan string, 1), make(chan error, 1)
	go func() {
		defer listener.Close()
		ended <- f.serve(serving, term, farm, order, listener, connectionFlags(f.farm, f.key), func(pages string, _ time.Time) { ready <- pages })
	}()
	stop = func() {
		cancel()
		if err := <-ended; err != nil && !cli.Interrupted(err) {
			term.Say("%v", err)
		}
	}
	select {
	case pages := <-ready:
		return runProxy{listener.Addr().String(), pages}, stop, nil
	case err := <-ended:
		cancel()
		return none, nil, err
	case <-ctx.Done():
		stop()
		return none, nil, ctx.Err()
	}
}

// withStatus wraps err with the given exit status, which is one that Bazel does not use. If ctx has ended, it returns
// an "interrupted" error instead.
func withStatus(ctx context.Context, status int, err error) error {
	if ctx.Err() != nil {
		return &cli.Exit{Code: client.ExitInterrupted, Err: errors.New("interrupted, so nothing is confirmed")}
	}
	return &cli.Exit{Code: status, Err: err}
}
