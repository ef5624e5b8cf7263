package python

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"deps.dev/util/semver"
)

// verdict is a three-valued truth value, such as the value of an environment marker. A marker's value is maybe if it
// depends on facts that are known only on the build's machine.
type verdict int

const (
	no verdict = iota
	maybe
	yes
)

func verdictOf(b bool) verdict {
	if b {
		return yes
	}
	return no
}

// marker is a parsed PEP 508 environment marker, the condition of a requirement. Its argument is the minor version of
// Python 3.
type marker func(minor int) verdict

// fixed holds the marker variables that have the same value in every build, because builds run CPython on Linux.
var fixed = map[string]string{
	"os_name": "posix", "sys_platform": "linux", "platform_system": "Linux",
	"platform_python_implementation": "CPython", "implementation_name": "cpython",
	"extra": "", // a requirements file asks for no extra of itself
}

// legacyNames maps the older names of marker variables, which pip still accepts, to the current names.
var legacyNames = map[string]string{
	"os.name": "os_name", "sys.platform": "sys_platform", "platform.version": "platform_version", "platform.machine": "platform_machine",
	"platform.python_implementation": "platform_python_implementation", "python_implementation": "platform_python_implementation",
}

// machine is Python's name for the workers' architecture, such as x86_64.
type machine string

func machineOf(arch string) machine {
	names := map[string]machine{"amd64": "x86_64", "arm64": "aarch64", "386": "i686", "arm": "armv7l", "loong64": "loongarch64"}
	return cmp.Or(names[arch], machine(arch))
}

var markerToken = regexp.MustCompile(`^\s*('[^']*'|"[^"]*"|[()]|[<>=!~]+|[A-Za-z_][A-Za-z0-9_.]*)`)

// markerParser reads a marker from left to right.
type markerParser struct {
	tokens []string
	depth  int
	on     machine
}

func parseMarker(text string, on machine) (marker, error) {
	p := &markerParser{on: on}
	for rest := strings.TrimSpace(text); rest != ""; rest = strings.TrimSpace(rest) {
		found := markerToken.FindStringSubmatch(rest)
		if found == nil {
			return nil, fmt.Errorf("%.50q is not valid marker syntax", rest)
		}
		p.tokens = append(p.tokens, found[1])
		rest = rest[len(found[0]):]
	}
	m, err := p.either()
	if err == nil && len(p.tokens) > 0 {
		err = fmt.Errorf("unexpected %q at the end of the marker", p.tokens[0])
	}
	return m, err
}

func (p *markerParser) next() string {
	if len(p.tokens) == 0 {
		return ""
	}
	t := p.tokens[0]
	p.tokens = p.tokens[1:]
	return t
}

func (p *markerParser) is(word string) bool {
	if len(p.tokens) > 0 && p.tokens[0] == word {
		p.tokens = p.tokens[1:]
		return true
	}
	return false
}

func (p *markerParser) either() (marker, error) {
	left, err := p.both()
	for err == nil && p.is("or") {
		var right marker
		a := left
		right, err = p.both()
		left = func(minor int) verdict { return max(a(minor), right(minor)) }
	}
	return left, err
}

func (p *markerParser) both() (marker, error) {
	left, err := p.one()
	for err == nil && p.is("and") {
		var right marker
		a := left
		right, err = p.one()
		left = func(minor int) verdict { return min(a(minor), right(minor)) }
	}
	return left, err
}

func (p *markerParser) one() (marker, error) {
	if p.is("(") {
		if p.depth++; p.depth > maxNesting {
			return nil, errors.New("the marker has too many nested parentheses")
		}
		m, err := p.either()
		if err == nil && !p.is(")") {
			err = errors.New("the marker lacks a closing parenthesis")
		}
		p.depth--
		return m, err
	}
	left, err := parseOperand(p.next(), p.on)
	if err != nil {
		return nil, err
	}
	operator := p.next()
	if operator == "not" && p.is("in") {
		operator = "not in"
	}
	if !slices.Contains([]string{"==", "===", "!=", "<", "<=", ">", ">=", "~=", "in", "not in"}, operator) {
		return nil, fmt.Errorf("%q is not a comparison operator", operator)
	}
	right, err := parseOperand(p.next(), p.on)
	if err != nil {
		return nil, err
	}
	return func(minor int) verdict { return compare(left, operator, right, minor) }, nil
}

// operand is a string literal or a variable in an environment marker.
type operand struct {
	text     string
	variable string
}

func parseOperand(token string, on machine) (operand, error) {
	if token == "" {
		return operand{}, errors.New("the marker ends too early")
	}
	if token[0] == '\'' || token[0] == '"' {
		return operand{text: token[1 : len(token)-1]}, nil
	}
	name := token
	if now := legacyNames[name]; now != "" {
		name = now
	}
	if name == "platform_machine" {
		return operand{text: string(on)}, nil
	}
	_, known := fixed[name]
	if !known && !slices.Contains([]string{"python_version", "python_full_version", "implementation_version", "platform_release", "platform_version"}, name) {
		return operand{}, fmt.Errorf("%q is not a marker variable", token)
	}
	return operand{variable: name}, nil
}

// values returns the values that must be tested for the operand under Python 3.minor, or none if they are unknown. For
// the full Python version, these are the first and the last release of that minor version. They also include `other`,
// the value on the other side of the comparison, if it lies in that range.
func (o operand) values(minor int, other string) []string {
	switch o.variable {
	case "":
		return []string{o.text}
	case "python_version":
		return []string{fmt.Sprintf("3.%d", minor)}
	case "python_full_version", "implementation_version":
		ends := []string{fmt.Sprintf("3.%d.0", minor), fmt.Sprintf("3.%d.999", minor)}
		if strings.HasPrefix(other, fmt.Sprintf("3.%d.", minor)) && !strings.HasSuffix(other, "*") {
			return append(ends, other)
		}
		return ends
	}
	if value, ok := fixed[o.variable]; ok {
		return []string{value}
	}
	return nil
}

func compare(left operand, operator string, right operand, minor int) verdict {
	var found []verdict
	for _, l := range left.values(minor, right.text) {
		for _, r := range right.values(minor, left.text) {
			found = append(found, verdictOf(holds(l, operator, r)))
		}
	}
	if len(found) == 0 || slices.Min(found) != slices.Max(found) {
		return maybe
	}
	return found[0]
}

// holds evaluates one comparison of an environment marker. It compares versions as versions, and all other values as
// text.
func holds(left, operator, right string) bool {
	switch operator {
	case "in":
		return strings.Contains(right, left)
	case "not in":
		return !strings.Contains(right, left)
	case "===":
		return left == right
	}
	wild := strings.HasSuffix(right, ".*") && operator != "==" && operator != "!=" // pip compares it as text
	if _, err := semver.PyPI.Parse(left); err == nil && !wild {
		if c, err := semver.PyPI.ParseConstraint(operator + right); err == nil {
			return c.Match(left)
		}
	}
	switch operator {
	case "==":
		return left == right
	case "!=":
		return left != right
	case "<":
		return left < right
	case "<=":
		return left <= right
	case ">":
		return left > right
	case ">=":
		return left >= right
	}
	return false
}
