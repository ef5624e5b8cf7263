package python

import (
	"cmp"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"strings"

	"gavel/internal/deps/fetch"
	"gavel/internal/deps/locktext"
)

// uvSettings are the indexes in a uv.toml, or in the table tool.uv of a pyproject.toml.
type uvSettings struct {
	Index []struct {
		Name string `toml:"name"`
		URL  string `toml:"url"`
	} `toml:"index"`
	IndexURL string   `toml:"index-url"`
	Extra    []string `toml:"extra-index-url"`
}

// uvIndexes returns the addresses of uv's indexes with their credentials, highest priority first. They come from uv's
// settings, because a uv.lock has neither index names nor credentials. below is the lock file's directory, relative to
// dir, and packages are the packages in the lock file.
func uvIndexes(web *fetch.Client, dir, below string, packages []locked) (out []string) {
	for _, variable := range []string{"UV_INDEX", "UV_DEFAULT_INDEX", "UV_EXTRA_INDEX_URL", "UV_INDEX_URL"} {
		for address := range strings.FieldsSeq(os.Getenv(variable)) {
			if name, rest, named := strings.Cut(address, "="); named && !strings.Contains(name, ":") {
				address = withLogin(rest, "UV_INDEX_", name)
			}
			out = append(out, address)
		}
	}
	var files []string
	// A foreign project could give the name of the user's index to any host.
	if web == nil || web.Release == nil || !web.Release.Foreign {
		files = []string{filepath.Join(dir, below, "uv.toml"), filepath.Join(dir, below, "pyproject.toml")}
		for _, p := range packages {
			if member := path.Join(below, p.path); p.path != "" && filepath.IsLocal(member) {
				files = append(files, filepath.Join(dir, member, "pyproject.toml"))
			}
		}
	}
	for _, name := range append(files, uvUserFiles()...) {
		var all struct {
			uvSettings
			Tool struct {
				UV uvSettings `toml:"uv"`
			} `toml:"tool"`
		}
		if text, _, err := locktext.Read(name); err != nil || locktext.TOML(text, &all) != nil {
			continue // most of these files do not exist, and uv reports a mistake
		}
		for _, s := range []uvSettings{all.uvSettings, all.Tool.UV} {
			for _, index := range s.Index {
				out = append(out, withLogin(index.URL, "UV_INDEX_", index.Name))
			}
			out = append(append(out, s.Extra...), s.IndexURL)
		}
	}
	return out
}

// uvUserFiles returns the possible paths of the user's and the system's uv.toml.
func uvUserFiles() []string {
	if name := os.Getenv("UV_CONFIG_FILE"); name != "" {
		return []string{name}
	}
	home, _ := os.UserHomeDir() // without one, there is no such file
	user, system := cmp.Or(os.Getenv("XDG_CONFIG_HOME"), home+"/.config"), "/etc"
	if runtime.GOOS == "windows" {
		user, system = os.Getenv("APPDATA"), os.Getenv("PROGRAMDATA")
	}
	return []string{user + "/uv/uv.toml", system + "/uv/uv.toml"}
}
