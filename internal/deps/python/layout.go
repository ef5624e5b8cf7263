package python

import (
	"context"
	"fmt"
	"maps"
	"net/url"
	"path"
	"slices"
	"strings"

	"gavel/internal/deps/fetch"
)

// layout arranges the package files in the directories where pip finds them in the build.
type layout struct {
	at      string // the directory, as the build sees it
	files   []*fetch.File
	taken   map[string]*fetch.File // by place
	links   []string               // directories for --find-links
	written map[string][]byte
	commits []*fetch.Commit
	env     map[string]string // for other tools than pip
	answers map[string]string // paths in pip's cache, by the place of their content
	trusted []string          // hosts of addresses without encryption, which pip otherwise does not cache
	per     map[string]int    // how many files there are of a package
}

func newLayout(at string) *layout {
	return &layout{at: at, taken: map[string]*fetch.File{}, links: []string{at}, written: map[string][]byte{}, env: map[string]string{}, answers: map[string]string{}, per: map[string]int{}}
}

// add puts the files of a choice into directories for --find-links, or into pip's cache.
func (l *layout) add(ctx context.Context, c *choice, a *access) error {
	if c.commit != nil {
		c.commit.Package, c.commit.Label, c.commit.Lock = c.packageURL(), c.label(), c.lock
		l.commits = append(l.commits, c.commit)
		return nil
	}
	if c.url != "" {
		return l.addAddress(ctx, c.requirement, a)
	}
	for _, o := range c.files {
		place, known := l.placeFor(o, c.sums)
		o.place = place
		if known {
			continue
		}
		f := &fetch.File{Package: c.packageURL(), Label: c.label(), Name: o.file.name, Lock: c.lock, Sums: []fetch.Sum{o.sum}, Place: place}
		for _, at := range o.places {
			if local := localPath(at); local != "" {
				f.Local = append(f.Local, local)
			} else {
				source := a.source(ctx, at)
				source.Skip = true
				f.From = append(f.From, source)
			}
		}
		l.put(f)
	}
	return nil
}

func (l *layout) put(f *fetch.File) {
	l.files = append(l.files, f)
	l.taken[f.Place] = f
	l.per[f.Package]++
}

// placeFor returns the path in the build for an offered file. known is true if the same file is already there. Different
// files with the same name get separate directories, because files can differ between indexes, and two lock files may
// need different ones.
func (l *layout) placeFor(o *offer, sums []fetch.Sum) (place string, known bool) {
	for i := 1; ; i++ {
		dir := ""
		if i > 1 {
			dir = fmt.Sprintf("%d", i)
		}
		place = path.Join(dir, o.file.name)
		if other := l.taken[place]; other == nil {
			if at := path.Join(l.at, dir); !slices.Contains(l.links, at) {
				l.links = append(l.links, at)
			}
			return place, false
		} else if slices.Contains(sums, other.Sums[0]) {
			return place, true
		}
	}
}

// addAddress puts the file of a requirement that is given by a URL into pip's cache.
func (l *layout) addAddress(ctx context.Context, q *requirement, a *access) error {
	at := cachePath(q.plainURL)
	f := &fetch.File{
		Package: q.packageURL(), Label: q.label(), Name: fileName(q.url), Lock: q.lock, Sums: q.sums,
		From: []fetch.Source{a.source(ctx, withoutFragment(q.url))}, Place: path.Join(answersDir, at) + ".body",
	}
	if l.taken[f.Place] != nil {
		return nil
	}
	l.put(f)
	l.answers[f.Place] = at
	if u, err := url.Parse(f.From[0].URL); err == nil && u.Scheme == "http" && !slices.Contains(l.trusted, u.Host) {
		l.trusted = append(l.trusted, u.Host)
	}
	var err error
	l.written[path.Join(answersDir, at)], err = cacheEntry(nil)
	return err
}

func withoutFragment(address string) string {
	address, _, _ = strings.Cut(address, "#")
	return address
}

// packageURL returns the requirement's package URL, without a file_name qualifier.
func (q *requirement) packageURL() string {
	out := "pkg:pypi/" + url.QueryEscape(q.name)
	if q.version != "" {
		out += "@" + url.QueryEscape(q.version)
	}
	if q.url != "" {
		out += "?download_url=" + url.QueryEscape(fetch.Shown(q.url))
	}
	return out
}

// wanted returns the layout's files and pip's environment variables as a fetch.Wanted.
func (l *layout) wanted() *fetch.Wanted {
	for _, f := range l.files {
		if l.per[f.Package] > 1 {
			f.Package += "?file_name=" + url.QueryEscape(f.Name)
		}
	}
	links := make([]string, len(l.links))
	for i, at := range l.links {
		links[i] = at
		if strings.ContainsAny(at, " \t") { // pip separates several by blanks
			links[i] = (&url.URL{Scheme: "file", Path: at}).String()
		}
	}
	out := &fetch.Wanted{Files: l.files, Commits: l.commits, Written: l.written, Env: map[string]string{
		"PIP_NO_INDEX": "1", "PIP_FIND_LINKS": strings.Join(links, " "), "PIP_DISABLE_PIP_VERSION_CHECK": "1", "PIP_NO_INPUT": "1",
		// Before version 22.3, pip asks an index that a requirements file names in spite of
		// PIP_NO_INDEX, and tries five times.
		"PIP_RETRIES": "0",
		// Compiled files have the random name of the directory in which pip --target makes them, so that
		// the results of two workers would differ. Python does without them.
		"PIP_COMPILE": "0",
		// Nothing that a build installs outlasts it, so that two warnings and a refusal of pip for
		// the system's own Python have no point.
		"PIP_BREAK_SYSTEM_PACKAGES": "1", "PIP_ROOT_USER_ACTION": "ignore",
	}}
	maps.Copy(out.Env, l.env)
	if len(l.answers) > 0 {
		out.Env["PIP_CACHE_DIR"] = path.Join(l.at, cacheDir)
		out.Index = func(got []fetch.Got) (map[string][]byte, error) { return legacyCacheEntries(got, l.answers) }
	}
	if len(l.trusted) > 0 {
		out.Env["PIP_TRUSTED_HOST"] = strings.Join(l.trusted, " ")
	}
	return out
}
