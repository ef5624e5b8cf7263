package ociimage

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"

	"gavel/internal/base/lazyregexp"
)

// Scheme is the optional prefix of an image reference.
const Scheme = "docker://"

// maxReferenceBytes is Docker's limit for a repository and a tag together.
const maxReferenceBytes = 255 + 1 + 128

// The grammar is Docker's. No part of a path can be "..", so a repository stays below the prefix that it begins with.
var (
	hosts   = lazyregexp.New(`^([a-z0-9]([a-z0-9-]*[a-z0-9])?(\.[a-z0-9]([a-z0-9-]*[a-z0-9])?)*|\[[0-9a-f:]+\])(:[0-9]{1,5})?$`)
	paths   = lazyregexp.New(`^[a-z0-9]+(([._/]|__|-+)[a-z0-9]+)*$`)
	tags    = lazyregexp.New(`^\w[\w.-]{0,127}$`)
	sha256s = lazyregexp.New(`^sha256:[0-9a-f]{64}$`)
)

// hubHosts are the names of Docker Hub, the usual one first.
var hubHosts = func() []string {
	short := strings.TrimPrefix(name.DefaultRegistry, "index.")
	return []string{short, name.DefaultRegistry, "registry-1." + short}
}()

// Reference is a parsed image name, as a user writes it.
type Reference struct {
	Name   string // as it was written, without Scheme and digest; empty if there is only a digest
	Digest string // of a config, a manifest or an index; if there is one, the tag does not count

	// Registry, Path and Tag locate the image in a registry. They are empty if Name is valid only in a farm, and not in a
	// registry.
	Registry, Path, Tag string
	Hosted              bool // Name begins with its registry
}

// ParseReference reads [docker://]NAME[:TAG][@sha256:HEX] or [docker://]sha256:HEX. Errors wrap ErrName.
func ParseReference(text string) (Reference, error) {
	rest := strings.TrimPrefix(text, Scheme)
	if sha256s.MatchString(rest) {
		return Reference{Digest: rest}, nil
	}
	n, digest, pinned := strings.Cut(rest, "@")
	if pinned && !sha256s.MatchString(digest) || !pinned && digests.MatchString(n) {
		return Reference{}, fmt.Errorf("%w: %.500q: a digest is sha256: followed by 64 lower-case hex digits", ErrName, text)
	}
	r, ok := parseRegistryName(n)
	if !ok && !pinned && CheckName(n) != nil {
		return Reference{}, fmt.Errorf("%w: %.500q: write docker://NAME:TAG or docker://NAME@sha256:…, with NAME in lower case", ErrName, text)
	}
	r.Name, r.Digest = n, digest
	return r, nil
}

// Source returns Reference.Source for a text. It returns false unless the text names an image in a registry.
func Source(text string) (string, bool) {
	r, err := ParseReference(text)
	if err != nil || r.Registry == "" {
		return "", false
	}
	return r.Source(), true
}

// parseRegistryName parses [HOST/]PATH[:TAG]. The defaults are Docker Hub and its default tag.
func parseRegistryName(n string) (r Reference, ok bool) {
	r.Registry, r.Path = hubHosts[0], n
	if host, below, found := strings.Cut(n, "/"); found && isHost(host) {
		r.Registry, r.Path, r.Hosted = usualHost(host), below, true
	}
	var tagged bool
	if r.Path, r.Tag, tagged = strings.Cut(r.Path, ":"); !tagged {
		r.Tag = name.DefaultTag
	}
	if len(n) > maxReferenceBytes || !hosts.MatchString(r.Registry) || !paths.MatchString(r.Path) || !tags.MatchString(r.Tag) {
		return Reference{}, false
	}
	if r.Registry == hubHosts[0] && !strings.Contains(r.Path, "/") {
		r.Path = "library/" + r.Path
	}
	return r, true
}

func isHost(first string) bool { return strings.ContainsAny(first, ".:") || first == "localhost" }

func usualHost(host string) string {
	host = strings.ToLower(host)
	if slices.Contains(hubHosts, host) {
		return hubHosts[0]
	}
	return host
}

// Repository returns HOST/PATH.
func (r Reference) Repository() string { return r.Registry + "/" + r.Path }

// Source returns the canonical name by which the image is requested from its registry.
func (r Reference) Source() string {
	if r.Digest != "" {
		return Scheme + r.Repository() + "@" + r.Digest
	}
	return Scheme + r.Repository() + ":" + r.Tag
}

// String returns the reference as it was written, without Scheme.
func (r Reference) String() string {
	if r.Name != "" && r.Digest != "" {
		return r.Name + "@" + r.Digest
	}
	return cmp.Or(r.Name, r.Digest)
}

// Spellings returns all names that mean the same tag, Name first.
func (r Reference) Spellings() []string {
	all := []string{r.Name}
	if r.Registry == "" {
		return all
	}
	before := []string{r.Registry + "/"}
	if r.Registry == hubHosts[0] {
		before = []string{""}
		for _, hub := range hubHosts {
			before = append(before, hub+"/")
		}
	}
	for _, host := range before {
		for _, path := range []string{strings.TrimPrefix(r.Path, "library/"), r.Path} {
			for _, tag := range []string{":" + r.Tag, ""} {
				n := host + path + tag
				if same, _ := parseRegistryName(n); same.Repository() == r.Repository() && same.Tag == r.Tag && !slices.Contains(all, n) {
					all = append(all, n)
				}
			}
		}
	}
	return all
}

// AddCommand returns the command that adds the image to a farm.
func (r Reference) AddCommand() string {
	if r.Registry == "" {
		if CheckName(r.Name) != nil {
			return "gavel image add NAME SOURCE"
		}
		return "gavel image add " + r.Name + " SOURCE"
	}
	n := r.Name
	if r.Digest != "" { // a name of its own, so that no tag moves
		n = strings.TrimSuffix(n, ":"+r.Tag) + ":" + strings.Replace(r.Digest, ":", "-", 1)[:len("sha256-")+12]
	}
	if CheckName(n) != nil {
		n = strings.TrimPrefix(r.Source(), Scheme)
		n = strings.Replace(n, "@sha256:", ":sha256-", 1)
	}
	return "gavel image add " + n + " " + r.Source()
}

// ParsePrefix reads HOST or HOST/PATH, which stands for all repositories at or below it, and returns its usual
// spelling. Errors wrap ErrName.
func ParsePrefix(text string) (string, error) {
	host, path, below := strings.Cut(strings.TrimSuffix(strings.TrimPrefix(text, Scheme), "/"), "/")
	if host = usualHost(host); len(text) > maxReferenceBytes || !isHost(host) || !hosts.MatchString(host) || below && !paths.MatchString(path) {
		return "", fmt.Errorf("%w or a registry: %.500q: write HOST, HOST:PORT or HOST/PATH without a tag, such as registry.example/team; Docker Hub is %s", ErrName, text, hubHosts[0])
	}
	if below {
		return host + "/" + path, nil
	}
	return host, nil
}

// Under reports whether the image's repository is at or below one of the prefixes that ParsePrefix returned.
func (r Reference) Under(prefixes []string) bool {
	return r.Registry != "" && slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(r.Repository()+"/", p+"/") })
}
