package golang

import (
	"context"
	"encoding/json"
	"os"
	"path"
	"path/filepath"

	"golang.org/x/mod/modfile"
	"golang.org/x/mod/module"

	"gavel/internal/deps/fetch"
)

// Read returns the Go modules that the lock files list, and the settings with which the go command finds them without a
// network. The argument `dir` is the project's directory, and `locks` are the paths of lock files in it. The argument
// `at` is the absolute path at which the build will see the modules.
func Read(ctx context.Context, web *fetch.Client, dir string, locks []string, at string) (*fetch.Wanted, error) {
	p := &project{dir: dir, release: web != nil && web.Release != nil}
	found, err := p.readLocks(ctx, locks)
	if err != nil {
		return nil, err
	}
	out := &fetch.Wanted{Written: map[string][]byte{}, Notes: p.notes, Env: environment(at)}
	s := readSettings()
	goproxy := s.goproxy(ctx)
	from, off, err := s.parseProxies(goproxy)
	if err != nil {
		return nil, err
	}
	for _, l := range found {
		for _, e := range l.entries {
			if web.Recipe1() && !l.isNeeded(e) {
				continue
			}
			f, err := s.locate(e, from, off)
			if err != nil {
				return nil, err
			}
			f.Lock, f.Optional = l.name, !l.isNeeded(e)
			if goproxy == "" && f.Otherwise == nil { // a file that a cache has needs no proxy
				f.Otherwise = func(context.Context) (string, error) { return "", errNoProxy }
			}
			out.Files = append(out.Files, f)
			if !e.mod || !web.Recipe1() {
				addInfo(out.Written, e.Version)
			}
		}
	}
	if !web.Recipe1() {
		out.Index = func(got []fetch.Got) (map[string][]byte, error) { return graphInfos(found, got) }
	}
	return out, nil
}

// addInfo adds the .info file with which a module proxy confirms that a version exists. The file has no timestamp,
// because go.sum has no hash that would cover one.
func addInfo(files map[string][]byte, v module.Version) {
	escaped, badPath := module.EscapePath(v.Path)
	version, badVersion := module.EscapeVersion(v.Version)
	if badPath == nil && badVersion == nil { // else it is a directory, or no proxy can have it
		files[path.Join(escaped, "@v", version+".info")], _ = json.Marshal(struct{ Version string }{v.Version}) // a string can always be written
	}
}

// graphInfos returns a .info file for each module version that any of the go.mod files names. The command go list -m
// all requests these files. The versions cannot be taken from go.sum, which omits those at which Go prunes the module
// graph.
func graphInfos(found []sumFile, got []fetch.Got) (map[string][]byte, error) {
	files := map[string][]byte{}
	for _, l := range found {
		for _, r := range l.replaces {
			addInfo(files, r.New)
		}
	}
	for _, g := range got {
		if path.Ext(g.Place) != ".mod" || g.Digest.Size > maxModBytes {
			continue
		}
		text, err := os.ReadFile(g.Path)
		if err != nil {
			return nil, err
		}
		if mod, err := modfile.ParseLax(g.Name, text, nil); err == nil { // else the go command reports the mistake
			for _, r := range mod.Require {
				addInfo(files, r.Mod)
			}
		}
	}
	return files, nil
}

// environment returns the environment variables that make the go command take modules only from the directory `at`.
func environment(at string) map[string]string {
	// Every file was checked, and another toolchain is there only if the user's GOTOOLCHAIN names it.
	return map[string]string{"GOPROXY": "file://" + at, "GONOPROXY": "none", "GOSUMDB": "off", "GOTOOLCHAIN": "local"}
}

// locate returns the fetch.File for a go.sum entry, with the local cache path and the proxies from which it can be
// fetched.
func (s *settings) locate(e entry, from []proxy, off bool) (*fetch.File, error) {
	escaped, err := module.EscapePath(e.Path)
	if err != nil {
		return nil, err
	}
	version, err := module.EscapeVersion(e.Version.Version)
	if err != nil {
		return nil, err
	}
	f := &fetch.File{Label: e.Path + " " + e.Version.Version, Name: version + ".zip", Sums: []fetch.Sum{e.sum}}
	if e.mod {
		f.Name = version + ".mod"
	} else {
		f.Package = purl(e.Version)
	}
	f.Place = path.Join(escaped, "@v", f.Name)
	if cache := s.cache(); cache != "" {
		f.Local = []string{filepath.Join(cache, filepath.FromSlash(f.Place))}
	}
	direct := func(ctx context.Context) (string, error) { return downloadWithGo(ctx, e.Version, e.mod) }
	if s.private(e.Path) {
		f.Otherwise = direct
		return f, nil
	}
	for _, p := range from {
		if p.url == "" {
			f.Otherwise = direct
			break
		}
		f.From = append(f.From, fetch.Source{URL: p.url + "/" + f.Place, Header: p.header, Skip: p.skip})
	}
	if off {
		f.Otherwise = nil
	}
	return f, nil
}
