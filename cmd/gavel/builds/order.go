package builds

import (
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	reapi "gavel/api/action"
	"gavel/api/client"
	"gavel/api/client/deps"
	"gavel/api/client/upload"
	"gavel/cmd/gavel/cli"
	"gavel/internal/base/checkout"
	"gavel/internal/base/shortid"
	"gavel/internal/ociimage"
	"gavel/raftfsm/build"
	"gavel/sandbox"
	"gavel/verify/attest"
	"gavel/verify/typed"
)

// NewSubmitFlags returns the flags of submit without a command line. gavel run sets them for each job.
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

// Limit applies the flags that limit a build.
func (f *SubmitFlags) Limit(a *reapi.Action) (err error) {
	a.TimeoutMillis = f.Timeout.Milliseconds()
	l := &a.Limits
	if f.memory != "" {
		if l.MemoryBytes, err = parseSize("memory", f.memory); err != nil {
			return err
		}
	}
	if f.disk != "" {
		if l.DiskBytes, err = parseSize("disk", f.disk); err != nil {
			return err
		}
		a.OnDisk = true
	}
	if f.pids != "" {
		if l.Pids, err = strconv.ParseInt(f.pids, 10, 64); err != nil || l.Pids < 1 {
			return cli.Usage("--pids %q: want a whole number above 0, such as 2048", f.pids)
		}
	}
	if f.cpus != "" {
		if l.CPUMillis, err = cli.ParseThousandths(f.cpus); err != nil {
			return cli.Usage("--cpus %q: %v", f.cpus, err)
		}
	}
	bounds := sandbox.Limits{MemoryBytes: l.MemoryBytes, CPUMillis: l.CPUMillis, DiskBytes: l.DiskBytes, Pids: l.Pids}
	if err := bounds.Validate(); err != nil {
		return cli.Usage("%v", err)
	}
	if a.TimeoutMillis <= 0 || a.TimeoutMillis > build.MaxTimeoutMillis {
		return cli.Usage("--timeout %v: want more than 0 and at most 24h", f.Timeout)
	}
	return nil
}

// parseSize reads the value of a flag that limits bytes.
func parseSize(flag, text string) (int64, error) {
	n, err := cli.ParseBytes(text)
	if err != nil {
		return 0, cli.Usage("--%s %q: %v", flag, text, err)
	}
	if n < 1<<20 && text == strconv.FormatInt(n, 10) {
		return 0, cli.Usage("--%s %s has no unit, so it means %[2]s bytes: did you mean %[2]sMiB?", flag, text)
	}
	return n, nil
}

// Order returns the order that the flags describe. Its errors have exit status 2.
func (f *SubmitFlags) Order(dir string, command []string) (*client.Order, error) {
	o, err := client.NewOrder(dir, command, f.Outputs...)
	if err != nil {
		return nil, err
	}
	if f.Given("lock") {
		if o.Locks, err = parseLocks(f.locks); err != nil {
			return nil, err
		}
	}
	for _, text := range f.fetch {
		file, err := deps.ParseFile(text)
		if err != nil {
			return nil, err
		}
		o.Fetch = append(o.Fetch, file)
	}
	if o.Git = f.git; f.git && !checkout.InWorkTree(dir) {
		return nil, cli.Usage("--git: %s is not in a git repository: leave --git out, and list the files that must not be uploaded in %s", dir, upload.IgnoreName)
	}
	o.Cached, o.Validators, o.Pool = f.cache, f.validators, f.pool
	o.MaxPrice, o.Budget, o.ValueAtRisk, o.Priority = f.maxPrice.Asked(), f.budget.Asked(), f.valueAtRisk.Asked(), f.priority.Asked()
	o.WorthPerMinute = f.worth.Asked()
	if f.onUnverified != "fail" && f.onUnverified != "warn" {
		return nil, cli.Usage("--on-unverified %q: want fail or warn", f.onUnverified)
	}
	if f.Given("validators") && f.Given("verify") {
		return nil, cli.Usage("--validators and --verify cannot be used together: with --verify there are always two validators, or none")
	}
	a := &o.Action
	if err := f.Limit(a); err != nil {
		return nil, err
	}
	if o.ExpectTime = f.expectTime; f.Given("expect-time") && f.expectTime <= 0 {
		return nil, cli.Usage("--expect-time %v: want more than 0, such as 90s", f.expectTime)
	}
	if a.Root, err = parseRoot(f.Image); err != nil {
		return nil, err
	}
	if o.Vary, err = parseVary(f.vary); err != nil {
		return nil, err
	}
	if o.Expect, err = ParseExpect(f.Expect, a.Outputs); err != nil {
		return nil, err
	}
	if a.Env, err = cli.ParseEnv(f.Env); err != nil {
		return nil, err
	}
	if o.Once = typed.Word(f.verify) == "never"; !o.Once {
		if o.SamplePPM, err = cli.ParsePercent(f.verify); err != nil {
			return nil, err
		}
	}
	if _, err := client.CleanWarm(f.Warm); err != nil {
		return nil, err
	}
	o.Reports, o.Warm = f.Reports, f.Warm
	if err := o.CheckReports(); err != nil {
		return nil, err
	}
	if f.source != "" {
		if _, _, err := attest.ParseSource(f.source); err != nil {
			return nil, cli.Usage("--source: %v", err)
		}
		a.Source = f.source
	}
	if f.withhold {
		if f.cache {
			return nil, cli.Usage("--withhold and --cache cannot be used together: a withheld command is hashed with a new random salt each time, so it never matches a cached build")
		}
		o.Withhold()
	}
	return o, nil
}

// parseRoot accepts host, a digest, or a name that an image can have.
func parseRoot(text string) (string, error) {
	if !sandbox.ValidRoot(text) && !shortid.Valid(strings.TrimPrefix(text, "sha256:")) && ociimage.CheckName(text) != nil {
		return "", cli.Usage("--image %q is not an image: give host, a name from gavel image list, or a digest, which is sha256: followed by 8 to 64 hex digits", text)
	}
	return text, nil
}

// parseLocks reads the values of --lock. none stands alone.
func parseLocks(given []string) ([]string, error) {
	if len(given) == 1 && typed.Word(given[0]) == deps.None {
		return []string{}, nil
	}
	if slices.ContainsFunc(given, func(lock string) bool { return typed.Word(lock) == deps.None }) {
		return nil, cli.Usage("--lock none cannot be combined with other --lock flags")
	}
	return given, nil
}

// VaryDefault is the value of --vary without a value.
const VaryDefault = "all"

// parseVary reads the flag's list.
func parseVary(names []string) (build.Dimensions, error) {
	d, err := build.ParseDimensions(names)
	if err != nil {
		return 0, cli.Usage("--vary: %v", err)
	}
	return d, nil
}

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
