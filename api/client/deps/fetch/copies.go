package fetch

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"gavel/internal/base/hostos"
)

// Release sets a client up for the packages of a release, which must be the same for every user.
type Release struct {
	// Copies, unless empty, is a directory with files that are named by their hashes in lock files. The client looks
	// there before it asks a registry, and checks each file as it checks a download.
	Copies string
	// Keep makes the client write every file that it returns into Copies.
	Keep bool
	// Foreign says that the project is somebody else's, so its files may not read the user's variables.
	Foreign bool
	// ByContent says that the user's proxies and settings choose only where packages come from. The client writes the
	// zip of each Go module, and the files of each commit, in one form. It is false for recipe 1.
	ByContent bool
	// Python, unless empty, is the build's version of Python. With ByContent it replaces that of the user's pip settings.
	Python string
	// Arch, unless empty, is the build's architecture as Go names it. It replaces the one of this machine.
	Arch string
}

// Arch returns the architecture for which packages are chosen, as Go names it.
func (c *Client) Arch() string {
	if c != nil && c.Release != nil && c.Release.Arch != "" {
		return c.Release.Arch
	}
	return hostos.WorkerArch()
}

// ByContent reports whether the client is for a release with that setting.
func (c *Client) ByContent() bool { return c != nil && c.Release != nil && c.Release.ByContent }

// Recipe1 reports whether the client is for a release of recipe 1, whose inputs never change.
func (c *Client) Recipe1() bool { return c != nil && c.Release != nil && !c.Release.ByContent }

// MayExpand returns an error if a file of a foreign project has taken the value of a variable. The project chooses the
// hosts of its packages, so it could have a secret sent anywhere. written is the place with the variable's name.
func (c *Client) MayExpand(file, written string) error {
	if c == nil || c.Release == nil || !c.Release.Foreign || written == "" {
		return nil
	}
	return fmt.Errorf("%s of the commit reads a variable of yours in %.100q, and could have it sent to any host: unset that variable for this check", file, written)
}

// copyOf returns the path of a file among the copies, or "".
func (r *Release) copyOf(f *File) string {
	if r == nil || r.Copies == "" || len(f.Sums) == 0 {
		return ""
	}
	if r.repacks(f) { // recipe 1 must not take this file for a proxy's
		return filepath.Join(r.Copies, f.Sums[0].key()+".stored")
	}
	return filepath.Join(r.Copies, f.Sums[0].key())
}

// findCopy is find, but prefers a copy: the archives of a Go module can differ in bytes and have the same hash.
func (c *Client) findCopy(f *File) (Got, bool) {
	if at := c.Release.copyOf(f); at != "" && !c.Release.Keep {
		if got, err := c.adopt(f, at); err == nil {
			return got, true
		}
	}
	return c.find(f)
}

func (r *Release) keep(files []Got) error {
	for _, g := range files {
		to := r.copyOf(g.File)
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
