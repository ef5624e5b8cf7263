package mtimes

import (
	"path"
	"strings"
)

// makefiles are the names of files in which make looks for its rules.
var makefiles = map[string]bool{"GNUmakefile": true, "makefile": true, "Makefile": true}

// Targets returns the paths of the files that a makefile has rules for. It skips targets that contain variables or
// patterns. The argument `name` is the makefile's path, and `head` is the beginning of its content. If the name is not
// that of a makefile, Targets returns nil.
func Targets(name string, head []byte) []string {
	if !makefiles[path.Base(name)] {
		return nil
	}
	var all []string
	for line := range strings.SplitSeq(strings.ReplaceAll(string(head), "\\\n", " "), "\n") {
		targets, rest, rule := strings.Cut(line, ":")
		if !rule || strings.HasPrefix(line, "\t") || strings.ContainsAny(targets, "=#") || strings.HasPrefix(strings.TrimLeft(rest, ":"), "=") {
			continue // a command, a variable, a comment
		}
		for t := range strings.FieldsSeq(targets) {
			if !strings.ContainsAny(t, "$%*?[") {
				all = append(all, path.Join(path.Dir(name), t))
			}
		}
	}
	return all
}
