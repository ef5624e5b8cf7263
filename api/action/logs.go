package action

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

// declareLogs moves each output that matches one of the patterns from a.Outputs to a.Reports. A client sends the same
// patterns with every action of a target, so an action that has no such output stays as it is. So does a test, whose
// outputs are reports already.
func (a *Action) declareLogs(patterns []string) error {
	if len(patterns) == 0 || a.Test {
		return nil
	}
	isLog := func(output string) bool {
		return slices.ContainsFunc(patterns, func(pattern string) bool { return matchesEnd(pattern, output) })
	}
	if !slices.ContainsFunc(a.Outputs, isLog) {
		return nil
	}
	for _, output := range a.Outputs {
		if isLog(output) {
			a.Reports = append(a.Reports, output)
		}
	}
	a.Outputs = slices.DeleteFunc(a.Outputs, isLog)
	if len(a.Reports) > MaxReports {
		return fmt.Errorf("%d outputs are declared as logs, but at most %d are allowed: give a narrower pattern", len(a.Reports), MaxReports)
	}
	if a.OutputsAtRoot {
		return a.moveOutputsBelowWorkDir()
	}
	return nil
}

// matchesEnd reports whether a pattern of path.Match matches the last components of a path.
func matchesEnd(pattern, name string) bool {
	parts := strings.Split(name, "/")
	end := parts[max(0, len(parts)-strings.Count(pattern, "/")-1):]
	matched, _ := path.Match(pattern, strings.Join(end, "/")) // a malformed pattern matches nothing
	return matched
}

// moveOutputsBelowWorkDir makes all declared paths relative to the working directory, as an action with reports must
// have them.
func (a *Action) moveOutputsBelowWorkDir() error {
	prefix := a.WorkDir + "/"
	for _, paths := range [][]string{a.Outputs, a.Reports} {
		for i, p := range paths {
			below, ok := strings.CutPrefix(p, prefix)
			if !ok {
				return fmt.Errorf("the action declares a log, so its output %q must be below the working directory", p)
			}
			paths[i] = below
		}
	}
	for i := range a.asked.outputs {
		o := &a.asked.outputs[i]
		o.path = strings.TrimPrefix(o.path, prefix)
	}
	a.OutputsAtRoot = false
	return nil
}
