package cargo

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
)

// manifest holds the parts of a crate's Cargo.toml that a registry index needs: the package's identity, its features
// and its dependencies. Published crates inherit nothing from a workspace.
type manifest struct {
	Package  packageTable `toml:"package"`
	Project  packageTable `toml:"project"` // the old name of package
	Features map[string][]string
	needs
	Target map[string]needs `toml:"target"` // by the target for which they count, such as cfg(unix)
}

type packageTable struct {
	Name        string `toml:"name"`
	Version     string `toml:"version"`
	Links       string `toml:"links"`
	RustVersion string `toml:"rust-version"`
}

// needs holds the dependency tables of a Cargo.toml. Each entry is a version string or a table.
type needs struct {
	Normal   map[string]any `toml:"dependencies"`
	Build    map[string]any `toml:"build-dependencies"`
	OldBuild map[string]any `toml:"build_dependencies"`
	Dev      map[string]any `toml:"dev-dependencies"`
	OldDev   map[string]any `toml:"dev_dependencies"`
}

// readManifest reads the file stem/Cargo.toml from the crate archive at path.
func readManifest(path, stem string) (*manifest, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return unpackManifest(f, stem)
}

func unpackManifest(packed io.Reader, stem string) (*manifest, error) {
	unpacked, err := gzip.NewReader(packed)
	if err != nil {
		return nil, fmt.Errorf("the archive is not a gzip file: %w", err)
	}
	archive := tar.NewReader(io.LimitReader(unpacked, maxUnpackedBytes))
	for {
		entry, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return nil, errors.New("the archive has no Cargo.toml")
		}
		if err != nil {
			return nil, fmt.Errorf("the archive is damaged: %w", err)
		}
		if strings.TrimPrefix(entry.Name, "./") != stem+"/Cargo.toml" {
			continue
		}
		var m manifest
		if err := readTOML(archive, &m); err != nil {
			return nil, fmt.Errorf("reading its Cargo.toml: %w", err)
		}
		if m.Package.Name == "" {
			m.Package = m.Project
		}
		return &m, nil
	}
}
