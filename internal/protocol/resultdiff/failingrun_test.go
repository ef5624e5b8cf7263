package resultdiff

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/protocol/buildlog"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// flakyFarm has a build that passed on its builder ann, and failed on bob and cid.
type flakyFarm struct {
	build *gavelv1.Build
	texts map[build.ID][]byte
}

func newFlakyFarm() *flakyFarm {
	f := &flakyFarm{build: &gavelv1.Build{Verdict: build.Unverified.String()}, texts: map[build.ID][]byte{}}
	for seat, worker := range []string{"ann", "bob", "cid"} {
		code := uint32(min(seat, 1))
		f.build.Attempts = append(f.build.Attempts, &gavelv1.Attempt{
			Worker: worker, Round: "first", Seat: uint32(seat), Status: "exited", ExitCode: code, Result: []byte{byte(code)}, Log: bytes.Repeat([]byte{byte(seat + 1)}, 32),
		})
	}
	return f
}

// send stores a run's log, and a JUnit report in which the given tests have failed.
func (f *flakyFarm) send(seat int, log string, failed ...string) {
	report := "<testsuite><testcase name='steady'/>"
	for _, name := range failed {
		report += fmt.Sprintf("<testcase name='%s'><failure/></testcase>", name)
	}
	id := build.ID(f.build.Attempts[seat].Log)
	f.texts[id] = []byte(log)
	f.texts[buildlog.ReportsID(id)] = wire.Encode(&buildlog.Reports{Files: []buildlog.File{{Path: "junit.xml", Content: []byte(report + "</testsuite>")}}})
}

func (f *flakyFarm) failingRun(t *testing.T) (*FailingRun, bool) {
	read := func(id build.ID) ([]byte, error) {
		switch text, found := f.texts[id]; {
		case string(text) == "garbage":
			return nil, errors.New("it cannot be decrypted")
		case found:
			return text, nil
		}
		return nil, buildlog.ErrMissing
	}
	return RunSource{Build: f.build, Read: read, DeclaresReports: true}.FailingRun(t.Context())
}

// A flaky test passed on the builder and failed on a validator. The run was red, and its only log said PASS.
func TestTheFailingRunHasItsLogAndTheTestsThatDiffer(t *testing.T) {
	f := newFlakyFarm()
	f.send(0, "PASS", "known", "other")
	f.send(1, "FAIL", "known", "queue")
	x, pending := f.failingRun(t)
	const want = "on bob the command exited with status 1. 1 test failed on bob, but not on ann: queue. 1 test failed on ann, but not on bob: other"
	if got := x.Sentences(); got != want || pending || string(x.Text) != "FAIL" || !bytes.Contains(x.Files[0].Content, []byte("queue")) {
		t.Errorf("got %q, pending %v, %+v", got, pending, x)
	}
}

func TestASecondWorkerReplacesOneThatSendsNothingUsable(t *testing.T) {
	for _, bobs := range []string{"", "garbage"} {
		f := newFlakyFarm()
		f.send(0, "PASS")
		f.send(2, "FAIL", "queue")
		if bobs != "" {
			f.send(1, bobs, "invented")
		}
		if x, pending := f.failingRun(t); x.Worker != "cid" || pending || string(x.Text) != "FAIL" || fmt.Sprint(x.Differences.OnlyHere) != "[queue]" {
			t.Errorf("bob sent %q: pending %v, %+v", bobs, pending, x)
		}
	}
}

func TestAMissingLogIsNamedAndAwaitedOnlyIfTheFarmAskedForIt(t *testing.T) {
	f := newFlakyFarm()
	for _, asked := range []bool{true, false} {
		x, pending := f.failingRun(t)
		if pending != asked || !x.ReportsMissing || x.Text != nil || !strings.Contains(x.Sentences(), "The log of bob is missing") {
			t.Errorf("asked %v: pending %v, %q", asked, pending, x.Sentences())
		}
		for _, a := range f.build.Attempts {
			a.Log = nil // as a coordinator of an older release shows it
		}
	}
}

func TestNoTestDiffersIfTheOtherReportNamesOnlySomeFailures(t *testing.T) {
	f := newFlakyFarm()
	var many []string
	for i := range 200 {
		many = append(many, fmt.Sprint("t", i))
	}
	f.send(0, "", many...)
	f.send(1, "", "t199")
	if x, _ := f.failingRun(t); x.Differences.OnlyHere != nil {
		t.Errorf("%v failed in both runs", x.Differences.OnlyHere)
	}
}
