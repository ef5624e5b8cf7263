package npm

import (
	"fmt"
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"gavel/internal/base/plural"
	"gavel/internal/deps/fetch"
)

// resolveLocal resolves a path that is relative to the lock file's directory, and reports whether the result is inside the
// project.
func (r *lockReader) resolveLocal(name string) (string, bool) {
	name = strings.TrimPrefix(name, "file:")
	if plain, err := url.PathUnescape(name); err == nil {
		name = plain
	}
	at := filepath.FromSlash(name)
	if !filepath.IsAbs(at) {
		at = filepath.Join(r.settings.dir, at)
	}
	rel, err := filepath.Rel(r.wanted.dir, at)
	return at, err == nil && filepath.IsLocal(rel)
}

// checkLink warns the user if a linked package's directory is outside the project, where the build cannot see it.
func (r *lockReader) checkLink(e *entry) {
	if e.resolved == "" {
		return
	}
	if _, in := r.resolveLocal(e.resolved); !in {
		r.note("%s: %s is linked to %s, which is outside the project, so that the build does not see it", r.name, e.label(), strings.TrimPrefix(e.resolved, "file:"))
	}
}

// addLocalTarball adds a package whose tarball is a file on this machine. It skips a tarball inside the project, because that is
// uploaded anyway and npm reads it there.
func (r *lockReader) addLocalTarball(e *entry) error {
	if !tarball.MatchString(e.resolved) { // npm before 9.4 copied directories
		r.checkLink(e)
		return nil
	}
	at, in := r.resolveLocal(e.resolved)
	if in {
		return nil
	}
	if e.integrity == "" {
		return fmt.Errorf("its file %s is outside the project and has no hash in the lock file: move the file into the project, and update its path in package.json and the lock file", at)
	}
	sum, err := parseIntegrity(e.integrity)
	if err != nil {
		return fmt.Errorf("invalid integrity hash: %w", err)
	}
	place := contentPath(sum)
	if r.places[place] != nil {
		return nil
	}
	f := &fetch.File{
		Package: packageURL(e.name, e.version), Label: e.label(), Name: filepath.Base(at), Lock: r.name, Sums: []fetch.Sum{sum},
		From: []fetch.Source{{URL: (&url.URL{Scheme: "file", Path: filepath.ToSlash(at)}).String()}}, Place: place,
	}
	r.places[place] = f
	r.Files = append(r.Files, f)
	return nil
}

// checkAllHashed returns an error if any package has no hash, so that its file cannot be verified. The error does not suggest
// npm install, which can choose other versions and rewrites a yarn.lock in the same directory.
func (r *lockReader) checkAllHashed() error {
	if len(r.bare) > 0 {
		return fmt.Errorf("%s no integrity hash, which gavel needs to check the file: \"npm view %s dist.integrity\" prints the hash. Add the hash as \"integrity\" to the entry %q, and do the same for similar entries",
			listWithVerb(r.bare, "has", "have"), strings.Replace(r.bare[0].label(), " ", "@", 1), r.bare[0].where)
	}
	return nil
}

// listWithVerb returns the names of the first few packages in list, followed by the singular verb `one` or the plural verb
// `more`.
func listWithVerb(list []*entry, one, more string) string {
	var names []string
	for _, e := range list {
		if label := e.label(); !slices.Contains(names, label) {
			names = append(names, label)
		}
	}
	switch n := len(names); {
	case n == 1:
		return names[0] + " " + one
	case n > maxNamed:
		return fmt.Sprintf("%s and %s %s", strings.Join(names[:maxNamed], ", "), plural.Of(n-maxNamed, "other package", "other packages"), more)
	default:
		return strings.Join(names[:n-1], ", ") + " and " + names[n-1] + " " + more
	}
}
