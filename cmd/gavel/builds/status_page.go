package builds

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/ui"
	"gavel/internal/display/words"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/verify/diff"
)

// reportPrinter prints a build's report as text or as JSON.
type reportPrinter struct{ *client.Report }

// print prints the report as JSON or as text.
func (r reportPrinter) print(term *cli.Terminal, asJSON bool) error {
	if asJSON {
		return json.NewEncoder(cli.DefusedJSON(term.Out)).Encode(r.Report)
	}
	return r.write(term)
}

// printSummary prints the closing summary of a build whose output has already been shown on a terminal. If whereabouts is not
// empty, it tells the user where the outputs are.
func (r reportPrinter) printSummary(ctx context.Context, term *cli.Terminal, f *client.Farm, whereabouts string) {
	r.writeWarnings(term)
	r.writeScores(term)
	e := ui.EndingOf(r.Report)
	e.Auction, e.Bids = r.auctionRows()
	e.Fetch = cmp.Or(whereabouts, e.Fetch)
	e.Link, _ = ui.Link(ctx, f, ui.BuildPage(r.Build)) // the result stands without a link
	e.Print(term)
}

// writeWarnings prints the unusual parts of a report that the closing summary omits, such as missing test reports or a
// poisoned cache.
func (r reportPrinter) writeWarnings(term *cli.Terminal) {
	if t := r.Tests; len(r.MissingReports) > 0 || r.TestWarning != "" || t != nil && len(t.Unread) > 0 {
		r.writeTests(term)
	}
	if len(r.Poisoned) > 0 {
		r.writeWarm(term)
		r.writeNarrowed(term)
	}
	r.writeVaried(term)
	r.writeOneProcessor(term)
	for _, line := range client.DeadLinkLines(r.DeadLinks) {
		term.Print("  %s", line)
	}
	r.writeUnsaved(term)
}

func (r reportPrinter) writeOneProcessor(term *cli.Terminal) {
	if r.OneProcessor != "" {
		term.Print("  %s", r.OneProcessor)
	}
}

// write prints the full report as text.
func (r reportPrinter) write(term *cli.Terminal) error {
	colour := cli.Yellow
	switch outcome := r.Judge(); {
	case outcome.Conclusion() == client.ConclusionFailed:
		colour = cli.Red
	case outcome.ExitStatus(false) == client.ExitDone && r.TestWarning == "":
		colour = cli.Green
	}
	term.Print("%s  %s", term.Paint(colour, r.headline()), r.Build)
	if r.Reason != "" {
		term.Print("  %s", r.Reason)
	}
	r.writeOneProcessor(term)
	if r.Stopped() {
		term.Print("  `gavel wait %s` shows the build that replaces it, and submits one if there is none", client.ShortID(r.Build))
	}
	if r.Doing != "" {
		term.Print("  %s", r.Doing)
	}
	for _, sentence := range r.Waiting {
		term.Print("  %s", sentence)
	}
	r.writeTests(term)
	r.writeLogEnd(term)
	if r.WithdrawnBy != "" {
		term.Print("  withdrawn later: challenge %s found another result", r.WithdrawnBy)
	}
	if r.State == build.Queued.String() && r.Epoch > 0 { // the worker's name is shown when it begins
		term.Print("  got a worker in epoch %d of pool %s, and waits for it", r.Epoch, r.Pool)
	}
	if r.Winner != "" {
		term.Print("  built by %s%s", r.Winner, r.wages())
		r.writeWorth(term)
	}
	if r.Token != "" {
		term.Print("  submitted by a coordinator, for token %.12s", r.Token)
	}
	if r.Undrawn {
		term.Print("  the builder was not drawn: its direct answers are its run")
	}
	if r.State == build.Pricing.String() {
		term.Print("  its price is fixed when epoch %d of pool %s ends: `%s` shows the outcome", r.Epoch, r.Pool, outcomeCommand(r.Pool))
	}
	for _, x := range r.Bids {
		if r.Lane == build.LaneRate.String() {
			term.Print("  ask of %s: %s for a core-second", x.Worker, escrow.Credits(x.Price))
			continue
		}
		term.Print("  bid of %s: %s%s%s", x.Worker, bidText(&x), promise(&x), r.remark(&x))
	}
	if r.Passes > 0 {
		term.Print("  %s", declined(r.Passes))
	}
	if r.auctioned() {
		term.Print("  %s", r.award())
	}
	if r.PriorityCharge > 0 {
		term.Print("  moving up in the queue cost %s", escrow.Credits(r.PriorityCharge))
	}
	r.writeSeats(term, "built again by", r.Validators)
	r.writeSeats(term, "panel", r.Panel)
	r.writeCommitments(term)
	r.writeGuessable(term)
	r.writeWarm(term)
	r.writeNarrowed(term)
	for _, kind := range r.KindsLeftOut {
		term.Print("  machines of kind %s were left out: they are too few for staked work (gavel worker list)", kind)
	}
	r.writeBill(term)
	r.writeVaried(term)
	if len(r.Slashed) > 0 {
		term.Print("  slashed: %s", strings.Join(r.Slashed, ", "))
	}
	for _, f := range r.AllFines {
		term.Print("  fined: %s, %s credits, for %s", f.Worker, f.Amount, f.Cause)
	}
	for _, o := range r.Outputs {
		term.Print("  %s  %s  %d bytes", diff.QuoteWhole(o.Path), o.Digest, o.Size)
	}
	r.writeSideOutputs(term)
	for _, line := range client.DeadLinkLines(r.DeadLinks) {
		term.Print("  %s", line)
	}
	r.writeExpected(term, r.Delivered)
	for _, a := range r.Attestations {
		term.Print("  attested in %s", a)
	}
	r.writeUnsaved(term)
	if r.Summary != "" {
		term.Print("  in the farm's log, with the summary %s", r.Summary)
	}
	return nil
}

