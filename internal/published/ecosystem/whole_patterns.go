package ecosystem

import (
	"path"
	"slices"
	"strings"
)

// Anchored turns globs, which begin at the package's directory, into patterns for IsListed.
func Anchored(globs ...string) (patterns []string) {
	for _, glob := range globs {
		patterns = append(patterns, path.Clean("/"+glob))
	}
	return patterns
}

// IgnoreFile returns the patterns of a commit's file such as .gitignore. ok is false if there is no such file.
func IgnoreFile(commit Files, name string) (patterns []string, ok bool) {
	text, ok := commit.Read(name)
	for line := range strings.Lines(string(text)) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			patterns = append(patterns, line)
		}
	}
	return patterns, ok
}

// IsListed reports whether gitignore-style patterns match a file. It tries the file and then each parent directory. At
// the first of these that any pattern matches, the last matching pattern decides.
func IsListed(patterns []string, file string) bool {
	for name := file; name != ""; name = Dir(name) {
		for _, value := range slices.Backward(patterns) {
			pattern, negated := strings.CutPrefix(value, "!")
			pattern, ofDirectory := strings.CutSuffix(pattern, "/")
			if !strings.Contains(pattern, "/") {
				pattern = "**/" + pattern
			}
			if !(ofDirectory && name == file) && matches(strings.Split(strings.TrimPrefix(pattern, "/"), "/"), strings.Split(name, "/")) {
				return !negated
			}
		}
	}
	return false
}

// Matches reports whether a glob matches the whole path of a file. The part ** stands for any number of directories.
func Matches(glob, file string) bool {
	return matches(strings.Split(glob, "/"), strings.Split(file, "/"))
}

func matches(pattern, parts []string) bool {
	reached := make([]bool, len(parts)+1) // whether the pattern so far matches that many parts
	reached[0] = true
	for _, step := range pattern {
		next := make([]bool, len(reached))
		for i := range reached {
			if step == "**" {
				next[i] = reached[i] || i > 0 && next[i-1]
			} else if i > 0 && reached[i-1] {
				next[i], _ = path.Match(step, parts[i-1]) // a malformed pattern matches nothing
			}
		}
		reached = next
	}
	return reached[len(parts)]
}
