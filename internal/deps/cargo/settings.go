package cargo

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// settings holds the parts of cargo's config.toml files that say where crates come from. All paths are absolute.
type settings struct {
	Include    any                      `toml:"include"`
	Source     map[string]*sourceTable  `toml:"source"`
	Registries map[string]*registryData `toml:"registries"`
	Registry   struct {
		GlobalProviders []string `toml:"global-credential-providers"`
	} `toml:"registry"`
	HTTP struct {
		Proxy  string `toml:"proxy"`
		CAInfo string `toml:"cainfo"`
	} `toml:"http"`
}

// sourceTable is a [source.NAME] table of cargo's settings.
type sourceTable struct {
	ReplaceWith   string `toml:"replace-with,omitempty"`
	Registry      string `toml:"registry,omitempty"`
	LocalRegistry string `toml:"local-registry,omitempty"`
	Directory     string `toml:"directory,omitempty"`
	Git           string `toml:"git,omitempty"`
	Branch        string `toml:"branch,omitempty"`
	Tag           string `toml:"tag,omitempty"`
	Rev           string `toml:"rev,omitempty"`
}

// registryData is a [registries.NAME] table of cargo's settings.
type registryData struct {
	Index    string `toml:"index"`
	Token    string `toml:"token"`
	Provider any    `toml:"credential-provider"` // a command as one string, or as a list of words

	trusted    bool // Provider is the user's own, and not the project's
	byVariable bool // Index is from a variable of the environment
}

// homeDir returns the directory with cargo's own files.
func homeDir() (string, error) {
	if dir := os.Getenv("CARGO_HOME"); dir != "" {
		return filepath.Abs(dir)
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return "", err
	}
	return filepath.Join(home, ".cargo"), nil
}

// userSettings returns the settings that apply when cargo is started in dir on this machine. Files nearer to dir take
// precedence, and environment variables override all files. If root is a temporary copy, the directories above it are
// ignored, because any user of the machine can write there.
func userSettings(dir, root, home string, temporary bool) (*settings, error) {
	all := &settings{}
	for at := dir; !temporary || below(at, root); at = filepath.Dir(at) {
		if err := all.mergeFile(filepath.Join(at, ".cargo"), "config", !below(at, root)); err != nil {
			return nil, err
		}
		if at == filepath.Dir(at) {
			break
		}
	}
	if err := all.mergeFile(home, "config", true); err != nil {
		return nil, err
	}
	stored := &settings{} // by cargo login, and counts more than a token in other settings
	if err := stored.mergeFile(home, "credentials", true); err != nil {
		return nil, err
	}
	stored.mergeDefaults(all)
	return stored, stored.applyEnvironment()
}

// projectSettings returns the settings from the files inside the project. These files are uploaded, so they also apply
// in the build.
func projectSettings(dir, root string) (*settings, error) {
	all := &settings{}
	for at := dir; below(at, root); at = filepath.Dir(at) {
		if err := all.mergeFile(filepath.Join(at, ".cargo"), "config", false); err != nil {
			return nil, err
		}
		if at == filepath.Dir(at) {
			break
		}
	}
	return all, nil
}

// mergeFile merges the settings file `name` in dir into s, if the file exists. Like cargo, it prefers NAME to NAME.toml.
func (s *settings) mergeFile(dir, name string, trusted bool) error {
	for _, name := range []string{name, name + ".toml"} {
		path := filepath.Join(dir, name)
		if info, err := os.Stat(path); err != nil || info.IsDir() {
			continue
		}
		one, err := readSettings(path, trusted, 0)
		if err != nil {
			return fmt.Errorf("reading cargo's settings: %w", err)
		}
		s.mergeDefaults(one)
		return nil
	}
	return nil
}

// readSettings reads one settings file and the files that it includes. The including file takes precedence.
func readSettings(path string, trusted bool, depth int) (*settings, error) {
	if depth > maxIncludes {
		return nil, fmt.Errorf("%s is part of an include cycle", path)
	}
	one := &settings{}
	if err := readFile(path, one); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	one.resolve(filepath.Dir(filepath.Dir(path)), trusted)
	includes, err := one.includes()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	for _, include := range slices.Backward(includes) { // the last one counts most
		at := include.path
		if !filepath.IsAbs(at) {
			at = filepath.Join(filepath.Dir(path), at)
		}
		other, err := readSettings(at, trusted, depth+1)
		if include.optional && errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		one.mergeDefaults(other)
	}
	return one, nil
}

type include struct {
	path     string
	optional bool
}

// includes parses the include key, which is a list of paths, or of tables with the keys path and optional.
func (s *settings) includes() ([]include, error) {
	if s.Include == nil {
		return nil, nil
	}
	list, ok := s.Include.([]any)
	if !ok {
		list = []any{s.Include}
	}
	out := make([]include, 0, len(list))
	for _, entry := range list {
		var one include
		switch entry := entry.(type) {
		case string:
			one.path = entry
		case map[string]any:
			one.path, _ = entry["path"].(string)
			one.optional, _ = entry["optional"].(bool)
		}
		if one.path == "" {
			return nil, errors.New("include must be a list of paths")
		}
		out = append(out, one)
	}
	return out, nil
}

// resolve makes the paths in s absolute. They are relative to base, the directory that contains .cargo.
func (s *settings) resolve(base string, trusted bool) {
	absolute := func(path *string) {
		if *path != "" && !filepath.IsAbs(*path) {
			*path = filepath.Join(base, *path)
		}
	}
	absolute(&s.HTTP.CAInfo)
	for _, t := range s.Source {
		absolute(&t.LocalRegistry)
		absolute(&t.Directory)
	}
	for _, r := range s.Registries {
		r.trusted = trusted && r.Provider != nil
	}
	if !trusted {
		s.Registry.GlobalProviders = nil
	}
}

// mergeDefaults copies from `less` the settings that s does not set.
func (s *settings) mergeDefaults(less *settings) {
	fill(&s.HTTP.Proxy, less.HTTP.Proxy)
	fill(&s.HTTP.CAInfo, less.HTTP.CAInfo)
	if s.Registry.GlobalProviders == nil {
		s.Registry.GlobalProviders = less.Registry.GlobalProviders
	}
	for name, t := range less.Source {
		mine := s.Source[name]
		if mine == nil {
			mine = &sourceTable{}
			set(&s.Source, name, mine)
		}
		fill(&mine.ReplaceWith, t.ReplaceWith)
		fill(&mine.Registry, t.Registry)
		fill(&mine.LocalRegistry, t.LocalRegistry)
		fill(&mine.Directory, t.Directory)
		fill(&mine.Git, t.Git)
		fill(&mine.Branch, t.Branch)
		fill(&mine.Tag, t.Tag)
		fill(&mine.Rev, t.Rev)
	}
	for name, r := range less.Registries {
		mine := s.Registries[name]
		if mine == nil {
			mine = &registryData{}
			set(&s.Registries, name, mine)
		}
		fill(&mine.Index, r.Index)
		fill(&mine.Token, r.Token)
		if mine.Provider == nil {
			mine.Provider, mine.trusted = r.Provider, r.trusted
		}
	}
}

func fill(value *string, less string) {
	if *value == "" {
		*value = less
	}
}

func set[K comparable, V any](m *map[K]V, key K, value V) {
	if *m == nil {
		*m = map[K]V{}
	}
	(*m)[key] = value
}