func (r reportPrinter) writeUnsaved(term *cli.Terminal) {
	if r.Unsaved {
		term.Print("  the attestations are not saved, because you may not write to the directory for them: gavel download %s --inputs DIR saves them", client.ShortID(r.Build))
	}
}

// maxTestLines limits how many failing tests, and how many unreadable test reports, the text report lists.
const maxTestLines = 20

// writeTests prints the test counts and the failing tests from the build's JUnit reports.
func (r reportPrinter) writeTests(term *cli.Terminal) {
	if len(r.MissingReports) > 0 {
		term.Print("  the command did not make these reports: %s", words.Paths(r.MissingReports))
	}
	if r.TestWarning != "" {
		term.Print("  %s %s", term.Paint(cli.Yellow, "warning:"), r.TestWarning)
	}
	t := r.Tests
	if t == nil {
		return
	}
	term.Print("  %s", t)
	shown := t.Failing[:min(len(t.Failing), maxTestLines)]
	for _, name := range shown {
		term.Print("    %s %s", term.Paint(cli.Red, "failed:"), name)
	}
	if len(shown) > 0 && t.Failed > len(shown) {
		term.Print("    and %d more", t.Failed-len(shown))
	}
	for _, why := range t.Unread[:min(len(t.Unread), maxTestLines)] {
		term.Print("    not counted: %s", why)
	}
}

// writeNarrowed prints a warning if the validators were drawn from too few independent parties.
func (r reportPrinter) writeNarrowed(term *cli.Terminal) {
	if r.Narrowed != "" {
		term.Print("  fails a strict check: %s", r.Narrowed)
	}
}

// writeWarm prints which workers used caches from earlier builds. It warns if the result was only built with such
// caches, or if a cache changed the result.
func (r reportPrinter) writeWarm(term *cli.Terminal) {
	if r.WarmOnly {
		term.Print("  only built warm, by %s: nobody verifies their caches, so build cold what you ship, or run gavel confirm FILE", strings.Join(r.Warm, ", "))
	} else if len(r.Warm) > 0 {
		term.Print("  warm: %s", strings.Join(r.Warm, ", "))
	}
	if len(r.Poisoned) > 0 {
		term.Print("  %s %s got different results with and without the warm cache. An earlier build has poisoned the cache, or this one is not deterministic. The cache was removed",
			term.Paint(cli.Yellow, "warning:"), strings.Join(r.Poisoned, ", "))
	}
}

