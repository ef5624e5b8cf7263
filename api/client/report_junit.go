package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	reapi "gavel/api/action"
	"gavel/api/refusal"
	"gavel/cas"
	"gavel/internal/display/words"
	"gavel/internal/project/junit"
	"gavel/raftfsm/build"
	"gavel/verify/diff"
)

// These limits apply to all JUnit reports of one build together. The file limit is high because Java tools write
// one report for each test class.
const (
	maxJUnitFiles = 5000
	maxJUnitBytes = 4 * junit.MaxBytes
	junitAtOnce   = 16
)

// xmlStartBytes is how much gavel reads of a file beyond these limits. That is enough to find its first element.
const xmlStartBytes = 64 << 10

// Tests summarises the JUnit reports of a build. The reports come from a single machine and do not affect the farm's
// verdict. They can fail the build's outcome, and never pass it.
type Tests struct {
	junit.Counts
	// Unread has the path and the error of each report file that is too large, or cannot be parsed.
	Unread []string `json:"unread,omitempty"`
}

// String returns the counts, such as "12 tests, 1 failed, 2 skipped".
func (t *Tests) String() string {
	text := fmt.Sprintf("%s, %d failed", words.Count(t.Total, "test"), t.Failed)
	if t.Skipped > 0 {
		text += fmt.Sprintf(", %d skipped", t.Skipped)
	}
	if len(t.Unread) > 0 {
		text += ", not counting " + words.Count(len(t.Unread), "unread report")
	}
	return text
}

// hiddenStatus explains how a command can succeed although its test runner has not.
const hiddenStatus = ". A pipe such as `| tee log`, or `|| true`, may hide the test runner's exit status"

const exitedWithZeroBut = "the command exited with status 0, but "

// testFailure returns the reason why the reports fail a command that has succeeded, or "".
func (r *Report) testFailure() string {
	if r.Failed() {
		return ""
	}
	return r.Tests.failure()
}

// failure returns the reason why these reports fail a command with status 0, or "".
func (t *Tests) failure() string {
	switch {
	case t == nil:
		return ""
	case t.Failed > 0:
		return exitedWithZeroBut + "its report has " + words.Count(t.Failed, "failed test") + hiddenStatus
	case len(t.Unread) > 0:
		return exitedWithZeroBut + "gavel cannot read " + words.Count(len(t.Unread), "report") + ", so a test may have failed: " + t.Unread[0] +
			". If that file is no JUnit report, leave it out of the reports, or give it another ending than .xml"
	}
	return ""
}

// testWarning returns the text of r.TestWarning, or "" if the reports fail the build or show that tests have passed.
func (r *Report) testWarning() string {
	const unnoticed = ". Many test runners succeed if they find nothing to run, so check the runner's paths, filters and options"
	missing := slices.DeleteFunc(slices.Clone(r.MissingReports), func(p string) bool { return !isXML(p) })
	t := r.Tests
	switch {
	case r.Failed(), r.testFailure() != "":
		return ""
	case t == nil && len(missing) > 0:
		return exitedWithZeroBut + "it wrote no report " + diff.QuoteWhole(missing[0]) + hiddenStatus
	case t == nil:
		return ""
	case t.Total == 0:
		return exitedWithZeroBut + "its report has no tests" + unnoticed
	case t.Skipped == t.Total:
		return exitedWithZeroBut + "it skipped every test" + unnoticed
	}
	return ""
}

func isXML(name string) bool { return strings.EqualFold(path.Ext(name), ".xml") }

