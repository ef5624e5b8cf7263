package audit

import (
	"fmt"
	"io"
	"strings"
	"time"

	"gavel/internal/base/plural"
	"gavel/internal/proof/requirement"
)

// String formats the report as text.
func (r *Report) String() string {
	var b strings.Builder
	say := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	list := func(title string, lines []string) {
		if len(lines) == 0 {
			return
		}
		say("%s:", title)
		for _, l := range lines {
			say("  - %s", l)
		}
	}
	if r.Origin != "" {
		say("log %s of cluster %s", r.Origin, r.Cluster)
		say("checkpoint of %s, root %s, cosigned by %s", leafCount(r.Leaves), r.Root, orNobody(r.Cosigners))
		for _, v := range r.Recoveries {
			say("recovery %s in leaf %d: the farm kept its history up to entry %d (%s, %s), and may have lost the rest. Reason: %q",
				v.ID, v.Leaf, v.Entry, plural.Count(v.Builds, "build"), time.UnixMilli(v.KeptMillis).UTC().Format(time.RFC3339), v.Reason)
		}
		if r.Rosters > 0 && len(r.Recoveries) > 0 {
			say("roster %d of the coordinators is in force; the admin signed each recovery, and a majority of the previous roster signed every other change", r.Rosters)
		} else if r.Rosters > 0 {
			say("roster %d of the coordinators is in force; each new roster was signed by a majority of the previous roster", r.Rosters)
		}
	}
	if r.Resumed > 0 {
		say("%s", r.Part())
	}
	say("replayed: %s, %s, %s", epochs(r.Epochs), plural.Of(r.Entries, "entry", "entries"), plural.Count(r.Commands, "command"))
	say("recomputed: %s, %s, %s", plural.Count(r.Auctions, "auction"), plural.Count(r.Draws, "draw"), plural.Count(r.Transfers, "transfer"))
	say("builds: %d with a result, %d without", r.Builds, r.Undelivered)
	if text := r.commitments(); text != "" {
		say("%s", text)
	}
	if r.Books != nil {
		say("money: %v", r.Books)
	}
	if r.Withdrawn > 0 {
		say("withdrawn later: the results of %s", plural.Count(r.Withdrawn, "build"))
	}
	for _, o := range r.Outvoted {
		say("outvoted: worker %s gave direct answers that were contradicted in %d of the builds, most recently in build %.12s", o.Worker, o.Builds, o.Last)
	}
	if r.Receipts > 0 {
		say("receipts: %d, each with its command in the log", r.Receipts)
	}
	if r.Newer.Leaves > 0 {
		say("newer, and not replayed: %v", &r.Newer)
	}
	list("warnings", r.Warnings)
	switch {
	case r.Verdict() == requirement.Unconfirmed:
		list("NOT CONFIRMED, although the log breaks no rule", r.Unconfirmed)
	case r.noViolation() && r.Newer.Leaves > 0:
		waiting := "the open epoch"
		if r.Unpublished > 0 {
			waiting = epochs(r.Unpublished)
		}
		say("no violation found in the published entries; the entries of %s are not published yet, so audit again for the %s", waiting, plural.Of(r.Newer.Leaves, "newer leaf", "newer leaves"))
	case r.noViolation():
		say("no violation found")
	default:
		say("VIOLATIONS: %d", uint64(len(r.Deviations))+r.MoreDeviations)
		for i := range r.Deviations {
			say("  - %s", r.Deviations[i].String())
		}
		if r.MoreDeviations > 0 {
			say("  - and %d more", r.MoreDeviations)
		}
	}
	if r.Stopped != "" {
		say("the replay stopped %s: later leaves were checked only as far as is possible without a replay", r.Stopped)
	}
	list("not proven", r.NotProven)
	return b.String()
}

// Part returns a sentence that says which leaves a resumed audit checked in this run.
func (r *Report) Part() string {
	return fmt.Sprintf("%s checked by an earlier audit; this audit replayed the next %d. The totals include both audits", plural.Of(r.Resumed, "leaf was", "leaves were"), r.Leaves-r.Resumed-r.Newer.Leaves)
}

func epochs(n uint64) string { return plural.Count(n, "epoch") }

func leafCount(n uint64) string { return plural.Of(n, "leaf", "leaves") }

func orNobody(names []string) string {
	if len(names) == 0 {
		return "nobody"
	}
	return strings.Join(names, ", ")
}

// Bar shows an audit's progress. On a terminal it rewrites one line; otherwise it prints a line
// every few seconds, which suits CI logs.
type Bar struct {
	out  io.Writer
	live bool
	last time.Time
	any  bool
}

// NewBar returns a Bar that writes to out. Set live if out is a terminal.
func NewBar(out io.Writer, live bool) *Bar { return &Bar{out: out, live: live, last: time.Now()} }

const (
	barEvery  = 100 * time.Millisecond
	lineEvery = 5 * time.Second
	barWidth  = 30
)

// Show prints the audit's progress.
func (b *Bar) Show(p Progress) {
	every := lineEvery
	if b.live {
		every = barEvery
	}
	if time.Since(b.last) < every || p.Size == 0 {
		return
	}
	b.last, b.any = time.Now(), true
	done := fmt.Sprintf("%d of %s, %s, %s", p.Leaves, leafCount(p.Size), plural.Count(p.Builds, "build"), plural.Count(p.Deviations, "violation"))
	if !b.live {
		fmt.Fprintf(b.out, "audited %s\n", done)
		return
	}
	full := int(p.Leaves * barWidth / p.Size)
	fmt.Fprintf(b.out, "\r\x1b[Kauditing [%s%s] %d %%  %s", strings.Repeat("#", full), strings.Repeat(".", barWidth-full), p.Leaves*100/p.Size, done)
}

// End clears the bar.
func (b *Bar) End() {
	if b.live && b.any {
		fmt.Fprint(b.out, "\r\x1b[K")
	}
}
