package cargo

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"gavel/internal/deps/fetch"
)

// replicasDir is the subdirectory of CARGO_HOME that holds the local copies of registries. Cargo itself does not use
// this name.
const replicasDir = "sources"

// build collects the cargo configuration, environment variables and local registries that a build gets.
type build struct {
	base     string // name of CARGO_HOME's directory; paths in its settings are relative to the parent
	settings buildSettings
	env      map[string]string
	replicas []*replica
	attached map[string]*replica // what replaces a source, by its name in settings
}

// buildSettings is the content of the config.toml in the build's CARGO_HOME. The project's own settings take precedence
// over it.
type buildSettings struct {
	// Net is the [net] table. Its Offline key makes cargo fail immediately if a crate is missing, instead of retrying the
	// download many times.
	Net struct {
		Offline bool `toml:"offline"`
		ByGit   bool `toml:"git-fetch-with-cli,omitempty"`
	} `toml:"net"`
	Source map[string]sourceTable `toml:"source,omitempty"`
}

func newBuild(base string) *build {
	b := &build{base: base, env: map[string]string{}}
	b.settings.Net.Offline = true
	return b
}

// replaceSource returns the local replica that replaces a crate's source in the build, and configures cargo to use it.
//
// The project's settings may replace the same source, and they take precedence over the generated ones. So every source
// in their replace-with chain is replaced. The last source serves commands that start where the project's settings
// apply, and the others serve commands that start elsewhere.
func (b *build) replaceSource(c *crate, project *settings, inBuild *route, k kind) (*replica, error) {
	names := inBuild.names
	if len(names) == 0 {
		names = []string{c.address()}
	}
	var r *replica
	for _, name := range names {
		if has := b.attached[name]; has != nil && has.kind == k {
			r = has
		}
	}
	if r == nil {
		r = b.newReplica(names[0], k)
	}
	for _, name := range names {
		if b.attached[name] != nil {
			continue
		}
		t := project.portableSourceTable(name, path.Join(b.base, replicasDir, "replaced", plainName(name)))
		if len(inBuild.names) == 0 {
			t = c.table()
		}
		t.ReplaceWith = r.source()
		set(&b.attached, name, r)
		set(&b.settings.Source, name, t)
	}
	if last := names[len(names)-1]; b.attached[last] != r {
		return nil, fmt.Errorf("two lock files need different files from cargo's source %s: submit them as two builds", last)
	}
	return r, nil
}

// portableSourceTable returns the project's [source.NAME] table in a form that is valid in the build. Cargo requires a location
// for each source, and no location twice. Paths of this machine do not exist in the build, so they are replaced by the
// placeholder path `nowhere`.
func (s *settings) portableSourceTable(name, nowhere string) sourceTable {
	var t sourceTable
	if has := s.Source[name]; has != nil {
		t = *has
	}
	switch {
	case t.LocalRegistry != "":
		t.LocalRegistry = nowhere
	case t.Directory != "" || t.Registry == "" && t.Git == "" && name != cratesIOName:
		t.Directory = nowhere
	}
	return t
}

func (b *build) newReplica(of string, k kind) *replica {
	r := &replica{kind: k, name: plainName(of)}
	if slices.ContainsFunc(b.replicas, func(other *replica) bool { return other.name == r.name }) {
		r.name += fmt.Sprintf("-%d", len(b.replicas)+1)
	}
	b.replicas = append(b.replicas, r)
	t := sourceTable{}
	at := path.Join(b.base, r.dir())
	if k == directory {
		t.Directory = at
	} else {
		t.LocalRegistry = at
	}
	set(&b.settings.Source, r.source(), t)
	return r
}

// plainName converts the name of a source, or the host in its URL, to a valid directory name.
func plainName(name string) string {
	if _, rest, ok := strings.Cut(name, "://"); ok {
		name, _, _ = strings.Cut(rest, "/")
		name = name[strings.LastIndexByte(name, '@')+1:]
	}
	return strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '-' || r == '_' {
			return r
		}
		return '-'
	}, name)
}

// addRegistryNames passes the user's names for a registry to cargo in the build, through environment variables, because Cargo.toml
// refers to the registry by name. Names in the project's own settings are uploaded with the project.
func (b *build) addRegistryNames(user, project *settings, of source) {
	if of == cratesIO {
		return
	}
	for _, name := range user.names(of) {
		if has := project.Registries[name]; has == nil || has.Index == "" || user.Registries[name].byVariable {
			b.env[registryVariable(name, "INDEX")] = user.Registries[name].Index
		}
	}
}

// makeIndexes generates the index files of all local registries, and returns their contents by path.
func (b *build) makeIndexes(got []fetch.Got) (map[string][]byte, error) {
	out := map[string][]byte{}
	for _, r := range b.replicas {
		if err := r.index(got, out); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// encodeSettings returns the content of the build's config.toml.
func (b *build) encodeSettings() ([]byte, error) {
	text, err := toml.Marshal(b.settings)
	if err != nil {
		return nil, fmt.Errorf("writing cargo's settings for the build: %w", err)
	}
	return append([]byte("# Cargo finds here the crates that lock files name.\n"), text...), nil
}
