package python

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"deps.dev/util/pypi"
	"deps.dev/util/semver"

	"gavel/internal/base/lazyregexp"
	"gavel/internal/deps/fetch"
)

// requirement is a package that a requirements file names.
type requirement struct {
	lock       string // the file, by its path in the project
	line       int
	name       string // normalised
	version    string // exactly this one; empty if it is not said
	url        string // of its file, with the values of environment variables
	plainURL   string // as pip sees it in the build, where these variables are not set
	path       string // of a file or directory of the project, instead of an address
	condition  string // its marker
	sums       []fetch.Sum
	made       pythons // the versions of Python for which the file was made
	needed     pythons // those of them that may need it
	constraint bool    // it only counts if another package needs it
	from       string  // the file with the constraint that has its hashes, if it has none itself

	commit *fetch.Commit // instead of files
	offers []*offer      // its files, if the lock file has their addresses
	scope  *scope        // where it is, if the lock file says that for each package
}

// label returns the package's name and version, for messages.
func (q *requirement) label() string {
	if q.version == "" {
		return q.name
	}
	return q.name + " " + q.version
}

// place returns the requirement's file and line number, for messages.
func (q *requirement) place() string {
	if q.line == 0 {
		return q.lock
	}
	return fmt.Sprintf("%s line %d", q.lock, q.line)
}

var (
	named   = lazyregexp.New(`^([A-Za-z0-9](?:[A-Za-z0-9._-]*[A-Za-z0-9])?)\s*(?:\[[^\]]*\])?\s*(.*)$`)
	pinned  = lazyregexp.New(`^\(?\s*===?\s*([^\s,*()]+)\s*\)?$`)
	address = lazyregexp.New(`^(?:[A-Za-z][A-Za-z0-9+.-]*://|file:)`)
)

