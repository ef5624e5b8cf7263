package bazel

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/internal/connect"
	"gavel/cmd/gavel/internal/table"
	"gavel/internal/base/retry"
	"gavel/internal/reapi/pipeline"
	"gavel/internal/reapi/platform"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// PlatformCommand makes gavel platform.
func PlatformCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "platform",
		Short: "say what the platform properties of Bazel's actions mean",
		Long: `Shows and changes the table that says what platform properties mean, such as
Bazel's exec_properties. Its defaults take what the usual configurations of other
farms send. A property that is not in the table is refused.

  gavel platform list
  gavel platform set Pool=gpu kind=gpu
  gavel platform limits --timeout 1h --memory 4GiB`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.AddCommand(listPlatformCommand(), setPlatformCommand(), unsetPlatformCommand(), platformLimitsCommand())
	return c
}

// asAdmin gives c the flags --farm and --key, and runs it with the admin's connection to a farm that has platform
// settings. check looks at the arguments before that.
func asAdmin(c *cobra.Command, check func(args []string) error, run func(context.Context, *client.Farm, *gavelv1.InfoResponse, *cli.Terminal) error) *cobra.Command {
	return connect.Command(c, connect.Admin, connect.NoJSON, func(ctx context.Context, call *connect.Call) error {
		if err := check(call.Args); err != nil {
			return cli.Usage("%v", err)
		}
		f, err := call.Connect(ctx)
		if err != nil {
			return err
		}
		info, err := f.Info(ctx)
		if err != nil {
			return err
		}
		if !build.Rules(info.Rules).Has(build.RulePlatforms) {
			return cli.Refused(fmt.Errorf("platform settings need rules version %d, but the farm uses version %d: start this release on every coordinator, and switch with `gavel cluster rules newest`", build.RulePlatforms.Since(), max(1, info.Rules)))
		}
		return run(ctx, f, info, call.Term)
	})
}

func setPlatformCommand() *cobra.Command {
	var row build.PlatformRow
	var unit, why string
	c := asAdmin(&cobra.Command{
		Use:   "set PROPERTY MEANING",
		Short: "say what a platform property means",
		Long: `Adds a row to the table, or replaces one. PROPERTY is NAME or NAME=VALUE, in any
case. A * at the end of either stands for any text.

  gavel platform set team ignore
  gavel platform set Pool=gpu kind=gpu
  gavel platform set label:action_large min-memory=8GiB
  gavel platform set ram_mb memory --unit MiB

MEANING is one of these:

  ignore              the property changes nothing
  warn                the same, and the client is told so
  refuse              the action is not run
  silo                each value has its own cached results
  image[=IMAGE]       the action runs in this image; host is the workers' tools
  pool[=POOL]         this pool builds the action
  kind[=KIND]         only workers of this kind build it (gavel worker kind)
  memory[=SIZE], disk[=SIZE], cpus[=N], pids[=N]
                      the action gets at most so much
  min-memory[=SIZE], min-disk[=SIZE]
                      the action gets at least so much, or the default
  timeout[=TIME]      the time limit of an action that has none

Without =, the property's value gives the image, the pool, the kind or the amount.

This needs the admin's key, keys/admin in the farm's directory.`,
		Args: cli.Wants("PROPERTY", "MEANING"),
	}, func(args []string) error {
		means, to, valued := strings.Cut(args[1], "=")
		if valued && to == "" || strings.HasSuffix(args[0], "=") {
			return fmt.Errorf("nothing follows the = in %q: give a value, or leave the = out", strings.Join(args, " "))
		}
		row = platform.Row(args[0])
		row.Means, row.To, row.Unit, row.Why = build.Meaning(means), to, unit, why
		return platform.Check(&row)
	}, func(ctx context.Context, f *client.Farm, info *gavelv1.InfoResponse, term *cli.Terminal) error {
		if err := change(ctx, f, build.TypePlatformRow, &build.ChangePlatformRow{Row: row}); err != nil {
			return err
		}
		term.Say("%s: %s", propertyOf(&row), cli.Visible(meaningOf(&row)))
		enough := func(p *gavelv1.Pool) bool { return p.KindDomains[row.To] >= 2 }
		if row.Means == build.MeansKind && row.To != "" && !slices.ContainsFunc(info.Pools, enough) {
			term.Say("these actions are refused until a pool has workers of this kind for the builder and the validators: gavel worker kind WORKER... %s", row.To)
		}
		return nil
	})
	c.Flags().StringVar(&unit, "unit", "", "the `SIZE` that a value without a unit counts, such as KiB (default: bytes)")
	c.Flags().StringVar(&why, "why", "", "with warn and refuse: the `TEXT` that the client gets")
	return c
}

