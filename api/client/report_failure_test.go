package client

import (
	"cmp"
	"slices"
	"strings"
	"testing"

	reapi "gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/lastlogerrors"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

func TestUndeliveredOutputs(t *testing.T) {
	m := &build.Manifest{Outputs: []build.Output{{Path: "one"}, {Path: "dir"}, {Path: "dir/file"}}}
	if got := undelivered([]string{"dir", "dir/file", "dir/other", "one", "two"}, m); !slices.Equal(got, []string{"dir/other", "two"}) {
		t.Errorf("missing are %q", got)
	}
}

func TestProcessorAdviceFollowsTheAction(t *testing.T) {
	b := &gavelv1.Build{Attempts: []*gavelv1.Attempt{
		{Worker: "ann", Round: "first", Result: []byte{1}, CpuMillis: 1000},
		{Worker: "ben", Round: "first", Result: []byte{2}, CpuMillis: 4000},
		{Worker: "ann", Round: "recheck", Result: []byte{1}, CpuMillis: 1000},
	}}
	limited := &reapi.Action{Argv: []string{"nproc"}}
	limited.Limits.CPUMillis = 1000
	for name, c := range map[string]struct {
		action *reapi.Action
		want   string
	}{
		"no limit":      {&reapi.Action{Argv: []string{"nproc"}}, "1 on ann; 4 on ben. If the result depends on that number, set --cpus 1"},
		"a shift":       {&reapi.Action{Argv: []string{"gavel-shift", "2"}}, "set the platform property cpus to 1"},
		"one processor": {limited, ""},
		"deleted":       {&reapi.Action{}, ""},
	} {
		if got := processorAdvice(b, c.action); !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s: the advice is %q, want %q", name, got, c.want)
		}
	}
}

func TestSlowBuildOnOneProcessorGetsAdvice(t *testing.T) {
	plain := &reapi.Action{Argv: []string{"make"}}
	limited := &reapi.Action{Argv: []string{"make"}}
	limited.Limits.CPUMillis = 1000
	for name, c := range map[string]struct {
		profile, status string
		millis          int64
		action          *reapi.Action
		want            bool
	}{
		"long":           {"2", "exited", 60_000, plain, true},
		"timeout":        {"2-one-user", "timeout", 1000, plain, true},
		"short":          {"2", "exited", 59_000, plain, false},
		"all processors": {"1", "timeout", 60_000, plain, false},
		"its own limit":  {"2", "timeout", 60_000, limited, false},
		"deleted":        {"2", "timeout", 60_000, &reapi.Action{}, false},
	} {
		b := &gavelv1.Build{Delivered: true, SandboxProfile: c.profile, Status: c.status, Attempts: []*gavelv1.Attempt{{WorkedMillis: c.millis}}}
		if got := slowUnderDefaultCPUs(b) && strings.Contains(oneProcessorAdvice(c.action), "--cpus"); got != c.want {
			t.Errorf("%s: the report names --cpus: %v, want %v", name, got, c.want)
		}
	}
}

func TestProcessorsAreNoCauseUnderTheSecondProfile(t *testing.T) {
	b := &gavelv1.Build{SandboxProfile: "2", Attempts: []*gavelv1.Attempt{
		{Worker: "ann", Round: "first", Result: []byte{1}, CpuMillis: 1000},
		{Worker: "ben", Round: "first", Result: []byte{2}, CpuMillis: 4000},
		{Worker: "ann", Round: "recheck", Result: []byte{1}, CpuMillis: 1000},
	}}
	if got := processorAdvice(b, &reapi.Action{Argv: []string{"nproc"}}); got != "" {
		t.Errorf("the advice is %q", got)
	}
}

