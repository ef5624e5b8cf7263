package builds

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	reapi "gavel/api/action"
	"gavel/api/client"
	"gavel/api/client/upload"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/internal/ordering"
	"gavel/internal/base/checkout"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
)

// NewSubmitFlags returns the flags of submit without a command line.
func NewSubmitFlags() (*SubmitFlags, *pflag.FlagSet) {
	f := &SubmitFlags{}
	c := f.command(&cobra.Command{}, nil)
	cli.Understand(c)
	f.Given = c.Flags().Changed
	return f, c.Flags()
}

func isDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// options returns the flags that package ordering reads.
func (f *SubmitFlags) options() ordering.Options {
	all := f.limits()
	maps.Copy(all, ordering.Options{
		"output": f.Outputs, "report": f.Reports, "env": f.Env, "warm": f.Warm, "lock": f.locks, "fetch": f.fetch, "vary": f.vary,
		"image": {f.Image}, "pool": {f.pool}, "on-unverified": {f.onUnverified},
	})
	for name, value := range map[string]any{"validators": f.validators, "verify": f.verify, "expect-time": f.expectTime} {
		if f.Given(name) {
			all[name] = []string{fmt.Sprint(value)}
		}
	}
	return all
}

// limits returns the flags that limit a build.
func (f *SubmitFlags) limits() ordering.Options {
	all := ordering.Options{"timeout": {f.Timeout.String()}}
	for name, value := range map[string]string{"memory": f.memory, "disk": f.disk, "pids": f.pids, "cpus": f.cpus} {
		if value != "" {
			all[name] = []string{value}
		}
	}
	return all
}

// Limit applies the flags that limit a build.
func (f *SubmitFlags) Limit(a *reapi.Action) error {
	o := client.Order{Action: *a}
	err := f.limits().Fill(&o)
	*a = o.Action
	return err
}

// Order returns the order that the flags describe. Its errors have exit status 2.
func (f *SubmitFlags) Order(dir string, command []string) (*client.Order, error) {
	o, err := f.options().Order(dir, command)
	if err != nil {
		return nil, err
	}
	if o.Git = f.git; f.git && !checkout.InWorkTree(dir) {
		return nil, cli.Usage("--git: %s is not in a git repository: leave --git out, and list the files that must not be uploaded in %s", dir, upload.IgnoreName)
	}
	o.MaxPrice, o.Budget, o.ValueAtRisk, o.Priority = f.maxPrice.Asked(), f.budget.Asked(), f.valueAtRisk.Asked(), f.priority.Asked()
	o.Cached, o.WorthPerMinute = f.cache, f.worth.Asked()
	if o.Expect, err = ParseExpect(f.Expect, o.Action.Outputs); err != nil {
		return nil, err
	}
	if f.source != "" {
		if _, _, err := attest.ParseSource(f.source); err != nil {
			return nil, cli.Usage("--source: %v", err)
		}
		o.Action.Source = f.source
	}
	if f.withhold {
		if f.cache {
			return nil, cli.Usage("--withhold and --cache cannot be used together: a withheld command is hashed with a new random salt each time, so it never matches a cached build")
		}
		o.Withhold()
	}
	return o, nil
}

// VaryDefault is the value of --vary without a value.
const VaryDefault = "all"

// misplacedVary refuses "--vary hostname DIR". The value of --vary must follow "=", so
// hostname would be taken for the directory.
func (f *SubmitFlags) misplacedVary(args []string, dash int) error {
	if !f.Given("vary") || !slices.Equal(f.vary, []string{VaryDefault}) || len(args) == 0 {
		return nil
	}
	_, unknown := build.ParseDimensions(strings.Split(args[0], ","))
	if _, err := os.Stat(args[0]); err == nil && (dash < 2 || unknown != nil) || unknown != nil && dash < 2 {
		return nil // it can be the directory, or was meant to be
	}
	if unknown != nil {
		return cli.Usage("--vary takes its value after an equals sign, as in --vary=hostname. The value is also wrong: %w", unknown)
	}
	return cli.Usage("--vary takes its value after an equals sign: write --vary=%s", args[0])
}
