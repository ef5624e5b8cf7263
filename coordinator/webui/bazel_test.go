package webui

import (
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/bazelruns"
	"gavel/internal/bazel/buildevents"
	"gavel/raftfsm/build"
)

// invocationOf stores notes as one run, and returns its page. Each action has printed the same text.
func invocationOf(t *testing.T, console, printed string, notes ...*gavelv1.InvocationNote) (*run, string) {
	t.Helper()
	h := newHistory(t, 1, 0)
	for _, n := range notes {
		n.Invocation = "run"
	}
	account := h.requesters[0].ID
	h.must(h.Farm.TakeNotes(t.Context(), account, &gavelv1.InvocationNotes{Batch: 1, Notes: notes}))
	v := newVisit(httptest.NewRequest("GET", "/", nil), reader{Account: account, Name: "ann", key: account})
	v.SetPathValue("invocation", "run")
	shown, err := h.bazelPage(v)
	h.must(err)
	p := shown.Data.(*invocationPage)
	p.End, p.Problems = lastLines([]byte(console)), problemsOf(p.Run, []byte(console), func(*gavelv1.InvocationNote) actionOutput { return actionOutput{[]byte(printed), []byte(printed)} })
	return p.Run, rendered(t, "invocation", "main", p)
}

func state(s string, millis int64) *gavelv1.InvocationNote {
	return &gavelv1.InvocationNote{Kind: gavelv1.InvocationNote_KIND_STATE, Detail: s, RunMillis: millis}
}

func TestAFailedInvocationIsNotGreenAndStaysText(t *testing.T) {
	const markup = "<img src=x>"
	r, page := invocationOf(t, "ERROR: missing input file '"+markup+"'", "a.c:1: error: first error\n"+strings.Repeat(markup+": No such file or directory\n", 99),
		state(buildevents.Failed, 0),
		&gavelv1.InvocationNote{Kind: gavelv1.InvocationNote_KIND_COMMAND, Detail: markup},
		&gavelv1.InvocationNote{Kind: gavelv1.InvocationNote_KIND_TARGET, Target: markup + "test", Detail: "built"},
		&gavelv1.InvocationNote{Kind: gavelv1.InvocationNote_KIND_TEST, Target: markup + "test", Detail: "failed"},
		&gavelv1.InvocationNote{Kind: gavelv1.InvocationNote_KIND_CAUGHT, Target: markup, Output: markup, Detail: markup},
		&gavelv1.InvocationNote{Kind: gavelv1.InvocationNote_KIND_FAILED, Target: markup, Mnemonic: markup, Output: markup, Detail: markup, AskedWallMillis: 1, AnswerMillis: 9},
	)
	for _, page := range []string{page, rendered(t, "action", "main", unbuiltPage{runNote: r.Rows(r.Actions)[0]})} {
		if strings.Contains(page, "<img") || strings.Contains(page, "good") || !strings.Contains(page, `"badge bad">failed`) {
			t.Errorf("a page is green, or has markup:\n%s", page)
		}
	}
	if top, _, _ := strings.Cut(page, `id="caught"`); !strings.Contains(top, "first error") || !strings.Contains(top, "… 85 lines") {
		t.Errorf("the error does not come first:\n%s", top)
	}
}

func TestAWrongEarlyAnswerIsNotGreen(t *testing.T) {
	notes := []*gavelv1.InvocationNote{state(buildevents.Succeeded, 0)}
	for i := range 2 * actionRows { // more than any list singles out
		target := fmt.Sprint("//:a", i)
		notes = append(notes,
			&gavelv1.InvocationNote{Kind: gavelv1.InvocationNote_KIND_BUILT, Target: target, Output: "a"},
			&gavelv1.InvocationNote{Kind: gavelv1.InvocationNote_KIND_TARGET, Target: target, Detail: "built"},
			&gavelv1.InvocationNote{Kind: gavelv1.InvocationNote_KIND_DIFFERS, Target: target, Output: "a", Detail: buildevents.NotConfirmed},
		)
	}
	r, page := invocationOf(t, "", "", notes...)
	if strings.Contains(page, "good") || !strings.Contains(page, "Bazel was given a wrong result for //:a0") || r.Irreproducible() != 0 || strings.Contains(page, "gavel flaky") {
		t.Errorf("the page is green, does not name the result, or calls it not reproducible:\n%s", page)
	}
}

