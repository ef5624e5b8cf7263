package webui

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/internal/display"
	"gavel/internal/protocol/buildlog"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

func TestColours(t *testing.T) {
	for line, want := range map[string]string{
		"a\x1b[1;31mb\x1b[22mc\x1b[md":                "(a)k1 kb(b)k1(c)(d)",
		"\x1b[38;5;46ma\x1b[38;2;0;0;255mb\x1b[39mc":  "k2(a)k4(b)(c)",
		"\x1b[48;5;1;8mshown\x1b[38;5m":               "(shown)",
		"10%\r\x1b[K\x1b[92m100%\r":                   "k2(100%)",
		"\x1b]8;;javascript:x\x1b\\a\x1b]8;;\a\x1b(B": "(a)",
		"a\x00\xff\u202eb\x1b":                        "(a���b)",
	} {
		got := ""
		for _, s := range new(pen).paint(line) {
			got += s.Class + "(" + s.Text + ")"
		}
		if got != want {
			t.Errorf("%q gives %q, want %q", line, got, want)
		}
	}
}

// Following "Later lines" shows each line that a naive search finds, once.
func TestExcerptsCoverTheText(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, query := range []string{"", "A.", "none"} {
		var text []byte
		var got, want []int
		for i := range 900 {
			line := strings.Repeat([]string{"a.", "ab", "A.<"}[random.IntN(3)], random.IntN(5))
			text = append(text, line+"\n"...)
			if strings.Contains(strings.ToUpper(line), query) {
				want = append(want, i+1)
			}
		}
		for from := 1; from != 0; {
			e := &excerpt{Query: query, from: from}
			e.Write(text)
			for _, l := range e.Lines {
				got = append(got, l.Number)
			}
			from = e.Next
		}
		if !slices.Equal(got, want) {
			t.Errorf("query %q: lines %v, want %v", query, got, want)
		}
	}
}

// A build's page once painted every line of a log, and then showed 300 of them.
func TestAnExcerptPaintsOnlyTheLinesThatItMayShow(t *testing.T) {
	const lines = 100 * maxExcerptLines
	text := []byte("\x1b[31m" + strings.Repeat("a line\n", lines))
	for from, first := range map[int]int{0: lines - maxExcerptLines + 1, 5000: 5000} {
		var e *excerpt
		allocations := testing.AllocsPerRun(1, func() {
			e = &excerpt{Path: "f", from: from}
			e.Write(text)
		})
		if allocations > 10*maxExcerptLines {
			t.Errorf("from line %d: %.0f allocations for %d lines", from, allocations, lines)
		}
		if l := e.Lines[0]; e.Total != lines || len(e.Lines) != maxExcerptLines || l.Number != first || l.Spans[0].Class != inks[1] {
			t.Errorf("from line %d: it shows %d of %d lines, and the first is %v", from, len(e.Lines), e.Total, l)
		}
	}
}

func TestALogIsSearchedForErrorsOnlyIfThePageMayShowThem(t *testing.T) {
	text := []byte("error: no x\n" + strings.Repeat("a line\n", 100*maxExcerptLines))
	read := func(outcome display.Outcome, differing *buildlog.Run) *excerpt {
		p := &buildPage{LogOf: differing}
		p.Overview = &display.Overview{Outcome: outcome}
		e := p.logExcerpt("", 0)
		e.Write(text)
		return e
	}
	if n := testing.AllocsPerRun(1, func() { read(display.Passed, nil) }); n > 10*maxExcerptLines {
		t.Errorf("the log of a build that has passed takes %.0f allocations", n)
	}
	for name, e := range map[string]*excerpt{
		"failed": read(display.Failed, nil), "running": read(display.Running, nil), "runs differ": read(display.Passed, new(buildlog.Run)),
	} {
		if e.Cause() == nil {
			t.Errorf("%s: the error is not found", name)
		}
	}
}

func rendered(t *testing.T, page, part string, data any) string {
	t.Helper()
	var html strings.Builder
	if err := execute(&html, page, part, data); err != nil {
		t.Fatal(err)
	}
	if strings.Contains(html.String(), "<script") {
		t.Errorf("text became HTML:\n%s", &html)
	}
	return html.String()
}

