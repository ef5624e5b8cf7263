package bazel

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/words"
	"gavel/cmd/gavel/cli"
	"gavel/internal/reapi/platform"
	"gavel/raftfsm/build"
)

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
			if err := change(ctx, farm, build.TypePlatformLimits, &l); err != nil {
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

// shortOfMemory names the pools in which some worker has less than a default memory. It returns an error if all
// workers have less.
func shortOfMemory(info *gavelv1.InfoResponse, memory uint64) (warnings []string, err error) {
	var most uint64
	for _, p := range info.Pools {
		most = max(most, p.MostMemoryBytes)
		if p.LeastMemoryBytes > 0 && p.LeastMemoryBytes < memory {
			warnings = append(warnings, fmt.Sprintf("a worker of pool %s has only %s: it runs one action at a time, and an action that needs more fails there", cli.Visible(p.Name), gibibytes(int64(p.LeastMemoryBytes))))
		}
	}
	if most > 0 && most < memory {
		return nil, fmt.Errorf("no worker has %s of memory (the largest has %s): nothing was changed. Give a smaller --memory, or start larger workers first", gibibytes(int64(memory)), gibibytes(int64(most)))
	}
	return warnings, nil
}

func limitsText(l build.PlatformLimits) string {
	most := "any amount"
	if l.MaxMemoryBytes > 0 {
		most = "up to " + gibibytes(l.MaxMemoryBytes)
	}
	return fmt.Sprintf("time: %s by default, and an action may ask for up to %s\nmemory: %s by default, and an action may ask for %s",
		words.LastingMillis(l.TimeoutMillis), words.LastingMillis(l.MaxTimeoutMillis), gibibytes(l.MemoryBytes), most)
}

// gibibytes writes a size as the flags take it.
func gibibytes(n int64) string { return fmt.Sprintf("%.5g GiB", float64(n)/(1<<30)) }
