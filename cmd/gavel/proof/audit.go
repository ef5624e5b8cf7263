package proof

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/kballard/go-shellquote"
	"github.com/spf13/cobra"

	"gavel/api"
	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/fetchproof"
	"gavel/internal/base/dataformat"
	"gavel/internal/base/recoveryids"
	"gavel/internal/farmdir"
	"gavel/internal/logins"
	"gavel/internal/proof/logarchive"
	"gavel/verify/audit"
	"gavel/verify/dossier"
	"gavel/verify/logleaves"
	"gavel/verify/tlog"
)

func AuditCommand() *cobra.Command {
	var r audit.Request
	var dir, key string
	var asJSON bool
	c := &cobra.Command{
		Use:   "audit --farm DIR | --url URL | --dir DIR",
		Short: "check the whole history of a farm",
		Long: `Checks the whole history of a farm. It reads the farm's transparency log from
the first entry, computes everything again by the farm's own rules, and names
the entry and the field of each difference.

  gavel audit --farm farm                 # the log of a farm on this machine
  gavel audit --url https://farm.example/log --cluster ID  # a public log
  gavel audit export -o copy --farm farm  # copy all that an audit needs
  gavel audit --dir copy --cluster ID     # audit the copy, offline

It starts from what was requested and signed, and computes every command, bid,
reveal, score, award, draw, verdict, stake, fee, transfer and balance. It checks
every file beside the log too, and with --dir every byte.

Each worker first commits to a hash of its result, and reveals the result later.
The audit checks each revealed result against that commitment, and counts them.

It counts only what it has replayed. The newest leaves wait a few seconds for
their epoch's entries, or until their sealed bids are opened. The report counts
them as newer. Where it can list the log's directory, it checks their files.

These flags compare the log with your own records:
  --cluster, --genesis  the farm's id or genesis as you know it from elsewhere.
                        The genesis decides whom the audit trusts.
  --since FILE          a checkpoint that you kept: it must be of the same log
  --receipt FILE        a receipt that you kept: its command must be in the log

Anybody can start a farm, so a log of --url or --dir passes only if you have
named its farm: by --cluster, --genesis, GAVEL_CLUSTER, a directory in
GAVEL_FARM, a login or an exported key. A ./farm that runs here counts too.

The log of a farm that was recovered is refused until you accept the recovery.

An audit goes on where the last one of this log ended or was interrupted, and
fails if the log does not continue that one. With --fresh it starts again.

Exit status:
  0  no difference in what was checked
  1  at least one difference
  2  there is nothing to audit, or the audit did not end
  3  no difference, but the farm is not named, or a receipt was not checked
  4  there is no farm`,
		Args: cli.Wants(),
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, _ []string) error {
			if err := auditSource(ctx, &r, dir, key); err != nil {
				return err
			}
			r.Known = namedFarms(ctx, &r)
			t := cli.NewTerminal(c)
			r.Out, r.Live = t.Err, t.Live
			report, err := r.Audit(ctx)
			return showAudit(t, report, err, asJSON)
		}),
	}
	auditFlags(c, &r, &dir, &key, &asJSON)
	c.Flags().StringVar(&r.State, "state", "", "keep the progress for the next audit in `FILE` (default: in the user's cache)")
	c.Flags().BoolVar(&r.Fresh, "fresh", false, "start again from the first entry, and save no progress")
	c.AddCommand(auditExportCommand())
	return c
}