func TestTheListTellsRefutedAnswersFromResultsThatDoNotReproduce(t *testing.T) {
	type note = gavelv1.InvocationNote
	refuted := func() *note {
		return &note{Kind: gavelv1.InvocationNote_KIND_DIFFERS, Detail: buildevents.NotConfirmed}
	}
	for want, notes := range map[string][]*note{
		"forger caught":        {refuted(), {Kind: gavelv1.InvocationNote_KIND_CAUGHT, Detail: "forger caught: w-2"}},
		">forger caught<":      {state(buildevents.Succeeded, 0), {Kind: gavelv1.InvocationNote_KIND_CAUGHT, Detail: "forger caught: w-2"}},
		"worker outvoted":      {{Kind: gavelv1.InvocationNote_KIND_CAUGHT, Detail: "worker outvoted: w-2"}},
		"early answer refuted": {refuted()},
		"not reproducible":     {state(buildevents.Failed, 0), {Kind: gavelv1.InvocationNote_KIND_DIFFERS, Detail: "non-deterministic"}},
	} {
		h := newHistory(t, 1, 0)
		for _, n := range notes {
			n.Invocation = "run"
		}
		account := h.requesters[0].ID
		h.must(h.Farm.TakeNotes(t.Context(), account, &gavelv1.InvocationNotes{Batch: 1, Notes: notes}))
		shown, err := h.bazelList(newVisit(httptest.NewRequest("GET", "/", nil), reader{Account: account, Name: "ann", key: account}))
		h.must(err)
		if page := rendered(t, "bazel", "main", shown.Data); !strings.Contains(page, want) || strings.Count(page, "badge trust") != 1 {
			t.Errorf("the only badge of trust should be %q:\n%s", want, page)
		}
	}
}

func TestProblemsAreNamed(t *testing.T) {
	const (
		compiling = "ERROR: /w/BUILD:1:8: Compiling a.c failed: (Exit 1): gcc failed\na.c:1: error: no x\n"
		analysis  = "\x1b[31mERROR: \x1b[0m/w/BUILD:2:8: in deps attribute of //:b: no such target\nWARNING: it will not be built\n"
		summary   = "ERROR: command succeeded, but not all targets were analyzed\nINFO: Elapsed time: 1s\n"
		testLog   = "==================== Test output for //:a:\nERROR: expected\nERROR: so is this\n"
	)
	for _, c := range []struct{ mnemonic, printed, console, want string }{
		{"CppCompile", "a.c:1: error: no x", compiling, "//:a failed to compile|a.c:1: error: no x|"},
		{"CppCompile", "a.c:1: fatal error: b.h: No such file or directory", "", "//:a failed to compile|a.c:1: fatal error: b.h: No such file or directory|"},
		{"CppCompile", "a.c:1: error: no x", analysis + compiling + summary,
			"Bazel reported an error|ERROR: /w/BUILD:2:8: in deps attribute of //:b: no such target|//:a failed to compile|a.c:1: error: no x|"},
		{"TestRunner", "wanted 42", testLog, "Test //:a failed|wanted 42|"},
		{"TestRunner", "wanted 42", compiling, "Bazel reported an error|" + strings.ReplaceAll(compiling, "\n", "|") + "Test //:a failed|wanted 42|"},
		{"", "", "ERROR: Traceback:\n\tFile x\nError in fail: no\n" + summary, "Bazel reported an error|ERROR: Traceback:|\tFile x|Error in fail: no|"},
		{"", "", summary, "Bazel reported an error|ERROR: command succeeded, but not all targets were analyzed|"},
		{"", "", "", "Bazel failed before the farm saw an action fail|"},
	} {
		r := &run{&bazelruns.Run{State: buildevents.Failed}}
		if c.mnemonic != "" {
			r.Failed, r.Failures = 1, append(r.Failures, &gavelv1.InvocationNote{Kind: gavelv1.InvocationNote_KIND_FAILED, Target: "//:a", Mnemonic: c.mnemonic})
		}
		got := ""
		for _, p := range problemsOf(r, []byte(c.console), func(*gavelv1.InvocationNote) actionOutput { return actionOutput{printed: []byte(c.printed)} }) {
			got += p.Headline + p.Advice + "|"
			for _, line := range p.Snippet {
				for _, s := range line {
					got += s.Text
				}
				got += "|"
			}
		}
		if got != c.want {
			t.Errorf("%+v gives %q", c, got)
		}
	}
}