// readTests counts the tests in the files that end in .xml. It returns nil if none is a JUnit report. An error
// is the store's, and says nothing about the reports.
func readTests(ctx context.Context, from cas.Opener, files []build.Output) (*Tests, error) {
	type report struct {
		build.Output
		junit.Counts
		err error
	}
	var all []*report
	var total uint64
	for _, f := range files {
		if f.Type != build.OutputFile || !isXML(f.Path) {
			continue
		}
		r := &report{Output: f}
		if f.Size > junit.MaxBytes {
			r.err = fmt.Errorf("the report has %d bytes, but gavel reads at most %d", f.Size, junit.MaxBytes)
		} else if total += f.Size; total > maxJUnitBytes || len(all) >= maxJUnitFiles {
			r.err = fmt.Errorf("the reports are too many or too large: gavel reads at most %d reports and %d bytes", maxJUnitFiles, maxJUnitBytes)
		}
		all = append(all, r)
	}
	err := cas.Parallel(ctx, junitAtOnce, all, func(ctx context.Context, r *report) error {
		size := int64(r.Size)
		if r.err != nil {
			size = min(size, xmlStartBytes)
		}
		raw, err := readStart(ctx, from, cas.OfSum(r.Digest, int64(r.Size)), size)
		if err != nil {
			return fmt.Errorf("fetching the report %s: %w", diff.QuoteWhole(r.Path), err)
		}
		if counts, err := junit.Read(raw); r.err == nil || errors.Is(err, junit.ErrOther) { // such as a large report of coverage
			r.Counts, r.err = counts, err
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	t, found := new(Tests), false
	for _, r := range all {
		if errors.Is(r.err, junit.ErrOther) {
			continue
		}
		found = true
		if r.err != nil {
			t.Unread = append(t.Unread, diff.QuoteWhole(r.Path)+": "+diff.Quote(r.err.Error()))
		} else {
			t.Add(r.Counts)
		}
	}
	if !found {
		return nil, nil
	}
	return t, nil
}

// readStart returns the first n bytes of a blob.
func readStart(ctx context.Context, from cas.Opener, d cas.Digest, n int64) ([]byte, error) {
	in, err := from.Open(ctx, d)
	if err != nil {
		return nil, err
	}
	defer in.Close()
	start := make([]byte, n)
	_, err = io.ReadFull(in, start)
	return start, err
}

// CheckReports returns an error if o.Reports has too many paths, or a path that is outside o.Dir or overlaps an output.
func (o *Order) CheckReports() error {
	reports, err := cleanPaths("report", o.Reports)
	if err != nil {
		return err
	}
	if len(reports) > reapi.MaxReports {
		return refusal.Malformed("--report is given %d times, but at most %d are allowed: give the reports' directory instead", len(reports), reapi.MaxReports)
	}
	if err := reapi.Overlap(o.Action.Outputs, reports); err != nil {
		return refusal.Malformed("%v: write the report to another directory", err)
	}
	return nil
}

// declareReports copies o.Reports into o.Action, and marks an action without outputs as a test. Call o.check first.
func (o *Order) declareReports(rules build.Rules) error {
	a := &o.Action
	if !rules.Has(build.RuleAnnex) {
		a.OnDisk = false
		unsupported := refusal.Because(errors.New("this farm does not support --report, --warm or --verify=never: " + reapi.NeedsRules9))
		switch {
		case len(o.Reports) > 0:
			return refusal.OfOption("report", unsupported)
		case len(o.Warm) > 0:
			return refusal.OfOption("warm", unsupported)
		case o.Once:
			return refusal.OfOption("verify", unsupported)
		}
		return nil
	}
	reports, err := cleanPaths("report", o.Reports)
	if len(a.Outputs) == 0 {
		a.Annexed, a.Test, a.Outputs = true, true, reports
	} else if len(reports) > 0 {
		a.Annexed, a.Reports = true, reports
	}
	return err
}

// verifyNever implements the flag --verify never. If o.Once is set, it changes the terms t so that no validator runs
// the build again. It returns an error if the pool or the order's other options do not allow that.
func (o *Order) verifyNever(t *build.Terms, private bool) error {
	switch {
	case !o.Once:
		return nil
	case o.Vary != 0 || o.ValueAtRisk != nil:
		return refusal.Malformed("--verify=never cannot be combined with --vary or --value-at-risk, which need rebuilds")
	case !o.Action.Test && !private:
		return refusal.Malformed("pool %s is not private, so it allows --verify=never only for a test (a command without --output). To verify only a sample of your builds, give a share such as --verify 5%%", t.Pool)
	}
	t.SamplePPM, t.Once = 0, !o.Action.Test
	if private { // a pool with prices keeps t.Validators, which sizes the stake and a challenge's panel
		t.Validators = 1
	}
	return nil
}