func auditExportCommand() *cobra.Command {
	var r audit.Request
	var dir, key, out string
	var asJSON bool
	c := &cobra.Command{
		Use:   "export -o DIR --farm DIR | --url URL",
		Short: "copy a log with all that an audit of it needs",
		Long: `Audits a log, and copies all that the audit reads into a new directory.

  gavel audit export -o copy --farm farm
  gavel audit --dir copy --cluster ID  # checks the copy without a network

The copy has the genesis, leaves, tiles, checkpoint, entries, transcripts,
manifests and summaries. If any byte of it changes, gavel audit --dir finds it.
Only the order of the signatures under a checkpoint may change.

Exit status:
  0  no difference
  1  at least one difference; the copy is made all the same, as evidence
  2  there is nothing to audit, or the directory is not empty
  3  no difference, but a receipt was not checked; the copy is made
  4  there is no farm`,
		Args: cli.Wants(),
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, _ []string) error {
			if out == "" {
				return cli.Usage("the directory for the copy is missing: give -o DIR")
			}
			if err := auditSource(ctx, &r, dir, key); err != nil {
				return err
			}
			r.Known = namedFarms(ctx, &r)
			t := cli.NewTerminal(c)
			r.Out, r.Live = t.Err, t.Live
			report, err := r.Export(ctx, out)
			if err == nil {
				t.Say("exported to %s", out)
			}
			return showAudit(t, report, err, asJSON)
		}),
	}
	auditFlags(c, &r, &dir, &key, &asJSON)
	c.Flags().StringVarP(&out, "output", "o", "", "the new directory, `DIR`")
	return c
}

func auditFlags(c *cobra.Command, r *audit.Request, farm, key *string, asJSON *bool) {
	cli.FarmFlag(c, farm)
	cli.KeyFlag(c, key)
	c.Flags().StringVar(&r.URL, "url", "", "the `URL` of a served log")
	c.Flags().StringVar(&r.Dir, "dir", "", "audit the copy of a log in `DIR`; every byte in it is checked")
	c.Flags().StringVar(&r.Cluster, "cluster", "", "the `ID` of the cluster that you trust, in hex")
	c.Flags().StringVar(&r.Genesis, "genesis", "", "the genesis `FILE` that you trust")
	c.Flags().Var(recoveryids.Flag{IDs: &r.Recoveries}, "recovery", recoveryids.FlagUsage)
	c.Flags().StringArrayVar(&r.Since, "since", nil, "a checkpoint `FILE` that you kept: it must be of the same log; repeat it for more")
	c.Flags().StringArrayVar(&r.Receipts, "receipt", nil, "a receipt `FILE` that you kept: its command must be in the log; repeat it for more")
	c.Flags().BoolVar(asJSON, "json", false, "print JSON")
}

// auditSource sets the log that r audits: that of --url or --dir if one is given, and otherwise that of the selected
// farm.
func auditSource(ctx context.Context, r *audit.Request, farm, key string) (err error) {
	if r.Cluster, err = fetchproof.WholeCluster(r.Cluster, farm); err != nil {
		return err
	}
	r.Recoveries = append(r.Recoveries, recoveryids.Accepted()...)
	if r.Dir != "" || r.URL != "" {
		if farm != "" || r.Dir != "" && r.URL != "" {
			return cli.Usage("more than one log was given: give only one of --farm, --url and --dir")
		}
		if r.Dir != "" && holdsLog(r.Dir) {
			if err := checkJournal(r.Dir); err != nil {
				return err
			}
		}
		return checkCopy(r.Dir)
	}
	at, err := logins.Locate(farm)
	if err != nil {
		return err
	}
	dir := at.Dir
	if dir == "" {
		return servedLog(ctx, r, farm, key)
	}
	if holdsLog(string(dir)) && !farmdir.IsFarm(string(dir)) {
		return cli.Usage("%s is the copy of a log, and not a farm's directory: give --dir %s", dir, shellquote.Join(string(dir)))
	}
	r.Recoveries = append(r.Recoveries, recoveryids.Accepted(string(dir))...)
	if err := dataformat.Check(string(dir)); err != nil {
		return err
	}
	switch {
	case r.Cluster != "":
		if err := checkCluster(dir, r.Cluster); err != nil {
			return err
		}
	case r.Genesis == "":
		r.Genesis = dir.Genesis()
	}
	return FindLog(ctx, dir, key, r)
}

// namedFarms returns the farms that the user has named outside the command line. It returns nil if r names its farm.
func namedFarms(ctx context.Context, r *audit.Request) []dossier.ID {
	if r.Cluster != "" || r.Genesis != "" {
		return nil
	}
	var named dossier.Request
	logins.ReadTrust(&named, "")
	fetchproof.TrustFarmHere(ctx, &named, "")
	return slices.Concat(named.Known, named.Own)
}

