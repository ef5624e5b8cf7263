package builds

import (
	"cmp"
	"context"
	"time"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/cmd/gavel/ui"
	"gavel/internal/display/words"
)

// listedBuilds is how many builds are listed unless more are asked for.
const listedBuilds = 20

func Command() *cobra.Command {
	var running bool
	var maximum int
	c := connect.Command(&cobra.Command{
		Use:   "builds",
		Short: "list the running and the latest builds of the whole farm",
		Long: `Lists the newest builds of all accounts, the newest first. A terminal shows
the outcome, the trust, the age, the account, the name and the command of each.
A wide one adds the time, cost, worker and pool. In a pipe the fields are
the id, the verdict, the account, the pool and the worker.

  gavel builds --farm farm
  gavel builds --running --farm farm  # only those that have not ended

gavel status without BUILD lists only your own builds. The farm
lists the latest 4,096 builds that have ended.`,
		Args: cli.Wants(),
	}, connect.Observer, "print a list as JSON", func(ctx context.Context, call *connect.Call) error {
		if maximum < 1 {
			return cli.Usage("--limit %d: want at least 1", maximum)
		}
		f, err := call.Connect(ctx)
		if err != nil {
			return err
		}
		list, err := f.List(ctx, maximum, running)
		if err != nil {
			return err
		}
		term := call.Term
		if call.JSON {
			return term.JSON(list)
		}
		if len(list) == 0 && running {
			term.Say("no build is running")
		} else if len(list) == 0 {
			term.Say("this farm has had no build yet")
		}
		if cli.IsTerminal(term.Out) {
			return showBuilds(ctx, f, term, list)
		}
		t := ui.NewTable("build", "outcome", "account", "pool", "worker")
		t.Bare = true
		for _, l := range list {
			t.Row(client.ShortID(l.Build), outcome(l), l.Requester, l.Pool, l.Worker)
		}
		return t.Print(term)
	})
	c.Flags().BoolVar(&running, "running", false, "list only builds that have not ended")
	c.Flags().IntVar(&maximum, "limit", listedBuilds, "list at most this many")
	return c
}

// showBuilds prints the list for a terminal, and below it the reason why each unfinished build waits.
func showBuilds(ctx context.Context, f *client.Farm, term *cli.Terminal, list []*client.Listed) error {
	var rows []ui.BuildCell
	for _, l := range list {
		rows = append(rows, ui.BuildCell{Overview: f.OverviewOf(ctx, l), ID: l.Build, Account: l.Requester, Pool: l.Pool, Worker: l.Worker, Submitted: l.Submitted})
	}
	ui.NameCell(ctx, f, rows)
	err := ui.BuildCells(rows).Print(term)
	for _, l := range list {
		if l.Verdict == "" {
			term.Print("%.*s: %s", client.MinBuildPrefix, l.Build, outcome(l))
		}
	}
	return err
}

// outcome returns a short description of how a build ended, or of its current activity.
func outcome(l *client.Listed) string {
	if l.Verdict == "" {
		return cmp.Or(l.Doing, l.State)
	}
	how := l.Verdict
	if l.ExitCode != nil {
		if failure := client.Failure(l.Status, *l.ExitCode); failure != "" {
			how += ", " + failure
		}
	}
	if l.RunMillis > 0 {
		how += ", after " + words.Lasting((time.Duration(l.RunMillis) * time.Millisecond).Round(100*time.Millisecond))
	}
	return how
}
