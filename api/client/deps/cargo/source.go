package cargo

import (
	"fmt"
	"net/url"
	"path/filepath"
	"strings"
)

// kind is a kind of place from which cargo takes crates. Its values are the beginnings of sources in
// lock files, but the last two, which only settings have.
type kind string

const (
	gitIndex      kind = "registry" // its index is a git repository
	sparse        kind = "sparse"   // its index is files on a web server
	git           kind = "git"
	localRegistry kind = "local-registry"
	directory     kind = "directory"
)

// source is a place from which cargo takes crates. Two that are equal are the same place.
type source struct {
	kind kind
	at   string // URL in the form that cargo compares, or absolute path
	ref  string // of git: branch=main, tag=v1 or rev=1234; empty for the default branch
}

// cratesIO is the registry that counts if nothing else is said.
var cratesIO = source{kind: gitIndex, at: "https://github.com/rust-lang/crates.io-index"}

// cratesIOSparse is another index of the same registry.
const cratesIOSparse = "https://index.crates.io"

// parseSource reads a source as lock files write it, such as
// registry+https://github.com/rust-lang/crates.io-index.
func parseSource(text string) (source, error) {
	k, address, _ := strings.Cut(text, "+")
	switch kind(k) {
	case gitIndex:
		return registryAt(address)
	case sparse:
		return registryAt(text)
	case git:
		address, _, _ = strings.Cut(address, "#")
		u, err := url.Parse(address)
		if err != nil {
			return source{}, err
		}
		ref := ""
		for _, name := range []string{"branch", "tag", "rev"} {
			if value := u.Query().Get(name); value != "" {
				ref = name + "=" + value
				break
			}
		}
		u.RawQuery = ""
		return gitAt(u.String(), ref)
	}
	return source{}, fmt.Errorf("%.100q is not a valid cargo source", text)
}

// registryAt returns the registry whose index has a URL. Sparse ones begin with sparse+.
func registryAt(address string) (source, error) {
	plain, isSparse := strings.CutPrefix(address, "sparse+")
	u, err := parseURL(plain)
	if err != nil {
		return source{}, err
	}
	s := source{kind: gitIndex, at: canonical(u)}
	if isSparse {
		s = source{kind: sparse, at: strings.TrimSuffix(u.String(), "/")}
	}
	if s.kind == sparse && s.at == cratesIOSparse {
		return cratesIO, nil
	}
	return s, nil
}

func gitAt(address, ref string) (source, error) {
	u, err := parseURL(address)
	if err != nil {
		return source{}, err
	}
	if ref == "branch=HEAD" {
		ref = ""
	}
	return source{kind: git, at: canonical(u), ref: ref}, nil
}

func parseURL(address string) (*url.URL, error) {
	u, err := url.Parse(address)
	if err != nil {
		return nil, fmt.Errorf("%.100q is not a URL", address)
	}
	if u.Scheme == "" || u.Host == "" && u.Path == "" {
		return nil, fmt.Errorf("%.100q is not a URL such as https://example.com/index", address)
	}
	return u, nil
}

// canonical returns the URL of a git repository as cargo compares it: GitHub knows no capitals, and
// a repository is the same with and without .git.
func canonical(u *url.URL) string {
	c := *u
	c.Path, c.RawPath = strings.TrimSuffix(c.Path, "/"), ""
	if c.Host == "github.com" {
		c.Scheme, c.Path = "https", strings.ToLower(c.Path)
	}
	c.Path = strings.TrimSuffix(c.Path, ".git")
	return c.String()
}

// String returns what messages call the source.
func (s source) String() string {
	switch s.kind {
	case localRegistry, directory:
		return s.at
	}
	if s == cratesIO {
		return "crates.io"
	}
	u, err := url.Parse(s.at)
	if err != nil {
		return s.at
	}
	u.User, u.RawQuery = nil, "" // either may have a token
	return u.String()
}

// address is the URL as settings and lock files write it.
func (s source) address() string {
	if s.kind == sparse {
		return "sparse+" + s.at + "/"
	}
	return s.at
}

// below reports whether a path lies in a directory or is it. Both are absolute.
func below(path, dir string) bool {
	rel, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(rel)
}