func unsetPlatformCommand() *cobra.Command {
	var row build.PlatformRow
	return asAdmin(&cobra.Command{
		Use:   "unset PROPERTY",
		Short: "remove a row that you have set",
		Long: `Removes a row of gavel platform set. The default holds again, if there is one.

  gavel platform unset Pool=gpu

This needs the admin's key, keys/admin in the farm's directory.`,
		Args: cli.Wants("PROPERTY"),
	}, func(args []string) error {
		row = platform.Row(args[0])
		row.Means = build.MeansIgnore
		return row.Validate()
	}, func(ctx context.Context, f *client.Farm, _ *gavelv1.InfoResponse, term *cli.Terminal) error {
		if err := change(ctx, f, build.TypePlatformRow, &build.ChangePlatformRow{Remove: true, Row: row}); err != nil {
			return err
		}
		term.Say("the row %s is removed", propertyOf(&row))
		return nil
	})
}

// change sends a command, and returns when no front end uses the settings from before it.
func change(ctx context.Context, f *client.Farm, kind build.Type, payload wire.Record) error {
	if _, err := f.Do(ctx, kind, payload); err != nil {
		return cli.NotDone("nothing was changed", err)
	}
	retry.Pause(ctx, pipeline.InfoFor)
	return nil
}

// propertyOf and meaningOf return the arguments that set a row.
func propertyOf(r *build.PlatformRow) string { return strings.TrimSuffix(r.Name+"="+r.Value, "=*") }
func meaningOf(r *build.PlatformRow) string {
	text := strings.TrimSuffix(string(r.Means)+"="+r.To, "=")
	if r.Unit != "" {
		text += " --unit " + r.Unit
	}
	return text
}

// listedRow is a row as gavel platform list --json prints it.
type listedRow struct {
	Name    string `json:"name"`
	Value   string `json:"value"`
	Means   string `json:"means"`
	To      string `json:"to"`
	Unit    string `json:"unit"`
	Why     string `json:"why"`
	Default bool   `json:"default"`
}

// listedPlatforms is all that gavel platform list --json prints.
type listedPlatforms struct {
	TimeoutMillis    int64       `json:"timeout_millis"`
	MaxTimeoutMillis int64       `json:"max_timeout_millis"`
	MemoryBytes      int64       `json:"memory_bytes"`
	MaxMemoryBytes   int64       `json:"max_memory_bytes"` // 0 is no limit
	Rows             []listedRow `json:"rows"`
}

func listPlatformCommand() *cobra.Command {
	return connect.Command(&cobra.Command{
		Use:   "list",
		Short: "show the table of platform properties, and the limits",
		Long: `Shows the admin's rows, the defaults that they do not replace, and the limits.

  gavel platform list --farm farm

Of the rows that match a property, the one with the most exact name holds. Then
the admin's row holds before a default, and then the most exact value.`,
		Args: cli.Wants(),
	}, connect.Requester, "print the rows and the limits as JSON", connect.First(func(ctx context.Context, f *client.Farm, call *connect.Call) error {
		info, err := f.Info(ctx)
		if err != nil {
			return err
		}
		s, err := platform.SettingsOf(info)
		if err != nil {
			return err
		}
		l, rows := platform.Limits(s.Limits), platform.InEffect(s.Rows)
		if call.JSON {
			list := listedPlatforms{l.TimeoutMillis, l.MaxTimeoutMillis, l.MemoryBytes, l.MaxMemoryBytes, nil}
			for i, r := range rows {
				list.Rows = append(list.Rows, listedRow{r.Name, r.Value, string(r.Means), r.To, r.Unit, r.Why, i >= len(s.Rows)})
			}
			return call.Term.JSON(list)
		}
		t := table.New("property", "meaning", "set by", "why")
		for i, r := range rows {
			by := "default"
			if i < len(s.Rows) {
				by = "admin"
			}
			t.Row(propertyOf(&r), meaningOf(&r), by, r.Why)
		}
		err = t.Print(call.Term)
		call.Term.Print("\n%s", limitsText(l))
		return err
	}))
}
