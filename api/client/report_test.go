package client

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/internal/protocol/junit"
	"gavel/internal/testkit/samplebuilds"
	"gavel/raftfsm/build"
)

func TestExitStatusFollowsTheVerdictAndTheCommand(t *testing.T) {
	for _, c := range []struct {
		verdict, status string
		code            uint32
		want, warned    int
	}{
		{"agreed", "exited", 0, 0, 0}, {"judged", "exited", 0, 0, 0}, {"unsampled", "exited", 0, 0, 0},
		{"agreed", "exited", 7, 1, 1}, {"judged", "exited", 1, 1, 1}, {"unsampled", "exited", 1, 1, 1},
		{"agreed", "timeout", 0, 1, 1}, {"agreed", "out-of-memory", 0, 1, 1}, {"agreed", "missing-output", 0, 1, 1}, {"agreed", "signaled", 0, 1, 1},
		{"non-deterministic", "exited", 0, 3, 0}, {"environment-dependent", "exited", 0, 3, 0}, {"non-deterministic", "exited", 1, 1, 1},
		{"unverified", "", 0, 3, 3}, {"too-few", "", 0, 3, 3}, {"agreed", "", 0, 3, 3},
		{"failed", "", 0, 3, 3}, {"cancelled", "", 0, 3, 3}, {"expired", "", 0, 3, 3}, {"no-bids", "", 0, 3, 3}, {"", "", 0, 3, 3},
	} {
		r := NewReport(&gavelv1.Build{State: "settled", Verdict: c.verdict, Status: c.status, ExitCode: c.code, Delivered: c.status != ""})
		if got, warned := r.ExitStatus(false), r.ExitStatus(true); got != c.want || warned != c.warned {
			t.Errorf("%s, %s %d: exit status %d and with warn %d, want %d and %d", c.verdict, c.status, c.code, got, warned, c.want, c.warned)
		}
	}
}

// A build has its report also where the user has no home directory for its attestations.
func TestNowhereToSaveIsNoFailure(t *testing.T) {
	if err := os.MkdirAll(filepath.Join(os.DevNull, "gavel"), 0o700); !notWritable(err) {
		t.Error(err)
	}
	if err := os.Mkdir(t.TempDir(), 0o700); notWritable(err) {
		t.Error(err)
	}
}

// Every way in which a command fails is named in the reason.
func TestReasonNamesTheFailure(t *testing.T) {
	for status, want := range map[string]string{
		"exited 3": "status 3", "exited 127": "not found in the build's root", "timeout 0": "--timeout", "out-of-memory 0": "--memory",
		"missing-output 0": "did not make an --output", "signaled 0": "signal",
	} {
		kind, code, _ := strings.Cut(status, " ")
		b := &gavelv1.Build{Verdict: "agreed", Delivered: true, Status: kind}
		for _, digit := range code {
			b.ExitCode = b.ExitCode*10 + uint32(digit-'0')
		}
		r := NewReport(b)
		r.explainEnd(b)
		if !strings.Contains(r.Reason, want) {
			t.Errorf("%s: %q does not say %q", status, r.Reason, want)
		}
	}
}

// A job that piped its runner into tee was called ok, beside "2 tests, 1 failed".
func TestAReportThatContradictsTheExitStatusFailsTheBuildOrGivesAWarning(t *testing.T) {
	counted := func(total, failed, skipped int) *Tests {
		return &Tests{Counts: junit.Counts{Total: total, Failed: failed, Skipped: skipped}}
	}
	for _, c := range []struct {
		report Report
		want   string
	}{
		{Report{Tests: counted(2, 1, 0)}, "its report has 1 failed test. A pipe"},
		{Report{Tests: counted(0, 0, 0)}, "its report has no tests"},
		{Report{Tests: counted(2, 0, 2)}, "it skipped every test"},
		{Report{Tests: &Tests{Unread: []string{"a.xml: it is cut"}}}, "cannot read 1 report"},
		{Report{MissingReports: []string{"logs", "junit.xml"}}, "wrote no report junit.xml"},
		{Report{MissingReports: []string{"logs"}}, ""},
		{Report{Tests: counted(2, 0, 1), MissingReports: []string{"coverage.xml"}}, ""},
		{Report{Tests: counted(2, 1, 0), ExitCode: 1}, ""},
	} {
		r := c.report
		r.Delivered, r.Status = true, "exited"
		r.Verdict = "agreed"
		if fails := r.ExitStatus(true) == ExitFailed; fails != (r.Failed() || r.Tests != nil && r.Tests.Failed+len(r.Tests.Unread) > 0) || fails && r.testWarning() != "" {
			t.Errorf("%v has the outcome %s, and the warning %q", r.Tests, r.Judge(), r.testWarning())
		}
		if got := r.testFailure() + r.testWarning(); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%v, missing %q, status %d: %q, want %q", r.Tests, r.MissingReports, r.ExitCode, got, c.want)
		}
	}
}

