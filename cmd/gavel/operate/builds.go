package operate

import (
	"cmp"
	"context"
	"fmt"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/api/words"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/cluster"
)

// listedBuilds is how many builds are listed unless more are asked for.
const listedBuilds = 20

func BuildsCommand() *cobra.Command {
	var dir, key string
	var asJSON, running bool
	var most int
	c := &cobra.Command{
		Use:   "builds",
		Short: "list the running and the latest builds of the whole farm",
		Long: `Lists the newest builds of the farm, whoever submitted them, the newest first. For
each you see its id, how it ended or what happens to it, who submitted it, and
who built it.

  gavel builds --farm farm
  gavel builds --running --farm farm    only those that have not ended

gavel status without BUILD lists your own builds, with their commands. The farm
lists the latest 4,096 builds that have ended.`,
		Args: cli.Wants(),
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, _ []string) error {
			if most < 1 {
				return cli.Usage("--limit %d: want at least 1", most)
			}
			f, err := cluster.Connect(ctx, dir, key)
			if err != nil {
				return err
			}
			defer f.Close()
			list, err := f.List(ctx, most, running)
			if err != nil {
				return err
			}
			term := cli.NewTerminal(c)
			if asJSON {
				return term.JSON(list)
			}
			if len(list) == 0 && running {
				term.Say("no build is running")
			} else if len(list) == 0 {
				term.Say("this farm has had no build yet")
			}
			w := tabwriter.NewWriter(term.Out, 0, 0, 2, ' ', 0)
			for _, l := range list {
				fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", client.ShortID(l.Build), cli.Visible(outcome(l)), cli.Visible(l.Requester), l.Pool, cli.Visible(l.Worker))
			}
			return w.Flush()
		}),
	}
	cli.FarmFlag(c, &dir)
	cli.KeyFlag(c, &key)
	c.Flags().BoolVar(&running, "running", false, "list only builds that have not ended")
	c.Flags().IntVar(&most, "limit", listedBuilds, "list at most this many")
	c.Flags().BoolVar(&asJSON, "json", false, "print a list as JSON")
	return c
}

// outcome says in a few words how a build ended, or what happens to it.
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
