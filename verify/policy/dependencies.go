package policy

import (
	"fmt"
	"strings"

	"gavel/internal/base/plural"
	"gavel/internal/base/shortid"
	"gavel/internal/base/userinput"
)

// Package is a package that was among a build's inputs.
type Package struct {
	URL    string // its package URL, such as pkg:npm/left-pad@1.3.0
	SHA256 [32]byte
}

// Allowed is an entry of a policy's list of dependencies.
type Allowed struct {
	// URL is a package URL. A URL without a version matches all versions. A final * matches any remaining text.
	URL string
	// SHA256 is the required digest of the package's file; nil allows any digest.
	SHA256 *[32]byte
}

// parseAllowed reads entries such as "pkg:npm/left-pad@1.3.0", optionally followed by " sha256:…".
func parseAllowed(list []string) ([]Allowed, error) {
	out := make([]Allowed, len(list))
	for i, text := range list {
		fields := strings.Fields(text)
		if len(fields) == 0 || len(fields) > 2 || !strings.HasPrefix(fields[0], "pkg:") || strings.Contains(strings.TrimSuffix(fields[0], "*"), "*") {
			return nil, userinput.At("dependencies", "has %q, want a package URL such as pkg:npm/left-pad@1.3.0, pkg:npm/left-pad or pkg:golang/golang.org/x/*, optionally followed by sha256:…", text)
		}
		out[i].URL = fields[0]
		if len(fields) == 2 {
			digest, ok := strings.CutPrefix(userinput.Word(fields[1]), "sha256:")
			sum, whole := shortid.Whole(digest)
			if !ok || !whole {
				return nil, userinput.At("dependencies", "has %q for the digest of %s, want sha256: and 64 hex digits", fields[1], fields[0])
			}
			out[i].SHA256 = &sum
		}
	}
	return out, nil
}

func (a *Allowed) allows(p Package) bool {
	if a.SHA256 != nil && *a.SHA256 != p.SHA256 {
		return false
	}
	if prefix, any := strings.CutSuffix(a.URL, "*"); any {
		return strings.HasPrefix(p.URL, prefix)
	}
	rest, same := strings.CutPrefix(p.URL, a.URL)
	// After the entry's text, the package's URL may have qualifiers ("?…"). It may have a version ("@…") only if the entry has none.
	return same && (rest == "" || rest[0] == '?' || rest[0] == '@' && !strings.Contains(a.URL[strings.LastIndexByte(a.URL, '/')+1:], "@"))
}

func (c *checker) dependencies() {
	p, e := c.policy, c.evidence
	if p.Dependencies == nil {
		return
	}
	if !e.Stated {
		c.violated("dependencies", "the build's packages cannot be checked: only a worker's provenance lists them, and none was given")
		return
	}
	exact := map[string]bool{}
	for i := range p.Dependencies {
		if a := &p.Dependencies[i]; a.SHA256 == nil {
			exact[a.URL] = true
		}
	}
	var others []string
	for _, used := range e.Dependencies {
		allowed := exact[used.URL]
		for i := 0; i < len(p.Dependencies) && !allowed; i++ {
			allowed = p.Dependencies[i].allows(used)
		}
		if !allowed {
			others = append(others, fmt.Sprintf("%s sha256:%x", used.URL, used.SHA256))
		}
	}
	if len(others) > 0 {
		c.violated("dependencies", "the policy lists the allowed packages, but %d of the %s used are not in the list%s", len(others), plural.Of(len(e.Dependencies), "package that was", "packages that were"), named(others))
	}
}
