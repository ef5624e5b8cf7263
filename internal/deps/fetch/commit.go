package fetch

import (
	"fmt"
	"net/url"
	"slices"
	"strings"

	"gavel/internal/base/lazyregexp"
)

// Commit is a dependency that a lock file pins to a commit of a git repository. The commit's id serves as the
// dependency's hash.
type Commit struct {
	// Package is the package URL without the repository, such as pkg:npm/left-pad@1.3.0.
	Package     string
	Label, Lock string // as in File
	ID          string
	// URLs are addresses of the repository, in the order in which they are tried. In the build, git
	// finds the commit under each of them.
	URLs []string
	// Ref, if set, is a name by which the tool asks for the commit, such as refs/heads/main or HEAD.
	Ref string
	// Archive, if set, also requests the commit's files as a tar file with a single top directory. It is called with the
	// tar file's hash, and returns the file's path in the build (see File.Place).
	Archive func(Sum) string
}

var (
	commitID = lazyregexp.New(`^[0-9a-f]{40}$`)
	hexOnly  = lazyregexp.New(`^[0-9a-fA-F]{7,40}$`)
	refName  = lazyregexp.New(`^(HEAD|refs(/[\w+@][\w.+@-]*)+)$`)
	// repositoryURL and repositorySCP match the two accepted forms of a repository's address. Git cannot mistake either
	// form for an option, or for a helper program such as ext::.
	repositoryURL = lazyregexp.New(`^(file://|(https?|ssh|git)://[^-/])[^\x00-\x1f"\\]*$`)
	repositorySCP = lazyregexp.New(`^(?:ssh://)?(\w[\w.-]*@\w[\w.-]*):([A-Za-z_~/][^\x00-\x20"\\]*)$`)
)

// NewCommit validates a repository's address and a commit's id, and returns the Commit. The address may begin with
// git+.
func NewCommit(address, id string) (*Commit, error) {
	c := &Commit{ID: strings.ToLower(id)}
	address = strings.TrimPrefix(address, "git+")
	if scp := repositorySCP.FindStringSubmatch(address); scp != nil {
		c.URLs = []string{scp[1] + ":" + scp[2], "ssh://" + scp[1] + "/" + scp[2]}
	} else if _, err := url.Parse(address); err == nil && repositoryURL.MatchString(address) {
		c.URLs = []string{address}
	} else {
		return nil, fmt.Errorf("%.200q is not the address of a git repository: want https://, ssh://, git:// or file://", Shown(address))
	}
	if !commitID.MatchString(c.ID) {
		return nil, fmt.Errorf("the git commit %.50q is not a full id: want all 40 digits", id)
	}
	return c, nil
}

// ParseCommit reads URL#ID, as npm, Yarn, cargo and uv write it. The URL's query may name a branch,
// a tag or a rev.
func ParseCommit(text string) (*Commit, error) {
	address, id, _ := strings.Cut(text, "#")
	address, query, _ := strings.Cut(address, "?")
	c, err := NewCommit(address, id)
	if err != nil {
		return nil, err
	}
	asked, _ := url.ParseQuery(query) // what cannot be read names nothing
	switch rev := asked.Get("rev"); {
	case !asked.Has("branch") && !asked.Has("tag") && rev == "":
		c.Ref = "HEAD"
	case asked.Has("branch"):
		c.Ref = "refs/heads/" + asked.Get("branch")
	case asked.Has("tag"):
		c.Ref = "refs/tags/" + asked.Get("tag")
	case strings.HasPrefix(rev, "refs/"):
		c.Ref = rev
	case rev != "" && !hexOnly.MatchString(rev):
		c.Ref = "refs/tags/" + rev
	}
	if !refName.MatchString(c.Ref) { // it becomes a path. Tools of today ask for the id first
		c.Ref = ""
	}
	return c, nil
}

// displayURL returns the first of the repository's addresses that has the form of a URL, without its password.
func (c *Commit) displayURL() string {
	return Shown(c.URLs[slices.IndexFunc(c.URLs, func(address string) bool { return strings.Contains(address, "://") })])
}

// local reports whether the repository is on this machine.
func (c *Commit) local() bool { return strings.HasPrefix(c.URLs[0], "file:") }

// packageURL returns c.Package with the repository and the commit id added. A local repository is omitted, because its
// path means nothing on other machines.
func (c *Commit) packageURL() string {
	if c.local() {
		return c.Package + "?commit=" + c.ID
	}
	return c.Package + "?vcs_url=" + strings.ReplaceAll(url.QueryEscape("git+"+c.displayURL()+"@"+c.ID), "%3A", ":")
}

// submodule returns the Commit of one of c's submodules. address is the submodule's URL from .gitmodules.
func (c *Commit) submodule(dir, address, id string) (*Commit, error) {
	addresses := []string{address}
	if strings.HasPrefix(address, "../") || strings.HasPrefix(address, "./") {
		addresses = nil
		for _, above := range c.URLs {
			if base, err := url.Parse(strings.TrimRight(above, "/") + "/"); err == nil {
				addresses = append(addresses, base.JoinPath(address).String())
			}
		}
	}
	out := &Commit{Package: "pkg:generic/" + url.QueryEscape(dir), Label: dir + ", a submodule of " + c.Label, Lock: c.Lock, ID: id}
	for _, address := range addresses {
		one, err := NewCommit(address, id)
		if err != nil {
			return nil, fmt.Errorf("its submodule %s: %w", dir, err)
		}
		if one.local() && !c.local() {
			return nil, fmt.Errorf("its submodule %s points to a local directory", dir)
		}
		out.URLs = append(out.URLs, one.URLs...)
	}
	if len(out.URLs) == 0 {
		return nil, fmt.Errorf("its submodule %s has no address", dir)
	}
	return out, nil
}
