package platform

import (
	"fmt"
	"path"
	"strings"

	"gavel/raftfsm/build"
)

// LogsProperty is the platform property that declares outputs as logs. Its value is a list of patterns, with commas
// between them.
const LogsProperty = "gavel-logs"

// maxLogPatterns and maxLogPatternBytes bound the work, because each pattern is compared with every output.
const (
	maxLogPatterns     = 16
	maxLogPatternBytes = 256
)

// declaresLogs reports whether a property declares logs. row is the property's row of the platform table, or nil.
// LogsProperty needs no row, and only a row with its whole name gives it another meaning.
func declaresLogs(name string, row *build.PlatformRow) bool {
	return strings.EqualFold(name, LogsProperty) && (row == nil || !strings.EqualFold(row.Name, LogsProperty))
}

// takeLogs applies the value of LogsProperty.
func (r *propertyParser) takeLogs(value string) error {
	for pattern := range strings.SplitSeq(value, ",") {
		pattern = strings.TrimSpace(pattern)
		if pattern == "" {
			continue
		}
		if err := checkLogPattern(pattern); err != nil {
			return fmt.Errorf("the platform property %s: %w", LogsProperty, err)
		}
		if len(r.at.Logs) == maxLogPatterns {
			return fmt.Errorf("the platform property %s has more than %d patterns", LogsProperty, maxLogPatterns)
		}
		r.at.Logs = append(r.at.Logs, pattern)
	}
	return nil
}

func checkLogPattern(pattern string) error {
	const example = "such as CMake.log or *_foreign_cc/*.log"
	switch _, err := path.Match(pattern, ""); {
	case len(pattern) > maxLogPatternBytes:
		return fmt.Errorf("a pattern is longer than the limit of %d bytes", maxLogPatternBytes)
	case err != nil:
		return fmt.Errorf("the pattern %q is malformed: give one %s", pattern, example)
	case !build.CleanPath(pattern), strings.Contains(pattern, "**"):
		return fmt.Errorf("the pattern %q must be the end of an output's path, without **, %s", pattern, example)
	}
	return nil
}
