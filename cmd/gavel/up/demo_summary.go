package up

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/account"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/ui"
	"gavel/internal/farmdir/newfarm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// demoSummary is the JSON output of gavel demo.
type demoSummary struct {
	Builds    []*client.Report `json:"builds"`
	Slashed   []string         `json:"slashed"`
	LedgerOK  bool             `json:"ledger_ok"`
	AuditOK   bool             `json:"audit_ok"` // nothing in the log deviates
	ElapsedMS int64            `json:"elapsed_ms"`
	// LostLeader is the coordinator that was killed in mid-build.
	LostLeader string `json:"lost_leader"`
}

func newDemoSummary(builds []*demoBuild, ledger *account.LedgerReport, audited bool, elapsed time.Duration) *demoSummary {
	s := &demoSummary{Builds: []*client.Report{}, Slashed: []string{}, AuditOK: audited, LedgerOK: ledger.Balanced() && !owes(ledger), ElapsedMS: elapsed.Milliseconds()}
	for _, b := range builds {
		s.Builds = append(s.Builds, b.report)
		s.Slashed = append(s.Slashed, b.report.Slashed...)
	}
	slices.Sort(s.Slashed)
	s.Slashed = slices.Compact(s.Slashed)
	return s
}

// owes reports whether any credits are still reserved or in escrow. There must be none after all builds have settled.
func owes(r *account.LedgerReport) bool {
	return slices.ContainsFunc(r.Accounts, func(a account.AccountReport) bool {
		return a.Held != 0 || a.Role == escrow.Escrow.String() && a.Available != 0
	})
}

func (s *demoSummary) encode(w io.Writer) error {
	if err := json.NewEncoder(w).Encode(s); err != nil {
		return fmt.Errorf("printing the summary: %w", err)
	}
	return nil
}

// broken returns a message for each outcome of the demo that is not the expected one.
func (s *demoSummary) broken(builds []*demoBuild) (broken []string) {
	forger := newfarm.WorkerName(demoForger)
	for _, b := range builds {
		for _, what := range b.broken() {
			broken = append(broken, b.name+": "+what)
		}
	}
	if !slices.Equal(s.Slashed, []string{forger}) {
		broken = append(broken, fmt.Sprintf("%q lost their stakes, want only %s", s.Slashed, forger))
	}
	if !s.LedgerOK {
		broken = append(broken, "the accounts do not balance, or credits are still held")
	}
	if !s.AuditOK {
		broken = append(broken, "the audit of the log found differences")
	}
	return broken
}

// broken returns a message for each outcome of this build that is not the expected one.
func (b *demoBuild) broken() (broken []string) {
	want := func(ok bool, format string, args ...any) {
		if !ok {
			broken = append(broken, fmt.Sprintf(format, args...))
		}
	}
	forger := newfarm.WorkerName(demoForger)
	want(b.report.Verdict == b.verdict.String(), "the verdict is %q, want %s", b.report.Verdict, b.verdict)
	want(b.view.Status == build.StatusExited.String() && b.report.ExitCode == 0, "the command ended %s %d, want exited 0", b.view.Status, b.report.ExitCode)
	want(len(b.report.Outputs) == 1 && b.report.Outputs[0].Path == b.output && b.served[b.output] == b.report.Outputs[0].Digest,
		"the output %s was to be delivered, and %v was", b.output, b.served)
	want(b.reference == "" || b.served[b.output] == b.reference, "the output differs from what this machine builds without the farm, %s", b.reference)
	want(len(b.doubts) == 0, "%s", strings.Join(b.doubts, "; "))
	switch b.verdict {
	case build.Judged:
		want(b.report.Winner == forger, "%s won it, want %s", b.report.Winner, forger)
		want(slices.Equal(b.report.Slashed, []string{forger}), "slashed were %q, want %s", b.report.Slashed, forger)
		want(disputed(b.view) == 0, "the requester paid %s credits for the dispute, want that the forger's stake pays", escrow.Credits(disputed(b.view)))
		agreed := agreeing(b.report.Panel)
		want(len(b.report.Panel) >= 3 && 3*agreed >= 2*len(b.report.Panel), "%d of a panel of %d agree with what was delivered", agreed, len(b.report.Panel))
	case build.Agreed:
		want(agreeing(b.report.Validators) == demoValidators, "%d validators agree, want %d", agreeing(b.report.Validators), demoValidators)
		rate := rateOfBid(b.view, b.view.MaximumPrice-b.view.Reference) + escrow.Credits(b.view.ForgoneRate)
		earned := build.PriceOfWork(rate, paidWork(b.view, builderMillis(b.view)))
		want(escrow.Credits(b.view.Payment) == earned && rate >= rateOfBid(b.view, b.view.Price), "the winner was paid %s, want %s: its time at the second price, with the pay for the validations that it gave up",
			escrow.Credits(b.view.Payment), earned)
		fallthrough
	default:
		want(len(b.report.Slashed) == 0, "slashed were %q, want nobody", b.report.Slashed)
	}
	if b.verdict != build.NonDeterministic {
		want(len(b.proven) > demoValidators-1, "only %q attested what was delivered", b.proven)
	}
	return broken
}

