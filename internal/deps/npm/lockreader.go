package npm

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"gavel/internal/deps/fetch"
)

// lockReader holds the state for reading one lock file, including the npm settings that apply in its directory.
type lockReader struct {
	*wanted
	*lock
	*settings
	name string // of the lock file

	hashes map[string]string // integrity by name and version
	found  []release
	bare   []*entry // which have no hash
	others int      // packages for other platforms

	edited bool            // the build needs a changed pnpm-lock.yaml
	scopes map[string]bool // of the packages in pnpm's mirror; a package without a scope stands for itself
}

func (e *entry) label() string { return strings.TrimSpace(e.name + " " + e.version) }

// addAllEntries adds every package of the lock file.
func (r *lockReader) addAllEntries() error {
	r.hashes = map[string]string{}
	for _, e := range r.entries {
		if e.integrity != "" && e.version != "" && !strings.HasPrefix(e.resolved, "file:") {
			r.hashes[e.label()] = e.integrity
		}
	}
	for i := range r.entries {
		if e := &r.entries[i]; !e.bundled {
			if err := r.addEntry(e); err != nil {
				return fmt.Errorf("%s: %w", e.label(), err)
			}
		}
	}
	if err := r.checkAllHashed(); err != nil {
		return err
	}
	if r.old {
		r.recordV1Packages()
	} else {
		r.releases = append(r.releases, r.found...)
	}
	return nil
}

func (w *wanted) note(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(w.Notes, text) {
		w.Notes = append(w.Notes, text)
	}
}

// addEntry adds the package of one lock file entry.
func (r *lockReader) addEntry(e *entry) error {
	suits := !e.optional || e.installsOn(r.processor())
	web := e.resolved == "" || strings.HasPrefix(e.resolved, "https:") || strings.HasPrefix(e.resolved, "http:")
	switch {
	case e.link:
		r.checkLink(e)
		return nil
	case !suits && (!web || e.integrity == ""):
		r.others++
		return nil
	case strings.HasPrefix(e.resolved, "file:"):
		return r.addLocalTarball(e)
	case !web:
		return r.addGitPackage(e)
	}
	// npm sometimes forgets the hash at one place, and has it at another.
	asks := e.integrity == "" || e.resolved == ""
	integrity := e.integrity
	if integrity == "" {
		integrity = r.hashes[e.label()]
	}
	if integrity == "" {
		r.bare = append(r.bare, e)
		return nil
	}
	sum, err := parseIntegrity(integrity)
	if err != nil {
		return fmt.Errorf("invalid integrity hash: %w", err)
	}
	if e.resolved == "" && e.version == "" {
		return fmt.Errorf("the package has neither a version nor a URL: restore the entry %q of %s from version control", e.where, r.name)
	}
	r.recordRelease(e, sum, asks)
	if !suits {
		r.others++
		return nil
	}
	return r.addTarball(e, sum, contentPath(sum))
}

// recordRelease records the package's metadata, which npm may request from the registry.
func (r *lockReader) recordRelease(e *entry, sum fetch.Sum, asks bool) {
	v := release{
		where: e.where, name: e.name, version: e.version, asked: metadataURL(r.registryInBuild(e.name), e.name), tarball: e.resolved,
		sum: sum, asks: asks, about: e.about, top: e.where == "node_modules/"+e.name,
	}
	if v.tarball == "" {
		v.tarball = tarballOf(r.registryInBuild(e.name), e.name, e.version)
	}
	r.found = append(r.found, v)
	if folder := folderName(e.where); r.old && folder != e.name { // npm asks by this name
		v.asked, v.top = metadataURL(r.registryInBuild(folder), folder), true
		r.found = append(r.found, v)
	}
}

// addTarball adds the package's tarball to the wanted files, at the path `at` in the build.
func (r *lockReader) addTarball(e *entry, sum fetch.Sum, at string) error {
	address, err := tarballOf(r.registry(e.name), e.name, e.version), error(nil)
	if e.resolved != "" {
		if address, err = r.replaceRegistryHost(e.resolved); err != nil {
			return err
		}
	}
	from, err := r.source(e.name, address)
	if err != nil {
		return err
	}
	if f := r.places[at]; f != nil && f.Sums[0] == sum {
		if !slices.ContainsFunc(f.From, func(s fetch.Source) bool { return s.URL == address }) {
			f.From = append(f.From, from)
		}
		return nil
	}
	f := &fetch.File{
		Package: packageURL(e.name, e.version), Label: e.label(), Name: fileName(e.name, e.version), Lock: r.name,
		Sums: []fetch.Sum{sum}, From: []fetch.Source{from}, Place: at,
		Local: []string{filepath.Join(r.cache(), filepath.FromSlash(contentPath(sum)))},
	}
	if e.resolved == "" {
		f.Otherwise = func(ctx context.Context) (string, error) { return r.fetchViaMetadata(ctx, f, e) }
	}
	r.places[at] = f
	r.Files = append(r.Files, f)
	return nil
}

// fetchViaMetadata asks the registry's metadata for the URL of a package's tarball, and downloads the tarball. It is a fallback for
// registries that do not serve tarballs at the usual path.
func (r *lockReader) fetchViaMetadata(ctx context.Context, f *fetch.File, e *entry) (string, error) {
	from, err := r.source(e.name, metadataURL(r.registry(e.name), e.name))
	if err != nil {
		return "", err
	}
	if from.Header == nil {
		from.Header = http.Header{}
	}
	from.Header.Set("Accept", accepted[1])
	text, err := r.web.Get(ctx, []fetch.Source{from}, maxDocumentBytes)
	if err != nil {
		return "", err
	}
	var document struct {
		Versions map[string]struct {
			Dist struct {
				Tarball string `json:"tarball"`
			} `json:"dist"`
		} `json:"versions"`
	}
	if err := json.Unmarshal(text, &document); err != nil {
		return "", fmt.Errorf("%s does not answer like an npm registry: %w", fetch.Shown(from.URL), err)
	}
	address := document.Versions[e.version].Dist.Tarball
	if address == "" {
		return "", fmt.Errorf("%s has no version %s", fetch.Shown(from.URL), e.version)
	}
	if address, err = r.replaceRegistryHost(address); err != nil {
		return "", err
	}
	if from, err = r.source(e.name, address); err != nil {
		return "", err
	}
	again := *f
	again.From, again.Otherwise = []fetch.Source{from}, nil
	got, err := r.web.Fetch(ctx, []*fetch.File{&again}, nil)
	if err != nil {
		return "", err
	}
	return got[0].Path, nil
}

// packageURL returns the package URL (purl) of an npm package.
func packageURL(name, version string) string {
	parts := strings.Split(name, "/")
	for i, part := range parts {
		parts[i] = strings.ReplaceAll(url.PathEscape(part), "@", "%40")
	}
	out := "pkg:npm/" + strings.Join(parts, "/")
	if version != "" {
		out += "@" + strings.ReplaceAll(url.PathEscape(version), "+", "%2B")
	}
	return out
}