// writeGuessable prints a warning if the build had validators, but they could have guessed its result because the
// result is empty.
func (r reportPrinter) writeGuessable(term *cli.Terminal) {
	switch {
	case len(r.Validators) == 0:
	case r.Guessable:
		term.Print("  rebuilds prove little: the result has no bytes, so a validator could guess it")
	case len(r.GuessableRows) > 0:
		term.Print("  rebuilds prove little for rows without bytes, which a validator could guess: %s", strings.Trim(fmt.Sprint(r.GuessableRows), "[]"))
	}
}

// writeSideOutputs lists the files and output streams that are not part of the build's result, and prints for each whether it
// was compared between machines.
func (r reportPrinter) writeSideOutputs(term *cli.Terminal) {
	for _, o := range r.NotCompared {
		term.Print("  %s  %s  %d bytes, not compared", diff.QuoteWhole(o.Path), o.Digest, o.Size)
	}
	for _, s := range r.Streams {
		name, how := s.Name, "not compared"
		if s.Row != nil {
			name += fmt.Sprintf(" of row %d", *s.Row)
		}
		if s.Compared {
			how = "compared"
		}
		if s.Cut {
			how += ", the rest was cut off"
		}
		term.Print("  %s  %d bytes, %s", name, s.Size, how)
	}
}

func (r reportPrinter) writeSeats(term *cli.Terminal, title string, seats []client.Seat) {
	built := r.buildersResult()
	for _, s := range seats {
		word := "no result"
		likeBuilder := built != "" && string(s.Digest) == built
		switch {
		case s.Agreed && r.Stopped():
			word = "it was stopped too"
		case s.LackedBytes:
			word = "it had only the digest, and confirms nothing"
		case s.Agreed && r.Failed():
			word = "it failed in the same way"
		case s.Agreed && (r.outvoted() || built != "" && !likeBuilder):
			word = "the delivered result"
		case s.Agreed || likeBuilder:
			word = "the same result"
		case s.Digest != "":
			word = "another result"
		}
		role, whose := title, s.Operator
		if s.KindPanel {
			role = "second panel"
		}
		if s.Kind != "" {
			whose += ", kind " + s.Kind
		}
		term.Print("  %s %s (%s): %s", role, s.Worker, whose, word)
	}
}

// buildersResult returns the digest of the first result that the builder revealed, or "". An unverified build delivers no
// result, so its validators can only be compared with the builder.
func (r reportPrinter) buildersResult() string {
	for _, c := range r.Commitments {
		if c.Worker == r.Winner && len(c.Result) > 0 {
			return string(client.SHA256(c.Result))
		}
	}
	return ""
}

// writeCommitments prints each worker's commitment and the result that it revealed. It prints nothing unless the
// results of several workers were compared.
func (r reportPrinter) writeCommitments(term *cli.Terminal) {
	finding := r.Commitments.Finding()
	if finding == "" {
		return
	}
	for _, c := range r.Commitments {
		revealed := fmt.Sprintf("the result %.6x", c.Result)
		switch {
		case c.Mismatched:
			revealed = "something else"
		case len(c.Result) == 0:
			revealed = "a run that hit a limit"
		}
		term.Print("  %s committed to %s, and revealed %s", c.Worker, fmt.Sprintf("%.6x", c.Hash), revealed)
	}
	term.Print("  %s", finding)
}

// outvoted reports whether the builder was fined because its result differs from the delivered one.
func (r reportPrinter) outvoted() bool {
	return slices.ContainsFunc(r.Fined, func(f client.Fine) bool { return f.Worker == r.Winner && !f.LackedBytes })
}

// wages returns a clause to follow the builder's name in a report, such as ", which asked for 3 and was paid 4". For a
// build that ran by a lottery ticket or on a leased worker, the clause says that instead. It returns "" if the build is
// not settled, has no payment, or has an itemised bill.
func (r reportPrinter) wages() string {
	switch {
	case r.Payment == nil || r.State != build.Settled.String() || r.Bill != nil:
		return ""
	case r.Lane == build.LaneLottery.String():
		return fmt.Sprintf(", in slot %d of the lottery", r.Slot)
	case r.Lane == build.LaneLease.String() && len(r.Bids) == 0:
		return ", which is leased"
	}
	return fmt.Sprintf(", which asked for %s and was paid %s", r.winningBid(), escrow.Credits(*r.Payment))
}

