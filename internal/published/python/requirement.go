package python

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"deps.dev/util/pypi"

	"gavel/internal/base/lazyregexp"
	"gavel/internal/deps/python/marker"
)

const namePattern = `[A-Za-z0-9](?:[A-Za-z0-9._-]*[A-Za-z0-9])?`

var (
	validName        = lazyregexp.New(`^` + namePattern + `$`)
	requirementParts = lazyregexp.New(`^(` + namePattern + `)[ \t]*(?:\[([\w., \t-]*)\])?[ \t]*(?:@[ \t]*(\S+)(?:[ \t]+;(.*))?|([^;@]*)(?:;(.*))?)$`)
	specifierParts   = lazyregexp.New(`^(===|==|~=|!=|<=|>=|<|>)[ \t]*([\w.*+!-]+)$`)
	plainRelease     = lazyregexp.New(`^\d+(\.\d+)*$`)
)

// canonicalName returns a name as installers compare it. An invalid name stays as it is, so it equals no valid one.
func canonicalName(name string) string {
	if !validName.MatchString(name) {
		return name
	}
	return pypi.CanonPackageName(name)
}

// canonicalVersion returns the same text for versions that PEP 440 calls equal.
func canonicalVersion(version string) string {
	version = pypi.CanonVersion(version)
	if plainRelease.MatchString(version) {
		for strings.HasSuffix(version, ".0") {
			version = strings.TrimSuffix(version, ".0")
		}
	}
	return version
}

// canonicalSpecifiers returns the sorted parts of a text such as ">=3.8, <4".
func canonicalSpecifiers(text string) ([]string, error) {
	var all []string
	for one := range strings.SplitSeq(text, ",") {
		one = strings.Trim(one, " \t")
		parts := specifierParts.FindStringSubmatch(one)
		switch {
		case one == "":
		case parts == nil:
			return nil, fmt.Errorf("%.100q is not a range of versions", text)
		case parts[1] == "~=", parts[1] == "===", strings.Contains(parts[2], "*"): // here the number of parts counts
			all = append(all, parts[1]+parts[2])
		default:
			all = append(all, parts[1]+canonicalVersion(parts[2]))
		}
	}
	return set(all), nil
}

// dependencyList collects requirements in canonical spelling. A requirement gets one entry for each alternative of its
// environment marker, because build back ends join and split alternatives freely. Each entry begins with the package's
// name, followed by a space if there is more.
type dependencyList []string

// add adds a requirement of PEP 508. group is "", "EXTRA", ":MARKER" or "EXTRA:MARKER", as setuptools writes it.
func (l *dependencyList) add(text, group string) error {
	if len(text)+len(group) > maxRequirementBytes || len(*l) > maxDependencies {
		return errors.New("the requirements are too long or too many")
	}
	parts := requirementParts.FindStringSubmatch(strings.Trim(text, " \t"))
	if parts == nil {
		return fmt.Errorf("%.100q is not a requirement", text)
	}
	words := []string{canonicalName(parts[1])}
	if extras := canonicalNames(fields(parts[2], ",")); len(extras) > 0 {
		words = append(words, "["+strings.Join(extras, ",")+"]")
	}
	versions := strings.Trim(parts[5], " \t")
	if strings.HasPrefix(versions, "(") && strings.HasSuffix(versions, ")") {
		versions = versions[1 : len(versions)-1]
	}
	specifiers, err := canonicalSpecifiers(versions)
	if err != nil {
		return err
	}
	if len(specifiers) > 0 {
		words = append(words, strings.Join(specifiers, ","))
	}
	if parts[3] != "" {
		words = append(words, "@", parts[3])
	}
	extra, shared, _ := strings.Cut(group, ":")
	if extra != "" {
		extra = `extra == "` + extra + `"`
	}
	all := clauses{nil}
	for _, condition := range []string{parts[4], parts[6], shared, extra} {
		one, err := parseMarker(condition)
		if err == nil {
			all, err = all.and(one)
		}
		if err != nil {
			return fmt.Errorf("the marker %.100q %w", condition, err)
		}
	}
	for _, clause := range all {
		entry := strings.Join(words, " ")
		if len(clause) > 0 {
			entry += " ; " + strings.Join(set(clause), " and ")
		}
		*l = append(*l, entry)
	}
	return nil
}

// dependenciesOf returns the sorted dependencyList entries for all requirements in groups. A key of groups has the form
// that dependencyList.add takes.
func dependenciesOf(groups map[string][]string) ([]string, error) {
	var l dependencyList
	for group, requirements := range groups {
		for _, text := range requirements {
			if err := l.add(text, group); err != nil {
				return nil, err
			}
		}
	}
	return set(l), nil
}

func canonicalNames(names []string) (all []string) {
	for _, name := range names {
		all = append(all, canonicalName(name))
	}
	return set(all)
}

// clauses is an environment marker in disjunctive normal form. It is true if all comparisons of at least one clause are
// true.
type clauses [][]string

var (
	errMarkerSyntax = errors.New("is not valid")
	errMarkerSize   = errors.New("has too many alternatives")
)

func (a clauses) and(b clauses) (both clauses, err error) {
	if len(a)*len(b) > maxClauses {
		return nil, errMarkerSize
	}
	for _, left := range a {
		for _, right := range b {
			both = append(both, slices.Concat(left, right))
		}
	}
	return both, nil
}

func parseMarker(text string) (clauses, error) {
	if strings.Trim(text, " \t") == "" {
		return clauses{nil}, nil
	}
	m, err := marker.Parse(text)
	if err != nil || strings.ContainsFunc(text, func(r rune) bool { return unicode.IsSpace(r) && r != ' ' && r != '\t' }) { // installers accept no other blank
		return nil, errMarkerSyntax
	}
	return clausesOf(m)
}

func clausesOf(m marker.Marker) (clauses, error) {
	if m.Parts == nil {
		return comparison(m)
	}
	var all clauses
	for i, part := range m.Parts {
		one, err := clausesOf(part)
		if err != nil {
			return nil, err
		}
		if i == 0 || m.Operator == marker.Or {
			all = append(all, one...)
		} else if all, err = all.and(one); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// comparison returns the canonical spelling of one comparison. It refuses a string with a quotation mark in it, which
// could make two different markers look equal.
func comparison(m marker.Marker) (clauses, error) {
	if strings.ContainsAny(m.Left.Text+m.Right.Text, `'"`) {
		return nil, errMarkerSyntax
	}
	if m.Left.Variable == "extra" {
		m.Right.Text = canonicalName(m.Right.Text)
	}
	spell := func(o marker.Operand) string { return cmp.Or(o.Variable, "'"+o.Text+"'") }
	return clauses{{spell(m.Left) + " " + m.Operator + " " + spell(m.Right)}}, nil
}
