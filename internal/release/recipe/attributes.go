package recipe

import (
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"gavel/cas/tree/ignore"
	"gavel/internal/base/lazyregexp"
)

// This file parses .gitattributes as gitattributes(5) specifies. A release cannot use git check-attr, because that
// command also reads the work tree and the clone's info/attributes, and its answers may change with git's version.

const (
	attributesName = ".gitattributes"
	// maxAttributesBytes limits the size of a .gitattributes file. The limit leaves room for 100,000 lines that each name one file.
	maxAttributesBytes = 16 << 20
	// maxAttributesLineBytes is git's limit: git ignores lines of this length or more.
	maxAttributesLineBytes = 2048
)

// attributeState matches NAME, -NAME, !NAME and NAME=VALUE.
var attributeState = lazyregexp.New(`^[-!]?([\w.][\w.-]*)(=|$)`)

type attributeFile struct {
	lines  []attributeLine
	macros map[string][]string // the attributes that each macro sets, by its name. Only macros of the top-level .gitattributes file apply
}

type attributeLine struct {
	pattern *ignore.Rules
	states  []string
}

// parseAttributes parses the .gitattributes file of dir. Like git, it skips invalid lines.
func parseAttributes(dir, text string) *attributeFile {
	f := &attributeFile{macros: map[string][]string{}}
	text, _, _ = strings.Cut(strings.TrimPrefix(text, "\ufeff"), "\x00")
	blank := func(c rune) bool { return c == ' ' || c == '\t' || c == '\r' }
	for line := range strings.SplitSeq(text, "\n") {
		words := strings.FieldsFunc(line, blank)
		if len(words) == 0 || words[0][0] == '#' || len(line) >= maxAttributesLineBytes {
			continue
		}
		pattern, states := words[0], words[1:]
		line = strings.TrimLeftFunc(line, blank)
		if quoted, err := strconv.QuotedPrefix(line); err == nil && line[0] == '"' {
			pattern, _ = strconv.Unquote(quoted)
			states = strings.FieldsFunc(line[len(quoted):], blank)
		}
		switch macro, isMacro := strings.CutPrefix(pattern, "[attr]"); {
		case slices.ContainsFunc(states, func(s string) bool { return !attributeState.MatchString(s) }):
		case isMacro && macro != "":
			f.macros[macro] = states
		case !strings.HasPrefix(pattern, "!") && !strings.Contains(pattern, "\n"):
			f.lines = append(f.lines, attributeLine{(*ignore.Rules)(nil).Below(dir, asPattern(pattern)), states})
		}
	}
	return f
}

// asPattern parses a .gitattributes pattern with the .gitignore parser. It escapes the text first, because that parser
// would treat a leading # as a comment, and would drop a byte-order mark or a trailing space.
func asPattern(text string) ignore.Patterns {
	if strings.HasPrefix(text, "#") {
		text = `\` + text
	}
	if rest, ok := strings.CutSuffix(text, " "); ok && !strings.HasSuffix(rest, `\`) {
		text = rest + `\ `
	}
	return ignore.Parse([]byte("\n" + text))
}

// attributesIn returns the parsed .gitattributes of a directory in the commit. Like git, it ignores a .gitattributes that is a symlink.
func (w *walk) attributesIn(dir string) (*attributeFile, error) {
	if w.attributes[dir] == nil {
		var text strings.Builder
		name := path.Join(dir, attributesName)
		e, rest, err := descend(w.Repository, name)
		if err == nil && rest == "" && regular(e) {
			_, err = w.Blob(e.ID, maxAttributesBytes, &text)
		}
		if err != nil {
			return nil, fmt.Errorf("reading %q: %w", name, err)
		}
		w.attributes[dir] = parseAttributes(dir, text.String())
	}
	return w.attributes[dir], nil
}

// hasLFSFilter reports whether a file in the commit has the attribute filter=lfs. For each attribute, the nearest
// .gitattributes wins, and within that file the last matching line wins. A macro is expanded only where it is set as plain
// NAME, not as -NAME, !NAME or NAME=VALUE.
func (w *walk) hasLFSFilter(p string) (bool, error) {
	top, err := w.attributesIn(".")
	if err != nil {
		return false, err
	}
	decided := map[string]string{}
	var apply func(states []string)
	apply = func(states []string) {
		for _, state := range slices.Backward(states) {
			if name := attributeState.FindStringSubmatch(state)[1]; decided[name] == "" {
				decided[name] = state
				if state == name {
					apply(top.macros[name])
				}
			}
		}
	}
	for dir := p; dir != "."; {
		dir = path.Dir(dir)
		f, err := w.attributesIn(dir)
		if err != nil {
			return false, err
		}
		for _, line := range slices.Backward(f.lines) {
			if line.pattern.Ignored(p, false) {
				apply(line.states)
			}
		}
	}
	return decided["filter"] == "filter=lfs", nil
}
