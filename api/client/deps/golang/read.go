package golang

import (
	"context"
	"encoding/json"
	"path"
	"path/filepath"

	"golang.org/x/mod/module"

	"gavel/api/client/deps/fetch"
)

// Read is as fetch.Wanted describes it.
func Read(ctx context.Context, web *fetch.Client, dir string, locks []string, at string) (*fetch.Wanted, error) {
	p := &project{dir: dir, release: web != nil && web.Release != nil}
	found, err := p.locks(ctx, locks)
	if err != nil {
		return nil, err
	}
	out := &fetch.Wanted{Written: map[string][]byte{}, Notes: p.notes, Env: environment(at)}
	s := readSettings()
	goproxy := s.goproxy(ctx)
	from, off, err := s.proxies(goproxy)
	if err != nil {
		return nil, err
	}
	for _, l := range found {
		for _, e := range l.needed() {
			f, err := s.locate(e, from, off)
			if err != nil {
				return nil, err
			}
			f.Lock = l.name
			if goproxy == "" && f.Otherwise == nil { // a file that a cache has needs no proxy
				f.Otherwise = func(context.Context) (string, error) { return "", errNoProxy }
			}
			out.Files = append(out.Files, f)
			if !e.mod {
				info, err := json.Marshal(struct{ Version string }{e.Version.Version})
				if err != nil {
					return nil, err
				}
				out.Written[f.Place[:len(f.Place)-len(".zip")]+".info"] = info
			}
		}
	}
	return out, nil
}

// environment returns the variables by which the go command takes modules from a directory alone.
func environment(at string) map[string]string {
	// Every file was checked, and another toolchain is there only if the user's GOTOOLCHAIN names it.
	return map[string]string{"GOPROXY": "file://" + at, "GONOPROXY": "none", "GOSUMDB": "off", "GOTOOLCHAIN": "local"}
}

// locate says where a file of a module is.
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
	direct := func(ctx context.Context) (string, error) { return byGo(ctx, e.Version, e.mod) }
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