// builderMillis returns the time for which a build's winner is paid.
func builderMillis(b *gavelv1.Build) int64 {
	for _, a := range b.Attempts {
		if a.Round == build.RoundFirst.String() && a.Worker == b.Winner {
			return a.PaidMillis
		}
	}
	return 0
}

func agreeing(seats []client.Seat) (n int) {
	for _, s := range seats {
		if s.Agreed {
			n++
		}
	}
	return n
}

// disputed returns the extra amount that a requester paid because the results of its build differed, in micro-credits.
func disputed(b *gavelv1.Build) (sum int64) {
	for _, t := range b.Transfers {
		if t.From == "escrow" && (t.Purpose == "recheck" || t.Purpose == "panel") {
			sum += t.Amount
		}
	}
	return sum
}

// cost returns the net amount that a build's requester paid, in micro-credits.
func cost(b *gavelv1.Build) (sum int64) {
	for _, t := range b.Transfers {
		if t.From == b.RequesterName {
			sum += t.Amount
		}
		if t.To == b.RequesterName {
			sum -= t.Amount
		}
	}
	return sum
}

// write shows the summary.
func (s *demoSummary) write(to *screen, builds []*demoBuild, ledger *account.LedgerReport, broken []string) {
	to.heading("Summary")
	t := ui.NewTable("  build", "verdict", "winner", "bid → rate", "cost", "rebuilt by", "time")
	t.Columns[5].Optional = true
	for _, b := range builds {
		var validators []string
		for _, v := range b.report.Validators {
			validators = append(validators, v.Worker)
		}
		t.Row(ui.Cell{Text: "  " + b.name, Shown: b.name}, b.report.Verdict, b.report.Winner, rateOfBid(b.view, b.view.Price).String()+" → "+escrow.Credits(b.view.Rate).String(),
			escrow.Credits(cost(b.view)).String(), strings.Join(validators, ", "), fmt.Sprintf("%.1f s", b.took.Seconds()))
	}
	_ = t.Print(&cli.Terminal{Out: to.w}) // the exit status says how the demo went
	to.line("")
	to.line("  slashed: " + to.paint(cli.Red, enumerate(s.Slashed)))
	if s.LostLeader != "" {
		to.line("  killed:  " + s.LostLeader + ", the leader of Raft, in mid-build")
	}
	sum := fmt.Sprintf("%s credits on all accounts = %s minted − %s burned", escrow.Credits(ledger.Total), escrow.Credits(ledger.Minted), escrow.Credits(ledger.Burned))
	if s.LedgerOK {
		to.line("  ledger:  " + to.paint(cli.Green, "balances") + ", no credits are held; " + sum)
	} else {
		to.line("  ledger:  " + to.paint(cli.Red, "DOES NOT BALANCE") + "; " + sum)
	}
	to.line(fmt.Sprintf("  elapsed: %.1f s", float64(s.ElapsedMS)/1000))
	to.line("")
	if len(broken) == 0 {
		to.line("  " + to.paint(cli.Green, "All as promised.") + " The forger was caught, and the honest builders were paid.")
		to.line("  All workers shared this machine. Real checks need machines of their own.")
	}
	for _, what := range broken {
		to.line("  " + to.paint(cli.Red, "NOT AS PROMISED") + "  " + what)
	}
}