// checkCopy returns a usage error if the directory of --dir exists but contains no log at all. The audit itself reports
// a damaged log or a missing directory.
func checkCopy(dir string) error {
	if info, err := os.Stat(dir); err != nil || !info.IsDir() || holdsLog(dir) {
		return nil
	}
	if farmdir.IsFarm(dir) {
		return cli.Usage("%s is a farm's directory, but --dir takes the copy of a log: give --farm %s", dir, shellquote.Join(dir))
	}
	if err := dataformat.Check(dir); err != nil { // a newer format may have other files
		return err
	}
	return cli.Usage("%s holds no copy of a log: --dir takes a directory that gavel audit export wrote, and --farm names a farm", dir)
}

// holdsLog reports whether a directory may have a log's genesis or checkpoint.
func holdsLog(dir string) bool {
	return slices.ContainsFunc([]string{logleaves.GenesisPath, tlog.CheckpointPath}, func(name string) bool {
		_, err := os.Stat(filepath.Join(dir, name))
		return !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR)
	})
}

// servedLog makes r read the log of a farm that was named by its address. Unless the user gave a genesis, the audit
// then trusts only that farm's cluster id.
func servedLog(ctx context.Context, r *audit.Request, farm, key string) error {
	f, err := connectAccepting(ctx, farm, key, r)
	if err != nil {
		return err
	}
	cluster := f.Cluster()
	id := hex.EncodeToString(cluster[:])
	if r.Cluster != "" && r.Cluster != id {
		_ = f.Close() // nothing was sent
		return cli.Refused(fmt.Errorf("the farm that answered is cluster %s, but you gave --cluster %s", id, r.Cluster))
	}
	if r.Genesis == "" {
		r.Cluster = id
	}
	return logOf(ctx, f, r)
}

// connectAccepting connects to a farm for the audit r. A farm that was recovered, for example from a backup, is trusted
// only if the user accepts that recovery. The connection also accepts the recoveries in r.Recoveries.
func connectAccepting(ctx context.Context, farm, key string, r *audit.Request) (*client.Farm, error) {
	at, err := logins.Locate(farm)
	if err != nil {
		return nil, err
	}
	at.Recoveries = append(at.Recoveries, r.Recoveries...)
	return client.ConnectAt(ctx, at, key)
}

// logOf makes r read the transparency log from the running farm f. It closes the connection when ctx ends.
func logOf(ctx context.Context, f *client.Farm, r *audit.Request) (err error) {
	context.AfterFunc(ctx, func() { _ = f.Close() })
	r.Recoveries = append(r.Recoveries, f.Rosters().RecoveryID(f.Cluster()))
	if r.Source, err = f.TransparencyLog(ctx); err != nil {
		return cli.Refused(fmt.Errorf("asking the farm for its log: %w", err))
	}
	if r.Source == nil {
		return cli.Refused(errors.New("the farm does not say where its log is: give the log's address with --url"))
	}
	return nil
}

// checkCluster returns an error if the genesis in the farm's directory belongs to a different cluster than --cluster
// names. If there is no genesis, the audit itself checks the cluster.
func checkCluster(d farmdir.Dir, named string) error {
	if _, err := os.Stat(d.Genesis()); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	var o api.Options
	if err := d.Trust(&o); err != nil {
		return cli.Refused(err)
	}
	if id := hex.EncodeToString(o.Cluster[:]); id != named && len(named) == len(id) {
		return cli.Refused(fmt.Errorf("the farm in %s is cluster %s, but you gave --cluster %s", d, id, named))
	}
	return nil
}