// Builds whose sellers answered late ended with "offer more", and a higher offer did not help.
func TestAHigherOfferIsAdvisedOnlyIfABidWasTooHigh(t *testing.T) {
	const late = "the workers' answers did not come in time: see whether they are present with gavel worker list, and submit the build again"
	falls := &gavelv1.Scoring{Falls: true}
	for name, c := range map[string]struct {
		build *gavelv1.Build
		want  string
	}{
		"bids above the maximum": {&gavelv1.Build{Bids: 2, Reveals: 2, Opened: []*gavelv1.Bid{{Price: 1_300_000}, {Price: 1_100_000}}},
			"you offered a builder at most 0.5 credits, and the lowest bid was 1.1: give --max-price 1.1 or more"},
		"a negative score": {&gavelv1.Build{Scoring: falls, Bids: 1, Reveals: 1, Opened: []*gavelv1.Bid{{Price: 400_000, Score: new(int64(-1))}}},
			"you offered a builder 0.5 credits, and the offer falls each minute: offer more with --max-price, or give a smaller --worth-per-minute"},
		"all passed": {&gavelv1.Build{Passes: 6},
			"6 invited workers declined the build. A worker's log has the reason, such as inputs that do not fit on its disk"},
		"expired after auctions": {&gavelv1.Build{Verdict: "expired", OpenedMillis: 5},
			"in each auction the workers were busy, or their answers came too late: see whether they are present with gavel worker list, and submit the build again"},
		"no answer":                    {&gavelv1.Build{}, late},
		"no answer in a score auction": {&gavelv1.Build{Scoring: falls}, late},
		"bids that were not opened":    {&gavelv1.Build{Bids: 2, Passes: 1}, late},
		"a cheap bid was passed over":  {&gavelv1.Build{Bids: 1, Reveals: 1, Opened: []*gavelv1.Bid{{Price: 500_000, Skipped: true}}}, ""},
		"expired in the queue":         {&gavelv1.Build{Verdict: "expired"}, ""},
		"expired without workers":      {&gavelv1.Build{Verdict: "expired", OpenedMillis: 5, Reason: build.ReasonNoWorkers}, ""},
		"a private pool":               {&gavelv1.Build{House: true}, ""},
		"a rate pool":                  {&gavelv1.Build{Lane: "rate", Opened: []*gavelv1.Bid{{Price: 600_000}}}, ""},
	} {
		c.build.Verdict, c.build.MaximumPrice = cmp.Or(c.build.Verdict, "no-bids"), int64(escrow.One)/2
		if got := noBidAdvice(c.build); got != c.want {
			t.Errorf("%s:\ngot  %s\nwant %s", name, got, c.want)
		}
	}
}

// The lines that a report shows are those that a terminal would have left.
func TestReadableLines(t *testing.T) {
	got := displayLines([]string{"", "compiling 1%\rcompiling 99%\r", "error: x", strings.Repeat("ä", shownLineBytes)})
	if len(got) != 3 || got[0] != "compiling 99%" || got[1] != "error: x" || len(got[2]) > shownLineBytes+len("…") {
		t.Errorf("lines %q", got)
	}
}

func TestAnErrorAboveTheEndIsReported(t *testing.T) {
	const failure = "a.c:1:2: error: no x"
	noise := strings.Repeat("compiling\n", 40)
	for log, want := range map[string]bool{noise + failure + "\n" + noise: true, noise + failure: false, noise: false} {
		if got := errorAboveEnd(lastlogerrors.In([]byte(log))); slices.Contains(got, failure) != want || (got != nil) != want {
			t.Errorf("%q gives %q", log, got)
		}
	}
}

func TestAReasonBesideTheLogDoesNotSendThere(t *testing.T) {
	for _, code := range []uint32{1, notExecutable, notFound} {
		b := &gavelv1.Build{Status: build.StatusExited.String(), ExitCode: code, Delivered: true, Reason: "3 of 3 agree"}
		r := NewReport(b)
		r.Tell(b)
		if beside := r.ReasonBesideLog(); !strings.Contains(r.Reason, "gavel logs") || strings.Contains(beside, "gavel logs") || !strings.HasSuffix(beside, ". 3 of 3 agree") {
			t.Errorf("%q becomes %q", r.Reason, beside)
		}
	}
}
