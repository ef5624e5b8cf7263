package client

import (
	reapi "gavel/api/action"
	"gavel/api/refusal"
	"gavel/internal/project/jobfile"
	"gavel/internal/protocol/junit"
)

// Tests summarises the JUnit reports of a build. They can fail the build's outcome, and never pass it.
type Tests = junit.Tests

// testFailure returns the reason why the reports fail a command that has succeeded, or "".
func (r *Report) testFailure() string {
	if r.Failed() {
		return ""
	}
	return r.Tests.Failure()
}

// testWarning returns the text of r.TestWarning, or "" if the reports fail the build or show that tests have passed.
func (r *Report) testWarning() string {
	if r.Failed() {
		return ""
	}
	return r.Tests.Warning(r.MissingReports)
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
func (o *Order) declareReports() error {
	a := &o.Action
	reports, err := cleanPaths("report", o.Reports)
	declared := jobfile.DeclareResults(a.Outputs, reports)
	a.Outputs = declared.Outputs
	a.Test = a.Test || declared.Test // the caller may have set these fields itself
	a.Annexed = a.Annexed || declared.Annexed
	if declared.Reports != nil {
		a.Reports = declared.Reports
	}
	return err
}