// writeVaried prints whether the result changed when the validators varied the build's environment (--vary).
func (r reportPrinter) writeVaried(term *cli.Terminal) {
	if len(r.Varied) == 0 || r.Verdict == "" || r.Failed() {
		return
	}
	for _, d := range r.DependsOn {
		term.Print("  %s on %s (%s): %d of %s that varied it got another result", term.Paint(cli.Red, "depends"), client.DimensionWords[d.Dimension], d.Dimension, d.Found, words.Count(int64(d.Tried), "validator"))
	}
	tried := map[string]bool{}
	same := 0
	for _, s := range r.Varying() {
		for _, name := range s.Tried {
			tried[name] = true
		}
		switch s.Finding {
		case build.FindSame.String():
			same++
		case build.FindTogether.String():
			term.Print("  %s got another result when everything was varied, but not when one thing was: several things together change the result", s.Worker)
		case build.FindUnstable.String():
			term.Print("  %s got different results in the same environment: the build is not deterministic", s.Worker)
		case build.FindUnfinished.String():
			term.Print("  %s could not finish varying the environment: a limit was hit, or its sandbox failed", s.Worker)
		}
	}
	if same > 0 {
		term.Print("  the same result with %s varied, by %s", strings.Join(inOrder(r.Varied, tried), ", "), words.Count(int64(same), "validator"))
	}
	var untried []string
	for _, name := range r.Varied {
		if !tried[name] {
			untried = append(untried, name)
		}
	}
	switch {
	case len(untried) == len(r.Varied):
		term.Print("  %s: no validator's machine can vary %s", term.Paint(cli.Yellow, "nothing was varied"), strings.Join(untried, ", "))
	case len(untried) > 0:
		term.Print("  not varied, because no validator's machine can: %s", strings.Join(untried, ", "))
	}
}

// inOrder filters the slice all: it returns the names for which the map some is true, in their original order.
func inOrder(all []string, some map[string]bool) []string {
	var out []string
	for _, name := range all {
		if some[name] {
			out = append(out, name)
		}
	}
	return out
}

// headline returns the first word of a report. It is the farm's verdict, unless that would mislead.
func (r reportPrinter) headline() string {
	switch outcome := r.Judge(); {
	case outcome == client.OutcomeUnfinished:
		return r.State
	case outcome == client.OutcomeStopped, outcome == client.OutcomeWithdrawn:
		return string(outcome)
	case outcome.Conclusion() == client.ConclusionFailed:
		return "FAILED"
	case outcome.ExitStatus(false) != client.ExitDone && slices.Contains(passingVerdicts, r.Verdict):
		return build.Unverified.String()
	}
	return r.Verdict
}

// passingVerdicts are the farm's verdicts that a reader takes for a success.
var passingVerdicts = []string{build.Agreed.String(), build.Judged.String(), build.Unsampled.String()}

// writeLogEnd shows the error that a failed command printed, or else its last lines.
func (r reportPrinter) writeLogEnd(term *cli.Terminal) {
	part, lines := "the end of", r.LogEnd
	if len(r.LogError) > 0 {
		part, lines = "the error in", r.LogError
	}
	if len(lines) == 0 {
		return
	}
	log := "its log"
	if r.FailingRun != nil {
		log = "the log of " + r.FailingRun.Name()
	}
	term.Print("  %s %s (gavel logs %s shows all of it):", part, log, client.ShortID(r.Build))
	for _, line := range lines {
		if cli.IsTerminal(term.Out) {
			line = ui.Plain(line)
		}
		term.Print("    %s", line)
	}
}

// writeExpected says whether the outputs have the published digests.
func (r reportPrinter) writeExpected(term *cli.Terminal, delivered bool) {
	for _, x := range r.Expected {
		switch {
		case !delivered:
			term.Print("  %s was published as %s; there is no result to compare", diff.QuoteWhole(x.Path), x.Digest)
		case x.Match:
			term.Print("  %s %s the published %s", diff.QuoteWhole(x.Path), term.Paint(cli.Green, "equals"), x.Digest)
		default:
			term.Print("  %s %s equal the published %s", diff.QuoteWhole(x.Path), term.Paint(cli.Red, "does NOT"), x.Digest)
		}
	}
}
