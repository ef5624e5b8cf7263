package packageregistry

import (
	"crypto/sha1"
	"crypto/sha512"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"path"
	"strings"
)

// NPMPackage is one version of a package of an npm registry.
type NPMPackage struct {
	Name, Version string // a name may have a scope: @scope/name
	// Files are by their path in the package. A package.json gets name and version if it has none,
	// and is made if it is missing. A file that begins with #! is executable.
	Files map[string]string
}

// NPM is a registry for npm and for the tools that speak its protocol.
type NPM struct {
	packages map[string]*npmPackage // by name
	tarballs map[string][]byte      // by path on the registry
}

type npmPackage struct {
	latest   string
	versions map[string]map[string]any // what package.json says, and what the registry adds
}

// NewNPM returns a registry with these packages. The latest version of a package is the one that
// was given last.
func NewNPM(packages ...NPMPackage) (*NPM, error) {
	r := &NPM{packages: map[string]*npmPackage{}, tarballs: map[string][]byte{}}
	for _, p := range packages {
		manifest := map[string]any{}
		if text := p.Files["package.json"]; text != "" {
			if err := json.Unmarshal([]byte(text), &manifest); err != nil {
				return nil, fmt.Errorf("package.json of %s %s: %w", p.Name, p.Version, err)
			}
		}
		manifest["name"], manifest["version"] = p.Name, p.Version
		tarball, err := packNPM(p.Files, manifest)
		if err != nil {
			return nil, fmt.Errorf("packing %s %s: %w", p.Name, p.Version, err)
		}
		if r.packages[p.Name] == nil {
			r.packages[p.Name] = &npmPackage{versions: map[string]map[string]any{}}
		}
		r.packages[p.Name].latest = p.Version
		r.packages[p.Name].versions[p.Version] = manifest
		r.tarballs[npmPath(p.Name, p.Version)] = tarball
		describeNPM(manifest, p.Files)
	}
	return r, nil
}

// describeNPM adds to a manifest what a registry finds out about a package's files.
func describeNPM(manifest map[string]any, files map[string]string) {
	scripts, _ := manifest["scripts"].(map[string]any)
	for _, event := range []string{"preinstall", "install", "postinstall"} {
		if scripts[event] != nil {
			manifest["hasInstallScript"] = true
		}
	}
	if files["npm-shrinkwrap.json"] != "" {
		manifest["_hasShrinkwrap"] = true
	}
}

func npmPath(name, version string) string {
	return fmt.Sprintf("/%s/-/%s-%s.tgz", name, path.Base(name), version)
}

// packNPM packs files as npm does: below the directory package.
func packNPM(files map[string]string, manifest map[string]any) ([]byte, error) {
	text, err := json.MarshalIndent(manifest, "", "  ")
	if err != nil {
		return nil, err
	}
	files = maps.Clone(files)
	if files == nil {
		files = map[string]string{}
	}
	files["package.json"] = string(text)
	return tarball("package", files, func(text string) bool { return strings.HasPrefix(text, "#!") })
}

// Tarball returns the file of a package, or nil.
func (r *NPM) Tarball(name, version string) []byte { return r.tarballs[npmPath(name, version)] }

// NPMIntegrity returns the hash of a tarball as lock files write it.
func NPMIntegrity(tarball []byte) string {
	sum := sha512.Sum512(tarball)
	return "sha512-" + base64.StdEncoding.EncodeToString(sum[:])
}

// ServeHTTP answers what npm install asks. URLs of tarballs have the host that was asked.
func (r *NPM) ServeHTTP(w http.ResponseWriter, q *http.Request) {
	if tarball := r.tarballs[q.URL.Path]; tarball != nil {
		w.Header().Set("Content-Type", "application/octet-stream")
		serveFile(w, q, tarball)
		return
	}
	name := strings.TrimPrefix(q.URL.Path, "/")
	p := r.packages[name]
	if p == nil {
		http.NotFound(w, q)
		return
	}
	versions := map[string]any{}
	for version, manifest := range p.versions {
		tarball := r.Tarball(name, version)
		old := sha1.Sum(tarball)
		manifest = maps.Clone(manifest)
		manifest["dist"] = map[string]any{
			"tarball":   "http://" + q.Host + npmPath(name, version),
			"integrity": NPMIntegrity(tarball),
			"shasum":    hex.EncodeToString(old[:]),
		}
		versions[version] = manifest
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(map[string]any{"name": name, "dist-tags": map[string]string{"latest": p.latest}, "versions": versions})
}
