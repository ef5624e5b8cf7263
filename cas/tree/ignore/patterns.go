package ignore

import (
	"slices"
	"strings"

	"gavel/internal/base/userinput"
)

// FileName is the name of the file that lists the paths that are not uploaded.
const FileName = ".gavelignore"

// ResemblesFileName reports whether an upload reads a file in place of a missing FileName. The name may differ in case,
// lack the first dot, or have the suffix .txt that editors on Windows add.
func ResemblesFileName(name string) bool {
	return strings.TrimSuffix("."+strings.TrimPrefix(strings.ToLower(name), "."), ".txt") == FileName
}

// Patterns lists the patterns of one ignore file, in order.
type Patterns []pattern

// pattern is one parsed line of an ignore file.
type pattern struct {
	again    bool // !: what it names is not ignored after all
	dirOnly  bool // it ended in a slash
	anywhere bool // without a slash it names files at any depth, by their last name
	glob     glob
}

// Parse parses an ignore file. Every line is a pattern, except empty lines and comments. A byte-order mark and carriage
// returns at the ends of lines are ignored. Unlike git, Parse also reads UTF-16, which Windows writes.
func Parse(content []byte) Patterns {
	return parse(string(userinput.UTF8(content)), func(line string) []string { return []string{line} })
}

// parse parses an ignore file. `as` maps each line to the pattern texts that are parsed for it.
func parse(text string, as func(line string) []string) Patterns {
	var all Patterns
	for line := range strings.SplitSeq(text, "\n") {
		for _, line := range as(strings.TrimSuffix(line, "\r")) {
			if line = trimSpaces(line); line == "" || line[0] == '#' {
				continue
			}
			var p pattern
			line, p.again = strings.CutPrefix(line, "!")
			line, p.dirOnly = strings.CutSuffix(line, "/")
			p.anywhere = !strings.Contains(line, "/")
			p.glob = compile(strings.TrimPrefix(line, "/"))
			all = append(all, p)
		}
	}
	return all
}

// trimSpaces removes trailing spaces, except a space that is escaped with a backslash.
func trimSpaces(line string) string {
	end := 0
	for i := 0; i < len(line); i++ {
		if line[i] == '\\' {
			i++
		} else if line[i] == ' ' {
			continue
		}
		end = min(i+1, len(line))
	}
	return line[:end]
}

// match reports whether the pattern matches path, which is relative to the ignore file's directory.
func (p *pattern) match(path string, dir bool) bool {
	if p.dirOnly && !dir {
		return false
	}
	if p.anywhere {
		path = path[strings.LastIndexByte(path, '/')+1:]
	}
	return p.glob.match(path)
}

// Rules contains the patterns of a directory's ignore file and of the ignore files in its parents. A nil *Rules has no
// patterns.
type Rules struct {
	dir      string // with a slash behind it, or empty
	patterns Patterns
	above    *Rules
}

// Below returns r extended with the patterns of the ignore file in dir. dir is a clean path, or "." for the top
// directory. The new patterns take precedence over those of r.
func (r *Rules) Below(dir string, p Patterns) *Rules {
	if len(p) == 0 {
		return r
	}
	if dir += "/"; dir == "./" {
		dir = ""
	}
	return &Rules{dir, p, r}
}

// Ignored reports whether path is ignored. path is a clean path from the top directory, and its parents must not be
// ignored. The nearest ignore file with a matching pattern decides, and within that file the last matching pattern.
func (r *Rules) Ignored(path string, dir bool) bool {
	for ; r != nil; r = r.above {
		below, ok := strings.CutPrefix(path, r.dir)
		for i := len(r.patterns) - 1; ok && i >= 0; i-- {
			if r.patterns[i].match(below, dir) {
				return !r.patterns[i].again
			}
		}
	}
	return false
}

// Asked reports whether the file at path is explicitly included by a "!" pattern without wildcards.
func (r *Rules) Asked(path string) bool { return r.asked(path, false) }

// AskedDir is like Asked, for a directory.
func (r *Rules) AskedDir(path string) bool { return r.asked(path, true) }

func (r *Rules) asked(path string, dir bool) bool {
	for ; r != nil; r = r.above {
		below, ok := strings.CutPrefix(path, r.dir)
		if ok && slices.ContainsFunc(r.patterns, func(p pattern) bool { return p.again && p.glob.literal != "" && p.match(below, dir) }) {
			return true
		}
	}
	return false
}
