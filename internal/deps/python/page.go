package python

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"golang.org/x/net/html"
	"golang.org/x/net/html/atom"

	"gavel/internal/deps/fetch"
)

// link is a file that an index offers.
type link struct {
	name     string
	url      string // absolute, without a fragment
	sums     []fetch.Sum
	requires string  // the versions of Python, such as >=3.8
	yanked   *string // why it was taken back, if it was
}

// accept is the Accept header for a project's page on an index. It prefers the JSON form of the simple API to the older
// HTML form.
const accept = "application/vnd.pypi.simple.v1+json, application/vnd.pypi.simple.v1+html;q=0.2, text/html;q=0.1"

// parsePage reads a page of an index, or any page with links to files. at is its address.
func parsePage(content []byte, at string) ([]link, error) {
	base, err := url.Parse(at)
	if err != nil {
		return nil, errors.New("the index page's address is not a URL")
	}
	if text := bytes.TrimLeft(content, " \t\r\n\ufeff"); len(text) > 0 && text[0] == '{' {
		return parseDocument(text, base)
	}
	return parseHTML(content, base), nil
}

// parseDocument parses an index page in the JSON format of PEP 691.
func parseDocument(text []byte, base *url.URL) ([]link, error) {
	var document struct {
		Meta struct {
			Version string `json:"api-version"`
		} `json:"meta"`
		Files []struct {
			Name     string            `json:"filename"`
			URL      string            `json:"url"`
			Hashes   map[string]string `json:"hashes"`
			Requires *string           `json:"requires-python"`
			Yanked   any               `json:"yanked"`
		} `json:"files"`
	}
	if err := json.Unmarshal(text, &document); err != nil {
		return nil, fmt.Errorf("the index page is not a list of files: %w", err)
	}
	if v := document.Meta.Version; v != "" && !strings.HasPrefix(v, "1.") {
		return nil, fmt.Errorf("the index uses simple API version %.20s, but gavel supports only version 1", v)
	}
	var out []link
	for _, f := range document.Files {
		l, ok := newLink(f.URL, base)
		if !ok {
			continue
		}
		if f.Name != "" {
			l.name = fileName(f.Name)
		}
		for kind, sum := range f.Hashes {
			l.addHash(kind, sum)
		}
		if f.Requires != nil {
			l.requires = *f.Requires
		}
		switch why := f.Yanked.(type) {
		case string:
			if why != "" {
				l.yanked = &why
			}
		case bool:
			if why {
				l.yanked = new(string)
			}
		}
		out = append(out, l)
	}
	return out, nil
}

// parseHTML parses an index page in the HTML format of PEP 503.
func parseHTML(content []byte, base *url.URL) (out []link) {
	based := false
	for z := html.NewTokenizer(bytes.NewReader(content)); ; {
		switch z.Next() {
		case html.ErrorToken:
			return out
		case html.StartTagToken, html.SelfClosingTagToken:
		default:
			continue
		}
		t := z.Token()
		attributes := map[string]string{}
		for _, a := range t.Attr {
			attributes[a.Key] = a.Val
		}
		href, has := attributes["href"]
		if t.DataAtom == atom.Base && has && !based {
			if b, err := base.Parse(strings.TrimSpace(href)); err == nil {
				base, based = b, true
			}
		}
		if t.DataAtom != atom.A || !has {
			continue
		}
		l, ok := newLink(href, base)
		if !ok {
			continue
		}
		l.requires = attributes["data-requires-python"]
		if why, yanked := attributes["data-yanked"]; yanked {
			l.yanked = &why
		}
		out = append(out, l)
	}
}

// newLink returns the link for an address, which may have a hash in its fragment. ok is false unless the address names
// a wheel or a source archive.
func newLink(href string, base *url.URL) (l link, ok bool) {
	u, err := base.Parse(strings.TrimSpace(href))
	if err != nil {
		return l, false
	}
	l.name = fileName(u.String())
	for part := range strings.SplitSeq(u.Fragment, "&") {
		if kind, sum, is := strings.Cut(part, "="); is {
			l.addHash(kind, sum)
		}
	}
	u.Fragment, u.RawFragment = "", ""
	l.url = u.String()
	return l, isArchive(l.name)
}

// addHash adds a hash to the link, if requirements files support its algorithm.
func (l *link) addHash(kind, sum string) {
	if s, err := parseHash(strings.ToLower(kind) + ":" + sum); err == nil {
		l.sums = append(l.sums, s)
	}
}
