package bazel

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/cmd/gavel/account"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/cmd/gavel/ui"
	"gavel/internal/display/words"
)

// This file has gavel team, with which the admin chooses the accounts that share cached results and logs. The farm
// enforces that choice: it only sends and prints it.

// TeamCommand returns the command gavel team.
func TeamCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "team",
		Short: "say which accounts share cached results and logs",
		Long: `Says which accounts share cached results. The accounts of a team get each
other's results from the action cache, with their output and their tests. In a
farm that was made with --private by this release, the accounts of one operator
are a team already.

  gavel team set web ann ben --ci app  # by the admin
  gavel team uploads web shared        # all members get each upload
  gavel team logs web shared           # they read each other's logs
  gavel team withdrawn                 # uploads that builds have contradicted`,
		Args: cobra.NoArgs,
		RunE: cli.Action(func(context.Context, *cobra.Command, []string) error {
			return cli.Usage("the subcommand is missing: gavel team list, set, remove, uploads, logs or withdrawn")
		}),
	}
	c.AddCommand(listCommand(), setCommand(), removeCommand(), uploadsCommand(), logsCommand(), withdrawnCommand())
	return c
}

// aboutTeams sets up c as an admin command that connects to the farm and calls run. If the command has arguments, the
// first must be a valid team name.
func aboutTeams(c *cobra.Command, jsonUsage string, run func(context.Context, *client.Farm, *connect.Call) error) *cobra.Command {
	return connect.Command(c, connect.Admin, jsonUsage, func(ctx context.Context, call *connect.Call) error {
		if len(call.Args) > 0 {
			if err := cli.CheckName("a team", call.Args[0]); err != nil {
				return err
			}
		}
		return connect.First(run)(ctx, call)
	})
}

func listCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "list",
		Short: "list the teams and their members",
		Long: `Lists the teams and their members. The admin sees all teams. With --key, any
other account sees its own.

  gavel team list --farm farm`,
		Args: cli.Wants(),
	}
	return aboutTeams(c, "print JSON", func(ctx context.Context, f *client.Farm, call *connect.Call) error {
		all, err := f.Teams(ctx)
		switch {
		case err != nil:
			return cli.Refused(err)
		case call.JSON:
			return call.Term.JSON(all)
		case len(all) == 0:
			call.Term.Say("no team: the admin makes one with gavel team set")
		}
		if cli.IsTerminal(call.Term.Out) {
			rows := ui.NewTable("team", "members", "uploads", "logs")
			for _, t := range all {
				members, uploads := describeTeam(t)
				rows.Row(t.Name, members, strings.TrimPrefix(uploads, "uploads "), logsOf(t))
			}
			return rows.Print(call.Term)
		}
		for _, t := range all {
			call.Term.Print("%s", teamLine(t))
		}
		return nil
	})
}

func teamLine(t client.Team) string {
	members, uploads := describeTeam(t)
	return t.Name + ": " + members + "; " + uploads + "; logs are " + logsOf(t)
}

func logsOf(t client.Team) string {
	if t.SharedLogs {
		return "shared"
	}
	return "not shared"
}

func describeTeam(t client.Team) (string, string) {
	members, uploads := slices.Clone(t.Accounts), "uploads answer only their account"
	for _, rule := range t.CIRules {
		members = append(members, "jobs of "+rule)
	}
	if t.SharedUploads {
		uploads = "uploads answer the team"
	}
	return cmp.Or(strings.Join(members, ", "), "no members"), uploads
}

// sayTeam prints a team's current state after a change. If err, the change's error, is not nil, it returns that error
// instead.
func sayTeam(ctx context.Context, f *client.Farm, term *cli.Terminal, name string, err error) error {
	if err != nil {
		return cli.NotDone("nothing was changed", err)
	}
	all, err := f.Teams(ctx)
	if i := slices.IndexFunc(all, func(t client.Team) bool { return t.Name == name }); i >= 0 {
		term.Say("team %s", teamLine(all[i]))
	} else if err == nil {
		term.Say("team %s has no members", name)
	}
	return err
}

