package bazel

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/api/client/access"
	"gavel/api/client/farmdir"
	"gavel/api/refusal"
	"gavel/cmd/gavel/cli"
	"gavel/internal/base/recoveryids"
)

// confirmFlags are the flags of confirm.
type confirmFlags struct {
	farm, key      string
	since          time.Duration
	invocations    []string
	strict, asJSON bool
	recoveries     [][32]byte
	// These are for a FILE.
	orderFlags
	source string
}

// ConfirmCommand makes gavel confirm.
func ConfirmCommand() *cobra.Command {
	var f confirmFlags
	c := &cobra.Command{
		Use:   "confirm [FILE]",
		Short: "have other machines confirm a file, or all results that Bazel got",
		Long: `With FILE, finds all steps that led to it, and submits again those that fewer
than --validators machines have confirmed. So you can build with --verify 5%,
and pay for full checks only of the files that you ship:

  gavel confirm bazel-bin/app --validators 3 --source .

The steps run side by side as ordinary builds, past the cache, and short ones
share shifts. A step that gets another result is named, and the file fails. The
caches then refuse the old result. It is not withdrawn, so earlier proofs still
pass: see gavel challenge.
Afterwards gavel verify FILE takes the stronger runs. Inputs that the farm has
lost, or that only a colleague uploaded, are taken from --source or the working
directory if their digests match. The exit status is 0 if all steps are
confirmed, 1 if one is not, and 2 if inputs are gone and nothing was submitted.
A CI job that got FILE from the cache also builds the last step again, so that
the log names this job, as gavel verify --release demands.

With --invocation, waits for the verdicts on all results that this run of Bazel
got, also from the action cache. It follows their inputs to steps of any age,
and checks the evidence of each step as gavel verify FILE does. Run it after
Bazel, before you publish its files:

  id=$(uuidgen)
  bazel test --invocation_id=$id //... &&
    gavel confirm --strict --invocation $id

Name every invocation since the last bazel clean, because Bazel keeps results.
A majority of the coordinators is enough, and the record stays for three days.
A flaky test is reported. It fails the check only if a worker was convicted for
the status that Bazel got.

Without FILE and --invocation, looks at all results that the account got within
--since. That needs all coordinators, and with --strict a flaky test fails it.
It also lists the account's own uploads that a verified build contradicts.

Both forms list the results that did not hold, with what was built from them:
answers of --early or --direct that other machines contradict, and results or
uploads that were withdrawn. Then run bazel clean, and build again.

They also name the results that nobody built again (--verify below 100%) or that
were only built warm, the uploads that were used, and the actions that give
another result each time. These change the exit status only with --strict. Tests
that ran once by --tests once never do, but their inputs count.

It looks at the account of --key. Without that flag it looks at your usual
account, and at Bazel without a proxy if --farm has its key, FARM/keys/local.

Exit status without FILE:
  0  it has looked at everything, and no result was refuted; with --strict,
     other machines have also confirmed each one
  1  a result did not hold; or, with --strict, one is not confirmed
  2  it could not look at everything, or the invocation has no record; or, with
     --strict, the account was given nothing, or the farm cannot prove a result
     or the steps below it
  4  the farm does not answer`,
		Args: func(c *cobra.Command, args []string) error {
			if len(args) == 0 {
				return nil
			}
			return cli.Wants("FILE")(c, args)
		},
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, args []string) error {
			if len(f.invocations) > 0 && (len(args) == 1 || c.Flags().Changed("since")) {
				return cli.Usage("--invocation cannot be used with FILE or --since: it chooses the results itself")
			}
			if slices.ContainsFunc(f.invocations, func(id string) bool { return strings.TrimSpace(id) == "" }) {
				return cli.Usage("--invocation is empty: give the id that Bazel got with --invocation_id")
			}
			if len(args) == 1 {
				return f.confirmFile(ctx, c, args[0])
			}
			if i := slices.IndexFunc(forFiles, c.Flags().Changed); i >= 0 {
				return cli.Usage("--%s needs a file: gavel confirm FILE", forFiles[i])
			}
			if f.since <= 0 {
				return cli.Usage("--since needs a duration such as 1h or 30m")
			}
			return f.confirm(ctx, cli.NewTerminal(c))
		}),
	}
	cli.FarmFlag(c, &f.farm)
	cli.KeyFlag(c, &f.key)
	c.Flags().StringArrayVar(&f.invocations, "invocation", nil, "look at the results of Bazel's invocation `ID`; can be repeated")
	c.Flags().DurationVar(&f.since, "since", time.Hour, "look at the results of the last `TIME`")
	c.Flags().BoolVar(&f.strict, "strict", false, "also fail on results that nobody built again, or that do not reproduce")
	f.addAmounts(c, "default: no limit")
	c.Flags().StringVar(&f.pool, "pool", "", "the pool that builds the steps again (default: each step's own)")
	c.Flags().StringVar(&f.source, "source", "", "the `CLONE` from which FILE was built; no step is needed for a file of its commit")
	c.Flags().Var(recoveryids.Flag{IDs: &f.recoveries}, "recovery", recoveryids.FlagUsage)
	c.Flags().BoolVar(&f.asJSON, "json", false, "print JSON")
	return c
}

