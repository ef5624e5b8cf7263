package ignore

import (
	"slices"
	"strings"
)

// Selection names the files to keep, with the patterns of an ignore file. A pattern covers each file that it matches,
// and all files below a directory that it matches. The last pattern that covers a file decides, so a "!" pattern also
// takes files out of a selected directory. A nil *Selection has all files.
type Selection struct {
	lines []Patterns // a line has several patterns if it may be meant in several ways
}

// Select returns the selection with these lines. It reads each line as ParseMeant does.
func Select(lines []string) *Selection {
	s := &Selection{}
	for _, line := range lines {
		patterns, _, _ := ParseMeant([]byte(line)) // a line that is not text matches nothing, and Unmatched reports it
		s.lines = append(s.lines, patterns)
	}
	return s
}

// Has reports whether the file at a clean path is selected.
func (s *Selection) Has(file string) bool {
	if s == nil {
		return true
	}
	for _, line := range slices.Backward(s.lines) {
		for i := range line {
			if line[i].covers(file) {
				return !line[i].again
			}
		}
	}
	return false
}

// MayHaveBelow returns false only if no file below the directory can be selected.
func (s *Selection) MayHaveBelow(dir string) bool {
	if s == nil {
		return true
	}
	dir += "/"
	for _, line := range s.lines {
		for i := range line {
			p := &line[i]
			head := p.glob.head()
			if !p.again && (p.anywhere || strings.HasPrefix(dir, head) || strings.HasPrefix(head, dir)) {
				return true
			}
		}
	}
	return false
}

// Unmatched returns the index of the first line that covers none of the files, or -1. A path that ends in a slash is a
// directory whose files are not known yet.
func (s *Selection) Unmatched(files []string) int {
	if s == nil {
		return -1
	}
	return slices.IndexFunc(s.lines, func(line Patterns) bool {
		return !slices.ContainsFunc(files, line.cover)
	})
}

func (line Patterns) cover(file string) bool {
	for i := range line {
		p := &line[i]
		unknown := strings.HasSuffix(file, "/") && strings.HasPrefix(p.glob.head(), file)
		if unknown || p.covers(file) {
			return true
		}
	}
	return false
}

// covers reports whether the pattern matches a file, or a directory above it.
func (p *pattern) covers(file string) bool {
	for i := range len(file) {
		if file[i] == '/' && p.match(file[:i], true) {
			return true
		}
	}
	return !strings.HasSuffix(file, "/") && p.match(file, false)
}

// head returns a text with which every match of the glob begins.
func (g *glob) head() string {
	if g.steps == nil {
		return g.literal
	}
	var head []byte
	for _, s := range g.steps {
		if s.kind != one {
			break
		}
		head = append(head, s.char)
	}
	return string(head)
}
