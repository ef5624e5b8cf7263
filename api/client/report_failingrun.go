package client

import (
	"context"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/display/words"
	"gavel/internal/protocol/resultdiff"
)

// FailingRun describes the run that explains a red build whose runs have different results.
type FailingRun = resultdiff.FailingRun

// TestDifferences names the tests that ended differently in two runs of one build.
type TestDifferences = resultdiff.TestDifferences

// explainFailingRun adds the failing run to the report of a build whose results differ. The run's log and tests take
// the place of the builder's.
func (r *Report) explainFailingRun(ctx, timeout context.Context, f *Farm, b *gavelv1.Build, declaresReports bool) {
	s := resultdiff.RunSource{Build: b, Read: f.runReader(ctx, b), DeclaresReports: declaresReports, Delivered: r.Delivered, DeliveredTests: r.Tests}
	x := s.Await(ctx, timeout)
	r.FailingRun = x
	r.Reason = words.Sentences(r.Reason, x.Sentences())
	if !x.Delivered {
		r.Tests = x.Tests
	}
	if x.Builder {
		r.explainLog(ctx, f, b, x.Status)
		return
	}
	var end logExcerpt
	_, _ = end.Write(x.Text) // never fails
	r.showLog(&end, x.Status)
}
