package npm

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"gavel/api/client/deps/fetch"
	"gavel/api/client/deps/internal/locktext"
)

// pnpmDir is a registry in files. pnpm makes a package's URL from its registry, name and version, and reads a
// file: URL from the disk.
const pnpmDir = "pnpm"

var (
	pnpmVersion = regexp.MustCompile(`^\d+\.\d+\.\d+[\w.+-]*$`)
	// connection matches the settings that say where a registry is and how to log in. They may have secrets.
	connection = regexp.MustCompile(`(?i)^(//|_|key$|cert$)|auth|token|password|secret|username|(registry|proxy)$`)
)

// inMirror adds a package at the place where pnpm looks for it.
func (r *reading) inMirror(e *entry, sum fetch.Sum) error {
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
	return r.file(e, sum, place)
}

// useMirror makes the mirror pnpm's registry. Variables are enough for most projects. But pnpm before 11 reads npm's
// variable, and shells drop the variable of a scope, so other projects get an .npmrc.
func (w *wanted) useMirror() error {
	if !slices.ContainsFunc(w.readings, func(r *reading) bool { return r.scopes != nil }) {
		return nil
	}
	mirror := "file://" + path.Join(w.at, pnpmDir) + "/"
	w.Env["pnpm_config_registry"], w.Env["npm_config_registry"] = mirror, mirror
	mixed := slices.ContainsFunc(w.readings, func(r *reading) bool { return r.lock != nil })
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

// writeNpmrc gives the build the project's .npmrc with other registries. The copy has no credentials, because the
// user may have kept the original from the upload.
func (r *reading) writeNpmrc(set values) {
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

// dropWorkspaceRegistries gives the build a pnpm-workspace.yaml without registries, which would count before the mirror.
func (r *reading) dropWorkspaceRegistries() error {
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

// workspace returns the project's pnpm-workspace.yaml. The node is empty if the file cannot be read, which pnpm reports.
func (s *settings) workspace() *yaml.Node {
	var n yaml.Node
	text, _, err := locktext.Read(filepath.Join(s.dir, pnpmWorkspace))
	if err != nil || locktext.CheckItems(text, locktext.MaxYAMLItems) != nil || yaml.Unmarshal(text, &n) != nil || len(n.Content) == 0 {
		return &yaml.Node{}
	}
	return n.Content[0]
}

// addWorkspaceRegistries makes the registries in pnpm-workspace.yaml count before those in .npmrc, as pnpm does.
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
