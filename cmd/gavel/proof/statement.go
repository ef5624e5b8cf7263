package proof

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/kballard/go-shellquote"
	"github.com/spf13/cobra"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/cmd/gavel/ui"
	"gavel/internal/base/durable"
	"gavel/internal/base/retry"
	"gavel/internal/display/words"
	"gavel/internal/farmdir"
	"gavel/internal/money/statement"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/verify/audit"
	"gavel/verify/tlog"
)

// statementSettings are the flags of gavel statement.
type statementSettings struct {
	month, out string
	accounts   []string
	all        bool
}

func StatementCommand() *cobra.Command {
	var s statementSettings
	c := connect.Command(&cobra.Command{
		Use:   "statement",
		Short: "write a month's statement and a signed invoice",
		Long: `Writes what an account has paid and earned in a month, as two files:

  statement-2026-12.csv    a line for each build, fee, deposit and payout
  invoice-2026-12.json     the sums, signed with your key

  gavel statement --month 2026-12
  gavel statement --month 2026-12 --account alice --key farm/keys/admin
  gavel verify invoice-2026-12.json statement-2026-12.csv

A build's line has its outcome, project, job and commit. Only the account that
paid and the admin get these three names.

On a private farm the statement has the core-seconds of every account and team.
Months are in UTC. All numbers come from an audit of the month's part of the
log. It begins at a state that the log's checkpoint vouches for, else at your
last gavel audit, else at the genesis, and says which.

Exit status:
  0  both files are written
  1  the audit has found a difference, and nothing is written
  2  wrong usage, or the log cannot be read
  4  there is no farm`,
		Args: cli.Wants(),
	}, connect.Requester, "print JSON", func(ctx context.Context, call *connect.Call) error {
		return s.run(ctx, call)
	})
	f := c.Flags()
	f.StringVar(&s.month, "month", "", "the `MONTH`, such as 2026-12 (default: this one)")
	f.StringArrayVar(&s.accounts, "account", nil, "the account with this `NAME` or id; repeat it for more (default: your own, on a private farm all)")
	f.BoolVar(&s.all, "all", false, "all accounts")
	f.StringVarP(&s.out, "output", "o", ".", "write the files into `DIR`")
	return c
}

// statementReport is the JSON output of gavel statement.
type statementReport struct {
	*statement.Invoice
	StatementFile string `json:"statement_file"`
	InvoiceFile   string `json:"invoice_file"`
	// ReplayedFrom is the point in the log at which the audit began.
	ReplayedFrom *audit.Start `json:"replayed_from"`
	Warnings     []string     `json:"warnings"`
	// Projects has the builds and their cost by account and project.
	Projects []statement.Project `json:"projects"`
}

func (s *statementSettings) run(ctx context.Context, call *connect.Call) error {
	t := call.Term
	month, err := s.checked(time.Now())
	if err != nil {
		return err
	}
	f, err := call.Connect(ctx)
	if err != nil {
		return err
	}
	own, err := f.Account(ctx)
	if err != nil {
		return refusal.Plain(err)
	}
	accounts, newest, err := s.chosen(ctx, f, own)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(s.out, 0o777); err != nil {
		return cli.Refused(fmt.Errorf("creating the --output directory: %w", err))
	}
	states, _ := f.TransparencyLog(ctx) // without it the audit replays more, and says so
	books := statement.NewBooks(month, accounts...)
	audited, err := keepBooks(ctx, call, newest, books, states)
	if err != nil {
		return err
	}
	v, _, err := books.Close()
	if err != nil {
		return cli.Refused(err)
	}
	purposes, err := f.Purposes(ctx, books.Builds())
	if err != nil {
		audited.Warnings = append(audited.Warnings, "the statement names no project, job or commit: "+refusal.Plain(err).Error())
	}
	lines := books.Name(purposes)
	signed, err := v.Sign(lines, own, f.Signer().Sign)
	if err != nil {
		return cli.Refused(err)
	}
	r := statementReport{v, filepath.Join(s.out, "statement-"+v.Month+".csv"), filepath.Join(s.out, "invoice-"+v.Month+".json"), audited.Start, audited.Warnings, books.Projects(purposes)}
	// Both files are written before either is renamed, so that a full disk leaves no statement without its invoice.
	file := durable.File{Temp: ".statement-*", Mode: durable.Ordinary}
	err = file.Stream(r.InvoiceFile, func(invoice io.Writer) error {
		if _, err := invoice.Write(signed); err != nil {
			return err
		}
		return file.Write(r.StatementFile, lines)
	})
	if err != nil {
		return cli.Refused(err)
	}
	if call.JSON {
		return t.JSON(r)
	}
	printInvoice(t, v)
	printProjects(t, r.Projects)
	for _, w := range r.Warnings {
		t.Say("warning: %s", w)
	}
	t.Say("%s", startWords(r.ReplayedFrom))
	t.Say("wrote %s (%s) and %s", r.StatementFile, words.Count(v.Lines, "line"), r.InvoiceFile)
	t.Say("this line checks both files against the farm's log:")
	fmt.Fprintln(t.Err, "  "+r.verifyLine(farmdir.Named(call.Farm), call.Key)) // Say would wrap the line
	return nil
}

