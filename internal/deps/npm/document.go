package npm

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"gavel/internal/deps/fetch"
)

// release is a version of a package, as its registry describes it.
type release struct {
	where         string // in node_modules
	name, version string
	asked         string // the URL at which npm asks about the package
	tarball       string // the URL of its file
	sum           fetch.Sum
	asks          bool // npm asks for the tarball by its URL, because the lock file has not all about it
	about         object
	top           bool // it is the version that the project itself sees
}

// installFields lists the fields of package.json that npm needs to install a package. Lock files since version 2 also have these
// fields.
var installFields = []string{
	"dependencies", "optionalDependencies", "peerDependencies", "peerDependenciesMeta", "bundleDependencies", "bundledDependencies",
	"bin", "directories", "engines", "os", "cpu", "libc", "hasInstallScript", "deprecated",
}

// document is the metadata that a registry returns for a package.
type document struct {
	Name     string                    `json:"name"`
	Tags     map[string]string         `json:"dist-tags"`
	Versions map[string]map[string]any `json:"versions"`
}

// documents returns cache files with the metadata that registries would return for these packages. The metadata lets
// npm find the packages by name and version, as "npx" and "npm install" do.
func documents(releases []release) cacheFiles {
	releases = slices.DeleteFunc(slices.Clone(releases), func(r release) bool { return r.version == "" }) // it is only known by its URL
	all := map[string]*document{}
	for _, r := range releases {
		d := all[r.asked]
		if d == nil {
			d = &document{r.name, map[string]string{}, map[string]map[string]any{}}
			all[r.asked] = d
		}
		if d.Tags["latest"] == "" || r.top {
			d.Tags["latest"] = r.version
		}
		if _, known := d.Versions[r.version]; !known || !r.asks { // another place may say more about it
			d.Versions[r.version] = r.manifest()
		}
	}
	out := cacheFiles{}
	for _, address := range slices.Sorted(maps.Keys(all)) {
		text, _ := json.Marshal(all[address]) // what was read as JSON can be written
		out.addResponse(address, text)
	}
	for _, r := range releases {
		if !r.asks || r.sum == (fetch.Sum{}) {
			continue
		}
		dist := all[r.asked].Versions[r.version]["dist"].(map[string]string)
		for _, address := range []string{stripCredentials(r.tarball), dist["tarball"]} {
			out.addIndexEntry(address, r.sum, 0, "application/octet-stream", map[string]string{})
		}
	}
	return out
}

// manifest returns the metadata that a registry has for this version of the package.
func (r *release) manifest() map[string]any {
	out := map[string]any{"name": r.name, "version": r.version}
	for _, word := range installFields {
		if present(r.about[word]) {
			out[word] = r.about[word]
		}
	}
	dist := map[string]string{"tarball": stripCredentials(r.tarball)}
	if r.sum != (fetch.Sum{}) { // else it is in the file of another package
		dist["integrity"] = integrityOf(r.sum)
	}
	out["dist"] = dist
	return out
}

// addMetadata adds the registry metadata for the packages of all lock files to the build's cache. Lock files of version 1
// lack the data, so for those it is read from the tarballs after they have been fetched.
func (w *wanted) addMetadata() {
	if len(w.olds) == 0 {
		maps.Copy(w.Written, documents(w.releases))
		return
	}
	w.Index = func(got []fetch.Got) (map[string][]byte, error) {
		more, err := readManifests(context.Background(), w.olds, got)
		if err != nil {
			return nil, err
		}
		return documents(append(more, w.releases...)), nil
	}
}

// registryInBuild returns the registry that npm in the build will ask about a package. In the build, npm has only the project's
// settings and npm_config_registry.
func (s *settings) registryInBuild(name string) string {
	scope, _, scoped := strings.Cut(name, "/")
	if address := s.project[scope+":registry"]; scoped && address != "" && firstUnsetVariable(address) == "" {
		return strings.TrimRight(stripCredentials(address), "/") + "/"
	}
	return publicRegistry
}
