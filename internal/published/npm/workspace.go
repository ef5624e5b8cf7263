package npm

import (
	"cmp"
	"path"
	"strings"

	"go.yaml.in/yaml/v3"

	"gavel/internal/published/ecosystem"
)

// workspace has the packages of a commit.
type workspace struct {
	commit ecosystem.Commit
	byName map[string][]ecosystem.Candidate
}

func readWorkspace(commit ecosystem.Commit) *workspace {
	w := &workspace{commit, map[string][]ecosystem.Candidate{}}
	for _, file := range ecosystem.Named(commit, manifestFile) {
		if t, err := readManifest(commit, file); err == nil { // tests have broken manifests
			name := ecosystem.Text(t["name"])
			w.byName[name] = append(w.byName[name], ecosystem.Candidate{Path: file, Version: ecosystem.Text(t["version"]), Private: t["private"] == true})
		}
	}
	return w
}

// publishedRange returns the version range that yarn and pnpm publish for a "workspace:" or "catalog:" dependency of
// the package in dir. It returns written unchanged if the commit does not determine the range.
func (w *workspace) publishedRange(dir, name, written string) string {
	if catalog, ok := strings.CutPrefix(written, "catalog:"); ok {
		return cmp.Or(w.catalogRange(dir, cmp.Or(catalog, "default"), name), written)
	}
	wanted, ok := strings.CutPrefix(written, "workspace:")
	if !ok {
		return written
	}
	alias := ""
	if at := strings.LastIndexByte(wanted, '@'); at > 0 && !strings.HasPrefix(wanted, ".") {
		name, wanted = wanted[:at], wanted[at+1:]
		alias = "npm:" + name + "@"
	}
	switch {
	case strings.HasPrefix(wanted, "."):
		sibling, err := readManifest(w.commit, path.Join(dir, wanted, manifestFile))
		if err != nil {
			return written
		}
		if own := ecosystem.Text(sibling["name"]); own != name {
			alias = "npm:" + own + "@"
		}
		return alias + ecosystem.Text(sibling["version"])
	case wanted != "*" && wanted != "^" && wanted != "~" && wanted != "":
		return alias + wanted
	case len(w.byName[name]) != 1:
		return written
	}
	return alias + strings.TrimPrefix(wanted, "*") + w.byName[name][0].Version
}

// catalogRange returns a dependency's version range from the catalog in the nearest pnpm or yarn settings file, or "".
func (w *workspace) catalogRange(dir, catalog, name string) string {
	for ; ; dir = ecosystem.Dir(dir) {
		for _, file := range []string{"pnpm-workspace.yaml", ".yarnrc.yml"} {
			var settings struct {
				Catalog  map[string]string
				Catalogs map[string]map[string]string
			}
			text, ok := w.commit.Read(path.Join(dir, file))
			if !ok || yaml.Unmarshal(text, &settings) != nil {
				continue
			}
			if catalog == "default" && settings.Catalog != nil {
				return settings.Catalog[name]
			}
			return settings.Catalogs[catalog][name]
		}
		if dir == "" {
			return ""
		}
	}
}
