package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"strings"

	reapi "gavel/api/action"
	"gavel/api/refusal"
	"gavel/api/words"
	"gavel/cas"
	"gavel/internal/junit"
	"gavel/raftfsm/build"
	"gavel/verify/diff"
)

// These limits apply to all JUnit reports of one build together. Java writes a file for each class.
const (
	maxJUnitFiles = 5000
	maxJUnitBytes = 4 * junit.MaxBytes
	junitAtOnce   = 16
)

// Tests is what the JUnit reports of a build say. One machine wrote them, and they decide nothing.
type Tests struct {
	junit.Counts
	// Unread says of each report that is not counted why it is not.
	Unread []string `json:"unread,omitempty"`
}

// String returns the counts, such as "12 tests, 1 failed, 2 skipped".
func (t *Tests) String() string {
	text := fmt.Sprintf("%s, %d failed", words.Count(t.Total, "test"), t.Failed)
	if t.Skipped > 0 {
		text += fmt.Sprintf(", %d skipped", t.Skipped)
	}
	if len(t.Unread) > 0 {
		text += ", without " + words.Count(len(t.Unread), "unread report")
	}
	return text
}

// readTests counts the tests in the files that end in .xml. It returns nil if none is a JUnit report.
func readTests(ctx context.Context, from cas.Store, files []build.Output) *Tests {
	type report struct {
		build.Output
		junit.Counts
		err error
	}
	var all []*report
	var total uint64
	for _, f := range files {
		if f.Type != build.OutputFile || !strings.EqualFold(path.Ext(f.Path), ".xml") {
			continue
		}
		r := &report{Output: f}
		if f.Size > junit.MaxBytes {
			r.err = fmt.Errorf("it has %d bytes, at most %d are read", f.Size, junit.MaxBytes)
		} else if total += f.Size; total > maxJUnitBytes || len(all) >= maxJUnitFiles {
			r.err = fmt.Errorf("at most %d reports and %d bytes are read", maxJUnitFiles, maxJUnitBytes)
		}
		all = append(all, r)
	}
	err := cas.Parallel(ctx, junitAtOnce, all, func(ctx context.Context, r *report) error {
		var raw []byte
		if r.err == nil {
			raw, r.err = cas.ReadAll(ctx, from, cas.OfSum(r.Digest, int64(r.Size)))
		}
		if r.err == nil {
			r.Counts, r.err = junit.Read(raw)
		}
		return nil
	})
	t, found := new(Tests), false
	for _, r := range all {
		if errors.Is(r.err, junit.ErrOther) {
			continue
		}
		if found = true; r.err != nil || err != nil {
			t.Unread = append(t.Unread, diff.QuoteWhole(r.Path)+": "+diff.Quote(cmp.Or(r.err, err).Error()))
		} else {
			t.Add(r.Counts)
		}
	}
	if !found {
		return nil
	}
	return t
}

// CheckReports refuses reports that are no paths in the directory, or that overlap an output.
func (o *Order) CheckReports() error {
	reports, err := cleanPaths("report", o.Reports)
	if err != nil {
		return err
	}
	if len(reports) > reapi.MaxReports {
		return refusal.Malformed("--report is given %d times, at most %d: name their directory instead", len(reports), reapi.MaxReports)
	}
	if err := reapi.Overlap(o.Action.Outputs, reports); err != nil {
		return refusal.Malformed("%v: write the report to another directory", err)
	}
	return nil
}

// declare writes the reports of a checked order into its action, which is a test if it has no outputs.
func (o *Order) declare(rules build.Rules) error {
	a := &o.Action
	if !rules.Has(build.RuleAnnex) {
		if a.OnDisk = false; len(o.Reports) > 0 || len(o.Warm) > 0 || o.Once {
			return refusal.Because(errors.New("this farm knows no --report, --warm or --verify never: " + reapi.NeedsRules9))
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

// verifyNever has terms ask for no rebuild, if the order says so and the pool allows it.
func (o *Order) verifyNever(t *build.Terms, private bool) error {
	switch {
	case !o.Once:
		return nil
	case o.Vary != 0 || o.ValueAtRisk != nil:
		return refusal.Malformed("--verify never excludes --vary and --value-at-risk, which need rebuilds")
	case !o.Action.Test && !private:
		return refusal.Malformed("--verify never: pool %s has prices, so only a test, which has no --output, may go without rebuilds. Sample instead, such as with --verify 5%%", t.Pool)
	}
	if t.SamplePPM, t.Once = 0, !o.Action.Test; private { // with prices, the stake and a challenge's panel follow from it
		t.Validators = 1
	}
	return nil
}