func TestFailedCasesAreBoundedAndStayText(t *testing.T) {
	report := `<?xml version="1.0" encoding="ISO-8859-1"?><testsuites><testsuite><testcase name="passes"/>` +
		strings.Repeat(`<testcase classname="Cart" name="&lt;img>"><failure message="Failed"><![CDATA[want <img> 1497]]></failure></testcase>`, 5)
	for text, cases := range map[string]int{report + "</testsuite></testsuites>": maxCases, report + "<testcase <": maxCases, "\x00<": 0} {
		_, page := invocationOf(t, "", text, &gavelv1.InvocationNote{Kind: gavelv1.InvocationNote_KIND_FAILED, Target: "//:a", Mnemonic: testMnemonic})
		if strings.Count(page, `"case">Cart.&lt;img&gt;</p><pre>want &lt;img&gt; 1497`) != cases || strings.Contains(page, "<img") ||
			strings.Contains(page, "Further failed cases: 2.") != (cases > 0) {
			t.Errorf("the page should have %d cases of %q:\n%s", cases, text, page)
		}
	}
}

func TestAFlakyTestIsOneCardAndBlamesNobody(t *testing.T) {
	type notes = []*gavelv1.InvocationNote
	note := func(kind gavelv1.InvocationNote_Kind, detail string) *gavelv1.InvocationNote {
		return &gavelv1.InvocationNote{Kind: kind, Target: "//:t", Mnemonic: testMnemonic, Output: "t/run_1_of_2/test.xml", Detail: detail}
	}
	const failed, differs, caught, test = gavelv1.InvocationNote_KIND_FAILED, gavelv1.InvocationNote_KIND_DIFFERS, gavelv1.InvocationNote_KIND_CAUGHT, gavelv1.InvocationNote_KIND_TEST
	for name, c := range map[string]struct {
		notes notes
		flaky bool
	}{
		"all at once": {notes{
			note(failed, ""), note(failed, ""), note(differs, buildevents.NotConfirmed), note(differs, "non-deterministic"),
			note(caught, "forger caught: w-1"), note(test, "flaky"),
		}, true},
		"outvoted":                            {notes{note(caught, "worker outvoted: w-1")}, true},
		"a split panel":                       {notes{note(caught, "forger caught: w-1, w-2")}, true},
		"one run of two":                      {notes{note(failed, ""), note(test, "failed")}, true},
		"a forger":                            {notes{note(differs, buildevents.NotConfirmed), note(caught, "forger caught: w-1")}, false},
		"a worker that differs elsewhere too": {notes{note(caught, "worker outvoted: w-1"), {Kind: caught, Detail: "worker outvoted: w-1"}}, false},
	} {
		_, page := invocationOf(t, "", "", c.notes...)
		if warns := c.flaky && name != "one run of two"; strings.Contains(page, "A forged outcome would look the same") != warns {
			t.Errorf("%s: the page must warn of a forgery only if it hides a rejected result:\n%s", name, page)
		}
		if strings.Contains(page, "Test //:t is flaky") != c.flaky || strings.Contains(page, "w-1") == c.flaky ||
			c.flaky && (strings.Count(page, `class="problem"`) != 1 || strings.Contains(page, `id="differing"`)) {
			t.Errorf("%s:\n%s", name, page)
		}
	}
}

func TestAnInvocationNamesRejectedWorkers(t *testing.T) {
	_, page := invocationOf(t, "", "", state(buildevents.Succeeded, 0),
		&gavelv1.InvocationNote{Kind: gavelv1.InvocationNote_KIND_CAUGHT, Detail: "worker outvoted: w-1"},
		&gavelv1.InvocationNote{Kind: gavelv1.InvocationNote_KIND_CAUGHT, Detail: "forger caught: w-2"},
	)
	for _, want := range []string{`caught">forger caught`, "<h2>w-2 sent a wrong result", "<b>w-1</b> sent another result"} {
		if !strings.Contains(page, want) {
			t.Errorf("the page lacks %q:\n%s", want, page)
		}
	}
}

