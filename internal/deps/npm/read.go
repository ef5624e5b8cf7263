package npm

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"

	"gavel/internal/base/plural"
	"gavel/internal/deps/fetch"
	"gavel/internal/deps/locktext"
)

// headers is a script that every node process in the build preloads, to locate Node's header files for native addons.
// The path of Node's installation is known only inside the build.
//
//go:embed headers.cjs
var headers []byte

// Read returns the packages that lock files of npm, pnpm and Yarn 1 list, and the settings with which these tools find
// them without a network. The argument `dir` is the project's directory, and `locks` are the paths of lock files in it.
// The argument `at` is the absolute path at which the build will see the packages.
func Read(ctx context.Context, web *fetch.Client, dir string, locks []string, at string) (*fetch.Wanted, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	w := &wanted{web: web, dir: dir, at: at, places: map[string]*fetch.File{}, Wanted: fetch.Wanted{
		Written: map[string][]byte{},
		Env: map[string]string{
			"npm_config_cache":   at,
			"npm_config_offline": "true",
			// The index of the cache is written for these URLs.
			"npm_config_registry":              publicRegistry,
			"npm_config_replace_registry_host": "never",
			// Settings of the project that would make npm ask for something newer.
			"npm_config_prefer_online": "false",
			// These ask the registry about other things than packages.
			"npm_config_audit":           "false",
			"npm_config_fund":            "false",
			"npm_config_update_notifier": "false",
		},
	}}
	for _, name := range locks {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if err := w.addLockFile(name); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	if err := w.useMirror(); err != nil {
		return nil, err
	}
	w.addMetadata()
	if w.compiles || len(w.Files)+len(w.Commits) > 0 { // a lock file need not say which packages compile something
		w.Written["headers.cjs"], w.Env["NODE_OPTIONS"] = headers, "--require "+path.Join(at, "headers.cjs")
	}
	return &w.Wanted, nil
}

// wanted collects the files and settings that all lock files of a project need.
type wanted struct {
	fetch.Wanted
	web      *fetch.Client
	dir      string
	at       string                 // the directory of the packages, as the build sees it
	compiles bool                   // a project has a native addon itself
	places   map[string]*fetch.File // by their path in the cache

	readings []*lockReader
	releases []release   // of lock files that say all about them
	olds     []v1Package // of the others
}

// addLockFile adds the files and settings that one lock file needs.
func (w *wanted) addLockFile(name string) error {
	at := filepath.Join(w.dir, filepath.FromSlash(name))
	s, err := readSettings(filepath.Dir(at), w.note)
	if err != nil {
		return err
	}
	for _, key := range slices.Sorted(maps.Keys(s.project)) {
		if written := key + "=" + s.project[key]; expand(written) != written {
			if err := w.web.MayExpand(".npmrc", written); err != nil {
				return err
			}
		}
	}
	r := &lockReader{wanted: w, name: name, settings: s}
	w.readings = append(w.readings, r)
	if _, err := os.Stat(filepath.Join(s.dir, "binding.gyp")); err == nil {
		w.compiles = true
	}
	switch path.Base(name) {
	case "yarn.lock":
		err = r.addOtherLock(at, r.addYarnLock)
	case "pnpm-lock.yaml":
		err = r.addOtherLock(at, r.addPnpmLock)
	default:
		err = r.addNpmLock(at)
	}
	if err != nil {
		return err
	}
	if r.others > 0 {
		r.note("%s: %s not for linux on %s, and so left out", r.name, plural.Of(r.others, "optional package is", "optional packages are"), r.processor())
	}
	r.warnUnsupported()
	return nil
}

// addOtherLock reads the text of a pnpm or Yarn lock file, and passes it to add.
func (r *lockReader) addOtherLock(at string, add func(text []byte) error) error {
	text, recoded, err := locktext.Read(at)
	if err != nil {
		return err
	}
	if recoded {
		r.Written[fetch.InProject(r.name)] = text
	}
	return add(text)
}

// addNpmLock adds the packages of a package-lock.json or npm-shrinkwrap.json.
func (r *lockReader) addNpmLock(at string) error {
	f, err := os.Open(at)
	if at := new(fs.PathError); errors.As(err, &at) {
		return at.Err // the name is said already
	}
	if err != nil {
		return err
	}
	defer f.Close()
	raw, err := readSmall(f, maxLockBytes)
	if err != nil {
		return err
	}
	if err := locktext.CheckItems(raw, locktext.MaxItems); err != nil {
		return err
	}
	if r.lock, err = parseLock(raw); err != nil {
		return err
	}
	if !r.web.Recipe1() { // npm 12 refuses URLs outside its registry, and the build does not have the user's
		r.Env["npm_config_allow_remote"] = "all"
	}
	return r.addAllEntries()
}
