package cargo

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"syscall"

	"gavel/internal/deps/fetch"
)

// checksumFile is the file that cargo vendor writes into each crate's directory. It has the hash of the crate and the
// hashes of its files.
const checksumFile = ".cargo-checksum.json"

// addUnpacked adds crates from a vendor directory outside the project, such as one that several projects share. A lock
// file has no hash of an unpacked crate, but each crate's directory records the hash of the archive that it came from.
func (s *supply) addUnpacked(dir string, crates []*crate, to *replica) error {
	places, err := vendoredCrates(dir)
	if err != nil {
		return fmt.Errorf("reading the source directory %s from cargo's settings: %w", dir, err)
	}
	for _, c := range crates {
		at, ok := places[c.stem()]
		if !ok {
			return fmt.Errorf("cargo's settings say that %s is in %s, but that directory lacks the crate: run `cargo vendor --locked` again to update the directory", c.label(), dir)
		}
		if err := c.checkUnpacked(at); err != nil {
			return err
		}
		if err := s.unpackedFiles(at, c, to); err != nil {
			return fmt.Errorf("reading %s: %w", at, err)
		}
	}
	return nil
}

// vendoredCrates returns the directory of each crate in a vendor directory, keyed by NAME-VERSION.
func vendoredCrates(dir string) (map[string]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	out := map[string]string{}
	for _, e := range entries {
		at := filepath.Join(dir, e.Name())
		var m manifest
		err := readFile(filepath.Join(at, "Cargo.toml"), &m)
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
			continue // such as a README
		}
		if err != nil {
			return nil, fmt.Errorf("reading the Cargo.toml of %s: %w", e.Name(), err)
		}
		out[m.Package.Name+"-"+m.Package.Version] = at
	}
	return out, nil
}

// checkUnpacked checks that the unpacked crate in dir records the hash that the lock file has for c.
func (c *crate) checkUnpacked(dir string) error {
	text, err := os.ReadFile(filepath.Join(dir, checksumFile))
	if err != nil {
		return err
	}
	var has struct {
		Package string `json:"package"`
	}
	if err := json.Unmarshal(text, &has); err != nil {
		return fmt.Errorf("%s: %w", filepath.Join(dir, checksumFile), err)
	}
	if c.sum.Hex != "" && has.Package != c.sum.Hex {
		return fmt.Errorf("%s has %s with the hash %.100q, but the lock file expects %s", dir, c.label(), has.Package, c.sum.Hex)
	}
	return nil
}

func (s *supply) unpackedFiles(dir string, c *crate, to *replica) error {
	return filepath.WalkDir(dir, func(at string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		name, err := filepath.Rel(dir, at)
		if err != nil {
			return err
		}
		sum, err := sumOf(at)
		if err != nil {
			return err
		}
		f := &fetch.File{
			Label: c.label(), Name: filepath.ToSlash(name), Lock: c.lock, Sums: []fetch.Sum{sum}, Local: []string{at},
			Place: path.Join(to.dir(), c.stem(), filepath.ToSlash(name)),
		}
		if name == checksumFile { // whose hash says what all others are
			f.Package = c.url()
		}
		added, err := to.add(f, c)
		if added {
			s.files = append(s.files, f)
		}
		return err
	})
}

func sumOf(path string) (fetch.Sum, error) {
	f, err := os.Open(path)
	if err != nil {
		return fetch.Sum{}, err
	}
	defer f.Close()
	h := sha256.New()
	if _, err := io.Copy(h, f); err != nil {
		return fetch.Sum{}, err
	}
	return fetch.NewSum(fetch.SHA256, h.Sum(nil))
}
