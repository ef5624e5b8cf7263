package dossier

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"gavel/internal/base/hostos"
	"gavel/raftfsm"
	"gavel/raftfsm/wire"
	"gavel/verify/attest"
)

// File names of a dossier's parts in their directory.
const (
	FileSummary     = "summary.sigstore.json" // the verification summary as a bundle
	FileEnvelope    = "summary.vsa.dsse.json" // the verification summary as a bare DSSE envelope
	FileTranscript  = "transcript"
	FileManifest    = "manifest"
	FileStatus      = "status.json"
	FileGenesis     = "genesis"
	FileTrustedRoot = "trusted_root.json" // the trusted root that cosign needs
	FileClusterKey  = "cluster.pub"
	FileEnds        = attest.EndsSubject // says how each row of a shift ended
	BundleSuffix    = ".sigstore.json"
)

// These limits exist because the parts are held in memory. maxPartBytes limits the size of each part. maxProvenances limits
// the number of provenance bundles, and maxBesideBytes limits their total size.
const (
	maxPartBytes   = attest.MaxBundleBytes
	maxProvenances = 256
	maxBesideBytes = 4 * maxPartBytes
)

// Load reads the bundle at path, and the other parts that exist in dir. If dir is "", it reads only the bundle. It
// also returns the genesis in dir, or nil. The caller must decide whether to trust that genesis.
func Load(path, dir string) (*Files, *raftfsm.Genesis, error) {
	f := &Files{}
	var err error
	if f.Bundle, err = readPart(path, maxPartBytes); err != nil {
		return nil, nil, fmt.Errorf("reading the bundle: %w", err)
	}
	if !json.Valid(f.Bundle) {
		return nil, nil, fmt.Errorf("%s is not a bundle, because it is not JSON: give BUNDLE first, then FILE", path)
	}
	if dir == "" {
		return f, nil, nil
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, nil, fmt.Errorf("looking for bundles: %w", err)
	}
	names := make([]string, len(entries))
	for i, entry := range entries {
		names[i] = entry.Name()
	}
	g, err := f.gather(dir, names, func(name string) ([]byte, error) { return readBeside(filepath.Join(dir, name)) })
	if err != nil {
		return nil, nil, err
	}
	return f, g, nil
}

// gather fills f with the dossier's parts other than the bundle, and returns the genesis or nil. names lists the available files.
func (f *Files) gather(place string, names []string, read func(name string) ([]byte, error)) (_ *raftfsm.Genesis, err error) {
	var genesis []byte
	for name, into := range map[string]*[]byte{ // map order does not matter, because the files are independent
		FileSummary: &f.Summary, FileTranscript: &f.Transcript, FileManifest: &f.Manifest, FileStatus: &f.Status, FileGenesis: &genesis,
	} {
		if *into, err = read(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("reading the dossier: %w", err)
		}
	}
	if ends, err := read(FileEnds); err == nil { // an unreadable file of that name is ignored
		f.Ends = append(f.Ends, ends)
	}
	total := 0
	for _, name := range names {
		if !strings.HasSuffix(name, BundleSuffix) || name == FileSummary || len(f.Provenances) == maxProvenances {
			continue
		}
		raw, err := read(name)
		if err != nil {
			return nil, fmt.Errorf("reading a bundle: %w", err)
		}
		if total += len(raw); total > maxBesideBytes {
			return nil, fmt.Errorf("the bundles in %s have more than %d bytes in total: keep only this build's bundles in that directory", place, maxBesideBytes)
		}
		f.Provenances = append(f.Provenances, raw)
	}
	if genesis == nil {
		return nil, nil
	}
	return ReadGenesis(genesis)
}

// endsAbove returns the contents of each file named FileEnds that may belong to the given file's build. It looks in
// each parent directory below which the given file has a path such as outputs/0007/app. A build with many actions has
// that layout, and its FileEnds says how each action ended.
func endsAbove(file string) (found [][]byte) {
	abs, err := filepath.Abs(file)
	if err != nil {
		return nil
	}
	for dir := filepath.Dir(abs); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, inRow := attest.RowOf(filepath.ToSlash(strings.TrimPrefix(abs, dir))[1:]); inRow {
			if ends, err := readBeside(filepath.Join(dir, FileEnds)); err == nil {
				found = append(found, ends)
			}
		}
	}
	return found
}

// ReadGenesis decodes a genesis and checks its founder's signature.
func ReadGenesis(raw []byte) (*raftfsm.Genesis, error) {
	g := new(raftfsm.Genesis)
	if err := wire.Decode(raw, g); err != nil {
		return nil, fmt.Errorf("reading the genesis: %w", err)
	}
	if err := g.Validate(); err != nil {
		return nil, fmt.Errorf("reading the genesis: %w", err)
	}
	return g, nil
}

// readBeside reads a dossier file that the user did not name. The directory may come from an untrusted sender. So readBeside
// never blocks on a pipe, and its errors quote the path, which could contain terminal escape sequences.
func readBeside(path string) ([]byte, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|hostos.NonBlocking, 0)
	if at := new(fs.PathError); errors.As(err, &at) {
		return nil, fmt.Errorf("opening %q: %w", path, at.Err)
	}
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	info, err := f.Stat()
	if err == nil && !info.Mode().IsRegular() {
		err = fmt.Errorf("%q is not a regular file: remove it, or download the directory again", path)
	}
	if err != nil {
		return nil, err
	}
	return readBounded(f, path, maxPartBytes)
}

func readPart(path string, limit int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	return readBounded(f, path, limit)
}

func readBounded(f io.Reader, name string, limit int64) ([]byte, error) {
	raw, err := io.ReadAll(io.LimitReader(f, limit+1))
	if err == nil && int64(len(raw)) > limit {
		err = fmt.Errorf("%q is larger than %d bytes", name, limit)
	}
	return raw, err
}