func (f *confirmFlags) confirm(ctx context.Context, term *cli.Terminal) error {
	at, err := access.Locate(f.farm)
	if err != nil {
		return err
	}
	at.Recoveries = f.recoveries
	found := &client.Confirmed{Fallen: []client.Fallen{}, Nothing: true, Keyless: len(f.invocations) == 0}
	seen, recorded := map[[32]byte]bool{}, map[string]bool{} // accounts, and invocations
	for _, key := range f.keys(at) {
		if err := f.confirmAs(ctx, at, key, seen, recorded, found); err != nil {
			return err
		}
	}
	unknown := slices.DeleteFunc(slices.Clone(f.invocations), func(id string) bool { return recorded[id] })
	failed := len(found.Fallen) > 0 || f.strict && len(found.NotRebuilt)+len(found.NotReproducible)+len(found.Uploads) > 0
	if err := f.overlooked(found, unknown); err != nil && !failed {
		return cli.Refused(err)
	}
	if found.Unfollowed != "" {
		term.Say("warning: %s", unfollowed(found))
	}
	if f.asJSON {
		if err := term.JSON(found); err != nil {
			return err
		}
	} else {
		f.show(term, found)
	}
	if failed {
		return &cli.Exit{Code: client.ExitFailed}
	}
	return nil
}

// overlooked returns an error if results that the user probably means were not looked at. unknown are the
// invocations without a record.
func (f *confirmFlags) overlooked(found *client.Confirmed, unknown []string) error {
	switch {
	case len(unknown) > 0:
		return fmt.Errorf("the farm has no record of the invocation %.80q for this account: give the whole id, and the --key that Bazel built with. "+
			"There is also no record if Bazel never called the farm, if its gavel proxy is of an earlier release, or if a load balancer drops Bazel's metadata", unknown[0])
	case len(f.invocations) > 0 && found.Answers == 0 && f.strict:
		return errors.New("nothing was checked, because Bazel got no result from the farm: name the invocations that built the files too, or run bazel clean and build again")
	case len(f.invocations) > 0 && found.Unfollowed != "":
		return errors.New(unfollowed(found))
	case found.Keyless && (f.key == "" || found.Nothing):
		return errors.New("results that Bazel got without a proxy were not checked and may be wrong: give --key FARM/keys/local. To check the results of your proxy, give the proxy's key with --key")
	case f.strict && found.Nothing:
		return fmt.Errorf("nothing was checked, because the account received no result in the last %v: give the --key that Bazel built with, or a longer --since", f.since)
	case f.strict && found.Partial:
		return fmt.Errorf("a coordinator's record of cache hits does not cover the last %v, perhaps because the coordinator was upgraded: run bazel clean, build again, and set --since to the time since that clean", f.since)
	case f.strict && found.Unfollowed != "":
		return errors.New(unfollowed(found))
	}
	return nil
}

func unfollowed(found *client.Confirmed) string {
	return "not all steps of the results were checked, and some may have been withdrawn: " + cli.Visible(found.Unfollowed)
}

// keys returns the keys of the accounts to look at; "" is the one that every command takes.
func (f *confirmFlags) keys(at *access.Place) []string {
	if f.key != "" || at.Dir == "" {
		return []string{f.key}
	}
	local := at.Dir.Key(farmdir.KeyLocal)
	_, err := os.ReadFile(local)
	if errors.Is(err, fs.ErrNotExist) || err != nil && os.Getenv(access.KeyVariable) != "" {
		return []string{""}
	}
	return []string{"", local} // if it cannot be read, that is an error later
}

// confirmAs adds the findings about a key's account, unless it has seen that account.
func (f *confirmFlags) confirmAs(ctx context.Context, at *access.Place, key string, seen map[[32]byte]bool, recorded map[string]bool, found *client.Confirmed) error {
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
	if len(f.invocations) == 0 {
		more, err := farm.Confirm(ctx, f.since)
		if err != nil {
			return cli.Refused(err)
		}
		found.Add(more)
	}
	for _, id := range f.invocations {
		more, err := farm.ConfirmInvocation(ctx, id)
		if err != nil {
			return cli.Refused(err)
		}
		found.Add(more)
		recorded[id] = recorded[id] || !more.Nothing
	}
	return nil
}
