package fetch

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"gavel/internal/base/hostos"
)

// Release configures a Client to fetch the packages of a release, which must be the same for every user.
type Release struct {
	// Copies, unless empty, is a directory of package files, each named by its hash in the lock file. The client looks
	// there before it asks a registry, and verifies each copy as it verifies a download.
	Copies string
	// Keep makes the client write every file that it returns into Copies.
	Keep bool
	// Foreign says that the project belongs to somebody else, so its files may not read the user's environment variables.
	Foreign bool
	// ByContent says that the user's proxies and settings may affect only where packages are downloaded from, not their
	// bytes. The client then rewrites the zip of each Go module, and the files of each commit, in a canonical form. It is
	// false for releases of recipe 1, the first version of the way in which releases are built.
	ByContent bool
	// Python, unless empty, is the build's version of Python. If ByContent is set, it overrides the version in the user's
	// pip settings.
	Python string
	// Arch, unless empty, is the build's architecture, as a GOARCH value. It overrides this machine's architecture.
	Arch string
}

// Arch returns the architecture for which packages are chosen, as Go names it.
func (c *Client) Arch() string {
	if c != nil && c.Release != nil && c.Release.Arch != "" {
		return c.Release.Arch
	}
	if c != nil && c.Processor != "" {
		return c.Processor
	}
	return hostos.WorkerArch()
}

// ByContent reports whether the client fetches for a release that has Release.ByContent set.
func (c *Client) ByContent() bool { return c != nil && c.Release != nil && c.Release.ByContent }

// Recipe1 reports whether the client fetches for a release of recipe 1, the first version of the way in which releases
// are built. The inputs of such releases must never change.
func (c *Client) Recipe1() bool { return c != nil && c.Release != nil && !c.Release.ByContent }

// MayExpand returns an error if a file of somebody else's project (Release.Foreign) reads one of the user's environment
// variables. The project chooses the hosts of its packages, so it could send a secret anywhere. `written` is the text
// in the file that names the variable, or "" if there is none.
func (c *Client) MayExpand(file, written string) error {
	if c == nil || c.Release == nil || !c.Release.Foreign || written == "" {
		return nil
	}
	return fmt.Errorf("%s of the commit reads a variable of yours in %.100q, and could have it sent to any host: unset that variable for this check", file, written)
}

// copyPath returns the path that f has in the directory r.Copies. It returns "" if r is nil, r.Copies is empty, or f
// has no hash.
func (r *Release) copyPath(f *File) string {
	if r == nil || r.Copies == "" || len(f.Sums) == 0 {
		return ""
	}
	if r.repacks(f) { // recipe 1 must not take this file for a proxy's
		return filepath.Join(r.Copies, f.Sums[0].key()+".stored")
	}
	return filepath.Join(r.Copies, f.Sums[0].key())
}

// findCopy looks up a file first in the release's directory of copies, and then in the cache. The copy is preferred
// because two archives of a Go module can differ in their bytes and still have the same hash. If Release.Keep is set,
// findCopy looks only in the cache.
func (c *Client) findCopy(f *File) (Got, bool) {
	if at := c.Release.copyPath(f); at != "" && !c.Release.Keep {
		if got, err := c.importFile(f, at); err == nil {
			return got, true
		}
	}
	return c.findCached(f)
}

func (r *Release) keep(files []Got) error {
	for _, g := range files {
		to := r.copyPath(g.File)
		if to == "" || !r.Keep {
			continue
		}
		err := os.MkdirAll(r.Copies, 0o777)
		if err == nil {
			err = copyFile(g.Path, to, 0o666) // as the rest of the release's folder
		}
		if err != nil && !errors.Is(err, fs.ErrExist) { // several jobs have the same packages
			return fmt.Errorf("keeping a copy of %s: %w", g.Label, err)
		}
	}
	return nil
}
