package detect

import (
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"gavel/internal/base/lazyregexp"
	"gavel/verify/diff"
)

// This file names the directories of a repository that get no jobs.

// Omission is a directory with a build of its own, or the file of such a build, that gets no jobs.
type Omission struct {
	Path string `json:"path"`
	Why  string `json:"why"`
	// Curable says that Why names a step after which the directory gets jobs.
	Curable bool `json:"curable,omitempty"`
}

func (s *partSearch) leave(dir, why string) {
	s.LeftOut = append(s.LeftOut, Omission{Path: dir, Why: why})
}

// asides lists the names of directories whose projects are not what a repository is for.
var asides = []struct {
	why   string
	names *lazyregexp.Regexp
}{
	{"examples get no jobs", lazyregexp.New(`^(.*[-_])?(examples?|samples?|demos?)$|^(examples?|samples?|demos?)[-_]|^(templates?|tutorials?|playgrounds?)$`)},
	{"separate projects among tests and fixtures get no jobs", lazyregexp.New(`^(.*[-_])?(fixtures?|tests?|e2e)$|^(test[-_].*|testdata|testsuite|testcases|integration|fuzz|fuzzing)$`)},
	{"vendored code gets no jobs", lazyregexp.New(`^(vendor(ed)?|(third|3rd)[-_]?party|extern(als?)?|deps|subprojects|submodules)$`)},
	{"documentation gets no jobs", lazyregexp.New(`^(docs?|documentation|website)$`)},
	{"benchmarks get no jobs", lazyregexp.New(`^bench(es|marks?)?$`)},
	{"tools for developers get no jobs", lazyregexp.New(`^(tools?|scripts?|hack|ci|xtask|buildsrc)$`)},
}

// testName matches the usual names of files and directories with tests.
var testName = lazyregexp.New(`(?i)^tests?($|[._])|[._-]tests?\.\w+$`)

// asideOf returns why a directory holds no parts, according to its name or its own .git, or "".
func (s *partSearch) asideOf(dir string) string {
	name := strings.ToLower(strings.Trim(path.Base(dir), "_"))
	for _, a := range asides {
		if a.names.MatchString(name) {
			return a.why
		}
	}
	if s.exists(dir + "/.git") {
		return "other git repositories get no jobs"
	}
	return ""
}

// visitAside names a directory that holds no parts, if it has a project that no project above builds. It names a
// single project by its file.
func (s *partSearch) visitAside(aside string, above []*Project) {
	var found []string // the files of projects, or the directories of unknown ones
	searched := 0
	(&tree{files: s.files, everywhere: true}).walk(aside, func(dir string, entries []fs.DirEntry) bool {
		if searched++; searched > maxAsideDirs || len(found) > 1 || !isSearched(path.Base(dir)) {
			return false
		}
		known, unknown := systemsOf(entries)
		if known {
			if p := s.projectIn(dir, above); p != nil && p.File != "requirements.txt" { // that file alone builds nothing
				found = append(found, path.Join(dir, p.File))
				return false
			}
		}
		if unknown != "" {
			found = append(found, dir)
		}
		return unknown == ""
	})
	why := s.asideOf(aside)
	switch len(found) {
	case 0:
	case 1:
		s.leave(found[0], why)
	default:
		s.leave(aside, why)
	}
}

// leaveUncalled names a directory with tests that looks like a piece of the build above it, but that no file of that build
// names. Such a file may still reach it by a pattern, so it gets no jobs.
func (s *partSearch) leaveUncalled(dir string, above []*Project) {
	if slices.ContainsFunc(above, func(p *Project) bool { return slices.Contains(p.members, strings.TrimPrefix(dir, p.Dir+"/")) }) {
		return
	}
	for parent := dir; parent != "."; {
		parent = path.Dir(parent)
		if strings.Contains(s.buildText(parent), path.Base(dir)) {
			return
		}
	}
	files, _ := fs.Sub(s.files, dir) // the search has listed that directory
	if p := choose(files, dir, nil); p != nil && p.hasTests() {
		s.leave(path.Join(dir, p.File), "the build above does not name it, so its tests may not run")
	}
}

// buildText returns the text of all files in a directory that say how it is built.
func (s *partSearch) buildText(dir string) string {
	text, read := s.texts[dir]
	if read {
		return text
	}
	t := &tree{files: s.files}
	text = t.text(path.Join(dir, "Makefile.am"))
	for _, k := range kinds {
		for _, file := range k.files {
			text += t.text(path.Join(dir, file))
		}
	}
	s.texts[dir] = text
	return text
}

// withOmissions adds the directories that were left out to an error.
func (s *partSearch) withOmissions(err error) error {
	for _, line := range s.Omissions() {
		err = fmt.Errorf("%w. %s", err, strings.ToUpper(line[:1])+line[1:])
	}
	return err
}

// LeaveOut removes one of several parts. why names the step after which it can have jobs.
func (r *Repository) LeaveOut(p *Project, why string) {
	r.Parts = slices.DeleteFunc(r.Parts, func(other *Project) bool { return other == p })
	r.LeftOut = append(r.LeftOut, Omission{p.Dir, why, true})
	r.markOwnVersions()
}

// Omissions returns a line for each reason why directories are left out.
func (r *Repository) Omissions() (lines []string) {
	var reasons []string
	dirs := map[string][]string{}
	for _, o := range r.LeftOut {
		if dirs[o.Why] == nil {
			reasons = append(reasons, o.Why)
		}
		dirs[o.Why] = append(dirs[o.Why], o.Path)
	}
	for _, why := range reasons {
		lines = append(lines, fmt.Sprintf("left out %s: %s", listDirs(dirs[why]), why))
	}
	return lines
}

func listDirs(dirs []string) string {
	var shown []string
	for _, dir := range dirs[:min(len(dirs), maxParts)] {
		shown = append(shown, diff.QuoteWhole(dir))
	}
	if more := len(dirs) - len(shown); more > 0 {
		return fmt.Sprintf("%s and %d more, which --json lists", strings.Join(shown, ", "), more)
	}
	return strings.Join(shown, ", ")
}