func TestOnlyAJUnitReportBeyondTheLimitIsUnread(t *testing.T) {
	for start, unread := range map[string]bool{"<testsuite>": true, "<coverage>": false} {
		content := []byte(start + strings.Repeat(" ", junit.MaxBytes))
		d := cas.Of(content)
		got, err := junit.ReadTests(t.Context(), reportContents{d: content}, []build.Output{{Path: "a.xml", Type: build.OutputFile, Digest: d.Sum(), Size: uint64(d.Size)}})
		if err != nil || (got != nil && len(got.Unread) == 1) != unread {
			t.Errorf("%s: %+v, %v", start, got, err)
		}
	}
}

// reportContents is a store in memory.
type reportContents map[cas.Digest][]byte

func (c reportContents) Open(_ context.Context, d cas.Digest) (io.ReadCloser, error) {
	return io.NopCloser(bytes.NewReader(c[d])), nil
}

// lossyStore is a store that answers for one blob with an error.
type lossyStore struct {
	reportContents
	lost cas.Digest
	err  error
}

func (s lossyStore) Open(ctx context.Context, d cas.Digest) (io.ReadCloser, error) {
	if d == s.lost {
		return nil, s.err
	}
	return s.reportContents.Open(ctx, d)
}

// A lost connection was called an unreadable report, which failed the build.
func TestAStoreErrorIsNoUnreadReport(t *testing.T) {
	for _, size := range []int64{10, junit.MaxBytes + 1} {
		d := cas.OfSum([32]byte{1}, size)
		got, err := junit.ReadTests(t.Context(), lossyStore{lost: d, err: syscall.ECONNRESET}, []build.Output{{Path: "a.xml", Type: build.OutputFile, Digest: d.Sum(), Size: uint64(size)}})
		if got != nil || !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("%d bytes: %+v, %v", size, got, err)
		}
	}
}

// A shift with a failed action passed if one read failed.
func TestAShiftWhoseRowsCannotBeReadGivesAnError(t *testing.T) {
	row := func(command string) *action.Action {
		return &action.Action{Argv: []string{command}, Outputs: []string{"out"}, Root: "host", TimeoutMillis: 1000, InputRoot: cas.Of(nil)}
	}
	shift, files, err := action.NewShift([]*action.Action{row("true"), row("false")}, 2*action.RowMillis)
	m, ends, joinErr := action.Joined([]*build.Manifest{{Status: build.StatusExited}, {Status: build.StatusExited, ExitCode: 1}})
	if err := errors.Join(err, joinErr); err != nil {
		t.Fatal(err)
	}
	manifest, store := cas.Of(m.Bytes()), reportContents(files)
	store[manifest], store[cas.Of(ends)] = m.Bytes(), ends
	b := &gavelv1.Build{
		Id: samplebuilds.ID(1), State: "settled", Verdict: "unsampled", Status: "exited", Delivered: true, Rows: 2,
		ActionDigest: new(shift.Digest.Sum())[:], ActionBytes: uint64(shift.Digest.Size), Manifest: new(manifest.Sum())[:], ManifestBytes: uint64(manifest.Size),
	}
	r := NewReport(b)
	if r.Overview, err = readOverview(t.Context(), store, b); err != nil || r.Judge() != OutcomeFailed {
		t.Errorf("with all blobs the outcome is %s: %v", r.Judge(), err)
	}
	for _, lost := range []cas.Digest{shift.Digest, manifest, cas.Of(ends)} {
		for _, cause := range []error{syscall.ECONNRESET, cas.ErrNotFound} {
			if _, err := readOverview(t.Context(), lossyStore{store, lost, cause}, b); !errors.Is(err, cause) {
				t.Errorf("without %s: %v, want %v", lost, err, cause)
			}
		}
	}
}

// What a killed download had left made its directory count as occupied.
func TestCheckTargetDeletesWhatAKilledDownloadLeft(t *testing.T) {
	dir := t.TempDir()
	if err := os.MkdirAll(filepath.Join(dir, ".gavel-incoming-X", "part", "half"), 0o777); err != nil {
		t.Fatal(err)
	}
	if err := CheckTarget(dir); err != nil {
		t.Error(err)
	}
}
