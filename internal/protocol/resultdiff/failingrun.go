package resultdiff

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/internal/base/retry"
	"gavel/internal/display/words"
	"gavel/internal/protocol/buildlog"
	"gavel/internal/protocol/junit"
	"gavel/raftfsm/build"
)

// FailingRun describes the run that explains a red build whose runs have different results. Its log and its reports
// come from one worker, and nobody verifies them.
type FailingRun struct {
	buildlog.Run
	// LogMissing says why the run's log cannot be shown. It is empty if the farm has that log.
	LogMissing string `json:"log_missing,omitempty"`
	// ReportsMissing says that the action declares reports, and that the farm lacks those of this result.
	ReportsMissing bool `json:"reports_missing,omitempty"`
	// ReportsLeftOut counts the run's report files that the farm had no room for.
	ReportsLeftOut uint32 `json:"reports_left_out,omitempty"`
	// Differences compares the run's JUnit reports with those of another result. It is nil unless both have reports.
	Differences *TestDifferences `json:"differences,omitempty"`

	// Delivered says that the farm has delivered the run's result, so its reports are downloaded with it.
	Delivered bool `json:"-"`
	// Files has the run's reports, unless Delivered is true.
	Files []buildlog.File `json:"-"`
	// Text is the run's log, unless the run is the builder's first.
	Text []byte `json:"-"`
	// Tests counts the run's JUnit reports. It is nil if the run has none.
	Tests *junit.Tests `json:"-"`
}

// TestDifferences names the tests that ended differently in two runs of one build.
type TestDifferences struct {
	// Other names the run with which the failing run is compared.
	Other string `json:"other"`
	// OnlyHere lists the tests that failed only in the failing run. OnlyThere lists those that failed only in the other.
	OnlyHere  []string `json:"only_here,omitempty"`
	OnlyThere []string `json:"only_there,omitempty"`
}

// Sentences says which run has failed, which tests differ, and what the farm lacks of that run.
func (x *FailingRun) Sentences() string {
	text := fmt.Sprintf("on %s %s", x.Name(), x.End())
	if d := x.Differences; d != nil {
		text = words.Sentences(text, onlyOn(d.OnlyHere, x.Name(), d.Other))
		text = words.Sentences(text, onlyOn(d.OnlyThere, d.Other, x.Name()))
	}
	text = words.Sentences(text, x.LogMissing)
	if x.ReportsMissing {
		text = words.Sentences(text, "the reports of that run are missing")
	}
	if x.ReportsLeftOut > 0 {
		text = words.Sentences(text, fmt.Sprintf("the farm had no room for %s of that run", words.Count(int(x.ReportsLeftOut), "report file")))
	}
	return text
}

// maxNamedTests limits the names in a sentence. The JSON output has more.
const maxNamedTests = 10

func onlyOn(tests []string, failed, other string) string {
	if len(tests) == 0 {
		return ""
	}
	names := strings.Join(tests[:min(len(tests), maxNamedTests)], ", ")
	if more := len(tests) - maxNamedTests; more > 0 {
		names += fmt.Sprintf(" and %d more", more)
	}
	return fmt.Sprintf("%s failed on %s, but not on %s: %s", words.Count(len(tests), "test"), failed, other, names)
}

// RunSource reads the logs and reports of a build's runs.
type RunSource struct {
	Build           *gavelv1.Build
	Read            buildlog.Reader
	DeclaresReports bool
	Delivered       bool         // the delivered result's reports are read, so they need not be asked for
	DeliveredTests  *junit.Tests // what these reports say
}

