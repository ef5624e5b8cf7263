package bazel

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/cmd/gavel/ui"
	"gavel/internal/base/retry"
	"gavel/internal/display/words"
	"gavel/internal/reapi/pipeline"
	"gavel/internal/reapi/platform"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// PlatformCommand returns the command gavel platform.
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

// asAdmin sets up c as an admin command with the flags --farm and --key. The command validates its arguments with
// check, connects to the farm, and calls run. It fails if the farm's rules are too old for platform settings.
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
		if err := changeSettings(ctx, f, build.TypePlatformRow, &build.ChangePlatformRow{Row: row}); err != nil {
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
		if err := changeSettings(ctx, f, build.TypePlatformRow, &build.ChangePlatformRow{Remove: true, Row: row}); err != nil {
			return err
		}
		term.Say("the row %s is removed", propertyOf(&row))
		return nil
	})
}

// changeSettings sends a command that changes the platform settings. It then waits until the front ends' cached copies of the
// old settings have expired.
func changeSettings(ctx context.Context, f *client.Farm, kind build.Type, payload wire.Record) error {
	if _, err := f.Do(ctx, kind, payload); err != nil {
		return cli.NotDone("nothing was changed", err)
	}
	retry.Pause(ctx, pipeline.InfoFor)
	return nil
}

// propertyOf returns the property of a platform table row, in the form that gavel platform set takes as its first
// argument.
func propertyOf(r *build.PlatformRow) string { return strings.TrimSuffix(r.Name+"="+r.Value, "=*") }
func meaningOf(r *build.PlatformRow) string {
	text := strings.TrimSuffix(string(r.Means)+"="+r.To, "=")
	if r.Unit != "" {
		text += " --unit " + r.Unit
	}
	return text
}

// listedRow is one entry in the output of gavel platform list --json. It says what one of Bazel's platform properties
// means on this farm.
type listedRow struct {
	Name    string `json:"name"`
	Value   string `json:"value"`
	Means   string `json:"means"`
	To      string `json:"to"`
	Unit    string `json:"unit"`
	Why     string `json:"why"`
	Default bool   `json:"default"`
}

// listedPlatforms is the output of gavel platform list --json.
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
		t := ui.NewTable("property", "meaning", "set by", "why")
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

// limitFlag is a flag of gavel platform limits.
type limitFlag struct {
	name, usage string
	parse       func(string) (int64, error)
	of          func(*build.PlatformLimits) *int64
}

var limitFlags = []limitFlag{
	{"timeout", "the `TIME` that an action without a time limit gets (at first 10m)", parseMillis, func(l *build.PlatformLimits) *int64 { return &l.TimeoutMillis }},
	{"max-timeout", "the longest `TIME` that an action may ask for (at first 24h)", parseMillis, func(l *build.PlatformLimits) *int64 { return &l.MaxTimeoutMillis }},
	{"memory", "the `SIZE` of the memory that an action without a limit gets (at first 2GiB)", cli.ParseBytes, func(l *build.PlatformLimits) *int64 { return &l.MemoryBytes }},
	{"max-memory", "the largest `SIZE` of memory that an action may ask for (at first any)", cli.ParseBytes, func(l *build.PlatformLimits) *int64 { return &l.MaxMemoryBytes }},
}

func parseMillis(text string) (int64, error) {
	d, err := time.ParseDuration(text)
	if err != nil || d < time.Millisecond {
		return 0, errors.New("want a time such as 90s, 30m or 2h")
	}
	return d.Milliseconds(), nil
}

func platformLimitsCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "limits",
		Short: "set the default and the largest time and memory of an action",
		Long: `Sets the time and the memory of the actions that Bazel and other clients of the
Remote Execution API send. A limit that you leave out stays as it is. The value
"default" takes a limit back. Without flags the command shows the limits.

  gavel platform limits --timeout 1h --max-timeout 4h
  gavel platform limits --memory 4GiB --max-memory 16GiB
  gavel platform limits --memory default

A worker runs only as many actions at once as their memory limits fit into its
memory. A default that no worker has room for is refused.

This needs the admin's key, keys/admin in the farm's directory.`,
		Args: cli.Wants(),
	}
	for _, f := range limitFlags {
		c.Flags().String(f.name, "", f.usage)
	}
	var asked build.PlatformLimits
	return asAdmin(c, func([]string) (err error) {
		for _, f := range limitFlags {
			if flag := c.Flag(f.name); flag.Changed && flag.Value.String() != "default" {
				if *f.of(&asked), err = f.parse(flag.Value.String()); err != nil {
					return fmt.Errorf("--%s %q: %w", f.name, flag.Value, err)
				}
			}
		}
		return asked.Validate()
	}, func(ctx context.Context, farm *client.Farm, info *gavelv1.InfoResponse, term *cli.Terminal) error {
		s, err := platform.SettingsOf(info)
		if err != nil {
			return err
		}
		l := s.Limits
		for _, f := range limitFlags {
			if c.Flag(f.name).Changed {
				*f.of(&l) = *f.of(&asked)
			}
		}
		short, err := shortOfMemory(info, uint64(asked.MemoryBytes))
		if err != nil {
			return cli.Refused(err)
		}
		if l != s.Limits {
			if err := changeSettings(ctx, farm, build.TypePlatformLimits, &l); err != nil {
				return err
			}
		}
		for _, line := range short {
			term.Say("%s", line)
		}
		term.Print("%s", limitsText(platform.Limits(l)))
		return nil
	})
}

// shortOfMemory returns a warning for each pool in which some worker has less memory than the proposed default. It
// returns an error if every worker has less.
func shortOfMemory(info *gavelv1.InfoResponse, memory uint64) (warnings []string, err error) {
	var maximum uint64
	for _, p := range info.Pools {
		maximum = max(maximum, p.MostMemoryBytes)
		if p.LeastMemoryBytes > 0 && p.LeastMemoryBytes < memory {
			warnings = append(warnings, fmt.Sprintf("a worker of pool %s has only %s: it runs one action at a time, and an action that needs more fails there", cli.Visible(p.Name), gibibytes(int64(p.LeastMemoryBytes))))
		}
	}
	if maximum > 0 && maximum < memory {
		return nil, fmt.Errorf("no worker has %s of memory (the largest has %s): nothing was changed. Give a smaller --memory, or start larger workers first", gibibytes(int64(memory)), gibibytes(int64(maximum)))
	}
	return warnings, nil
}

func limitsText(l build.PlatformLimits) string {
	maximum := "any amount"
	if l.MaxMemoryBytes > 0 {
		maximum = "up to " + gibibytes(l.MaxMemoryBytes)
	}
	return fmt.Sprintf("time: %s by default, and an action may ask for up to %s\nmemory: %s by default, and an action may ask for %s",
		words.LastingMillis(l.TimeoutMillis), words.LastingMillis(l.MaxTimeoutMillis), gibibytes(l.MemoryBytes), maximum)
}

// gibibytes formats a number of bytes in GiB, in a form that the size flags accept.
func gibibytes(n int64) string { return fmt.Sprintf("%.5g GiB", float64(n)/(1<<30)) }
