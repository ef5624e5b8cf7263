package ecosystem

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"gavel/internal/base/lazyregexp"
)

// A package passes only if it is complete, and is the package that its name claims. This file holds the rules for that
// which all ecosystems share. They never read a package's members. They say which files a package may lack, and whether
// a directory of the commit may stand behind a file's name.

// maxNames limits the files that one verdict names. The report's list of left-out files has all of them.
const maxNames = 20

var (
	hidden    = lazyregexp.New(`(^|/)\.`)
	document  = lazyregexp.New(`(?i)^((readme|licen[cs]e|copying|notice|authors|changelog|changes|news|todo)(-[a-z0-9]+)*(\.txt)?|[^/]*\.(md|rst|adoc))$`)
	accessory = lazyregexp.New(`(?i)^(tests?|testdata|spec|fixtures|docs?|examples?|bench|benches|benchmarks?|ci|debian)/|^test\.[a-z]+$|(^|/)__tests__/|\.(test|spec)\.[a-z]+$`)
	// fixtureDir matches a directory of tests. A monorepo may have a real package such as packages/test, so that name
	// counts only at the top, or above the package.
	fixtureDir = lazyregexp.New(`(?i)^(tests?|spec|e2e)$|(^|/)(tests?|spec|e2e)/|(^|/)(__tests__|__mocks__|test[-_]?data|([^/]*[-_])?fixtures?_*)(/|$)`)
)

// IsHidden reports whether the name of a file, or of a directory above it, begins with a dot.
func IsHidden(file string) bool { return hidden.MatchString(file) }

// IsAccessory reports whether a file is no part of the product: a hidden file, a document, a test or an example. file
// is a path below the package's directory.
func IsAccessory(file string) bool {
	return IsHidden(file) || document.MatchString(file) || accessory.MatchString(file)
}

// Has reports whether sorted paths have a file. A link to a directory may be packed as the files below it.
func Has(paths []string, file string) bool {
	at, _ := slices.BinarySearch(paths, file+"/")
	return Paths(paths).Has(file) || at < len(paths) && strings.HasPrefix(paths[at], file+"/")
}

// Lacks returns one verdict that names the missing files, or none if there are none. reason follows the names.
func Lacks(missing []string, reason string) []Verdict {
	if len(missing) == 0 {
		return nil
	}
	missing = slices.Compact(slices.Sorted(slices.Values(missing)))
	var names []string
	for _, file := range missing[:min(len(missing), maxNames)] {
		names = append(names, fmt.Sprintf("%.200q", file))
	}
	list := strings.Join(names, ", ")
	if more := len(missing) - len(names); more > 0 {
		list += fmt.Sprintf(" and %d more", more)
	}
	return []Verdict{Judge(Unread, "it lacks %s, %s", list, reason)}
}

// Identity is what a package says about itself, and where the commit has it.
type Identity struct {
	Name, Version string
	Root          string // as in Layout
}

var (
	archiveSuffix = lazyregexp.New(`(?i)([-.](orig|src))?(\.tar)?\.(crate|tgz|tbz2?|txz|tar|gz|bz2|xz|zst|zip)$`)
	versioned     = lazyregexp.New(`^(.*?)[-_@]v?(\d+\.\d.*)$`)
	separators    = lazyregexp.New(`[-_./]+`)
	trailingZeros = lazyregexp.New(`(\.0)+$`)
)

// Findings returns the reasons why a package cannot pass under a file's name: the name is that of another package, or
// the package is a test's fixture. No build takes these findings back.
func (id Identity) Findings(fileName string) (findings []Verdict) {
	if !id.fits(archiveSuffix.ReplaceAllString(fileName, "")) {
		findings = append(findings, Judge(Unread, "it holds the package %.100q in version %.100q, which is not what the file's name says", id.Name, id.Version))
	}
	place := id.Root
	if id.hasName(path.Base(place)) { // a real package may be called test-fixtures
		place = path.Dir(place) + "/"
	}
	if fixtureDir.MatchString(place) {
		findings = append(findings, Judge(Unread, "it holds the commit's folder %.200q, which belongs to the tests", id.Root))
	}
	return findings
}

// fits reports whether a file's name, without its suffix, may be that of the package.
func (id Identity) fits(stem string) bool {
	for _, mark := range []string{"-", "-v"} {
		if name, ok := strings.CutSuffix(stem, mark+id.Version); ok && id.hasName(name) {
			return true
		}
	}
	if parts := versioned.FindStringSubmatch(stem); parts != nil {
		return id.hasName(parts[1]) && trailingZeros.ReplaceAllString(parts[2], "") == trailingZeros.ReplaceAllString(id.Version, "")
	}
	// A name without a version may stand for the commit's main package. Yarn calls each of its files package.tgz,
	// and the address of each crate ends in /download.
	return id.Root == "" || stem == "package" || stem == "download" || id.hasName(stem)
}

// hasName reports whether text spells the package's name. npm's registry leaves the scope out of a file's name.
func (id Identity) hasName(text string) bool {
	spelled := func(name string) string {
		return strings.ToLower(separators.ReplaceAllString(strings.TrimPrefix(name, "@"), "-"))
	}
	unscoped := id.Name[strings.LastIndexByte(id.Name, '/')+1:]
	return spelled(text) == spelled(id.Name) || spelled(text) == spelled(unscoped)
}
