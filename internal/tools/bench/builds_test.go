package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestTable(t *testing.T) {
	var out strings.Builder
	err := results{
		{"local", "wide"}: {{9, 7, 0, 0, 0}, {2, 3, 0, 0, 0}, {4, 5, 0, 0, 0}},
		// The median of the sums is 7, and the sum of the medians 6.
		{"proxy-early", "wide"}:   {{5, 8, 1, 0, 0}, {3, 6, 4, 0, 0}, {6, 9, 1, 0, 0}},
		{"token-early", "wide"}:   {{3, 1, 1, 0, 0}},
		{"proxy", "wide"}:         {{9, 10, 0.5, 0, 0}, {7, 20, 0.1, 0, 0}},
		{"proxy-against", "wide"}: {{10, 12, 0, 0, 0}},
		{"priced", "wide"}:        {{12, 22, 4, 0, 0}},
		{"local", "chain"}:        {{1, 1, 0, 0, 0}},
		{"rate", "chain"}:         {{4, 2, 0.25, 0.3, 0.2}},
		{"token", "chain"}:        {{3, 2, 0.25, 0, 0}},
	}.print(&out)
	want := `
		build  way          ratio  aim  wall s  processor s  confirm s  compared                ratio  aim
		wide   local        1.00   -    4.00    5.00         -          -                       -      -
		wide   proxy-early  1.25   1    5.00    8.00         1.00       with confirm, to proxy  0.88   1.1
		wide   token-early  0.75   1    3.00    1.00         1.00       -                       -      -
		wide   proxy        2.00   1.9  8.00    15.00        0.30       -                       -      -
		wide   priced       3.00   -    12.00   22.00        4.00       to proxy                1.50   1.3
		chain  local        1.00   -    1.00    1.00         -          -                       -      -
		chain  token        3.00   3.5  3.00    2.00         0.25       -                       -      -
		chain  rate         4.00   -    4.00    2.00         0.25       -                       -      -

		build  way   credits paid  core-seconds at their rates  ratio  aim
		chain  rate  0.3000        0.2000                       1.50   -

		build  way    wall s  with -against  ratio  processor s  with -against  ratio
		wide   proxy  8.00    10.00          0.80   15.00        12.00          1.25
`
	if err != nil || "\n"+out.String() != strings.ReplaceAll(want, "\t", "") {
		t.Errorf("%v\n%s", err, &out)
	}
}

func TestDistantTable(t *testing.T) {
	var out strings.Builder
	near := results{{"proxy", "chain"}: {{wall: 5}}, {"proxy", "large"}: {{wall: 4}}, {"local", "large"}: {{wall: 1}}}
	err := printDistant(&out, near, results{{"proxy", "chain"}: {{wall: 32}}, {"proxy", "large"}: {{wall: 14}}}, 62*time.Millisecond, 5)
	want := `
		build  way    wall s at 2ms  at 62ms  measure                         figure  aim
		chain  proxy  5.00           32.00    round trips an action           9.0     10
		large  proxy  4.00           14.00    beyond its runs, to two copies  1.20    1.3
`
	if err != nil || out.String() != strings.ReplaceAll(want, "\t", "") {
		t.Errorf("%v\n%s", err, &out)
	}
}

func TestOneLineTable(t *testing.T) {
	var out strings.Builder
	err := oneLineTimes{
		byHand: []sample{{wall: 30}, {wall: 20}, {wall: 10}}, oneLine: []sample{{wall: 21}},
		idleBazel: []sample{{wall: 0.5}}, idleOneLine: []sample{{wall: 2}},
	}.print(&out, 1000)
	want := `
		gavel bazel, 1000 actions  wall s  compared with                 wall s  figure       aim
		all actions run            21.00   a proxy and the gate by hand  20.00   1.05 times   1.1
		nothing to do              2.00    Bazel alone                   0.50    1.50 s more  2
`
	if err != nil || "\n"+out.String() != strings.ReplaceAll(want, "\t", "") {
		t.Errorf("%v\n%s", err, &out)
	}
}