// parseRequirement parses the part of a line before its options. plain is the same text with environment variables left
// unexpanded.
func parseRequirement(text, plain string) (*requirement, error) {
	if strings.HasSuffix(text, `\`) {
		return nil, errors.New("has a space after its final backslash, so pip does not join it with the next line: remove the space")
	}
	if isTarget(text) {
		q := &requirement{}
		return q, q.parseTarget(text, plain)
	}
	found := named.FindStringSubmatch(text)
	if found == nil {
		return nil, fmt.Errorf("has %.100q, which is not a package name", fetch.Shown(text))
	}
	q := &requirement{name: pypi.CanonPackageName(found[1])}
	rest := found[2]
	if target, ok := strings.CutPrefix(rest, "@"); ok {
		_, unknown, _ := strings.Cut(plain, "@")
		return q, q.parseTarget(target, unknown)
	}
	exact, condition, _ := strings.Cut(rest, ";")
	exact = strings.TrimSpace(exact)
	if exact != "" && !strings.ContainsAny(exact[:1], "(<>=!~") {
		return nil, fmt.Errorf("names %s followed by %.50q, which is not a version such as ==1.2", found[1], exact)
	}
	if v := pinned.FindStringSubmatch(exact); v != nil {
		q.version = v[1]
	}
	q.condition = strings.TrimSpace(condition)
	return q, nil
}

// isTarget reports whether pip treats a requirement as a bare path or URL, without a package name.
func isTarget(text string) bool {
	path, _ := cutMarker(text)
	path, _, _ = strings.Cut(path, "[") // extras
	named, _, _ := strings.Cut(path, "@")
	return address.MatchString(path) || strings.HasPrefix(path, ".") || strings.Contains(strings.TrimSpace(named), "/") || isArchive(path) && !strings.ContainsAny(path, "=<> ")
}

// parseTarget parses the URL or the path of a package that does not come from an index, and stores it in q.
func (q *requirement) parseTarget(target, plain string) error {
	// Only a blank separates an address from a marker, because addresses may have semicolons.
	target, condition := cutMarker(strings.TrimSpace(target))
	plain, _ = cutMarker(strings.TrimSpace(plain))
	scheme := strings.ToLower(strings.TrimRight(address.FindString(target), ":/"))
	system, _, versioned := strings.Cut(scheme, "+")
	if q.name == "" {
		q.name = nameOf(target)
	}
	switch {
	case versioned: // also a commit: pip clones with a filter, which does not end for a repository without history
		return fmt.Errorf("installs %s from a %s repository, which pip does not allow in a file with hashes: give a release version, or an archive's URL and hash", q.label(), system)
	case scheme == "http", scheme == "https":
		q.url, q.plainURL = target, plain
		if file, ok := parseFile(q.name, fileName(target)); ok {
			q.version = file.version
		}
	case scheme == "file", scheme == "":
		q.path, _, _ = strings.Cut(strings.TrimPrefix(strings.TrimPrefix(target, "file:"), "//"), "#")
	default:
		return fmt.Errorf("installs %s from a URL with the scheme %s, but pip supports only http, https and file", q.label(), scheme)
	}
	q.condition = strings.TrimSpace(condition)
	return nil
}

// nameOf derives a package's name from its URL or path.
func nameOf(target string) string {
	_, fragment, _ := strings.Cut(target, "#")
	for part := range strings.SplitSeq(fragment, "&") {
		if egg, ok := strings.CutPrefix(part, "egg="); ok {
			return pypi.CanonPackageName(egg)
		}
	}
	name := fileName(target)
	if w, err := pypi.ParseWheelName(name); err == nil {
		return pypi.CanonPackageName(w.Name)
	}
	return name
}

func cutMarker(text string) (target, condition string) {
	if before, after, ok := strings.Cut(text, " ;"); ok {
		return strings.TrimSpace(before), after
	}
	if before, after, ok := strings.Cut(text, "; "); ok {
		return before, after
	}
	return text, ""
}

// kinds lists the hash algorithms that pip accepts.
var kinds = []fetch.Kind{fetch.SHA256, fetch.SHA384, fetch.SHA512}

func parseHash(text string) (fetch.Sum, error) {
	kind, sum, ok := strings.Cut(text, ":")
	if !ok || !slices.Contains(kinds, fetch.Kind(kind)) {
		return fetch.Sum{}, fmt.Errorf("%.100q is not a hash that pip accepts, such as sha256:…", text)
	}
	return fetch.ParseHex(fetch.Kind(kind), strings.ToLower(sum))
}

// addHashes adds the hashes of a line's options, or else the one in the fragment of the address.
func (q *requirement) addHashes(list []string) error {
	if len(list) == 0 {
		_, fragment, _ := strings.Cut(q.url, "#")
		for part := range strings.SplitSeq(fragment, "&") {
			if kind, sum, ok := strings.Cut(part, "="); ok && slices.Contains(kinds, fetch.Kind(kind)) {
				list = append(list, kind+":"+sum)
			}
		}
	}
	for _, text := range list {
		s, err := parseHash(text)
		if err != nil {
			return fmt.Errorf("names %s with a hash that cannot be read: %w", q.label(), err)
		}
		if !slices.Contains(q.sums, s) {
			q.sums = append(q.sums, s)
		}
	}
	return nil
}

// sameVersion reports whether a file's version matches the requested version. 1.0 matches 1.0.0, and a local version
// such as 2.1+cpu matches a request for 2.1.
func sameVersion(asked, has string) bool {
	a, b := plainVersion(asked), plainVersion(has)
	if !strings.Contains(a, "+") {
		b, _, _ = strings.Cut(b, "+")
	}
	if a == b {
		return true
	}
	va, err := semver.PyPI.Parse(a)
	if err != nil {
		return false
	}
	vb, err := semver.PyPI.Parse(b)
	return err == nil && va.Compare(vb) == 0
}

// plainVersion normalises a version, so that the different spellings that tools use in file names compare equal.
func plainVersion(v string) string {
	public, local, is := strings.Cut(strings.ToLower(strings.TrimSpace(v)), "+")
	if !is {
		return strings.ReplaceAll(public, "_", "-")
	}
	return strings.ReplaceAll(public, "_", "-") + "+" + strings.NewReplacer("-", ".", "_", ".").Replace(local)
}
