package python

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"deps.dev/util/semver"

	"gavel/internal/deps/python/marker"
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

// markerTest is a parsed PEP 508 environment marker, the condition of a requirement. Its argument is the minor version of
// Python 3.
type markerTest func(minor int) verdict

// fixed holds the marker variables that have the same value in every build, because builds run CPython on Linux.
var fixed = map[string]string{
	"os_name": "posix", "sys_platform": "linux", "platform_system": "Linux",
	"platform_python_implementation": "CPython", "implementation_name": "cpython",
	"extra": "", // a requirements file asks for no extra of itself
}

// machine is Python's name for the workers' architecture, such as x86_64.
type machine string

func machineOf(arch string) machine {
	names := map[string]machine{"amd64": "x86_64", "arm64": "aarch64", "386": "i686", "arm": "armv7l", "loong64": "loongarch64"}
	return cmp.Or(names[arch], machine(arch))
}

// parseMarker parses a marker for builds on a machine.
func parseMarker(text string, on machine) (markerTest, error) {
	m, err := marker.Parse(text)
	if err == nil {
		err = checkVariables(m)
	}
	return func(minor int) verdict { return on.evaluate(m, minor) }, err
}

// varying lists the marker variables that are not in fixed.
var varying = []string{"python_version", "python_full_version", "implementation_version", "platform_machine", "platform_release", "platform_version"}

func checkVariables(m marker.Marker) (err error) {
	for _, name := range []string{m.Left.Variable, m.Right.Variable} {
		if _, known := fixed[name]; name != "" && !known && !slices.Contains(varying, name) {
			return fmt.Errorf("%q is not a marker variable", name)
		}
	}
	for _, part := range m.Parts {
		err = cmp.Or(err, checkVariables(part))
	}
	return err
}

// evaluate returns a marker's value under Python 3.minor.
func (on machine) evaluate(m marker.Marker, minor int) verdict {
	var found []verdict
	for _, part := range m.Parts {
		found = append(found, on.evaluate(part, minor))
	}
	switch m.Operator {
	case marker.And:
		return slices.Min(found)
	case marker.Or:
		return slices.Max(found)
	}
	for _, l := range on.values(m.Left, minor, m.Right.Text) {
		for _, r := range on.values(m.Right, minor, m.Left.Text) {
			found = append(found, verdictOf(holds(l, m.Operator, r)))
		}
	}
	if len(found) == 0 || slices.Min(found) != slices.Max(found) {
		return maybe
	}
	return found[0]
}

// values returns the values that must be tested for the operand under Python 3.minor, or none if they are unknown. For
// the full Python version, these are the first and the last release of that minor version. They also include `other`,
// the value on the other side of the comparison, if it lies in that range.
func (on machine) values(o marker.Operand, minor int, other string) []string {
	switch o.Variable {
	case "":
		return []string{o.Text}
	case "platform_machine":
		return []string{string(on)}
	case "python_version":
		return []string{fmt.Sprintf("3.%d", minor)}
	case "python_full_version", "implementation_version":
		ends := []string{fmt.Sprintf("3.%d.0", minor), fmt.Sprintf("3.%d.999", minor)}
		if strings.HasPrefix(other, fmt.Sprintf("3.%d.", minor)) && !strings.HasSuffix(other, "*") {
			return append(ends, other)
		}
		return ends
	}
	if value, ok := fixed[o.Variable]; ok {
		return []string{value}
	}
	return nil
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
