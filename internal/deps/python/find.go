package python

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"deps.dev/util/semver"

	"gavel/internal/deps/fetch"
)

// finder looks for packages in the indexes and directories that the user's settings and the requirements files name.
type finder struct {
	web    *fetch.Client
	access *access
	on     machine

	mu    sync.Mutex
	pages map[string]*page   // by address or path
	limit map[string]pythons // what Requires-Python of files allows
}

func newFinder(web *fetch.Client, s settings) *finder {
	return &finder{web: web, access: newAccess(s), on: machineOf(web.Arch()), pages: map[string]*page{}, limit: map[string]pythons{}}
}

// page caches the links on one index page, so that the page is read only once for all packages.
type page struct {
	once  sync.Once
	links []link
	err   error
}

// offer is a package file that an index or a --find-links location provides.
type offer struct {
	link
	file   packageFile
	can    pythons   // the versions of Python that can use it on Linux
	sum    fetch.Sum // the one of the requirement's hashes that it has
	places []string  // the addresses from which it can be had
	place  string    // in the layout
}

// searchResult holds the files that all searched locations have for one version of a package.
type searchResult struct {
	offers []*offer
	looked []string // where, for messages
	absent int      // the places that do not know the package
	err    error    // of the first place that could not be read
}

// find searches all indexes and --find-links locations of a scope for the files of a requirement's version.
func (f *finder) find(ctx context.Context, q *requirement, c *scope) *searchResult {
	out := &searchResult{offers: q.offers}
	if len(q.offers) > 0 {
		c = &scope{}
	} else if q.scope != nil {
		c = q.scope
	}
	for _, at := range c.findLinks {
		links, err := f.links(ctx, at)
		out.add(q, at, links, err)
	}
	if !c.noIndex {
		for _, index := range c.indexes {
			at := strings.TrimRight(toURL(index), "/") + "/" + q.name + "/"
			links, err := f.readPage(ctx, at)
			out.add(q, index, links, err)
		}
	}
	for _, o := range out.offers {
		o.can = every
		if !f.web.ByContent() { // mirrors may leave Requires-Python out, and pip reads it in the file too
			o.can = f.allowed(o.requires)
		}
		if o.format() == wheel {
			o.can &= o.file.supportedPythons(f.on)
		}
	}
	return out
}

// allowed returns the versions of Python that a Requires-Python value, such as >=3.8, allows.
func (f *finder) allowed(requires string) pythons {
	f.mu.Lock()
	defer f.mu.Unlock()
	found, known := f.limit[requires]
	if !known {
		found = every
		if limit, err := semver.PyPI.ParseConstraint(requires); requires != "" && err == nil { // pip ignores what it cannot read
			found = every.where(func(minor int) bool {
				for patch := range maxPatch {
					if limit.Match(fmt.Sprintf("3.%d.%d", minor, patch)) {
						return true
					}
				}
				return false
			})
		}
		f.limit[requires] = found
	}
	return found
}

// add adds those links from the location `at` that are files of the required package version. err is the error from
// reading that location.
func (o *searchResult) add(q *requirement, at string, links []link, err error) {
	o.looked = append(o.looked, host(at))
	if errors.Is(err, fetch.ErrAbsent) {
		o.absent++
		return
	}
	if err != nil && o.err == nil {
		o.err = fmt.Errorf("looking for the package on %s: %w", host(at), err)
	}
	for _, l := range links {
		if file, ok := parseFile(q.name, l.name); ok && sameVersion(q.version, file.version) {
			o.offers = append(o.offers, &offer{link: l, file: file, places: []string{l.url}})
		}
	}
}

// host returns a short name for an index or a directory, for messages.
func host(at string) string {
	if u, err := url.Parse(at); err == nil && u.Host != "" {
		return u.Host
	}
	return fetch.Shown(at)
}

// toURL converts a local path to a file: URL, and returns a URL unchanged.
func toURL(at string) string {
	if address.MatchString(at) {
		return at
	}
	if home, err := os.UserHomeDir(); err == nil && strings.HasPrefix(at, "~/") {
		at = filepath.Join(home, at[2:])
	}
	if whole, err := filepath.Abs(at); err == nil {
		at = whole
	}
	return (&url.URL{Scheme: "file", Path: at}).String()
}

// links returns the package files at a --find-links location, which may be a directory, a page with links, or a single
// file.
func (f *finder) links(ctx context.Context, at string) ([]link, error) {
	at = toURL(at)
	u, err := url.Parse(at)
	if err != nil {
		return nil, errors.New("the index address is not a URL")
	}
	if u.Scheme != "file" {
		if l, ok := newLink(at, u); ok {
			return []link{l}, nil
		}
		return f.readPage(ctx, at)
	}
	info, err := os.Stat(u.Path)
	if err != nil {
		return nil, nil // pip says so, and goes on
	}
	if !info.IsDir() {
		if l, ok := newLink(at, u); ok {
			return []link{l}, nil
		}
		return f.readPage(ctx, at)
	}
	entries, err := os.ReadDir(u.Path)
	if err != nil {
		return nil, err
	}
	var out []link
	for _, e := range entries {
		file := url.URL{Scheme: "file", Path: filepath.Join(u.Path, e.Name())}
		if l, ok := newLink(file.String(), u); ok {
			out = append(out, l)
		}
	}
	return out, nil
}

// readPage fetches an index page, once, and returns its links.
func (f *finder) readPage(ctx context.Context, at string) ([]link, error) {
	f.mu.Lock()
	p := f.pages[at]
	if p == nil {
		p = &page{}
		f.pages[at] = p
	}
	f.mu.Unlock()
	p.once.Do(func() {
		from := f.access.source(ctx, at)
		from.Header = from.Header.Clone()
		if from.Header == nil {
			from.Header = map[string][]string{}
		}
		from.Header.Set("Accept", accept)
		var content []byte
		if content, p.err = f.web.Get(ctx, []fetch.Source{from}, maxPageBytes); p.err == nil {
			p.links, p.err = parsePage(content, from.URL)
		}
	})
	return p.links, p.err
}
