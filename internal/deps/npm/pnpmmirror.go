package npm

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"gavel/internal/base/lazyregexp"
	"gavel/internal/deps/fetch"
	"gavel/internal/deps/locktext"
)

// pnpmDir is the directory of the file-based registry (the mirror) from which pnpm installs in the build. This works
// because pnpm derives a package's URL from its registry, name and version, and reads file: URLs from the disk.
const pnpmDir = "pnpm"

var (
	pnpmVersion = lazyregexp.New(`^\d+\.\d+\.\d+[\w.+-]*$`)
	// connection matches the names of settings that give a registry's address or credentials. Their values may contain
	// secrets.
	connection = lazyregexp.New(`(?i)^(//|_|key$|cert$)|auth|token|password|secret|username|(registry|proxy)$`)
)

// addToMirror adds a package to the file-based registry, at the path where pnpm looks for it.
func (r *lockReader) addToMirror(e *entry, sum fetch.Sum) error {
	version, _, _ := strings.Cut(e.version, "+") // pnpm leaves it out of the URL
	place := tarballOf(pnpmDir+"/", e.name, version)
	if !fs.ValidPath(place) {
		return errors.New("its name points outside the registry: restore the file from version control")
	}
	if r.scopes == nil {
		r.scopes = map[string]bool{}
	}
	scope, _, _ := strings.Cut(e.name, "/")
	r.scopes[scope] = true
	if was := r.places[place]; was != nil && was.Sums[0].Kind != sum.Kind {
		return nil // another lock file has the package with another kind of hash, and pnpm checks both
	}
	return r.addTarball(e, sum, place)
}

// useMirror configures pnpm in the build to use the registry that consists of local files. Environment variables are
// enough for most projects. Two kinds of project get a generated .npmrc. One also uses npm: pnpm before version 11
// reads the same variable as npm, so the two could not have different registries. The other has registries for scopes
// such as @acme: shells drop the variable for a scope.
func (w *wanted) useMirror() error {
	if !slices.ContainsFunc(w.readings, func(r *lockReader) bool { return r.scopes != nil }) {
		return nil
	}
	mirror := "file://" + path.Join(w.at, pnpmDir) + "/"
	w.Env["pnpm_config_registry"], w.Env["npm_config_registry"] = mirror, mirror
	mixed := slices.ContainsFunc(w.readings, func(r *lockReader) bool { return r.lock != nil })
	if mixed {
		delete(w.Env, "npm_config_registry")
	}
	for _, r := range w.readings {
		if r.scopes == nil {
			if mixed && r.project["registry"] != "" {
				r.writeNpmrc(values{"registry": publicRegistry})
			}
			continue
		}
		set := values{}
		for scope := range r.scopes {
			if scope == "@jsr" || r.project[scope+":registry"] != "" { // pnpm has a default for JSR
				set[scope+":registry"] = mirror
			}
		}
		if mixed || len(set) > 0 {
			set["registry"] = mirror
			r.writeNpmrc(set)
		}
		if err := r.dropWorkspaceRegistries(); err != nil {
			return err
		}
	}
	return nil
}

// writeNpmrc gives the build a copy of the project's .npmrc, with the registries in `set`. The copy has no credentials,
// because the user may have excluded the original from the upload.
func (r *lockReader) writeNpmrc(set values) {
	for name, value := range r.project {
		if set[name] == "" && !connection.MatchString(name) && !strings.Contains(value, "://") { // a URL can have a secret anywhere, and a build reaches none
			set[name] = value
		}
	}
	var text []byte
	for _, name := range slices.Sorted(maps.Keys(set)) {
		list := strings.Split(set[name], between)
		if len(list) > 1 || strings.HasSuffix(name, "-pattern") {
			name += "[]"
		}
		for _, value := range list {
			text = fmt.Appendf(text, "%s=%s\n", name, strings.NewReplacer(`\`, `\\`, ";", `\;`, "#", `\#`).Replace(value))
		}
	}
	r.Written[fetch.InProject(path.Join(path.Dir(r.name), ".npmrc"))] = text
}

// dropWorkspaceRegistries gives the build a copy of pnpm-workspace.yaml without its registries, which would otherwise
// take precedence over the file-based registry.
func (r *lockReader) dropWorkspaceRegistries() error {
	top := r.workspace()
	before := len(top.Content)
	for i := before - 2; i >= 0 && top.Kind == yaml.MappingNode; i -= 2 {
		if name := top.Content[i].Value; name == "registry" || name == "registries" {
			top.Content = slices.Delete(top.Content, i, i+2)
		}
	}
	if len(top.Content) == before {
		return nil
	}
	return r.writeYAML(path.Join(path.Dir(r.name), pnpmWorkspace), top)
}

const pnpmWorkspace = "pnpm-workspace.yaml"

// workspace returns the project's parsed pnpm-workspace.yaml. If the file cannot be read, it returns an empty node, and
// leaves the error for pnpm to report.
func (s *settings) workspace() *yaml.Node {
	var n yaml.Node
	text, _, err := locktext.Read(filepath.Join(s.dir, pnpmWorkspace))
	if err != nil || locktext.CheckItems(text, locktext.MaxYAMLItems) != nil || yaml.Unmarshal(text, &n) != nil || len(n.Content) == 0 {
		return &yaml.Node{}
	}
	return n.Content[0]
}

// addWorkspaceRegistries adds the registries from pnpm-workspace.yaml to the settings. As in pnpm, they take precedence
// over those in .npmrc.
func (s *settings) addWorkspaceRegistries() {
	top, found := s.workspace(), values{}
	for scope, address := range pairs(field(top, "registries")) {
		found[strings.TrimPrefix(scope+":registry", "default:")] = address.Value
	}
	if address := field(top, "registry").Value; address != "" {
		found["registry"] = address
	}
	// A foreign project could send a variable's secret to its host.
	maps.DeleteFunc(found, func(_, address string) bool { return address == "" || strings.Contains(address, "${") })
	s.plain = s.registry("")
	s.layers = slices.Insert(s.layers, 1, found)
}
