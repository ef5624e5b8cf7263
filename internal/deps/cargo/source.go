package cargo

import (
	"fmt"
	"net/url"
	"path/filepath"
	"strings"
)

// kind is the type of a source of crates. Lock files use the values gitIndex, sparse and git as prefixes of sources.
// The values localRegistry and directory occur only in settings.
type kind string

const (
	gitIndex      kind = "registry" // its index is a git repository
	sparse        kind = "sparse"   // its index is files on a web server
	git           kind = "git"
	localRegistry kind = "local-registry"
	directory     kind = "directory"
)

// source is a location from which cargo gets crates. Equal values mean the same location.
type source struct {
	kind kind
	at   string // URL in the form that cargo compares, or absolute path
	ref  string // of git: branch=main, tag=v1 or rev=1234; empty for the default branch
}

// cratesIO is cargo's default registry, crates.io.
var cratesIO = source{kind: gitIndex, at: "https://github.com/rust-lang/crates.io-index"}

// cratesIOSparse is the URL of the sparse index of crates.io. It is treated as the same registry as cratesIO.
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

// registryAt returns the registry whose index is at address. The address of a sparse index begins with sparse+.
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

// canonical normalises the URL of a git repository as cargo does before comparing it: GitHub paths become lower case,
// and a trailing .git is removed.
func canonical(u *url.URL) string {
	c := *u
	c.Path, c.RawPath = strings.TrimSuffix(c.Path, "/"), ""
	if c.Host == "github.com" {
		c.Scheme, c.Path = "https", strings.ToLower(c.Path)
	}
	c.Path = strings.TrimSuffix(c.Path, ".git")
	return c.String()
}

// String returns the source's name for messages, without credentials.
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

// address returns the source's URL in the form that settings and lock files use.
func (s source) address() string {
	if s.kind == sparse {
		return "sparse+" + s.at + "/"
	}
	return s.at
}

// below reports whether path is dir or is inside dir. Both must be absolute.
func below(path, dir string) bool {
	rel, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(rel)
}
