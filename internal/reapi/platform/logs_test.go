package platform

import (
	"slices"
	"strings"
	"testing"

	"gavel/raftfsm/build"
)

func TestLogsAreAListOfPatterns(t *testing.T) {
	if at := placed(t, usual, "gavel-logs=CMake.log,*_cc/*.log,"); !slices.Equal(at.Logs, []string{"CMake.log", "*_cc/*.log"}) {
		t.Errorf("the patterns are %q", at.Logs)
	}
	if at := placed(t, farmWith(build.PlatformLimits{}, own("*", build.MeansWarn, "")), "gavel-logs=a.log"); len(at.Logs) != 1 {
		t.Errorf("a row for all unknown properties gives %+v", at)
	}
	refused(t, usual, "gavel-logs=a[", "malformed")
	refused(t, usual, "gavel-logs=/a.log", "the end of an output's path")
	refused(t, usual, "gavel-logs=**/a.log", "without **")
	refused(t, usual, "gavel-logs="+strings.Repeat("a,", maxLogPatterns+1), "more than")
	refused(t, usual, "gavel-logs="+strings.Repeat("a", maxLogPatternBytes+1), "longer than")
	refused(t, farmWith(build.PlatformLimits{}, own(LogsProperty, build.MeansRefuse, "")), "gavel-logs=a.log", "refused")
}
