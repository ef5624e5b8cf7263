package gitcheckout

import (
	"context"
	"net/url"
	"strings"

	"gavel/internal/base/lazyregexp"
)

// Head names what a work tree has checked out. A field is empty if git does not tell it.
type Head struct {
	Commit string
	Branch string // empty if HEAD is detached
	// Repository is the name that git clone would give a clone of the remote origin. It has no other part of the URL, which
	// may contain a password. It is empty for a directory below the top of the work tree.
	Repository string
}

// ReadHead returns the Head of the work tree that dir lies in. It reads neither the index nor any file.
func ReadHead(ctx context.Context, dir string) (h Head) {
	if !InWorkTree(dir) {
		return h
	}
	r := &repository{dir: dir}
	out, err := r.git(ctx, "", "rev-parse", "--show-prefix", "--revs-only", "HEAD^{commit}") // prints no id before the first commit
	if err != nil {
		return h
	}
	r.prefix, h.Commit, _ = strings.Cut(strings.TrimSuffix(out, "\n"), "\n")
	if r.prefix != "" && Git(ctx, dir, "check-ignore", "-q", ".").Run() == nil {
		return Head{} // the directory is no part of the repository around it
	}
	ref, _ := r.git(ctx, "", "symbolic-ref", "-q", "HEAD") // it fails if HEAD is detached
	h.Branch = strings.TrimPrefix(strings.TrimSuffix(ref, "\n"), "refs/heads/")
	if r.prefix == "" {
		remote, _ := r.git(ctx, "", "config", "--get", "remote.origin.url") // it fails if there is none
		h.Repository = repositoryName(strings.TrimSuffix(remote, "\n"))
	}
	return h
}

var plainName = lazyregexp.New(`^[\pL\pN_][\pL\pN._+-]*$`)

// repositoryName returns the last name in the path of a remote's URL, without ".git". It returns "" if that name could
// be part of a user's name, a password, a query or a helper's command.
func repositoryName(remote string) string {
	path := remote
	switch {
	case strings.Contains(remote, "::"):
		return ""
	case strings.Contains(remote, "://"):
		u, err := url.Parse(remote)
		if err != nil || strings.Contains(u.Path+u.RawQuery+u.Fragment, "@") { // a password with "/" or "?" ends at this @
			return ""
		}
		path = u.Path
	case strings.ContainsAny(remote, "?#"):
		return ""
	}
	path = strings.TrimRight(strings.TrimSuffix(strings.TrimRight(path, `/\`), ".git"), `/\`)
	name := path[strings.LastIndexAny(path, `/\:`)+1:]
	if !plainName.MatchString(name) {
		return ""
	}
	return name
}
