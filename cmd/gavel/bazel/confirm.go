package bazel

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/api/client/access"
	"gavel/api/client/farmdir"
	"gavel/api/refusal"
	"gavel/api/words"
	"gavel/cmd/gavel/cli"
	"gavel/internal/base/recoveries"
)

// confirmFlags are the flags of confirm.
type confirmFlags struct {
	farm, key      string
	since          time.Duration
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

Without FILE, waits for the verdicts about all results that Bazel was given,
also from the action cache. Run it after Bazel, before you publish its files:

  bazel build --remote_executor=grpc://127.0.0.1:7300 //...
  gavel confirm --strict --farm farm

It lists the results that did not hold, with what was built from them: answers
of --early or --direct that other machines contradict, and results that a
challenge has withdrawn. It also lists each result that a client has uploaded
and a verified build contradicts, if this account uploaded it, used it or ran
that build. Then remove what was built (bazel clean), build again, and give
--since the time since that clean. --since chooses only the results: their
inputs are followed to steps of any age, and the evidence of each step is
checked as by gavel verify FILE.

It also names the results that nobody built again (--verify below 100%) or that
were only built warm, the uploads that were used, and the actions that give
another result each time. They change the exit status only with --strict.

It looks at the account of --key. Without that flag it looks at your usual
account, and at Bazel without a proxy if --farm has its key, FARM/keys/local.

Exit status without FILE:
  0  it has looked at everything, and no result was refuted; with --strict,
     other machines have also confirmed each one
  1  a result did not hold; or, with --strict, one is not confirmed
  2  it could not look at everything, such as while a coordinator is away; or,
     with --strict, the account was given nothing in that time, or the farm
     cannot prove a result or the steps below it
  4  the farm does not answer`,
		Args: func(c *cobra.Command, args []string) error {
			if len(args) == 0 {
				return nil
			}
			return cli.Wants("FILE")(c, args)
		},
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, args []string) error {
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
	c.Flags().DurationVar(&f.since, "since", time.Hour, "look at the results of the last `TIME`")
	c.Flags().BoolVar(&f.strict, "strict", false, "also fail on results that nobody built again, or that do not reproduce")
	f.addAmounts(c, "default: no limit")
	c.Flags().StringVar(&f.pool, "pool", "", "the pool that builds the steps again (default: each step's own)")
	c.Flags().StringVar(&f.source, "source", "", "the `CLONE` from which FILE was built; no step is needed for a file of its commit")
	c.Flags().Var(recoveries.Flag{IDs: &f.recoveries}, "recovery", recoveries.FlagUsage)
	c.Flags().BoolVar(&f.asJSON, "json", false, "print JSON")
	return c
}

func (f *confirmFlags) confirm(ctx context.Context, term *cli.Terminal) error {
	at, err := access.Locate(f.farm)
	if err != nil {
		return err
	}
	at.Recoveries = f.recoveries
	var found *client.Confirmed
	seen := map[[32]byte]bool{} // accounts
	for _, key := range f.keys(at) {
		more, err := f.confirmAs(ctx, at, key, seen)
		switch {
		case err != nil:
			return err
		case found == nil:
			found = more
		case more != nil:
			found.Add(more)
		}
	}
	failed := len(found.Fallen) > 0 || f.strict && len(found.NotRebuilt)+len(found.NotReproducible)+len(found.Uploads) > 0
	if err := f.overlooked(found); err != nil && !failed {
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

// overlooked returns an error if results that the user probably means were not looked at.
func (f *confirmFlags) overlooked(found *client.Confirmed) error {
	switch {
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

// confirmAs looks at the account of a key. It returns nil for one that it has seen.
func (f *confirmFlags) confirmAs(ctx context.Context, at *access.Place, key string, seen map[[32]byte]bool) (*client.Confirmed, error) {
	farm, err := client.ConnectAt(ctx, at, key)
	if err != nil {
		return nil, err
	}
	defer farm.Close()
	account, err := farm.Account(ctx)
	if err != nil {
		return nil, cli.Refused(refusal.Plain(err))
	}
	if seen[account] {
		return nil, nil
	}
	seen[account] = true
	found, err := farm.Confirm(ctx, f.since)
	if err != nil {
		return nil, cli.Refused(err)
	}
	return found, nil
}

func (f *confirmFlags) show(term *cli.Terminal, found *client.Confirmed) {
	unconfirmed := len(found.NotRebuilt) + len(found.NotReproducible) + len(found.Uploads)
	checked := words.Count(found.Builds, "build")
	if found.Hits > 0 {
		checked += " and " + words.Count(found.Hits, "cache hit")
	}
	switch {
	case len(found.Fallen) > 0:
		showFallen(term, found.Fallen)
	case unconfirmed > 0:
		term.Print("not confirmed: %s; none was refuted (%s)", words.Count(unconfirmed, "result"), checked)
	case found.Nothing:
		term.Print("nothing to confirm: the account was given no result in the last %v", f.since)
	case found.Unfollowed != "":
		term.Print("no result was refuted, but not all steps were checked (%s in the last %v)", checked, f.since)
	default:
		term.Print("all results held (%s in the last %v)", checked, f.since)
	}
	showUnconfirmed(term, found.NotRebuilt, whyWeak)
	showUnconfirmed(term, found.NotReproducible, func(client.Unconfirmed) string { return "its result differs from build to build" })
	showUploads(term, found.Uploads)
	if n := len(found.NotRebuilt); n > 0 {
		term.Say("no cold run has confirmed %s: gavel confirm FILE repeats the steps of one file. To check all, run bazel clean, build through gavel proxy --verify 100%%, and confirm with its --key and with --since the time since that clean", words.Count(n, "result"))
	}
	if n := len(found.NotReproducible); n > 0 {
		term.Say("nothing confirms %s whose results differ from build to build: gavel flaky says why", words.Count(n, "action"))
	}
}

// line is a result in a list.
func line(build string, action int, outputs []string, why string) string {
	place := cmp.Or(client.ShortID(build), "no build")
	if action >= 0 {
		place += fmt.Sprintf(" action %d", action)
	}
	return fmt.Sprintf("%s  %s: %s", place, cmp.Or(words.First(outputs), "its outputs"), why)
}

// maxShown is how many unconfirmed results of one kind are listed for a person. A farm that samples has thousands.
const maxShown = 20

func whyWeak(x client.Unconfirmed) string {
	switch {
	case x.With != "":
		return "it was built with " + x.With + ", whose step is not confirmed"
	case x.Warm:
		return "it was only built warm"
	}
	return "nobody built it again"
}

func showUnconfirmed(term *cli.Terminal, list []client.Unconfirmed, why func(client.Unconfirmed) string) {
	for _, x := range list[:min(len(list), maxShown)] {
		term.Print("%s", line(x.Build, x.Action, x.Outputs, why(x)))
	}
	if len(list) > maxShown {
		term.Print("and %d more: --json lists them", len(list)-maxShown)
	}
}

func showUploads(term *cli.Terminal, list []client.UsedUpload) {
	for _, u := range list[:min(len(list), maxShown)] {
		term.Print("upload of %s  %s: no build of the farm has confirmed it", u.Uploader, cmp.Or(words.First(u.Outputs), "action "+u.Action))
	}
	if len(list) > maxShown {
		term.Print("and %d more: --json lists them", len(list)-maxShown)
	}
	if len(list) > 0 {
		term.Say("%s came from clients: to check them, run bazel clean and build with --remote_executor and --noremote_accept_cached", words.Count(len(list), "result"))
	}
}

// withdrawnLine is an upload that a verified build contradicts, in a list.
func withdrawnLine(x client.Fallen) string {
	if len(x.Outputs) == 0 {
		x.Outputs = []string{cmp.Or(strings.Join(x.Command, " "), "action "+x.Upload.Action)}
	}
	return line(x.Build, x.Action, x.Outputs, "this build contradicts the upload of "+x.Upload.Uploader+", which is withdrawn: "+x.Upload.Why)
}

func showFallen(term *cli.Terminal, fallen []client.Fallen) {
	workers := map[string]bool{} // whose direct answers were refuted
	for _, x := range fallen {
		why := "no other machine has this result"
		switch {
		case x.Upload != nil:
			term.Print("%s", withdrawnLine(x))
			continue
		case x.With != "":
			why = "it was built with " + x.With
		case x.WithdrawnBy != "":
			why = "challenge " + client.ShortID(x.WithdrawnBy) + " has withdrawn the result"
		case x.Warm:
			why = "it was only built warm, and a cold run has another result"
		case x.Direct != nil && x.Build == "":
			why = "it is a direct answer of " + x.Direct.Worker + ", and the farm could not build it again"
		case x.Direct != nil:
			why = x.Direct.Worker + " gave Bazel a result that this build does not have"
			workers[x.Direct.Worker] = true
		}
		term.Print("%s", line(x.Build, x.Action, x.Outputs, why))
	}
	term.Say("%s did not hold: remove what was built (bazel clean) and build again", words.Count(len(fallen), "result"))
	term.Say("then give --since the time since that clean, or this list comes again")
	for _, name := range slices.Sorted(maps.Keys(workers)) {
		term.Say("unless these actions depend on the machine or the date, %s is not to be trusted: gavel worker remove %[1]s", name)
	}
}
