package cargo

import (
	"fmt"
	"path"

	"gavel/api/client/deps/fetch"
)

// replica stands for a source in the build. It is a local registry with the crates as they were
// published, or a directory with unpacked ones.
type replica struct {
	name   string // of the replica's directory
	kind   kind
	places map[string]*fetch.File
	crates map[*fetch.File]*crate // of a local registry
}

// dir is the replica's directory in CARGO_HOME.
func (r *replica) dir() string { return path.Join(replicasDir, r.name) }

// source is the replica's name in cargo's settings. Projects have names of their own there.
func (r *replica) source() string { return "gavel-" + r.name }

// add adds a file, unless another lock file has named it already.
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

// index returns the files of a local registry's index, by path in CARGO_HOME.
func (r *replica) index(got []fetch.Got, into map[string][]byte) error {
	lines := map[*crate][]byte{}
	for _, g := range got {
		c := r.crates[g.File]
		if c == nil || r.kind != localRegistry {
			continue
		}
		m, err := readManifest(g.Path, c.stem())
		if err == nil {
			lines[c], err = m.indexed(c)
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
