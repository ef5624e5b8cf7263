package webui

import (
	"strings"
	"testing"

	"gavel/internal/display"
	"gavel/internal/protocol/buildlog"
	"gavel/raftfsm/build"
)

// A build failed on a validator, and its page said "The command succeeded" above the builder's log.
func TestThePageSaysWhoseLogItShows(t *testing.T) {
	view, record := sale{bids: []bidder{{worker: "ann", price: 1}}}.played(t)
	view.Verdict = build.NonDeterministic.String()
	p := pageOf(view, record)
	p.Own, p.Overview.Outcome = true, display.Passed
	p.FailingRun = "1 test failed on bob, but not on ann: <script>"
	p.Log = &excerpt{}
	p.LogOf = &buildlog.Run{Worker: "bob", SecondTry: true, Status: "exited", ExitCode: 1}
	p.OtherLogs = buildlog.Runs{{Worker: "ann", Status: "exited"}}
	got := rendered(t, "build", "main", p)
	for _, want := range []string{"The command failed in some runs", "ann: &lt;script&gt;", "Log of bob (second try)", "/log?run=bob%2f2", "/log?run=ann"} {
		if !strings.Contains(got, want) {
			t.Errorf("the page lacks %q:\n%s", want, got)
		}
	}
}
