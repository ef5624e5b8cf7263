// Package imageenv reads the variables and the working directory that an image gives a build. They are a part of the
// action, so clients and checks use the same code.
package imageenv

import (
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"

	imagespec "github.com/opencontainers/image-spec/specs-go/v1"
)

// fixed has the variables that every sandbox sets, except SOURCE_DATE_EPOCH.
var fixed = []string{
	"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
	"HOME=/tmp", "TMPDIR=/tmp", "HOSTNAME=gavel", "TZ=UTC", "LC_ALL=C.UTF-8",
}

// Settings are the parts of an image's config for the programs that run in it, as
// far as a sandbox can provide them. They depend only on the config, whose digest is the
// image's name. The client adds them to its request, so that a command gets the same in
// every kind of sandbox.
type Settings struct {
	// Env holds "NAME=value", sorted by name and without duplicates. Variables that every
	// sandbox sets to the same value anyway are left out.
	Env []string
	// WorkDir is the absolute path where the image's programs start. It is empty if the
	// image names none.
	WorkDir string
	// Left describes, in one sentence each, the image's settings that a sandbox cannot provide.
	Left []string
}

// Of reads the settings from an image's config.
func Of(config []byte) (Settings, error) {
	var c imagespec.Image
	if err := json.Unmarshal(config, &c); err != nil {
		return Settings{}, fmt.Errorf("its config is not a valid OCI image configuration: %w", err)
	}
	var s Settings
	if dir := path.Join("/", c.Config.WorkingDir); dir != "/" && !strings.ContainsRune(dir, 0) {
		s.WorkDir = dir
	}
	last := map[string]string{}
	for _, kv := range c.Config.Env {
		if name, value, ok := strings.Cut(kv, "="); ok && name != "" && !strings.ContainsRune(kv, 0) {
			last[name] = value
		}
	}
	home, named := last["HOME"]
	if user, _, _ := strings.Cut(c.Config.User, ":"); !named && user != "" && user != "root" && user != "0" {
		s.Left = append(s.Left, fmt.Sprintf("HOME is /tmp and not the home of the image's user %s, because builds cannot write there; set it with --env HOME=... if you need it", user))
	}
	if named && !writable(home) {
		s.Left = append(s.Left, fmt.Sprintf("HOME is /tmp and not the image's %s, because builds cannot write there; set it with --env HOME=%s if you need it", home, home))
	}
	for _, name := range []string{"HOME", "TMPDIR"} {
		if !writable(last[name]) {
			delete(last, name)
		}
	}
	if search, ok := last["PATH"]; ok {
		last["PATH"] = s.searchPath(search)
	}
	for name, value := range last {
		if kv := name + "=" + value; !slices.Contains(fixed, kv) {
			s.Env = append(s.Env, kv)
		}
	}
	slices.SortFunc(s.Env, func(a, b string) int {
		a, _, _ = strings.Cut(a, "=")
		b, _, _ = strings.Cut(b, "=")
		return strings.Compare(a, b)
	})
	return s, nil
}

// writable returns whether a command can write to a directory. Most of an image is
// read-only.
func writable(dir string) bool {
	dir = path.Clean(dir)
	for _, own := range []string{"/tmp", "/build", "/dev/shm"} {
		if dir == own || strings.HasPrefix(dir, own+"/") {
			return true
		}
	}
	return false
}

// searchPath returns a PATH whose relative directories were made absolute. In an image they
// are relative to its working directory, but a command starts in another.
func (s Settings) searchPath(search string) string {
	dirs := strings.Split(search, ":")
	for i, dir := range dirs {
		if !path.IsAbs(dir) && s.WorkDir != "" {
			dirs[i] = path.Join(s.WorkDir, dir)
		}
	}
	return strings.Join(dirs, ":")
}

// Command returns argv for a build. If the program's relative path is not among the inputs,
// it is taken as relative to the image's working directory.
func (s Settings) Command(argv []string, isInput func(path string) bool) []string {
	if s.WorkDir == "" || len(argv) == 0 || path.IsAbs(argv[0]) || !strings.Contains(argv[0], "/") || isInput(argv[0]) {
		return argv
	}
	return append([]string{path.Join(s.WorkDir, argv[0])}, argv[1:]...)
}
