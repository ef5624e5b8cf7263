package ui

import (
	"strings"
	"testing"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/internal/display"
)

func marked(colour, text string) string { return "\x1b[" + colour + "m" + text + "\x1b[0m" }

func unpainted(_, text string) string { return text }

func sample() *Table {
	t := &Table{Columns: []Column{{Title: "name"}, {Title: "size", Right: true}, {Title: "kind"}, {Title: "pool", Optional: true}, {Title: "rules"}, {Title: "command", Cut: true}}}
	t.Row("alpha", 5, "", "default", "second price; two others build it again", "cc -O2 -c 日本語/ファイル.c -o out/file.o")
	t.Row(Cell{Text: "beta-in-full", Shown: "beta", Colour: cli.Red}, 1200, "", "burst", "free", "a\tb\n\x1b[2J")
	return t
}

func TestTerminal(t *testing.T) {
	for room, want := range map[int]string{
		120: `
NAME   SIZE  POOL     RULES                                    COMMAND
alpha     5  default  second price; two others build it again  cc -O2 -c 日本語/ファイル.c -o out/file.o
beta   1200  burst    free                                     a\tb\n\x1b[2J
`,
		60: `
NAME   SIZE  RULES                   COMMAND
alpha     5  second price; two       cc -O2 -c 日本語/ファ…
             others build it again
beta   1200  free                    a\tb\n\x1b[2J
`,
		36: `
alpha
  size: 5  pool: default
  rules: second price; two others
  build it again
  command: cc -O2 -c 日本語/ファイ…
beta
  size: 1200  pool: burst
  rules: free
  command: a\tb\n\x1b[2J
`,
	} {
		if got := sample().fitted(room, unpainted); got != want[1:] {
			t.Errorf("in %d columns:\n%s\nwant:%s", room, got, want)
		}
	}
}

func TestEveryWidthFitsAndBreaksNoWord(t *testing.T) {
	for room := 20; room <= 120; room++ {
		got := sample().fitted(room, marked)
		for line := range strings.Lines(got) {
			if n := cli.ShownWidth(strings.TrimSuffix(line, "\n")); n > room {
				t.Errorf("a line of %d columns in %d: %q", n, room, line)
			}
		}
		for word := range strings.FieldsSeq("alpha 1200 second price; two others build it again") {
			if !strings.Contains(got, word) {
				t.Errorf("in %d columns %q is missing:\n%s", room, word, got)
			}
		}
	}
}

func TestPipeHasEveryFieldWhole(t *testing.T) {
	table := NewTable("name", "state", "kind")
	table.Row(Cell{Text: "beta-in-full", Shown: "beta", Colour: cli.Red}, "two\nlines", "")
	for _, want := range []string{"name          state  kind\nbeta-in-full  two\\nlines\n", "beta-in-full  two\\nlines\n"} {
		var out strings.Builder
		if err := table.Print(&cli.Terminal{Out: &out}); err != nil || out.String() != want {
			t.Errorf("got %q, %v; want %q", &out, err, want)
		}
		table.Bare = true
	}
}

func TestRough(t *testing.T) {
	for d, want := range map[time.Duration]string{-time.Hour: "0s", 59 * time.Second: "59s", 119 * time.Second: "1m", 47 * time.Hour: "47h", 49 * time.Hour: "2d"} {
		if got := rough(d); got != want {
			t.Errorf("%v is %q, want %q", d, got, want)
		}
	}
}

// The outcome alone gives the colour, and every row says what was built.
func TestBuilds(t *testing.T) {
	id, ago := strings.Repeat("1a2b3c4d", 8), time.Now().Add(-90*time.Minute)
	table := BuildCells([]BuildCell{
		{ID: id, Overview: &display.Overview{Outcome: display.Failed, Trust: display.Reproduced, ReproducedBy: 2, Name: "app", Command: []string{"make", "all"}, Date: ago, TotalMillis: 1234}},
		{ID: id, Overview: &display.Overview{Outcome: display.Passed, Trust: display.ForgerCaught, Name: "A shift of 3 actions", Date: ago, TotalMillis: 61_400, Cost: new(int64(3_300_000))}},
		{ID: id, Overview: (&display.Facts{Build: &gavelv1.Build{Verdict: "cancelled"}}).Whole(), Submitted: ago.Add(-time.Hour)},
	})
	const want = `BUILD     OUTCOME    TRUST            AGE  TIME  COST  NAME AND COMMAND
1a2b3c4d  failed     reproduced by 2   1h  1.2s        app: make all
1a2b3c4d  passed     forger caught     1h  1m1s   3.3  A shift of 3 actions
1a2b3c4d  cancelled                    2h              (not readable)
`
	if got := table.fitted(80, unpainted); got != want {
		t.Errorf("got:\n%s", got)
	}
	for line := range strings.Lines(table.fitted(80, marked)) {
		if strings.Contains(line, "\x1b["+cli.Green+"m") != strings.Contains(line, "passed") {
			t.Errorf("the wrong colour: %q", line)
		}
	}
}
