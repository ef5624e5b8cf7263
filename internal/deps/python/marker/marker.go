// Package marker parses the environment markers of PEP 508, which are the conditions of Python's requirements. It knows
// only their syntax, and evaluates nothing.
package marker

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"gavel/internal/base/lazyregexp"
)

// maxNesting limits the nesting depth of parentheses, and so the parser's stack.
const maxNesting = 100

// These operators join the Parts of a Marker.
const (
	And = "and"
	Or  = "or"
)

// Marker is a comparison of Left with Right, or several Parts that are joined by And or Or.
type Marker struct {
	Operator    string
	Left, Right Operand
	Parts       []Marker
}

// Operand is a variable, under its current name, or else a string without its quotation marks.
type Operand struct{ Variable, Text string }

var (
	token       = lazyregexp.New(`^('[^']*'|"[^"]*"|[()]|[<>=!~]+|[A-Za-z_][A-Za-z0-9_.]*)`)
	comparisons = []string{"==", "===", "!=", "<", "<=", ">", ">=", "~=", "in", "not in"}
)

// legacyNames maps the older names of variables, which pip still accepts, to the current names.
var legacyNames = map[string]string{
	"os.name": "os_name", "sys.platform": "sys_platform", "platform.version": "platform_version", "platform.machine": "platform_machine",
	"platform.python_implementation": "platform_python_implementation", "python_implementation": "platform_python_implementation",
}

// Parse parses a marker. It accepts any name as a variable.
func Parse(text string) (Marker, error) {
	var p parser
	for rest := strings.TrimSpace(text); rest != ""; {
		found := token.FindString(rest)
		if found == "" {
			return Marker{}, fmt.Errorf("%.50q is not valid marker syntax", rest)
		}
		p.tokens = append(p.tokens, found)
		rest = strings.TrimSpace(rest[len(found):])
	}
	m, err := p.either()
	if err == nil && len(p.tokens) > 0 {
		err = fmt.Errorf("unexpected %q at the end of the marker", p.tokens[0])
	}
	return m, err
}

// parser reads a marker from left to right.
type parser struct {
	tokens []string // those that are still to be read
	depth  int
}

func (p *parser) next() string {
	if len(p.tokens) == 0 {
		return ""
	}
	t := p.tokens[0]
	p.tokens = p.tokens[1:]
	return t
}

func (p *parser) accept(word string) bool {
	found := len(p.tokens) > 0 && p.tokens[0] == word
	if found {
		p.next()
	}
	return found
}

func (p *parser) either() (Marker, error) { return p.joined(Or, p.both) }

func (p *parser) both() (Marker, error) { return p.joined(And, p.one) }

func (p *parser) joined(operator string, part func() (Marker, error)) (Marker, error) {
	m := Marker{Operator: operator}
	for more := true; more; more = p.accept(operator) {
		one, err := part()
		if err != nil {
			return Marker{}, err
		}
		m.Parts = append(m.Parts, one)
	}
	return m, nil
}

func (p *parser) one() (m Marker, err error) {
	if p.accept("(") {
		if p.depth++; p.depth > maxNesting {
			return m, errors.New("the marker has too many nested parentheses")
		}
		if m, err = p.either(); err == nil && !p.accept(")") {
			err = errors.New("the marker lacks a closing parenthesis")
		}
		p.depth--
		return m, err
	}
	if m.Left, err = p.operand(); err != nil {
		return m, err
	}
	if m.Operator = p.next(); m.Operator == "not" && p.accept("in") {
		m.Operator = "not in"
	}
	if !slices.Contains(comparisons, m.Operator) {
		return m, fmt.Errorf("%q is not a comparison operator", m.Operator)
	}
	m.Right, err = p.operand()
	return m, err
}

func (p *parser) operand() (Operand, error) {
	switch t := p.next(); {
	case t == "":
		return Operand{}, errors.New("the marker ends too early")
	case t[0] == '\'' || t[0] == '"':
		return Operand{Text: t[1 : len(t)-1]}, nil
	case strings.ContainsAny(t, "()<>=!~"):
		return Operand{}, fmt.Errorf("%q is not a marker variable", t)
	default:
		return Operand{Variable: cmp.Or(legacyNames[t], t)}, nil
	}
}
