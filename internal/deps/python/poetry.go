package python

import (
	_ "embed"
	"errors"
	"fmt"
	"maps"
	"path"
	"strings"

	"deps.dev/util/pypi"

	"gavel/internal/deps/fetch"
	"gavel/internal/deps/locktext"
)

type poetryPackage struct {
	Name    string       `toml:"name"`
	Version string       `toml:"version"`
	Markers any          `toml:"markers"` // since Poetry 2: one, or a table with one for some groups
	Groups  []string     `toml:"groups"`
	Files   []lockedFile `toml:"files"`
	Source  struct {
		Type      string `toml:"type"`
		URL       string `toml:"url"`
		Reference string `toml:"reference"`
		Resolved  string `toml:"resolved_reference"`
	} `toml:"source"`
}

// parsePoetry parses a poetry.lock. `requires` is the range of Python versions that the file supports.
func parsePoetry(text []byte, on machine) (out []locked, requires string, err error) {
	var all struct {
		Packages []poetryPackage `toml:"package"`
		Metadata struct {
			Version  string                  `toml:"lock-version"`
			Requires string                  `toml:"python-versions"`
			Files    map[string][]lockedFile `toml:"files"` // before version 2
		} `toml:"metadata"`
	}
	if err := locktext.TOML(text, &all); err != nil {
		return nil, "", err
	}
	switch major, _, _ := strings.Cut(all.Metadata.Version, "."); major {
	case "1", "2":
	case "":
		return nil, "", errors.New("the file has no lock-version at its end, so it was cut off or edited: restore it from version control")
	default:
		return nil, "", fmt.Errorf("its lock-version is %.20q, but gavel reads only versions 1 and 2", all.Metadata.Version)
	}
	files := map[string][]lockedFile{}
	for name, list := range all.Metadata.Files {
		files[pypi.CanonPackageName(name)] = list
	}
	for _, p := range all.Packages {
		l := locked{name: p.Name, version: p.Version, needed: p.needed(on), files: append(p.Files, files[pypi.CanonPackageName(p.Name)]...)}
		switch p.Source.Type {
		case "directory", "file":
			l.path = p.Source.URL
		case "git":
			l.commit, err = fetch.NewCommit(p.Source.URL, p.Source.Resolved)
		case "url":
			for i := range l.files {
				l.files[i].URL = p.Source.URL
			}
		case "legacy":
			if l.index = withLogin(p.Source.URL, "POETRY_HTTP_BASIC_", p.Source.Reference); l.index != p.Source.URL {
				l.login = "the source " + p.Source.Reference
			}
		}
		if err != nil {
			return nil, "", fmt.Errorf("%s %s: %w", p.Name, p.Version, err)
		}
		out = append(out, l)
	}
	return out, strings.Replace(all.Metadata.Requires, "^", ">=", 1), nil
}

// needed returns the versions of Python for which a build on Linux may need the package.
func (p *poetryPackage) needed(on machine) (out pythons) {
	byGroup, _ := p.Markers.(map[string]any)
	if len(byGroup) == 0 || len(p.Groups) == 0 {
		one, _ := p.Markers.(string)
		return mayHold(one, on)
	}
	for _, group := range p.Groups {
		one, _ := byGroup[group].(string)
		out |= mayHold(one, on)
	}
	return out
}

//go:embed poetry.py
var poetryPlugin []byte

// addPoetryPlugin gives the build a plugin that makes Poetry install from the layout's files. A plugin is needed because
// Poetry has no setting for that.
func (l *layout) addPoetryPlugin() {
	maps.Copy(l.written, map[string][]byte{
		"poetry/gavel_offline.py":                           poetryPlugin,
		"poetry/gavel_offline-1.dist-info/METADATA":         []byte("Metadata-Version: 2.1\nName: gavel-offline\nVersion: 1\n"),
		"poetry/gavel_offline-1.dist-info/entry_points.txt": []byte("[poetry.plugin]\ngavel-offline = gavel_offline:Offline\n"),
	})
	maps.Copy(l.env, map[string]string{
		"PYTHONPATH": path.Join(l.at, "poetry"), "POETRY_KEYRING_ENABLED": "false",
		// Poetry's own client of git does not read GIT_CONFIG_SYSTEM. The setting has two names, by Poetry's version.
		"POETRY_SYSTEM_GIT_CLIENT": "true", "POETRY_EXPERIMENTAL_SYSTEM_GIT_CLIENT": "true",
	})
}