// Any text gives a bounded page without its markup, however it is cut into writes.
func FuzzExcerpt(f *testing.F) {
	f.Add([]byte("<script>ä\x1b[31m\r\nred\x1b["), "", uint8(0))
	f.Add([]byte("<script>\n"), "<SCRIPT", uint8(3))
	f.Add([]byte(strings.Repeat(strings.Repeat(`"`, 3000)+"\n", 20)), "", uint8(200))
	f.Add([]byte(strings.Repeat(strings.Repeat("\x1b[1;31m+", 400)+"\n", 12)), "", uint8(200))
	f.Fuzz(func(t *testing.T, text []byte, query string, size uint8) {
		whole, pieces := &excerpt{Query: query}, &excerpt{Query: query}
		whole.Write(text)
		for piece := range slices.Chunk(text, int(size)+1) {
			pieces.Write(piece)
		}
		if !reflect.DeepEqual(whole.SoFar().Lines, pieces.SoFar().Lines) {
			t.Error("the lines depend on how the text was cut")
		}
		_, lines, _ := strings.Cut(rendered(t, "file", "excerpt", whole), `id="lines"`)
		if len(lines) > maxExcerptBytes+200 || !utf8.ValidString(lines) || strings.ContainsAny(lines, "\x1b\r\x00") {
			t.Errorf("%d bytes: %.300q", len(lines), lines)
		}
	})
}

// The farm refuses such a name. The pages do not rely on that.
func TestWorkersNamesStayText(t *testing.T) {
	const name = "<script>x</script>"
	if raftfsm.ValidName(name) {
		t.Errorf("the farm takes the name %s", name)
	}
	b := shownBuild{Overview: &display.Overview{}, Build: &gavelv1.Build{
		State: build.Running.String(), Winner: name, Attempts: []*gavelv1.Attempt{{Worker: name, StartedMillis: 1}},
		Opened: []*gavelv1.Bid{{Worker: name}}, Transfers: []*gavelv1.Transfer{{To: name}},
	}}
	info := &gavelv1.InfoResponse{}
	money := &payments{Paid: []payment{{To: []string{name}}}, Others: []payment{{From: name}}}
	b.Bids, b.Auctioneer = 1, name
	for page, data := range map[string]any{
		"build": &buildPage{shownBuild: b, Info: info, Auction: chartOfBids(b.Build, &build.Build{}), Payments: money},
		"now":   &nowPage{Info: info, Cluster: &gavelv1.ClusterResponse{}, Builds: []listedBuild{{shownBuild: b}}, Workers: []shownWorker{{Worker: &gavelv1.Worker{Name: name}}}},
	} {
		if !strings.Contains(rendered(t, page, "main", data), "&lt;script&gt;") {
			t.Errorf("%s does not show the name", page)
		}
	}
}

func TestListingsAreBoundedAndComplete(t *testing.T) {
	var all, got []fileEntry
	for i := range 120 {
		all = append(all, fileEntry{Path: fmt.Sprint(strings.Repeat(`"`, i%3*100), i), Digest: cas.Empty})
	}
	for from := 0; from != 0 || got == nil; {
		l := newListing(make([]byte, 32), "outputs", "", all, from)
		if n := len(rendered(t, "file", "listing", l)); n > maxListBytes+1000 {
			t.Errorf("a listing has %d bytes", n)
		}
		got, from = append(got, l.Entries...), l.Next
	}
	if !slices.Equal(got, all) {
		t.Errorf("the pages have %d entries, want the %d", len(got), len(all))
	}
}

func TestDataCannotBeginAnEvent(t *testing.T) {
	var got strings.Builder
	sendEvent(&got, "main", "a\r\revent: end\r\n\n")
	if want := "event: main\ndata: a\ndata: \ndata: event: end\ndata: \ndata: \n\n"; got.String() != want {
		t.Errorf("got %q, want %q", &got, want)
	}
}

// A search was a regular expression, whose cost is the text's length times the query's. One request kept
// a processor busy for hours, and this test ran into its time limit.
func TestLongQueryIsFoundAtItsPlace(t *testing.T) {
	run := strings.Repeat("a", 15_000)
	e := &excerpt{Query: run + "Ä"}
	for range 40 {
		e.Write([]byte(run + run + run + run + "\n"))
	}
	// İ has two bytes, and i has one.
	want := []span{{Text: "İ" + run}, {Text: strings.ToUpper(run) + "ä", Found: true}, {Text: "!"}}
	if got := e.highlightMatches([]span{{Text: want[0].Text + want[1].Text + want[2].Text}}); e.Matches != 0 || !slices.Equal(got, want) {
		t.Errorf("%d lines match that lack the query, and the line that has it is cut into %.20v", e.Matches, got)
	}
}

// Bazel's note that a test has failed can arrive after the verdict, while the page is live.
func TestALivePageReadsTheLogAgainOnlyIfAPassedBuildFails(t *testing.T) {
	for _, c := range []struct{ before, after, again bool }{{false, false, false}, {false, true, false}, {true, true, false}, {true, false, true}} {
		v, later := new(visit), &excerpt{passed: c.after}
		v.followLog([32]byte{}, &excerpt{passed: c.before})
		v.followLog([32]byte{}, later)
		if again := v.log.to == later; again != c.again {
			t.Errorf("passed %t, then %t: the log is read again: %t", c.before, c.after, again)
		}
	}
}
