package crate

import (
	"path"
	"slices"
	"strings"

	"gavel/internal/release/ecosystem/manifest"
)

// excludes reports whether the manifest's include or exclude keeps a file out of the crate. Both have the patterns of a .gitignore.
func (s *source) excludes(file string) bool {
	if include, _ := s.field("include").([]any); len(include) > 0 {
		return !isListed(include, file)
	}
	exclude, _ := s.field("exclude").([]any)
	return isListed(exclude, file)
}

// isListed reports whether gitignore-style patterns match a file. It tries the file and then each parent directory. At
// the first of these that any pattern matches, the last matching pattern decides.
func isListed(patterns []any, file string) bool {
	for name := file; name != ""; name = manifest.Dir(name) {
		for _, value := range slices.Backward(patterns) {
			pattern, negated := strings.CutPrefix(manifest.Text(value), "!")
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
