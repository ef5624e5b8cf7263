package ignore

import "strings"

// glob is a compiled pattern. As in git, it matches bytes and not characters, so ? matches one byte.
type glob struct {
	literal string // all of it, where it has no special character
	suffix  string // what follows a single * at its beginning, where nothing else is special
	steps   []step
	never   bool // malformed: it names nothing
}

// step is one element of a glob.
type step struct {
	kind stepKind
	char byte
	set  *[256]bool
}

type stepKind uint8

const (
	one       stepKind = iota // char
	oneOf                     // a byte of set
	anyOne                    // any byte but a slash
	star                      // any bytes but slashes
	deep                      // any bytes
	deepOrNot                 // any bytes and the slash of the next step, or neither
)

const special = `*?[\`

// compile parses a glob. As in git, "**" matches across directories only if a slash or the end of the glob follows it.
// It must also come after a slash, or be the first special character, because git compares a literal prefix separately.
func compile(text string) glob {
	if !strings.ContainsAny(text, special) {
		return glob{literal: text}
	}
	if rest, ok := strings.CutPrefix(text, "*"); ok && rest != "" && !strings.ContainsAny(rest, special+"/") {
		return glob{suffix: rest}
	}
	var g glob
	plain := strings.IndexAny(text, special)
	for i := 0; i < len(text); i++ {
		switch c := text[i]; c {
		case '*':
			first := i
			for i+1 < len(text) && text[i+1] == '*' {
				i++
			}
			rest := text[i+1:]
			begins := first == plain || text[first-1] == '/'
			switch {
			case i == first || !begins || rest != "" && rest[0] != '/' && !strings.HasPrefix(rest, `\/`):
				g.steps = append(g.steps, step{kind: star})
			case rest != "" && rest[0] == '/':
				g.steps = append(g.steps, step{kind: deepOrNot})
			default:
				g.steps = append(g.steps, step{kind: deep})
			}
		case '?':
			g.steps = append(g.steps, step{kind: anyOne})
		case '[':
			set, length := parseClass(text[i:])
			if set == nil {
				return glob{never: true}
			}
			g.steps = append(g.steps, step{kind: oneOf, set: set})
			i += length - 1
		case '\\':
			if i++; i == len(text) {
				return glob{never: true}
			}
			c = text[i]
			fallthrough
		default:
			g.steps = append(g.steps, step{kind: one, char: c})
		}
	}
	return g
}

// match reports whether name matches the glob. It tracks all possible positions in the pattern at once, so it never
// backtracks.
func (g *glob) match(name string) bool {
	switch {
	case g.never:
		return false
	case g.suffix != "":
		rest, ok := strings.CutSuffix(name, g.suffix)
		return ok && !strings.Contains(rest, "/")
	case g.steps == nil:
		return name == g.literal
	}
	now, next := make(stateSet, len(g.steps)+1), make(stateSet, len(g.steps)+1)
	now.reach(g.steps, 0)
	for _, c := range []byte(name) {
		clear(next)
		for i, here := range now[:len(g.steps)] {
			if !here {
				continue
			}
			switch s := &g.steps[i]; {
			case s.kind == one && s.char == c, s.kind == oneOf && s.set[c], s.kind == anyOne && c != '/':
				next.reach(g.steps, i+1)
			case s.kind == deep, s.kind == deepOrNot, s.kind == star && c != '/':
				next[i] = true
				next.reach(g.steps, i+1)
			}
		}
		now, next = next, now
	}
	return now[len(g.steps)]
}

// stateSet marks the steps of a glob that matching has reached. The last element stands for the end of the glob.
type stateSet []bool

// reach marks step i as reached, and also the following steps that can be reached without consuming a byte.
func (p stateSet) reach(steps []step, i int) {
	for ; ; i++ {
		p[i] = true
		if i == len(steps) || steps[i].kind < star {
			return
		}
		if steps[i].kind == deepOrNot {
			p.reach(steps, i+2)
		}
	}
}
