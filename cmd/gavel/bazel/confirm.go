package bazel

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/api/refusal"
	"gavel/cmd/gavel/cli"
	"gavel/internal/base/recoveryids"
	"gavel/internal/bazel/resultcheck"
	"gavel/internal/farmdir"
	"gavel/internal/logins"
	"gavel/internal/proof/check"
	"gavel/internal/proof/requirement"
)

// confirmFlags are the flags of gavel confirm.
type confirmFlags struct {
	farm, key   string
	since       time.Duration
	invocations []string
	graph       string
	accept      []string
	asJSON      bool
	recoveries  [][32]byte
	bar         requirement.Bar
	// ofRun is true if the report is printed for gavel bazel, and false for gavel confirm.
	ofRun bool
	// The following flags apply to gavel confirm FILE.
	OrderFlags
	source string
	job    string
}

// ConfirmCommand returns the command gavel confirm.
func ConfirmCommand() *cobra.Command {
	var f confirmFlags
	c := &cobra.Command{
		Use:   "confirm [FILE...]",
		Short: "check that other machines built the files that you ship",
		Long: `gavel bazel runs Bazel and then this gate, and needs none of these flags.

With --graph, this is the gate for a Bazel build that you run yourself. Run it in
the workspace, after Bazel and before you publish its files:

  id=$(uuidgen)
  bazel build --build_request_id=$id //:app &&
    bazel aquery --output=proto 'deps(//:app)' |
    gavel confirm --invocation $id --graph - bazel-bin/app

Each command below the FILEs and below the graph's tests needs a step that other
machines have confirmed, with the graph's arguments and variables. So give aquery
the flags of the build. The gate checks the evidence of each step as gavel verify
does. It also waits for the verdicts on all answers that Bazel got under this id.
A program brings its runfiles, a link is followed, and a FILE may be a directory.
A test needs a run under one of the given ids. The record stays for three days
after its first answer. A majority of the coordinators is enough, except for
files from earlier ids on a farm that gives early answers.

--accept names a target whose own outputs need no confirmation, such as one that
writes the date. The gate lists it each time, and still checks its inputs. It
never excuses a refuted result. A flaky test is reported. It passes if a verdict
confirms the status that Bazel was told, if the builder and each validator got
that status once, or if more machines got it than are assumed to collude. A pass
also needs as many machines as any other result.

With --invocation and without --graph, checks only the answers that Bazel got,
the steps below them, and Bazel's own uploads. It fails for a generated input
that no step made, but it misses other files from a local command, from an
earlier build or from a --disk_cache.

Without FILE and --invocation, looks at all results that the account got within
--since. That needs all coordinators, and a flaky test fails it.
It also lists Bazel's own uploads, and those of the account that a verified
build contradicts.

These three forms fail for results that did not hold: answers of --early or
--direct that other machines contradict, and results or uploads that were
withdrawn. They also fail for a result that is not confirmed: it is unsampled,
only built warm, not reproducible, uploaded or made locally, or it has too few
validators, or those were drawn from too few. --strict=false passes these. Tests
that ran once by --tests once pass, but their inputs count. Causes are named, and
what was built from them is counted; --json lists both.

They print the count of the weakest step, and each worker that was outvoted.
Two machines besides the builder must vouch for each step, unless --validators
gives another number. They are counted as gavel verify counts them.

They look at the account of --key. Without that flag they look at your usual
account, and at Bazel without a proxy if --farm has its key, FARM/keys/local.

Their exit status, with the verdict of --json:
  0  verified: it has looked at everything, and other machines have confirmed
     each result
  1  failed: a result did not hold
  2  it could not look at everything: an id or a test has no record, a FILE is
     missing or not in the graph, the account was given nothing, or the farm
     cannot prove a result or the steps below it
  3  unconfirmed: a result is not confirmed, or an input is not explained
  4  the farm does not answer

With one FILE and without --graph, finds all steps that led to it, and submits
again those that fewer than --validators machines have confirmed. So you can
build with --verify 5%, and pay for full checks only of the files that you ship:

  gavel confirm bazel-bin/app --validators 3 --source .

The steps run side by side as ordinary builds, past the cache, and short ones
share shifts. A step that gets another result is named, and the file fails. The
caches then refuse the old result. It is not withdrawn, so earlier proofs still
pass: see gavel challenge.
Afterwards gavel verify FILE takes the stronger runs. Inputs that the farm has
lost, or that only a colleague uploaded, are taken from --source or the working
directory if their digests match. The exit status is that of gavel verify FILE
after the new runs, or 2 if inputs are gone and nothing was submitted.
A CI job that got FILE from the cache also builds the last step again, so that
the log names this job, as gavel verify --release demands.`,
		Args: func(c *cobra.Command, args []string) error {
			if slices.ContainsFunc(f.invocations, func(id string) bool { return strings.HasPrefix(id, "--") }) {
				return cli.Usage("--invocation has no value, perhaps because its variable is empty: give the id that Bazel got with --build_request_id")
			}
			if len(args) == 0 || c.Flags().Changed("graph") {
				return nil
			}
			return cli.Wants("FILE")(c, args)
		},
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, args []string) error {
			if err := f.checkForm(c, args); err != nil {
				return err
			}
			if c.Flags().Changed("validators") {
				f.bar.Validators = requirement.Typed(int(f.validators))
			}
			if len(args) == 1 && f.graph == "" {
				return f.confirmFile(ctx, c, args[0])
			}
			return f.confirm(ctx, c, args)
		}),
	}
	cli.FarmFlag(c, &f.farm)
	cli.KeyFlag(c, &f.key)
	c.Flags().StringArrayVar(&f.invocations, "invocation", nil, "look at the answers that Bazel got with this --build_request_id or --invocation_id `ID`; can be repeated")
	c.Flags().StringVar(&f.graph, "graph", "", "check the FILEs and the tests by this output of bazel aquery --output=proto or jsonproto; `PATH` or - for standard input")
	c.Flags().StringArrayVar(&f.accept, "accept", nil, "with --graph, pass the outputs of the target `LABEL` without confirmation; can be repeated")
	c.Flags().DurationVar(&f.since, "since", time.Hour, "look at the results of the last `TIME`")
	c.Flags().VarPF(requirement.StrictFlag{Lax: &f.bar.Lax}, "strict", "", "also fail on results that are not confirmed; --strict=false fails only on refuted ones").NoOptDefVal = "true"
	f.addAmounts(c, "default: no limit")
	c.Flags().Lookup("validators").Usage = requirement.ValidatorsUsage
	c.Flags().StringVar(&f.pool, "pool", "", "the pool that builds the steps again (default: each step's own)")
	c.Flags().StringVar(&f.source, "source", "", "the `CLONE` from which FILE was built; no step is needed for a file of its commit")
	c.Flags().StringVar(&f.job, "job", "", check.JobUsage)
	c.Flags().Var(recoveryids.Flag{IDs: &f.recoveries}, "recovery", recoveryids.FlagUsage)
	c.Flags().BoolVar(&f.asJSON, "json", false, "print JSON")
	return c
}