func setCommand() *cobra.Command {
	var t client.Team
	c := &cobra.Command{
		Use:   "set TEAM [ACCOUNT...]",
		Short: "make a team, or replace its members",
		Long: `Makes a team, or replaces its members. An account is in one team: the one that
lists it, or else its operator's. A CI job is in the team that lists its rule,
or else in its payer's. An account that is left out gets no more hits. A new
team shares its logs; see gavel team logs.

  gavel team set web ann ben --ci app --farm farm
  gavel team set acme --operator  # all requesters of the operator acme
  gavel team set acme             # they share nothing

Each account must be admitted, or be a customer. Customers get no logs or
uploads of private pools.

This needs the admin's key, keys/admin in the farm's directory.`,
		Args: func(c *cobra.Command, args []string) error { return cli.Wants("TEAM")(c, args[:min(1, len(args))]) },
	}
	c.Flags().BoolVar(&t.Operator, "operator", false, "add the requesters of the operator that has the team's name, also later ones")
	c.Flags().StringArrayVar(&t.CIRules, "ci", nil, "add the jobs of a `RULE` of gavel ci; may be repeated")
	return aboutTeams(c, connect.NoJSON, func(ctx context.Context, f *client.Farm, call *connect.Call) error {
		for _, rule := range t.CIRules {
			if err := cli.CheckName("a rule", rule); err != nil {
				return err
			}
		}
		t.Name, t.Accounts = call.Args[0], call.Args[1:]
		if err := sayTeam(ctx, f, call.Term, t.Name, f.SetTeam(ctx, t)); err != nil {
			return err
		}
		account.CustomersInTeam(ctx, f, call.Term, t.Name)
		return nil
	})
}

func removeCommand() *cobra.Command {
	return aboutTeams(&cobra.Command{
		Use:   "remove TEAM",
		Short: "remove a team's members and settings",
		Long: `Removes the members and the settings that the admin has given a team. Where each
operator is a team by default, that of this name is one again. In a new farm it
then shares its logs again.

  gavel team remove web --farm farm`,
		Args: cli.Wants("TEAM"),
	}, connect.NoJSON, func(ctx context.Context, f *client.Farm, call *connect.Call) error {
		return sayTeam(ctx, f, call.Term, call.Args[0], f.RemoveTeam(ctx, call.Args[0]))
	})
}

// teamSwitch sets up c as a command with the arguments TEAM and either "shared" or "own". The command calls the
// function `share` to change one setting of that team, and passes true for "shared".
func teamSwitch(c *cobra.Command, share func(*client.Farm, context.Context, string, bool) error) *cobra.Command {
	c.Args = cli.Wants("TEAM", "shared|own")
	return aboutTeams(c, connect.NoJSON, func(ctx context.Context, f *client.Farm, call *connect.Call) error {
		if call.Args[1] != "shared" && call.Args[1] != "own" {
			return cli.Usage("the %s setting must be \"shared\" or \"own\", not %.40q", c.Name(), call.Args[1])
		}
		return sayTeam(ctx, f, call.Term, call.Args[0], share(f, ctx, call.Args[0], call.Args[1] == "shared"))
	})
}

func uploadsCommand() *cobra.Command {
	return teamSwitch(&cobra.Command{
		Use:   "uploads TEAM shared|own",
		Short: "choose who gets the results that members upload",
		Long: `Chooses who gets a result that a member has built locally and uploaded, as Bazel
does with --remote_cache. With own, the default, only that account gets it.
With shared the whole team gets it. Nobody has verified such a result, so
each member can then put any file into the builds of the others.

  gavel team uploads web shared --farm farm`,
	}, (*client.Farm).ShareUploads)
}

func logsCommand() *cobra.Command {
	return teamSwitch(&cobra.Command{
		Use:   "logs TEAM shared|own",
		Short: "choose who reads the logs of members",
		Long: `Chooses who reads what a team's members and CI jobs build in private pools: the
commands, logs, outputs and test reports, and Bazel's console. With shared every
member does, on the web pages and with gavel logs. With own only the account
itself does. An isolated CI job never reads a colleague's log.

  gavel team logs web shared --farm farm

A new team shares. Logs can hold secrets, and coordinators can read shared ones.
A log or console that was written under own stays encrypted to its account, but
the pages show the output of earlier Bazel actions too.`,
	}, (*client.Farm).ShareLogs)
}

func withdrawnCommand() *cobra.Command {
	var since time.Duration
	c := &cobra.Command{
		Use:   "withdrawn",
		Short: "list the uploads that verified builds have contradicted",
		Long: `Lists the uploaded results that verified builds have contradicted. The cache
gives them to nobody any more. The admin sees those of all accounts. With --key,
any other account sees its own and its team's.

  gavel team withdrawn --since 168h --farm farm`,
		Args: cli.Wants(),
	}
	c.Flags().DurationVar(&since, "since", 24*time.Hour, "list those of the last `TIME`")
	return aboutTeams(c, "print JSON", func(ctx context.Context, f *client.Farm, call *connect.Call) error {
		if since <= 0 {
			return cli.Usage("--since needs a duration such as 1h or 30m")
		}
		all, err := f.WithdrawnUploads(ctx, since)
		if err != nil {
			return cli.Refused(err)
		}
		if call.JSON {
			return call.Term.JSON(all)
		}
		for _, x := range all {
			call.Term.Print("%s", ui.WithdrawnLine(x))
		}
		call.Term.Say("%s withdrawn in the last %v", words.Count(len(all), "upload"), since)
		return nil
	})
}
