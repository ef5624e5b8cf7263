package ui

import (
	"slices"
	"strings"
	"testing"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/internal/display"
	"gavel/internal/testkit/samplebuilds"
)

func reportOf(b *gavelv1.Build) *client.Report {
	r := client.NewReport(b)
	r.Overview = (&display.Facts{Build: b}).Whole()
	r.Tell(b)
	return r
}

func shown(e Ending) string { return strings.Join(e.lines(&cli.Terminal{}, 80), "\n") }

func TestEndingOfABuild(t *testing.T) {
	b := samplebuilds.Judged()
	b.Attempts[0].Slashed, b.RequesterName = true, "alice"
	b.Transfers = []*gavelv1.Transfer{{From: "alice", To: "escrow", Amount: 5_000_000}, {From: "escrow", To: "alice", Amount: 3_500_000}}
	priced := reportOf(b)
	if text := shown(EndingOf(priced)); !strings.Contains(text, "\npassed   build ") || !strings.Contains(text, "\ntrust    worker-8 sent a wrong result and was caught") || !strings.Contains(text, ", 1.5 credits") {
		t.Errorf("with a forger:\n%s", text)
	}
	priced.Reused = true
	if text := shown(EndingOf(priced)); !strings.Contains(text, "from the cache") || strings.Contains(text, "credits") {
		t.Errorf("from the cache:\n%s", text)
	}
	b = samplebuilds.House()
	b.Reason = ""
	if text := shown(EndingOf(reportOf(b))); strings.Contains(text, "cost") || strings.Contains(text, "credits") || strings.Contains(text, "error") {
		t.Errorf("in a private pool:\n%s", text)
	}
	b.ExitCode = 2
	if text := shown(EndingOf(reportOf(b))); !strings.Contains(text, "\nfailed   build ") || !strings.HasSuffix(text, "\nerror    the command exited with status 2") {
		t.Errorf("after a failure:\n%s", text)
	}
	b.ExitCode, b.Vary = 0, []string{"clock"}
	if text := shown(EndingOf(reportOf(b))); !strings.HasSuffix(text, "\nerror    no validator could vary the environment") {
		t.Errorf("with nothing varied:\n%s", text)
	}
}

func TestEndingHasSixRows(t *testing.T) {
	long := strings.Repeat("several 漢字 words ", 20) + "\x1b[2J end"
	e := Ending{Outcome: display.Failed, What: long, Trust: "reproduced by 2", Time: "1 s", Outputs: long, Fetch: "gavel download",
		Link: "https://" + strings.Repeat("a", 70), Error: long, Gist: "in short"}
	lines := e.lines(&cli.Terminal{}, 80)
	at := slices.Index(lines, "")
	rows := lines[at+1:]
	if at != 1 || !strings.HasSuffix(lines[0], `\x1b[2J end`) || len(rows) != 6 || rows[4] != e.Link || rows[5] != "error    in short" {
		t.Fatalf("%q", lines)
	}
	for _, row := range []string{rows[0], rows[3]} {
		if kept, cut := strings.CutSuffix(row[labelColumns:], " …"); !cut || !strings.HasPrefix(long, kept+" ") || cli.ShownWidth(row) > 80 {
			t.Errorf("%q is too wide, or breaks a word", row)
		}
	}
}

func TestTrustOfSeveralBuilds(t *testing.T) {
	by := func(trust display.Trust, n int, rejected ...string) *client.Report {
		return &client.Report{Overview: &display.Overview{Trust: trust, ReproducedBy: n, Rejected: rejected}}
	}
	two, forged := by(display.Reproduced, 2), by(display.ForgerCaught, 6, "worker-8")
	for want, reports := range map[string][]*client.Report{
		"reproduced by 2":                               {two, two},
		"reproduced by 2 (1 job)":                       {two, by("", 0)},
		"not checked (1 job); reproduced by 2 (2 jobs)": {two, by(display.NotChecked, 0), two},
		"worker-8 sent a wrong result and was caught; reproduced by 2 or more": {two, forged, forged},
		"a, b sent other results and were outvoted; reproduced by 3":           {by(display.WorkerOutvoted, 3, "b", "a")},
	} {
		if got := Trust(reports...); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestOnlyWebAddressesAreLinks(t *testing.T) {
	for pages, want := range map[string]string{"https://farm.example:7501": "https://farm.example:7501/builds", "": "", "file://host": "", "http:farm": "", "--flag": ""} {
		if got, err := linkTo(pages, "/builds"); got != want || (err == nil) != (want != "") {
			t.Errorf("%q: %q, %v", pages, got, err)
		}
	}
}

func TestAuctionTakesOnlySpareRows(t *testing.T) {
	for _, c := range []struct{ outputs, failure, want string }{
		{"", "", "passed trust time auction bids link"},
		{"app", "", "passed trust time auction outputs link"},
		{"", "it broke", "passed trust time auction link error"},
		{"app", "it broke", "passed trust time outputs link error"},
	} {
		e := Ending{Outcome: display.Passed, What: "w", Trust: "t", Time: "t", Auction: "a", Bids: "b", Link: "l", Outputs: c.outputs, Error: c.failure}
		var labels []string
		for line := range strings.Lines(strings.TrimSpace(shown(e))) {
			labels = append(labels, strings.Fields(line)[0])
		}
		if got := strings.Join(labels, " "); got != c.want {
			t.Errorf("got the rows %q, want %q", got, c.want)
		}
	}
}