func TestACatchTellsLimitsFromWrongResultsAndNamesWarmOnes(t *testing.T) {
	result := func(n byte) []byte { return new(build.ID{n})[:] }
	b := &gavelv1.Build{Verdict: build.Judged.String(), Result: result(1), Attempts: []*gavelv1.Attempt{
		{Result: result(1), Warm: true},
		{Result: result(2), Slashed: true},
		{Result: result(3), Status: build.StatusTimeout.String()},
		{Result: result(4), Status: build.StatusOOM.String()},
	}}
	n := &gavelv1.InvocationNote{Kind: gavelv1.InvocationNote_KIND_CAUGHT, Detail: "forger caught: w-2"}
	r := &run{new(bazelruns.Run)}
	c := &rejectedResults{runNote: runNote{n, *r}, Votes: votesOf(b), WarmOnly: onlyWarm(b, n)}
	page := rendered(t, "invocation", "main", &invocationPage{Run: r, Catch: c})
	for _, want := range []string{">agrees<", ">rejected<", `class="rejected"`, ">timed out<", ">out of memory<", "forger caught, only warm"} {
		if strings.Count(page, want) != 1 {
			t.Errorf("the page should have %q once:\n%s", want, page)
		}
	}
}

func TestASlowChainIsDrawnToScale(t *testing.T) {
	notes := []*gavelv1.InvocationNote{state(buildevents.Succeeded, 26_000)}
	for i := range int64(12) {
		notes = append(notes, &gavelv1.InvocationNote{
			Kind: gavelv1.InvocationNote_KIND_BUILT, Target: fmt.Sprint("//:s", i), AskedWallMillis: 1 + 2000*i, AnswerMillis: 2000, RunMillis: 1200,
			Times: &gavelv1.ActionTimes{Step: uint64(i + 1), After: uint64(i), FetchMillis: 100, VerifyMillis: 500, Confirmations: 2},
		})
	}
	_, page := invocationOf(t, "", "", notes...)
	for _, want := range []string{
		"A chain of 12 actions took 24 of the 26 seconds.", "reproduced by 2", "queue <b>2.4 s", "fetch <b>1.2 s", "run <b>14.4 s", "verification <b>6.0 s",
		`class="phase run" x="51.25%" width="5.00%"`, // of the seventh
	} {
		if !strings.Contains(page, want) {
			t.Errorf("the page lacks %q:\n%s", want, page)
		}
	}
}

// The first ten failures and differences were all runs of one flaky test, so the page named nothing else.
func TestManyRunsOfAFlakyTestHideNothing(t *testing.T) {
	type note = gavelv1.InvocationNote
	var notes []*note
	for _, target := range []string{"//:coin", "//:dice"} {
		for range 40 {
			notes = append(notes,
				&note{Kind: gavelv1.InvocationNote_KIND_FAILED, Target: target, Mnemonic: testMnemonic},
				&note{Kind: gavelv1.InvocationNote_KIND_DIFFERS, Target: target, Mnemonic: testMnemonic, Detail: "environment-dependent"})
		}
	}
	r, page := invocationOf(t, "", "", append(notes, &note{Kind: gavelv1.InvocationNote_KIND_FAILED, Target: "//:app", Mnemonic: "CppLink"})...)
	for text, want := range map[string]int{
		"Test //:coin is flaky": 1, "Test //:dice is flaky": 1, "//:app failed to link": 1, "These are the first": 0, "environment-dependent": 0, "not reproducible": 0,
	} {
		if got := strings.Count(page, text); got != want {
			t.Errorf("the page has %q %d times, want %d", text, got, want)
		}
	}
	if row := rendered(t, "bazel", "run-rows", []run{*r}); !strings.Contains(row, "Flaky: //:coin and 1 more") || strings.Contains(row, "not reproducible") {
		t.Errorf("the list has:\n%s", row)
	}
}

func TestAnInvocationShowsBranchCommitAndCancellation(t *testing.T) {
	r, page := invocationOf(t, "ERROR: build interrupted", "", state(buildevents.Cancelled, 9), state(buildevents.Failed, 0),
		&gavelv1.InvocationNote{Kind: gavelv1.InvocationNote_KIND_TARGET, Target: "//:slow", Detail: buildevents.Failed},
		&gavelv1.InvocationNote{Kind: gavelv1.InvocationNote_KIND_BRANCH, Detail: "fix/<img>"},
		&gavelv1.InvocationNote{Kind: gavelv1.InvocationNote_KIND_COMMIT, Detail: strings.Repeat("c0", 20)})
	for _, page := range []string{page, rendered(t, "bazel", "run-rows", []run{*r})} {
		if !strings.Contains(page, ">cancelled<") || !strings.Contains(page, "fix/&lt;img&gt;") || !strings.Contains(page, "c0c0c0c0c0c0<") || strings.Contains(page, `bad"`) {
			t.Error(page)
		}
	}
}