// verifyLine returns the command that checks the statement's files. It names the farm, because gavel verify trusts no
// other. farm is empty for the farm of gavel login, and key is the value of --key.
func (r *statementReport) verifyLine(farm, key string) string {
	line := shellquote.Join("gavel", "verify", r.InvoiceFile, r.StatementFile)
	if _, err := os.Stat(key); err == nil { // --key of gavel verify is the signer's public key
		line = "GAVEL_KEY=" + shellquote.Join(key) + " " + line
	}
	if farm == "" {
		return line + " --cluster " + r.Cluster
	}
	return line + " --farm " + shellquote.Join(farm)
}

func startWords(s *audit.Start) string {
	at := s.Time.Format("2006-01-02 15:04:05 UTC")
	switch s.Source {
	case audit.FromFarm:
		return "replayed from the farm's state of " + at + ", which the log's checkpoint vouches for"
	case audit.FromAudit:
		return "replayed from your last audit, which reached " + at
	}
	return "replayed the farm's whole log, from the genesis"
}

// checked validates the flags, and returns the statement's month. It defaults to the month of now.
func (s *statementSettings) checked(now time.Time) (month statement.Month, err error) {
	if s.all && len(s.accounts) > 0 {
		return month, cli.Usage("--all and --account cannot be used together")
	}
	if s.month == "" {
		return statement.MonthOf(now), nil
	}
	if month, err = statement.ParseMonth(s.month); err != nil {
		return month, cli.Usage("--month: %w", err)
	}
	if month.Compare(now) < 0 {
		return month, cli.Usage("--month: %s has not begun", month)
	}
	return month, nil
}

// chosen returns the ids of the accounts that the statement covers; no ids means all accounts. It also returns the
// index of the farm's newest entry.
func (s *statementSettings) chosen(ctx context.Context, f *client.Farm, own raftfsm.ID) (ids []raftfsm.ID, newest uint64, err error) {
	known, err := f.Farm().Accounts(ctx, &gavelv1.AccountsRequest{})
	if err != nil {
		return nil, 0, fmt.Errorf("asking for the accounts: %w", refusal.Plain(err))
	}
	for _, name := range s.accounts {
		i := slices.IndexFunc(known.Accounts, func(a *gavelv1.Account) bool { return name != "" && a.Name == name || hex.EncodeToString(a.Id) == name })
		if i < 0 {
			return nil, 0, cli.Refused(fmt.Errorf("the farm has no account %q: gavel account lists the accounts", name))
		}
		ids = append(ids, raftfsm.ID(known.Accounts[i].Id))
	}
	if s.all || len(ids) > 0 {
		return ids, known.Index, nil
	}
	info, err := f.Info(ctx)
	if err != nil {
		return nil, 0, refusal.Plain(err)
	}
	if !slices.ContainsFunc(info.Pools, func(p *gavelv1.Pool) bool { return p.Lane == build.LaneHouse.String() }) {
		ids = append(ids, own)
	}
	return ids, known.Index, nil
}

