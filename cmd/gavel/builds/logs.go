package builds

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/spf13/cobra"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/cmd/gavel/ui"
	"gavel/internal/base/shortid"
	"gavel/internal/base/userinput"
	"gavel/internal/protocol/buildlog"
)

func LogsCommand() *cobra.Command {
	var q logRequest
	var tail uint32
	c := connect.Command(&cobra.Command{
		Use:   "logs BUILD | JOB",
		Short: "show what a build's command printed",
		Long: `Shows what the command of a build printed, standard output and standard error
together. That is the builder's log. If the build is red because it failed on
another machine, it is that machine's log, and gavel names the other logs.

  gavel logs -f 5f2c91aa --farm farm
  gavel logs --tail 20 test/gcc

` + connect.Help + `

Only the requester can read a log, and in a private pool its team; see gavel
team logs. If you submitted the build with --key, give the same --key here.

A terminal gets the text and its colours, and no other control sequence. A pipe
gets the bytes as they are.

Of a long log, the first 60 MiB and the last 4 MiB are kept, or 4 MiB of each
end if it is not the builder's. A line between them says how much is missing.

The exit status is 1 if a finished build's log is lost, removed or cut off.`,
		Args: cli.Wants(connect.Argument),
	}, connect.Requester, connect.NoJSON, func(ctx context.Context, call *connect.Call) error {
		q.tail = -1
		if call.Command.Flags().Changed("tail") {
			q.tail = int(min(tail, math.MaxInt32))
		}
		return connect.OnBuild(ctx, call, func(f *client.Farm, id [32]byte) error {
			err := q.print(ctx, f, call.Term, id)
			if ctx.Err() != nil && cli.Interrupted(err) {
				return &cli.Exit{Code: client.ExitInterrupted, Err: fmt.Errorf("interrupted while reading the log. A running build continues: `gavel cancel %s%s` cancels it", shortid.Of(id), f.Again())}
			}
			return err
		})
	})
	c.Flags().BoolVarP(&q.follow, "follow", "f", false, "go on until the builder's log is complete")
	c.Flags().Uint32Var(&tail, "tail", 0, "show only the last `N` lines; with -f also those that follow (default: all)")
	c.Flags().StringVar(&q.run, "run", "", "if the results differ, show the log of this `WORKER`; WORKER/2 is its second try")
	return c
}

// runLogTimeout is how long gavel logs waits for a log that a worker sends after the verdict.
const runLogTimeout = 2 * time.Second

// logRequest holds the flags of gavel logs.
type logRequest struct {
	follow bool
	tail   int    // negative for all lines
	run    string // a buildlog.Run's Key, or "" for the failing run or the builder
}

// print writes the log that q selects. If the build's results differ, it says whose log that is, and names the others.
func (q logRequest) print(ctx context.Context, f *client.Farm, term *cli.Terminal, id [32]byte) error {
	b, err := f.Farm().GetBuild(ctx, &gavelv1.GetBuildRequest{Build: id[:]})
	if err != nil {
		return fmt.Errorf("asking for build %s: %w", shortid.Of(id), refusal.Plain(err))
	}
	wanted, err := q.runsOf(b)
	if err != nil {
		return err
	}
	runs := buildlog.RunsOf(b)
	log := ui.NewLog(term)
	log.Strict = true
	var missing error
	if _, builders := wanted.Builder(); len(wanted) > 0 && !builders {
		run, text, err := f.RunLog(ctx, b, wanted, runLogTimeout)
		if err == nil {
			sayWhose(term, run)
			defer sayOthers(term, f, id, runs, run)
			return log.PrintText(text, q.tail)
		}
		if q.run != "" || ctx.Err() != nil {
			return err
		}
		missing = fmt.Errorf("on %s %s, but %w", run.Name(), run.End(), err)
	}
	builder, revealed := runs.Builder()
	if !revealed || !runs.Differ() {
		return log.Print(ctx, f, id, q.follow, q.tail)
	}
	sayWhose(term, builder)
	err = log.Print(ctx, f, id, q.follow, q.tail)
	switch {
	case err != nil && cli.StatusOf(err) == client.ExitUsage: // this key may read no log of the build
	case missing != nil:
		term.Say("%v", missing)
	default:
		sayOthers(term, f, id, runs, builder)
	}
	return err
}

// runsOf returns the runs whose log the user wants. It returns none for the builder's log of an ordinary build.
func (q logRequest) runsOf(b *gavelv1.Build) (buildlog.Runs, error) {
	if q.run == "" {
		return buildlog.Failing(b), nil
	}
	if q.run == b.Winner {
		return nil, nil
	}
	if b.Verdict == "" {
		return nil, cli.Refused(fmt.Errorf("build %.6x has no verdict yet, so the farm has only the builder's log: leave --run out", b.Id))
	}
	logged := buildlog.RunsOf(b).Logged()
	if run, found := logged.Find(q.run); found {
		return buildlog.Runs{run}, nil
	}
	if len(logged) < 2 {
		return nil, cli.Refused(fmt.Errorf("the farm keeps no other log of build %.6x than the builder's: leave --run out", b.Id))
	}
	var keys []string
	for _, run := range logged {
		keys = append(keys, run.Key())
	}
	return nil, cli.Refused(fmt.Errorf("the farm keeps no log of %.100q for build %.6x: give --run %s", q.run, b.Id, userinput.Choice(keys)))
}

func sayWhose(term *cli.Terminal, run buildlog.Run) {
	term.Say("the results of this build differ. This is the log of %s, where %s", run.Name(), run.End())
}

// sayOthers prints the command that shows a log of each result other than that of the run `shown`.
func sayOthers(term *cli.Terminal, f *client.Farm, id [32]byte, runs buildlog.Runs, shown buildlog.Run) {
	for _, run := range runs.Others(shown) {
		term.Say("on %s %s: `gavel logs %s --run %s%s` shows that log", run.Name(), run.End(), shortid.Of(id), run.Key(), f.Again())
	}
}
