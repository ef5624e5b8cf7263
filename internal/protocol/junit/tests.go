package junit

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"gavel/cas"
	"gavel/internal/display/words"
	"gavel/raftfsm/build"
	"gavel/verify/diff"
)

// These limits apply to all JUnit reports of one build together. The file limit is high because Java tools write
// one report for each test class.
const (
	maxFiles      = 5000
	maxTotalBytes = 4 * MaxBytes
	filesAtOnce   = 16
)

// xmlStartBytes is how much gavel reads of a file beyond these limits. That is enough to find its first element.
const xmlStartBytes = 64 << 10

// Tests summarises the JUnit reports of a build. The reports come from a single machine and do not affect the farm's
// verdict. They can fail the build's outcome, and never pass it.
type Tests struct {
	Counts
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

// Failure returns the reason why these reports fail a command with status 0, or "".
func (t *Tests) Failure() string {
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

// Warning returns a warning for a command with status 0 whose reports show neither a failure nor a test that has
// passed, or "". missing lists the declared reports that the command did not write.
func (t *Tests) Warning(missing []string) string {
	const unnoticed = ". Many test runners succeed if they find nothing to run, so check the runner's paths, filters and options"
	missing = slices.DeleteFunc(slices.Clone(missing), func(p string) bool { return !isXML(p) })
	switch {
	case t == nil && len(missing) > 0:
		return exitedWithZeroBut + "it wrote no report " + diff.QuoteWhole(missing[0]) + hiddenStatus
	case t == nil, t.Failure() != "":
		return ""
	case t.Total == 0:
		return exitedWithZeroBut + "its report has no tests" + unnoticed
	case t.Skipped == t.Total:
		return exitedWithZeroBut + "it skipped every test" + unnoticed
	}
	return ""
}

func isXML(name string) bool { return strings.EqualFold(path.Ext(name), ".xml") }

// ReadTests counts the tests in the files that end in .xml. It returns nil if none is a JUnit report. An error
// is the store's, and says nothing about the reports.
func ReadTests(ctx context.Context, from cas.Opener, files []build.Output) (*Tests, error) {
	type report struct {
		build.Output
		Counts
		err error
	}
	var all []*report
	var total uint64
	for _, f := range files {
		if f.Type != build.OutputFile || !isXML(f.Path) {
			continue
		}
		r := &report{Output: f}
		if f.Size > MaxBytes {
			r.err = fmt.Errorf("the report has %d bytes, but gavel reads at most %d", f.Size, MaxBytes)
		} else if total += f.Size; total > maxTotalBytes || len(all) >= maxFiles {
			r.err = fmt.Errorf("the reports are too many or too large: gavel reads at most %d reports and %d bytes", maxFiles, maxTotalBytes)
		}
		all = append(all, r)
	}
	err := cas.Parallel(ctx, filesAtOnce, all, func(ctx context.Context, r *report) error {
		size := int64(r.Size)
		if r.err != nil {
			size = min(size, xmlStartBytes)
		}
		raw, err := readStart(ctx, from, cas.OfSum(r.Digest, int64(r.Size)), size)
		if err != nil {
			return fmt.Errorf("fetching the report %s: %w", diff.QuoteWhole(r.Path), err)
		}
		if counts, err := Read(raw); r.err == nil || errors.Is(err, ErrOther) { // such as a large report of coverage
			r.Counts, r.err = counts, err
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	t, found := new(Tests), false
	for _, r := range all {
		if errors.Is(r.err, ErrOther) {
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
