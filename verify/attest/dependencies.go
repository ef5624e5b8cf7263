package attest

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Dependency is a package that was available to a build. The package is an input file whose hash is in the
// requester's lock file.
type Dependency struct {
	URL    string // its package URL, such as pkg:golang/github.com/google/uuid@v1.6.0
	Digest Digest // the file's digest; statements omit the size
}

// SourceDir and DependenciesDir are the only two directories in the input root of a build with dependencies. The command
// starts in SourceDir or below it.
const (
	SourceDir       = "src"
	DependenciesDir = "deps"
)

// gitTreeBesideRule names the rule that turns a commit and its dependencies into an input root of exactly two directories.
// SourceDir holds the commit's tree, converted by GitTreeRule. DependenciesDir holds the dependencies, and the statement gives
// that directory's digest. Package verify/gitsource computes such an input root.
const gitTreeBesideRule = "gavel:git-tree-beside-dependencies/v1"

const (
	packageURLPrefix = "pkg:"
	// maxPackageURLBytes limits the length of a package URL. No registry allows names and versions that long.
	maxPackageURLBytes = 1 << 10
)

// ErrDependency says that a list of dependencies is malformed.
var ErrDependency = errors.New("invalid dependency list")

// CheckDependencies returns an error unless each entry has a package URL, and the list is sorted by
// URL and digest without repeats.
func CheckDependencies(list []Dependency) error {
	for i, d := range list {
		if !isPackageURL(d.URL) {
			return fmt.Errorf("%w: %s is not a package URL such as pkg:npm/left-pad@1.3.0", ErrDependency, shownClaim(d.URL))
		}
		if i > 0 && CompareDependencies(list[i-1], d) >= 0 {
			return fmt.Errorf("%w: %s is out of order or listed twice", ErrDependency, shownClaim(d.URL))
		}
	}
	return nil
}

func isPackageURL(s string) bool {
	rest, ok := strings.CutPrefix(s, packageURLPrefix)
	return ok && rest != "" && len(s) <= maxPackageURLBytes && !strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r > '~' })
}

// CompareDependencies orders dependencies by URL, and then by digest.
func CompareDependencies(a, b Dependency) int {
	if c := strings.Compare(a.URL, b.URL); c != 0 {
		return c
	}
	return slices.Compare(a.Digest.SHA256[:], b.Digest.SHA256[:])
}

// packages converts the dependencies to entries of SLSA's resolvedDependencies.
func (p *Provenance) packages() []dependency {
	out := make([]dependency, len(p.Dependencies))
	for i, d := range p.Dependencies {
		out[i] = dependency{URI: d.URL, Digest: dependencyDigest{SHA256: hexDigest(d.Digest.SHA256)}}
	}
	return out
}

// readPackages reads those entries of resolvedDependencies that are packages.
func (r *Recipe) readPackages(list []dependency) error {
	for _, entry := range list {
		if !strings.HasPrefix(entry.URI, packageURLPrefix) {
			continue
		}
		d := Dependency{URL: entry.URI}
		if err := readDigest("dependency "+shownClaim(entry.URI), entry.Digest.SHA256, &d.Digest.SHA256); err != nil {
			return err
		}
		r.Dependencies = append(r.Dependencies, d)
	}
	return CheckDependencies(r.Dependencies)
}