func TestReport(t *testing.T) {
	const (
		kept  = "INFO: Analyzed target //:chain (0 packages loaded, 0 targets configured).\n"
		again = "Analyzing: target //:chain (0 packages loaded, 0 targets configured)\nINFO: Analyzed target //:chain (0 packages loaded, 57 targets configured).\n"
	)
	for _, c := range []struct {
		said  string
		timed bool
		want  string // of the error
	}{
		{kept + "INFO: 51 processes: 1 internal, 50 remote.\n", true, ""},
		{kept + "INFO: 51 processes: 50 remote, 1 internal.\n", true, ""},
		{again + "INFO: 50 processes: 50 remote.\n", false, ""},
		{again + "INFO: 50 processes: 50 remote.\n", true, "analysed again"},
		{kept + "INFO: 51 processes: 50 remote cache hit, 1 internal.\n", true, "ran as"},
		{kept + "INFO: 52 processes: 1 remote cache hit, 1 internal, 50 remote.\n", true, "ran as"},
		{kept + "INFO: 51 processes: 1 internal, 1 local, 49 remote.\n", true, "ran as"},
		{kept + "INFO: 50 processes: 1 internal, 49 remote.\n", false, "ran as"},
		{kept + "INFO: 151 processes: 1 internal, 150 remote.\n", true, "ran as"},
		{kept + "INFO: 1 process: 1 internal.\n", true, "ran as"},
		{kept, true, "no line"},
	} {
		err := checkReport(c.said, "remote", 50, c.timed)
		if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%q: got %v, want %q", c.said, err, c.want)
		}
	}
}

func TestOutput(t *testing.T) {
	ws := &workspace{dir: t.TempDir(), compiled: map[string]string{}}
	if err := os.Mkdir(filepath.Join(ws.dir, "bazel-bin"), 0o755); err != nil {
		t.Fatal(err)
	}
	compiled, chain := builds[0], builds[3]
	for _, c := range []struct {
		build     build
		salt, out string
		right     bool
	}{
		{compiled, "a\n", "program" + "a\n", true},
		{compiled, "b\n", "program" + "b\n", true},
		{compiled, "c\n", "program" + "b\n", false},
		{compiled, "d\n", "forgery" + "d\n", false},
		{chain, "e\n", "e\n" + numbered(50, "%d\n"), true},
		{chain, "e\n", "e\n" + numbered(49, "%d\n"), false},
	} {
		if err := os.WriteFile(filepath.Join(ws.dir, "bazel-bin", c.build.name+".out"), []byte(c.out), 0o644); err != nil {
			t.Fatal(err)
		}
		if err := ws.checkOutput(c.build, c.salt); (err == nil) != c.right {
			t.Errorf("%q with the salt %q: %v", c.out, c.salt, err)
		}
	}
}

func TestBusySecondsLeaveOutWaiting(t *testing.T) {
	if got, err := busySeconds("cpu  100 20 300 9000 800 4 1 70 0 0\ncpu0 1 1 1 1 1 1 1 1 0 0\n"); got != 4.25 || err != nil {
		t.Errorf("%v, %v", got, err)
	}
	if _, err := busySeconds("cpu  100 20\n"); err == nil {
		t.Error("a short line is accepted")
	}
}

func TestChoose(t *testing.T) {
	if got, err := choose(builds, "chain,c"); fmt.Sprint(got) != "[c chain]" || err != nil {
		t.Errorf("%v, %v", got, err)
	}
	if _, err := choose(builds, "c,long"); err == nil || !strings.Contains(err.Error(), `"long" is not one of [c wide many chain cpp abseil deep large]`) {
		t.Error(err)
	}
}

func TestTheTwoProgramsTakeTurnsInGoingFirst(t *testing.T) {
	proxy, token := way{name: "proxy"}, way{name: "token"}
	for _, c := range []struct {
		ways  []way
		round int
		want  string
	}{
		{[]way{local, proxy, proxy.earlier(), token, token.earlier()}, 1, "[local proxy proxy-against token token-against]"},
		{[]way{local, proxy, proxy.earlier(), token, token.earlier()}, 2, "[local proxy-against proxy token-against token]"},
		{[]way{proxy, proxy.earlier()}, 0, "[proxy-against proxy]"},
		{[]way{local, proxy, token}, 2, "[local proxy token]"},
	} {
		if got := fmt.Sprint(inTurn(c.ways, c.round)); got != c.want {
			t.Errorf("round %d of %v has the order %s, want %s", c.round, c.ways, got, c.want)
		}
	}
}

func TestAProgramKeepsItsIndexWhenItGoesFirst(t *testing.T) {
	var got []string
	for round := range 2 {
		for i, program := range alternately([]string{"new", "old"}, round) {
			got = append(got, fmt.Sprint(i, program))
		}
	}
	if want := "[1old 0new 0new 1old]"; fmt.Sprint(got) != want {
		t.Errorf("two rounds have the order %v, want %s", got, want)
	}
}