// FailingRun returns what the farm has of the failing run, or nil if buildlog.Failing finds none.
// pending is true if a later call may find more.
func (s RunSource) FailingRun(ctx context.Context) (x *FailingRun, pending bool) {
	runs := buildlog.Failing(s.Build)
	if len(runs) == 0 {
		return nil, false
	}
	x = &FailingRun{Run: runs[0], Delivered: s.isDelivered(runs[0])}
	note := func(runs buildlog.Runs, err error) {
		pending = pending || errors.Is(err, buildlog.ErrMissing) && len(runs.Asked()) > 0
	}
	var err error
	if builder, failed := runs.Builder(); failed {
		x.Run = builder
	} else if x.Run, x.Text, err = s.Read.Log(runs); err != nil {
		x.LogMissing = NoLogError(x.Run, err).Error()
		note(runs, err)
	}
	if !s.DeclaresReports {
		return x, pending
	}
	own, err := s.reportsOf(ctx, append(buildlog.Runs{x.Run}, runs...)) // prefer the run whose log is shown
	if err != nil {
		x.ReportsMissing = true
		note(runs, err)
		return x, pending
	}
	x.Files, x.ReportsLeftOut, x.Tests = own.Files, own.LeftOut, own.tests
	others := buildlog.Contrast(s.Build, x.Run)
	if own.tests == nil {
		return x, pending
	}
	other, err := s.reportsOf(ctx, others)
	note(others, err)
	if err == nil && other.tests != nil {
		x.Differences = &TestDifferences{Other: other.run.Name(), OnlyHere: own.failedOnly(other), OnlyThere: other.failedOnly(own)}
	}
	return x, pending
}

func (s RunSource) isDelivered(r buildlog.Run) bool {
	return s.Delivered && bytes.Equal(r.Result, s.Build.Result)
}

// NoLogError explains the error from reading a run's log.
func NoLogError(r buildlog.Run, err error) error {
	if errors.Is(err, buildlog.ErrMissing) {
		return errors.New(buildlog.Missing(r))
	}
	return fmt.Errorf("the log of %s cannot be read: %w", r.Name(), err)
}

// runReports holds the reports of one run, and their counts.
type runReports struct {
	buildlog.Reports
	run   buildlog.Run
	tests *junit.Tests // nil without a JUnit report
}

// reportsOf returns the reports of one of the given runs, which share a result.
func (s RunSource) reportsOf(ctx context.Context, runs buildlog.Runs) (*runReports, error) {
	if s.isDelivered(runs[0]) {
		return &runReports{run: runs[0], tests: s.DeliveredTests}, nil
	}
	run, reports, err := s.Read.Reports(runs)
	if err != nil {
		return nil, err
	}
	var files []build.Output
	contents := reportContents{}
	for _, f := range reports.Files {
		d := cas.Of(f.Content)
		contents[d] = f.Content
		files = append(files, build.Output{Path: f.Path, Type: build.OutputFile, Digest: d.Sum(), Size: uint64(d.Size)})
	}
	tests, err := junit.ReadTests(ctx, contents, files)
	return &runReports{Reports: *reports, run: run, tests: tests}, err
}

// failedOnly returns the tests that failed in r and not in other. It returns none if other may have failed tests whose
// names are unknown.
func (r *runReports) failedOnly(other *runReports) []string {
	if t := other.tests; t.Failed > len(t.Failing) || len(t.Unread) > 0 || other.LeftOut > 0 && r.LeftOut == 0 {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(r.tests.Failing), func(name string) bool { return slices.Contains(other.tests.Failing, name) })
}

// reportContents is a cas.Opener for report files that are in memory.
type reportContents map[cas.Digest][]byte

// Open implements cas.Opener.
func (c reportContents) Open(_ context.Context, d cas.Digest) (io.ReadCloser, error) {
	return io.NopCloser(bytes.NewReader(c[d])), nil
}

// Await is like FailingRun, but tries again until nothing is pending or the context `timeout` is done.
func (s RunSource) Await(ctx, timeout context.Context) *FailingRun {
	for {
		x, pending := s.FailingRun(ctx)
		if !pending || !retry.Pause(timeout, RetryEvery) {
			return x
		}
	}
}
