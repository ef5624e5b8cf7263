// Package commands assembles the gavel program: the tree of commands, their groups in gavel help all, shell completion
// and manual pages. It runs one command and turns its error into an exit status. The commands themselves are
// implemented in other packages.
package commands

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"syscall"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/cmd/gavel/account"
	"gavel/cmd/gavel/bazel"
	"gavel/cmd/gavel/builds"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/cluster"
	"gavel/cmd/gavel/connect"
	"gavel/cmd/gavel/coordinator"
	"gavel/cmd/gavel/help"
	"gavel/cmd/gavel/image"
	"gavel/cmd/gavel/jobs"
	"gavel/cmd/gavel/keys"
	"gavel/cmd/gavel/login"
	"gavel/cmd/gavel/market"
	"gavel/cmd/gavel/proof"
	"gavel/cmd/gavel/worker"
	"gavel/internal/base/hostos"
)

// Main runs the command that the process's arguments name, and exits with that command's exit status.
func Main() {
	MaybeInit()
	hostos.EnableEscapes(os.Stdout)
	hostos.EnableEscapes(os.Stderr)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	code := Run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	os.Exit(code)
}

// Run runs the command that args name, and returns its exit status. Unlike Main, it does not handle signals or exit the
// process.
func Run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	if len(args) == 1 && args[0] == "get" { // Bazel gives a credential helper no other argument
		args = []string{"credential-helper", "get"}
	}
	root := Root()
	if asksForCompletion(args) {
		addCompletions(root)
	}
	root.SetArgs(args)
	out := cli.NewOutput(stdout)
	root.SetOut(out)
	root.SetErr(stderr)
	command, err := root.ExecuteContextC(ctx)
	if lost := out.Err(); lost != nil {
		err = withLostOutput(err, lost)
	}
	if err == nil {
		return client.ExitDone
	}
	var e *cli.Exit
	if !errors.As(err, &e) {
		// cobra found an unknown command or flag before anything of ours ran.
		e = cli.Usage("%v", err)
	}
	if e.Err != nil {
		fmt.Fprintln(stderr, cli.Fit(cli.Defuse("gavel: "+cli.Visible(e.Err.Error())), cli.Columns(stderr)))
		if e.Code == client.ExitUsage && e.Manual {
			fmt.Fprintln(stderr, cli.Fit(fmt.Sprintf("Nothing was done. `%s --help` explains the command.", command.CommandPath()), cli.Columns(stderr)))
		}
	}
	if !out.Used() && wantsJSONError(command, args) {
		_ = json.NewEncoder(cli.DefusedJSON(out)).Encode(jsonError{Error: cli.Visible(e.Error()), ExitStatus: e.Code}) // the status is not 0 anyway
	}
	return e.Code
}

// jsonError is what a command prints with --json if it fails before it has a result.
type jsonError struct {
	Error      string `json:"error"`
	ExitStatus int    `json:"exit_status"`
}

// printsJSONErrors lists the commands that print a jsonError.
var printsJSONErrors = []string{"submit", "run", "release", "wait", "status", "cancel", "download", "quote"}

// wantsJSONError reports whether a failed command owes its caller JSON. It reads the arguments too, because a mistyped
// flag ends the parsing before a later --json.
func wantsJSONError(c *cobra.Command, args []string) bool {
	flag := c.Flags().Lookup("json")
	if flag == nil || c.Parent() != c.Root() || !slices.Contains(printsJSONErrors, c.Name()) {
		return false
	}
	if flag.Changed {
		return flag.Value.String() == "true"
	}
	if dash := slices.Index(args, "--"); dash >= 0 {
		args = args[:dash]
	}
	return slices.Contains(args, "--json")
}

// withLostOutput returns the error of a command whose standard output could not be written. err is the command's own
// error, or nil. A command that has failed for another reason keeps its exit status.
func withLostOutput(err, lost error) error {
	e := &cli.Exit{Code: client.ExitFailed, Err: fmt.Errorf("the output is incomplete: %w", lost)}
	if own, ok := errors.AsType[*cli.Exit](err); ok {
		e.Code = own.Code
		if errors.Is(own, lost) {
			return own
		}
		e.Err = errors.Join(own.Err, e.Err)
	}
	return e
}

// interruptible lists the clients that only read until they submit or write a result. Other commands, such as servers,
// need their time to shut down.
var interruptible = []string{"submit", "run", "release", "quote", "init", "explain", "diff", "status", "builds"}

func Root() *cobra.Command {
	root := &cobra.Command{
		Use:           "gavel",
		Short:         "run builds on a farm whose machines need not trust each other",
		SilenceErrors: true, SilenceUsage: true,
		Args: cobra.NoArgs,
		Long: about,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	root.CompletionOptions.HiddenDefaultCmd = true
	root.Version = cli.Version()
	root.SetVersionTemplate("gavel {{.Version}}\n")
	cli.WrapManuals(root)
	for i, g := range groups() {
		id := strconv.Itoa(i)
		root.AddGroup(&cobra.Group{ID: id, Title: g.title})
		for _, c := range g.commands {
			c.GroupID = id
			root.AddCommand(c)
			if slices.Contains(interruptible, c.Name()) {
				cli.Interruptible(c)
			}
		}
	}
	root.AddCommand(cli.VersionCommand())
	shortenHelp(root)
	root.AddCommand(help.ManualsCommand())
	root.SetFlagErrorFunc(cli.MistypedFlag)
	cli.Understand(root)
	cli.RefuseSecondValues(root)
	connect.ExplainFarmFlag(root)
	return root
}

// group is a titled section of the command list in gavel help all.
type group struct {
	title    string
	commands []*cobra.Command
}

// bySystem holds the commands whose implementation depends on the operating system. They work fully only on Linux.
type bySystem struct {
	up, down, demo, coordinator, rebuild, lab, proxy, doctor *cobra.Command

	build builds.ReleaseBuilder
}

// groups returns all commands except version, in the sections in which gavel help all lists them.
func groups() []group {
	linux := linuxCommands()
	return []group{
		{"Builds:", []*cobra.Command{builds.SubmitCommand(), jobs.Command(), jobs.ReleaseCommand(), builds.QuoteCommand(), builds.InitCommand(), builds.WaitCommand(), builds.StatusCommand(), builds.Command(), builds.LogsCommand(), builds.DownloadCommand(), builds.CancelCommand(), builds.ExplainCommand(), builds.WithReleaseFlag(builds.DiffCommand(), linux.build), bazel.Command(), bazel.FlakyCommand(), bazel.ConfirmCommand(), linux.proxy, bazel.BazelrcCommand(), bazel.HelperCommand(), bazel.PushCommand()}},
		{"Proofs:", []*cobra.Command{proof.VerifyCommand(), proof.ProveCommand(), proof.RecallCommand(), proof.AuditCommand(), linux.rebuild, proof.ChallengeCommand(), proof.WitnessCommand()}},
		{"Market:", []*cobra.Command{account.Command(), proof.StatementCommand(), account.TreasurerCommand(), market.PoolCommand(), market.LeaseCommand(), market.TicketCommand(), linux.lab}},
		{"A farm:", []*cobra.Command{login.Command(), login.LogoutCommand(), login.CICommand(), bazel.TeamCommand(), linux.up, linux.down, linux.demo, image.Command(), bazel.PlatformCommand(), cluster.Command(), coordinator.StoreCommand(), cluster.BackupCommand(), cluster.RestoreCommand(), keys.Command(), linux.coordinator, worker.Command(), linux.doctor}},
	}
}
