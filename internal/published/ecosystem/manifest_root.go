package ecosystem

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"
)

// Candidate is a manifest of the commit that has a package's name.
type Candidate struct {
	Path, Version string
	Private       bool // the manifest forbids publishing
}

// Choose returns the candidate manifest that a package comes from. It returns findings if the choice is doubtful, so
// that a test fixture cannot pass as the package. ok is false if there is no candidate.
func Choose(candidates []Candidate, name, version string) (chosen Candidate, findings []Verdict, ok bool) {
	if len(candidates) == 0 {
		return chosen, []Verdict{Judge(Contradicts, "no manifest of the commit has the name %q", name)}, false
	}
	depth := func(c Candidate) int { return strings.Count(c.Path, "/") }
	slices.SortStableFunc(candidates, func(a, b Candidate) int { return cmp.Compare(depth(a), depth(b)) })
	chosen = candidates[max(0, slices.IndexFunc(candidates, func(c Candidate) bool { return c.Version == version }))]
	for _, other := range candidates {
		if other != chosen && (other.Version == version || !other.Private && depth(other) <= depth(chosen)) {
			findings = append(findings, Judge(Unread, "both %q and %q have the name %q", chosen.Path, other.Path, name))
		}
	}
	if chosen.Private {
		findings = append(findings, Judge(Unread, "%q says that it is not to be published", chosen.Path))
	}
	return chosen, findings, true
}

// Judge returns a verdict with a formatted reason.
func Judge(outcome Outcome, format string, args ...any) Verdict {
	return Verdict{Outcome: outcome, Why: fmt.Sprintf(format, args...)}
}

// Dir returns the directory of a path, which is "" for the top.
func Dir(name string) string { return name[:max(0, strings.LastIndexByte(name, '/'))] }

// Named returns the paths of all files with a base name.
func Named(files Files, base string) []string {
	return slices.DeleteFunc(slices.Clone(files.Paths()), func(name string) bool { return path.Base(name) != base })
}

// Texts returns the strings of a list.
func Texts(list any) (texts []string) {
	items, _ := list.([]any)
	for _, item := range items {
		texts = append(texts, Text(item))
	}
	return texts
}

// Paths is a sorted list of paths.
type Paths []string

// Below returns the paths in a directory, without that directory.
func Below(all []string, dir string) (below Paths) {
	if dir == "" {
		return all
	}
	for _, name := range all {
		if rest, ok := strings.CutPrefix(name, dir+"/"); ok {
			below = append(below, rest)
		}
	}
	return below
}

// InNestedPackage reports whether a file lies in a subdirectory for which isPackage is true.
func InNestedPackage(file string, isPackage func(dir string) bool) bool {
	for dir := Dir(file); dir != ""; dir = Dir(dir) {
		if isPackage(dir) {
			return true
		}
	}
	return false
}

// Has reports whether the list has a path.
func (p Paths) Has(name string) bool {
	_, has := slices.BinarySearch(p, name)
	return has
}