// checkForm returns a usage error if the flags and files are invalid, or mix different forms of the command, such as
// --accept without --graph.
func (f *confirmFlags) checkForm(c *cobra.Command, files []string) error {
	changed := c.Flags().Changed
	fileFlag := slices.IndexFunc(forFiles, changed)
	switch {
	case slices.ContainsFunc(f.invocations, func(id string) bool { return strings.TrimSpace(id) == "" }):
		return cli.Usage("--invocation is empty: give the id that Bazel got with --build_request_id or --invocation_id")
	case changed("graph") && f.graph == "":
		return cli.Usage("--graph is empty: give a file with the output of bazel aquery --output=proto, or - for standard input")
	case f.graph != "" && len(f.invocations) == 0:
		return cli.Usage("--graph needs --invocation: give the id that Bazel got with --build_request_id")
	case f.graph == "" && len(f.accept) > 0:
		return cli.Usage("--accept needs --graph, which says what each target makes")
	case len(f.invocations) > 0 && (changed("since") || len(files) > 0 && f.graph == ""):
		return cli.Usage("--invocation cannot be used with FILE or --since: it chooses the results itself. To check files too, add --graph")
	case fileFlag >= 0 && f.graph != "":
		return cli.Usage("--%s cannot be used with --graph, which builds no step again", forFiles[fileFlag])
	case fileFlag >= 0 && len(files) == 0:
		return cli.Usage("--%s needs a file: gavel confirm FILE", forFiles[fileFlag])
	case f.since <= 0 && len(files) == 0:
		return cli.Usage("--since needs a duration such as 1h or 30m")
	}
	return nil
}

// confirmQuery asks the farm whether the results that one account received are confirmed.
type confirmQuery func(context.Context, *client.Farm) (*client.Confirmed, error)

func (f *confirmFlags) question(c *cobra.Command, files []string) (confirmQuery, error) {
	if len(f.invocations) == 0 {
		return func(ctx context.Context, farm *client.Farm) (*client.Confirmed, error) {
			return farm.ConfirmCount(ctx, f.since, f.bar.Validators)
		}, nil
	}
	graph, err := f.readGraph(c.InOrStdin())
	return func(ctx context.Context, farm *client.Farm) (*client.Confirmed, error) {
		b := client.BazelBuild{Invocations: f.invocations, Files: files, Accept: f.accept, Validators: f.bar.Validators}
		if f.graph != "" {
			b.Graph = bytes.NewReader(graph)
		}
		return farm.ConfirmBazel(ctx, b)
	}, err
}