// The transparency log publishes an entry a few seconds after it was applied. An audit that does not reach the newest
// entry is repeated every publishingPause, for up to publishingTimeout, so that a statement includes a build that has
// just ended.
const (
	publishingTimeout = 10 * time.Second
	publishingPause   = time.Second
)

// keepBooks audits the farm's log, and records its payments in books. newest is the index of the farm's newest entry.
// The audit is repeated for up to publishingTimeout until the log reaches that entry.
func keepBooks(ctx context.Context, call *connect.Call, newest uint64, books *statement.Books, states tlog.Source) (*audit.Report, error) {
	for until := time.Now().Add(publishingTimeout); ; {
		r := audit.Request{Period: books.Period(states), Observe: books.Observe, Out: call.Term.Err, Live: call.Term.Live}
		if err := auditSource(ctx, &r, call.Farm, call.Key); err != nil {
			return nil, err
		}
		report, err := r.Audit(ctx)
		switch last := time.Now().After(until) || ctx.Err() != nil; {
		case err == nil && !report.Clean(), err != nil && last:
			return nil, showAudit(call.Term, report, err, call.JSON)
		case err == nil && books.Covers(newest):
			return report, nil
		case err == nil && last:
			call.Term.Say("The farm has not yet published the newest part of its log. The statement lacks the builds that settled after the time below, so it may differ from the balance.")
			return report, nil
		}
		retry.Pause(ctx, publishingPause)
	}
}

// printInvoice prints an invoice's sums. It leaves out credits if there are none, as on a private farm.
func printInvoice(t *cli.Terminal, v *statement.Invoice) {
	title := v.Month
	if !v.Complete {
		title += ", until " + v.Until.Format("2006-01-02 15:04:05 UTC")
	}
	t.Print("%s", title)
	priced := slices.ContainsFunc(v.Accounts, func(a statement.Account) bool { return a.Opening != 0 || a.Closing != 0 || a.Cost != 0 })
	sums := ui.NewTable("", "builds", "core-seconds", "of rebuilds")
	if priced {
		sums.Columns = append(sums.Columns, ui.Column{Title: "cost"})
	}
	usage := func(who, name string, u statement.Usage) {
		row := []any{who + " " + name, u.Builds, statement.Seconds(u.CoreMillis), statement.Seconds(u.RebuildCoreMillis), u.Cost}
		sums.Row(row[:len(sums.Columns)]...)
	}
	for _, a := range v.Accounts {
		if a.Builds > 0 || v.Lines == 0 {
			usage("account", a.Name, a.Usage)
		}
	}
	for _, team := range v.Teams {
		usage("team", team.Name, team.Usage)
	}
	if sums.Bare = v.Lines > 0 && !slices.ContainsFunc(v.Accounts, func(a statement.Account) bool { return a.Builds > 0 }); !sums.Bare {
		t.Print("")
	}
	_ = sums.Print(t) // a closed pipe loses only the table
	for i := 0; i < len(v.Accounts) && priced; i++ {
		a, lines := &v.Accounts[i], ui.NewTable("", "")
		lines.Row(ui.Cell{Text: a.Name, Colour: cli.Bold}, v.Currency)
		lines.Row("  at the start", a.Opening)
		for _, kind := range slices.Sorted(maps.Keys(a.Kinds)) {
			lines.Row(fmt.Sprint("  ", kind), a.Kinds[kind])
		}
		lines.Row("  at the end", a.Closing)
		t.Print("")
		_ = lines.Print(t)
	}
}

// printProjects prints the cost by project, if any build names one.
func printProjects(t *cli.Terminal, projects []statement.Project) {
	if !slices.ContainsFunc(projects, func(p statement.Project) bool { return p.Name != "" }) {
		return
	}
	table := ui.NewTable("account", "project", "builds")
	if slices.ContainsFunc(projects, func(p statement.Project) bool { return p.Cost != 0 }) {
		table.Columns = append(table.Columns, ui.Column{Title: "cost"})
	}
	for _, p := range projects {
		row := []any{p.Account, cli.Visible(cmp.Or(p.Name, "(none)")), p.Builds, p.Cost}
		table.Row(row[:len(table.Columns)]...)
	}
	t.Print("")
	_ = table.Print(t) // a closed pipe loses only the table
}
