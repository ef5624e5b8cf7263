package action

import (
	"fmt"
	"slices"
	"strings"

	"gavel/raftfsm/build"
)

// MaxReports is the maximum number of reports that an action may declare. For more, declare their directory.
const MaxReports = 100

// Declared returns all paths that are collected after the command has run: first the outputs, then the reports.
func (a *Action) Declared() []string { return slices.Concat(a.Outputs, a.Reports) }

// NotCompared returns the declared paths, sorted, that are not part of the result.
func (a *Action) NotCompared() []string {
	if a.Test {
		return a.Outputs
	}
	return a.Reports
}

// Overlap returns an error if a report is also an output, contains an output,
// or is inside one.
func Overlap(outputs, reports []string) error {
	for _, r := range reports {
		for _, o := range outputs {
			if o == r || strings.HasPrefix(r, o+"/") || strings.HasPrefix(o, r+"/") {
				return fmt.Errorf("the report %q and the output %q overlap, which is not allowed, because workers compare outputs but not reports", r, o)
			}
		}
	}
	return nil
}

func (a *Action) checkReports() error {
	switch {
	case len(a.Reports) == 0:
		return nil
	case !a.Annexed || a.Test || a.OutputsAtRoot || a.Rows() > 0:
		return fmt.Errorf("an action with reports needs side outputs (the platform property %q). It must not be a test or a shift, and must not have outputs at the input root", propertyAnnex)
	case len(a.Reports) > MaxReports:
		return fmt.Errorf("the action declares %d reports, but at most %d are allowed: declare their directory instead", len(a.Reports), MaxReports)
	}
	for i, p := range a.Reports {
		if !build.CleanPath(p) || i > 0 && a.Reports[i-1] >= p {
			return fmt.Errorf("the report %q is out of order, or is not a clean relative path", p)
		}
	}
	return Overlap(a.Outputs, a.Reports)
}