// readGraph returns Bazel's action graph from the file that --graph names, or from the reader if that name is "-". It
// reads one byte past the size limit, so that the gate can detect and refuse a larger graph.
func (f *confirmFlags) readGraph(from io.Reader) ([]byte, error) {
	if f.graph == "" {
		return nil, nil
	}
	if f.graph != "-" {
		file, err := os.Open(f.graph)
		if err != nil {
			return nil, cli.Usage("--graph cannot be read: %v", err)
		}
		defer file.Close()
		from = file
	}
	text, err := io.ReadAll(io.LimitReader(from, resultcheck.MaxGraphBytes+1))
	if err != nil {
		return nil, cli.Usage("--graph cannot be read: %v", err)
	}
	return text, nil
}

func (f *confirmFlags) confirm(ctx context.Context, c *cobra.Command, files []string) error {
	ask, err := f.question(c, files)
	if err != nil {
		return err
	}
	at, err := logins.Locate(f.farm)
	if err != nil {
		return err
	}
	at.Recoveries = f.recoveries
	found := &client.Confirmed{Fallen: []client.Fallen{}, Nothing: true, Keyless: len(f.invocations) == 0}
	seen := map[[32]byte]bool{} // accounts
	for _, key := range f.keys(at) {
		if err := confirmAs(ctx, at, key, ask, seen, found); err != nil {
			return err
		}
	}
	term := cli.NewTerminal(c)
	if err := f.incompleteError(found); err != nil && !found.Failed(f.bar.Counts()) {
		for _, also := range found.AlsoUnfollowed {
			term.Say("not checked: %s", cli.Visible(also))
		}
		adviseOnFlags(term, found.Shipped)
		return cli.Refused(err)
	}
	r := gateReport{found.Verdict(f.bar.Counts()), found}
	if f.asJSON {
		if found.Unfollowed != "" {
			term.Say("warning: %s", unfollowed(found))
		}
		if err := term.JSON(r); err != nil {
			return err
		}
	} else {
		f.show(term, found)
	}
	return exitWith(r.Verdict.Status())
}

// gateReport is the JSON output of the gate.
type gateReport struct {
	Verdict requirement.Verdict `json:"verdict"`
	*client.Confirmed
}

// incompleteError returns an error if the check did not cover results that the user probably wanted to check.
func (f *confirmFlags) incompleteError(found *client.Confirmed) error {
	switch {
	case found.Keyless && (f.key == "" || found.Nothing):
		return errors.New("results that Bazel got without a proxy were not checked and may be wrong: give --key FARM/keys/local. To check the results of your proxy, give the proxy's key with --key")
	case found.Holds(f.bar.Counts()):
		return nil
	case len(found.Unrecorded) > 0:
		return fmt.Errorf("the farm has no record of the invocation %.80q for this account: give the whole id, and the --key that Bazel built with. "+
			"There is also no record if Bazel never called the farm, if its gavel proxy is of an earlier release, or if a load balancer drops Bazel's metadata", found.Unrecorded[0])
	case len(f.invocations) > 0 && found.Unfollowed == "":
		return errors.New("nothing was checked, because Bazel got no result from the farm: name the files that you ship with --graph, or run bazel clean and build again")
	case found.Nothing:
		return fmt.Errorf("nothing was checked, because the account received no result in the last %v: give the --key that Bazel built with, or a longer --since", f.since)
	case found.Partial:
		return fmt.Errorf("a coordinator's record of cache hits does not cover the last %v, perhaps because the coordinator was upgraded: run bazel clean, build again, and set --since to the time since that clean", f.since)
	}
	return errors.New(unfollowed(found))
}

func unfollowed(found *client.Confirmed) string {
	if found.Shipped != nil {
		return "not everything was checked: " + cli.Visible(found.Unfollowed)
	}
	return "not all steps of the results were checked, and some may have been withdrawn: " + cli.Visible(found.Unfollowed)
}

// keys returns the keys of the accounts whose results are checked. The empty string stands for the default key.
func (f *confirmFlags) keys(at *logins.Place) []string {
	if f.key != "" || at.Dir == "" {
		return []string{f.key}
	}
	local := at.Dir.Key(farmdir.KeyLocal)
	_, err := os.ReadFile(local)
	if errors.Is(err, fs.ErrNotExist) || err != nil && os.Getenv(logins.KeyVariable) != "" {
		return []string{""}
	}
	return []string{"", local} // if it cannot be read, that is an error later
}

// confirmAs checks the results of the account that owns key, and adds the findings to found. It skips an account that
// is already in seen.
func confirmAs(ctx context.Context, at *logins.Place, key string, ask confirmQuery, seen map[[32]byte]bool, found *client.Confirmed) error {
	farm, err := client.ConnectAt(ctx, at, key)
	if err != nil {
		return err
	}
	defer farm.Close()
	account, err := farm.Account(ctx)
	if err != nil {
		return cli.Refused(refusal.Plain(err))
	}
	if seen[account] {
		return nil
	}
	seen[account] = true
	more, err := ask(ctx, farm)
	if err != nil {
		return cli.Refused(err)
	}
	found.Add(more)
	return nil
}
