package attest

import (
	"encoding/hex"
	"errors"
	"fmt"
	"net/url"
	"strings"
)

// GitTreeRule names the rule that turns a commit into an input root. The root is the commit's tree as
// stored in Git's objects, converted to a REAPI Directory. Regular files keep their bytes and their
// executable bit; Git attributes, filters and line-ending conversions are not applied. Symbolic links keep
// their targets. Nothing is added or left out. A submodule becomes the tree of the submodule's commit.
// Package verify/gitsource computes the root. The constant is the rule's URI in the first statement format (FormFirst).
const GitTreeRule = "https://gavel.dev/git-tree/v1"

const (
	sourcePrefix   = "git+"
	maxSourceBytes = 4 << 10 // room for the longest URL that servers accept, plus a commit id
)

// ErrSource says that a text does not name a commit in the form git+URL@COMMIT, with the full commit id.
var ErrSource = errors.New("the source is not git+URL@COMMIT with a full commit id")

// ParseSource splits "git+URL@COMMIT", the form in SLSA and package URLs, into the repository's
// URL and the commit's id: 40 (SHA-1) or 64 (SHA-256) lower-case hex digits. It refuses a URL with
// a password, because the URL is published.
func ParseSource(source string) (repository, commit string, err error) {
	bad := func(why string) (string, string, error) {
		return "", "", fmt.Errorf("%w: %s: %s", ErrSource, shownClaim(source), why)
	}
	rest, ok := strings.CutPrefix(source, sourcePrefix)
	at := strings.LastIndexByte(rest, '@')
	if !ok || at < 0 {
		return bad("it does not begin with git+, or has no @")
	}
	if len(source) > maxSourceBytes {
		return bad("it is too long")
	}
	repository, commit = rest[:at], rest[at+1:]
	if raw, err := hex.DecodeString(commit); err != nil || hex.EncodeToString(raw) != commit || len(raw) != 20 && len(raw) != 32 {
		return bad("the commit is not 40 or 64 lower-case hex digits: give the commit's id, because a branch or tag can change")
	}
	u, err := url.Parse(repository)
	if err != nil || u.Scheme == "" || u.Host == "" && u.Path == "" || u.String() != repository {
		return bad("the repository is not a URL such as https://example.org/project.git")
	}
	if _, has := u.User.Password(); has || u.RawQuery != "" || u.Fragment != "" {
		return bad("the URL has a password, a query or a fragment: remove it, because the URL will be published")
	}
	return repository, commit, nil
}

// dependency is an entry of resolvedDependencies, which lists the build's inputs.
type dependency struct {
	Digest dependencyDigest `json:"digest,omitzero"`
	Name   string           `json:"name,omitempty"` // empty for a package
	URI    string           `json:"uri,omitempty"`
}

type dependencyDigest struct {
	GitCommit string `json:"gitCommit,omitempty"`
	SHA256    string `json:"sha256,omitempty"`
}

// hostURI begins the URI of the root file system of a build without an image. That file system has no digest, so the rest of
// the URI is the worker's class, as the worker reported it. The class contains a digest of the distribution, libc and toolchain.
// It may also contain a stamp of the machine's tools, computed from the metadata of their files.
const hostURI = "gavel:host/"

// dependencies lists the build's inputs: the REAPI messages, the input tree, the source commit, the root file system and the
// packages. The root file system is identified by the image's digest, or, without an image, by the worker's class.
func (p *Provenance) dependencies() []dependency {
	out := []dependency{{Name: "action", Digest: dependencyDigest{SHA256: hexDigest(p.Action.SHA256)}}}
	if p.Withheld == nil {
		out = append(out, dependency{Name: "command", Digest: dependencyDigest{SHA256: hexDigest(p.Command.SHA256)}})
	}
	out = append(out, dependency{Name: "inputRoot", Digest: dependencyDigest{SHA256: hexDigest(p.InputRoot.SHA256)}})
	if image, ok := strings.CutPrefix(p.Platform, "sha256:"); ok {
		out = append(out, dependency{Name: "platformRoot", Digest: dependencyDigest{SHA256: image}})
	} else {
		components := strings.Split(p.Builder.Class, "/")
		for i := range components {
			components[i] = url.PathEscape(components[i])
		}
		out = append(out, dependency{Name: "platformRoot", URI: hostURI + strings.Join(components, "/")})
	}
	if p.Source != "" {
		_, commit, _ := ParseSource(p.Source) // p.validate has already checked the source
		out = append(out, dependency{Name: "source", URI: p.Source, Digest: dependencyDigest{GitCommit: commit}})
	}
	return append(out, p.packages()...)
}