// FindLog makes r read the transparency log of the farm in d.
//
// It prefers the longest log among the coordinators on this machine, and the audit checks that their other logs are
// consistent with it. It reads from the running farm instead if there is no local log, if the coordinators have
// changed, or if parts of the log have moved to a bucket. That connection uses key, and lasts until ctx ends.
func FindLog(ctx context.Context, d farmdir.Dir, key string, r *audit.Request) error {
	f, err := d.Read()
	if err != nil {
		return err
	}
	if len(d.Remembered()) > 0 { // the coordinators on this machine may have been removed
		if live, err := connectAccepting(ctx, string(d), key, r); err == nil {
			return logOf(ctx, live, r)
		}
	}
	var names []string
	for _, n := range f.Nodes {
		if n.Role == "coordinator" {
			names = append(names, n.Name)
		}
	}
	if err := longestLog(d, r, names...); err != nil || r.Served != "" && !logarchive.Open(r.Served, nil).AnyMoved() {
		return err
	}
	live, unreached := connectAccepting(ctx, string(d), key, r)
	if unreached == nil {
		r.Served = ""
		return logOf(ctx, live, r)
	}
	if r.Served != "" {
		return nil // the audit says which bundle has moved
	}
	// The farm's file does not list a coordinator that has joined from this machine.
	if err := longestLog(d, r, dataformat.MachineNode); err != nil || r.Served != "" {
		return err
	}
	return cli.Refused(fmt.Errorf("no coordinator of %s has a log on this machine: %w", d, unreached))
}

// longestLog makes r read the longest log of the named coordinators in d, if any has one. It adds all their checkpoints
// to r for a consistency check.
func longestLog(d farmdir.Dir, r *audit.Request, names ...string) error {
	longest := uint64(0)
	for _, name := range names {
		dir := dataformat.Log(d.Node(name))
		if err := checkJournal(dir); err != nil {
			return err
		}
		note, err := farmdir.ReadFile(filepath.Join(dir, tlog.CheckpointPath), tlog.MaxNoteBytes)
		if err != nil {
			continue // this coordinator has no log yet, or runs on another machine
		}
		if err := dataformat.Check(d.Node(name), dir); err != nil {
			return err
		}
		c, err := tlog.ReadUnverified(note)
		if err != nil {
			return cli.Refused(fmt.Errorf("%s: %w", dir, err))
		}
		r.Notes = append(r.Notes, audit.Note{Name: "the checkpoint of " + name, Text: note})
		if r.Served == "" || c.Size > longest {
			r.Served, longest = dir, c.Size
		}
	}
	return nil
}

// checkJournal polls journalLooks times, journalPause apart, so that a running coordinator can finish a write to its
// log.
const (
	journalLooks = 20
	journalPause = 100 * time.Millisecond
)

// checkJournal returns an error if a coordinator's log lacks entries that the coordinator has already signed, as can
// happen after a power cut.
func checkJournal(dir string) error {
	for range journalLooks {
		ahead, err := tlog.JournalIsAhead(dir)
		if err != nil {
			return cli.Refused(fmt.Errorf("reading the journal of the log in %s: %w", dir, err))
		}
		if !ahead {
			return nil
		}
		time.Sleep(journalPause)
	}
	return cli.Refused(fmt.Errorf("the log in %s lacks its newest leaves, as after a power cut: start its coordinator, which restores them from %s", dir, tlog.JournalPath(dir)))
}

// showAudit prints a report. The exit status is that of its verdict, or 2 if there is no log to audit.
func showAudit(t *cli.Terminal, report *audit.Report, err error, asJSON bool) error {
	switch {
	case errors.Is(err, audit.ErrUnusable), errors.Is(err, audit.ErrTarget):
		return cli.Refused(err)
	case err != nil:
		return &cli.Exit{Code: client.ExitUsage, Err: fmt.Errorf("the audit did not finish: %w", err)}
	case asJSON:
		if report.Resumed > 0 { // the JSON is the same as that of a whole audit
			t.Say("%s", report.Part())
		}
		if err := json.NewEncoder(t.Out).Encode(report); err != nil {
			return err
		}
	default:
		fmt.Fprint(t.Out, cli.Fit(report.String(), cli.Columns(t.Out)))
	}
	if !report.Clean() {
		return &cli.Exit{Code: report.Verdict().Status()}
	}
	return nil
}
