package lineage

import (
	"path"
	"slices"
	"strings"
)

// Declared returns the paths that a step's command may write: first its outputs, and then its reports.
func (r *Recipe) Declared() []string { return slices.Concat(r.Outputs, r.Reports) }

// Logs returns the paths of the outputs that a target of Bazel has declared as logs, in Bazel's usual layout. They are
// the step's reports below bazel-out/.
func (r *Recipe) Logs() (paths []string) {
	for _, report := range r.Reports {
		if Generated(report) {
			paths = append(paths, report)
		}
	}
	return paths
}

// logSum stands for the digest of every log. No file has it.
var logSum = Sum{'l', 'o', 'g'}

// LogAt returns the Output by which a farm finds the steps that declare a path as a log.
func LogAt(path string) Output { return Output{Path: path, Sum: logSum} }

// LogSet tells which inputs are declared logs. Its zero value is empty.
type LogSet struct {
	byPath    map[string]string
	byRunfile map[string]string // by the path without bazel-out/CONFIGURATION/bin
}

// Add adds logs by their paths below bazel-out/.
func (s *LogSet) Add(logs ...string) {
	for _, log := range logs {
		if s.byPath == nil {
			s.byPath = map[string]string{}
			s.byRunfile = map[string]string{}
		}
		s.byPath[log] = log
		if parts := strings.SplitN(log, "/", 4); len(parts) == 4 {
			s.byRunfile[parts[3]] = log
		}
	}
}

// Empty reports whether the set has no log.
func (s *LogSet) Empty() bool { return len(s.byPath) == 0 }

// Find returns the log that an input is, or that it lies in. It also finds a log at its usual path among a program's
// runfiles. It returns "" for any other input.
func (s *LogSet) Find(input string) string {
	if s.Empty() || !Generated(input) {
		return ""
	}
	if log := atOrAbove(s.byPath, input); log != "" {
		return log
	}
	_, runfile, _ := strings.Cut(input, ".runfiles/") // it begins with the name of its repository
	if log := atOrAbove(s.byRunfile, External+runfile); log != "" {
		return log
	}
	_, inMain, _ := strings.Cut(runfile, "/")
	return atOrAbove(s.byRunfile, inMain)
}

func atOrAbove(logs map[string]string, name string) string {
	for at := name; at != "." && at != "/"; at = path.Dir(at) {
		if log := logs[at]; log != "" {
			return log
		}
	}
	return ""
}
