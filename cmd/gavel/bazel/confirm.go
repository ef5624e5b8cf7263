package bazel

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/api/words"
	"gavel/cmd/gavel/cli"
)

// ConfirmCommand makes gavel confirm.
func ConfirmCommand() *cobra.Command {
	var farm, key string
	var since time.Duration
	var asJSON bool
	c := &cobra.Command{
		Use:   "confirm",
		Short: "wait until all that Bazel was given early has a verdict",
		Long: `A private farm that was started with --early gives Bazel each result as soon as its
builder has committed to it, while other machines still build it again. With
--direct it gives some results even earlier. This command waits for the verdicts,
and lists the results that did not hold, with what was built from them. Run it
after Bazel, before you publish what it built:

  bazel build --remote_executor=grpc://127.0.0.1:7300 //...
  gavel confirm --farm farm --key farm/keys/local

If it lists something, remove what was built (bazel clean), build again, and give
--since the time since that clean. The action cache has only results with a
verdict. An action that gives another result each time cannot be confirmed: such
actions are counted, and do not change the exit status.

Exit status:
  0  all results held
  1  it lists something
  4  the farm does not answer`,
		Args: cli.Wants(),
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, _ []string) error {
			if since <= 0 {
				return cli.Usage("--since wants a time such as 1h or 30m")
			}
			return confirm(ctx, cli.NewTerminal(c), farm, key, since, asJSON)
		}),
	}
	cli.FarmFlag(c, &farm)
	cli.KeyFlag(c, &key)
	c.Flags().DurationVar(&since, "since", time.Hour, "look at what was submitted in the last `TIME`")
	c.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return c
}

func confirm(ctx context.Context, term *cli.Terminal, dir, key string, since time.Duration, asJSON bool) error {
	farm, err := client.ConnectKey(ctx, dir, key)
	if err != nil {
		return err
	}
	defer farm.Close()
	found, err := farm.Confirm(ctx, since)
	if err != nil {
		return cli.Refused(err)
	}
	if asJSON {
		if err := term.JSON(found); err != nil {
			return err
		}
	} else {
		showFallen(term, found, since)
	}
	if len(found.Fallen) > 0 {
		return &cli.Exit{Code: client.ExitFailed}
	}
	return nil
}

func showFallen(term *cli.Terminal, found *client.Confirmed, since time.Duration) {
	workers := map[string]bool{} // whose direct answers were refuted
	for _, x := range found.Fallen {
		place := client.ShortID(x.Build)
		if x.Action >= 0 {
			place += fmt.Sprintf(" action %d", x.Action)
		}
		why := "no other machine has this result"
		switch {
		case x.With != "":
			why = "it was built with " + x.With
		case x.Direct != nil && x.Build == "":
			place, why = "no build", "it is a direct answer of "+x.Direct.Worker+", and the farm could not build it again"
		case x.Direct != nil:
			why = x.Direct.Worker + " gave Bazel a result that this build does not have"
			workers[x.Direct.Worker] = true
		}
		term.Print("%s  %s: %s", place, words.First(x.Outputs), why)
	}
	switch {
	case len(found.Fallen) > 0:
		term.Say("%s did not hold: remove what was built (bazel clean) and build again", words.Count(len(found.Fallen), "result"))
		term.Say("then give --since the time since that clean, or this list comes again")
		for _, name := range slices.Sorted(maps.Keys(workers)) {
			term.Say("unless these actions depend on the machine or the date, %s is not to be trusted: gavel worker remove %[1]s", name)
		}
	case !found.Early:
		term.Print("this farm gives no result before its verdict, so there is nothing to confirm")
	case found.Builds == 0:
		term.Print("this key's account has built nothing in the last %v; Bazel without a proxy builds with --key FARM/keys/local", since)
	default:
		term.Print("all results held (%s)", words.Count(found.Builds, "build"))
	}
	if found.Unchecked > 0 {
		term.Say("nothing confirms %s whose results differ from build to build: gavel flaky lists them", words.Count(found.Unchecked, "action"))
	}
}
