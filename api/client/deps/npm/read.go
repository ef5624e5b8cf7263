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

	"gavel/api/client/deps/fetch"
	"gavel/api/client/deps/internal/locktext"
	"gavel/internal/base/plural"
)

// headers is a script that every node of the build loads. Where node is installed is known only there.
//
//go:embed headers.cjs
var headers []byte

// Read reads lock files of npm, pnpm and Yarn 1. See fetch.Wanted for what it is given and returns.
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
		if err := w.read(name); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	if err := w.useMirror(); err != nil {
		return nil, err
	}
	w.describe()
	if w.compiles || len(w.Files)+len(w.Commits) > 0 { // a lock file need not say which packages compile something
		w.Written["headers.cjs"], w.Env["NODE_OPTIONS"] = headers, "--require "+path.Join(at, "headers.cjs")
	}
	return &w.Wanted, nil
}

// wanted collects what several lock files want.
type wanted struct {
	fetch.Wanted
	web      *fetch.Client
	dir      string
	at       string                 // the directory of the packages, as the build sees it
	compiles bool                   // a project has a native addon itself
	places   map[string]*fetch.File // by their path in the cache

	readings []*reading
	releases []release // of lock files that say all about them
	olds     []old     // of the others
}

// read adds what one lock file wants.
func (w *wanted) read(name string) error {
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
	r := &reading{wanted: w, name: name, settings: s}
	w.readings = append(w.readings, r)
	if _, err := os.Stat(filepath.Join(s.dir, "binding.gyp")); err == nil {
		w.compiles = true
	}
	switch path.Base(name) {
	case "yarn.lock":
		err = r.other(at, r.yarn)
	case "pnpm-lock.yaml":
		err = r.other(at, r.pnpm)
	default:
		err = r.npm(at)
	}
	if err != nil {
		return err
	}
	if r.others > 0 {
		r.note("%s: %s not for linux on %s, and so left out", r.name, plural.Of(r.others, "optional package is", "optional packages are"), r.processor())
	}
	r.unused()
	return nil
}

// other adds the packages of a lock file of pnpm or Yarn.
func (r *reading) other(at string, add func(text []byte) error) error {
	text, recoded, err := locktext.Read(at)
	if err != nil {
		return err
	}
	if recoded {
		r.Written[fetch.InProject(r.name)] = text
	}
	return add(text)
}

// npm adds the packages of a lock file of npm.
func (r *reading) npm(at string) error {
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
	return r.all()
}
