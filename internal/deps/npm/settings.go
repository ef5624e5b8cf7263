package npm

import (
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"gavel/internal/deps/fetch"
)

const publicRegistry = "https://registry.npmjs.org/"

// settings are npm's settings for a project, as npm itself would find them on this machine.
type settings struct {
	layers  []values                         // the first that has a setting counts
	plain   string                           // the registry of credentials without a prefix, if pnpm-workspace.yaml may name another
	project values                           // those that are in the project, and so in the build
	dir     string                           // of the project
	ways    map[string]fetch.Via             // by host
	say     func(format string, args ...any) // to the user
}

// readSettings reads the settings for npm in a directory: the environment, the project's .npmrc,
// the user's, the global one, and the one that came with npm.
func readSettings(dir string, say func(format string, args ...any)) (*settings, error) {
	project, err := readINI(filepath.Join(dir, ".npmrc"))
	if err != nil {
		return nil, err
	}
	s := &settings{dir: dir, project: project, ways: map[string]fetch.Via{}, say: say, layers: []values{fromEnvironment(os.Environ()), expandNames(project)}}
	builtin, err := readINI(builtinFile())
	if err != nil {
		return nil, err
	}
	s.layers = append(s.layers, expandNames(builtin))
	// Each file may say where the next one is.
	for _, find := range []func() string{s.userFile, s.globalFile} {
		next, err := readINI(find())
		if err != nil {
			return nil, err
		}
		s.layers = slices.Insert(s.layers, len(s.layers)-1, expandNames(next))
	}
	return s, nil
}

// expandNames returns a copy of v in which environment variables in the settings' names are expanded.
func expandNames(v values) values {
	out := make(values, len(v))
	for _, name := range slices.Sorted(maps.Keys(v)) {
		out[expand(name)] = v[name]
	}
	return out
}

// fromEnvironment returns the settings in variables such as npm_config_registry.
func fromEnvironment(environment []string) values {
	const prefix = "npm_config_"
	out := values{}
	for _, variable := range environment {
		name, value, _ := strings.Cut(variable, "=")
		if len(name) <= len(prefix) || !strings.EqualFold(name[:len(prefix)], prefix) || value == "" {
			continue
		}
		name = name[len(prefix):]
		if !strings.HasPrefix(name, "//") {
			name = name[:1] + strings.ReplaceAll(name[1:], "_", "-")
			name = strings.ToLower(name)
		}
		out[name] = value
	}
	return out
}

// get returns a setting, or "".
func (s *settings) get(name string) string {
	for _, layer := range s.layers {
		value, found := layer[name]
		if !found {
			continue
		}
		if value = strings.TrimSpace(value); value == "null" || value == "undefined" {
			return ""
		}
		return expand(value)
	}
	return ""
}

// path returns a setting that is the name of a file or directory, or "".
func (s *settings) path(name string) string {
	value := s.get(name)
	if value == "" {
		return ""
	}
	if rest, ok := strings.CutPrefix(filepath.ToSlash(value), "~/"); ok {
		return filepath.Join(home(), rest)
	}
	if !filepath.IsAbs(value) {
		value = filepath.Join(s.dir, value)
	}
	return filepath.Clean(value)
}

func home() string {
	dir, _ := os.UserHomeDir() // without one, npm takes the root directory
	return dir
}

func (s *settings) userFile() string {
	if name := s.path("userconfig"); name != "" {
		return name
	}
	return filepath.Join(home(), ".npmrc")
}

func (s *settings) globalFile() string {
	if name := s.path("globalconfig"); name != "" {
		return name
	}
	prefix := s.path("prefix")
	if prefix == "" {
		prefix = os.Getenv("PREFIX")
	}
	if node := resolveProgram("node"); prefix == "" && node != "" {
		prefix = filepath.Dir(node)
		if runtime.GOOS != "windows" {
			prefix = filepath.Dir(prefix)
		}
	}
	if prefix == "" {
		return ""
	}
	return filepath.Join(prefix, "etc", "npmrc")
}

// resolveProgram returns the path of a program in PATH with symlinks resolved, or "" if it is not found.
func resolveProgram(name string) string {
	at, err := exec.LookPath(name)
	if err != nil {
		return ""
	}
	if real, err := filepath.EvalSymlinks(at); err == nil {
		return real
	}
	return at
}

// builtinFile returns the path of the npmrc file in npm's own installation, or "".
func builtinFile() string {
	npm := resolveProgram("npm")
	if filepath.Base(npm) != "npm-cli.js" { // it is in bin; others start npm by a program of their own
		return ""
	}
	return filepath.Join(filepath.Dir(filepath.Dir(npm)), "npmrc")
}

// cache returns the directory of the user's npm cache.
func (s *settings) cache() string {
	if dir := s.path("cache"); dir != "" {
		return dir
	}
	if local := os.Getenv("LOCALAPPDATA"); runtime.GOOS == "windows" && local != "" {
		return filepath.Join(local, "npm-cache")
	}
	return filepath.Join(home(), ".npm")
}

// readSmall reads all of f. It returns an error if the file has more than limit bytes.
func readSmall(f *os.File, limit int64) ([]byte, error) {
	raw, err := io.ReadAll(io.LimitReader(f, limit+1))
	if err == nil && int64(len(raw)) > limit {
		return nil, fmt.Errorf("%s is larger than %d MB", f.Name(), limit>>20)
	}
	return raw, err
}
