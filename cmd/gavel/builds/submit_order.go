package builds

import (
	"cmp"
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"gavel/api"
	reapi "gavel/api/action"
	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/internal/base/gitcheckout"
	"gavel/internal/display"
	"gavel/internal/project/buildoptions"
	"gavel/internal/project/jobfile"
	"gavel/internal/project/upload"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
)

// NewSubmitFlags returns the flags of gavel submit with their defaults, and their flag set, for callers that have no
// command line.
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

// Limit applies the flags --memory, --disk, --pids, --cpus and --timeout to an action.
func (f *SubmitFlags) Limit(a *reapi.Action) error {
	o, limits := client.Order{Action: *a}, buildoptions.Given(f.set, "memory", "disk", "pids", "cpus")
	limits["timeout"] = []string{f.Timeout.String()}
	err := limits.Fill(&o)
	*a = o.Action
	return err
}

// Order returns the order that the flags describe. Its errors have exit status 2.
func (f *SubmitFlags) Order(dir string, command []string) (*client.Order, error) {
	options := buildoptions.Given(f.set, jobfile.Flags()...)
	maps.Copy(options, buildoptions.Options{ // a caller may have changed these fields
		"output": f.Outputs, "report": f.Reports, "env": f.Env, "warm": f.Warm, "image": {f.Image}, "timeout": {f.Timeout.String()},
	})
	o, err := options.Order(dir, command)
	if err != nil {
		return nil, err
	}
	o.Git = f.git
	if f.git && !gitcheckout.InWorkTree(dir) {
		return nil, cli.Usage("--git: %s is not in a git repository: leave --git out, and list the files that must not be uploaded in %s", dir, upload.IgnoreName)
	}
	o.ValueAtRisk, o.Priority, o.WorthPerMinute = f.valueAtRisk.Asked(), f.priority.Asked(), f.worth.Asked()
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
		if o.Cached {
			return nil, cli.Usage("--withhold and --cache cannot be used together: a withheld command is hashed with a new random salt each time, so it never matches a cached build")
		}
		o.Withhold()
	}
	return o, nil
}

// VaryDefault is the value that --vary has if it is given without "=VALUE".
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

// purposeOf returns the project and commit of an order, for the account's statement. They are those of --source, or else
// those that gavel run would name in the order's directory. A directory outside a project and a repository is a project
// of its own name, so that its run times are not taken for those of another directory.
func purposeOf(ctx context.Context, o *client.Order) api.Purpose {
	if repository, commit, err := attest.ParseSource(o.Action.Source); err == nil {
		return api.Purpose{Project: display.ProjectOf(repository), Commit: commit}
	}
	top := gitcheckout.Top(o.Dir)
	if file, err := jobfile.Find(o.Dir); err == nil {
		top = jobfile.Top(file)
	}
	abs, err := filepath.Abs(cmp.Or(top, o.Dir))
	if err != nil {
		return api.Purpose{}
	}
	if top == "" {
		return api.Purpose{Project: filepath.Base(abs)}
	}
	head := gitcheckout.ReadHead(ctx, abs)
	return api.Purpose{Project: cmp.Or(head.Repository, filepath.Base(abs)), Commit: head.Commit}
}
