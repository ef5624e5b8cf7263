package cargo

import (
	"fmt"
	"path"

	"gavel/internal/deps/fetch"
)

// replica is a local copy that replaces a source of crates in the build. It is either a local registry with the crates
// as they were published, or a directory of unpacked crates.
type replica struct {
	name   string // of the replica's directory
	kind   kind
	places map[string]*fetch.File
	crates map[*fetch.File]*crate // of a local registry
}

// dir returns the replica's directory, relative to CARGO_HOME.
func (r *replica) dir() string { return path.Join(replicasDir, r.name) }

// source returns the replica's source name in cargo's settings. Its prefix avoids clashes with the source names that
// projects define.
func (r *replica) source() string { return "gavel-" + r.name }

// add adds a file to the replica, unless another lock file has already added it.
func (r *replica) add(f *fetch.File, c *crate) (added bool, err error) {
	if has := r.places[f.Place]; has != nil {
		if has.Sums[0] != f.Sums[0] {
			return false, fmt.Errorf("%s and %s have different hashes for %s, and a build can have only one file of that name: submit them as two builds", has.Lock, f.Lock, f.Label)
		}
		return false, nil
	}
	set(&r.places, f.Place, f)
	set(&r.crates, f, c)
	return true, nil
}

// index generates the index files of a local registry, and stores them in `into` by their paths in CARGO_HOME.
func (r *replica) index(got []fetch.Got, into map[string][]byte) error {
	lines := map[*crate][]byte{}
	for _, g := range got {
		c := r.crates[g.File]
		if c == nil || r.kind != localRegistry {
			continue
		}
		m, err := readManifest(g.Path, c.stem())
		if err == nil {
			lines[c], err = m.indexLine(c)
		}
		if err != nil {
			return fmt.Errorf("%s names %s, whose file cannot be used: %w", c.lock, c.label(), err)
		}
	}
	for name, text := range indexFiles(lines) {
		into[path.Join(r.dir(), "index", name)] = text
	}
	return nil
}
