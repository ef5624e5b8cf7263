package python

import (
	"archive/tar"
	"archive/zip"
	"compress/bzip2"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"deps.dev/util/pypi"
	"github.com/pelletier/go-toml/v2"

	"gavel/internal/deps/fetch"
	"gavel/internal/display/words"
)

// defaultBuildNeeds lists the packages with which pip builds a source archive that declares no build requirements.
var defaultBuildNeeds = []string{"setuptools>=40.8.0", wheelPackage}

// wheelPackage is the package that older versions of setuptools need in order to build wheels.
const wheelPackage = "wheel"

// decideIsolation decides whether pip builds source archives in an isolated environment. With isolation, pip installs the
// build tools again, so the lock files must list them. Without it, pip uses the tools in the build's image. The note
// tells the user which tools the image must then have.
func (f *finder) decideIsolation(ctx context.Context, dir string, locks []string, files []*fetch.File, chosen []*choice) (isolated bool, note string, err error) {
	var archives []*fetch.File
	for _, file := range files {
		if !strings.HasSuffix(file.Name, ".whl") {
			archives = append(archives, file)
		}
	}
	got, err := f.web.Fetch(ctx, archives, nil)
	if err != nil {
		return false, "", err
	}
	var labels, missing []string
	for _, g := range got {
		text, err := projectFile(g.Path, g.Name)
		if err != nil {
			return false, "", fmt.Errorf("%s names %s, whose source archive %s cannot be read: %w", g.Lock, g.Label, g.Name, err)
		}
		needs, _ := buildNeeds(text)
		lacks := unmetNeeds(needs, chosen, f.on)
		if len(lacks) > 0 {
			labels = append(labels, g.Label)
			missing = append(missing, lacks...)
		}
		isolated = isolated || len(lacks) == 0 && len(needs) > 0
	}
	if len(labels) == 0 {
		return isolated || len(unmetNeeds(ownNeeds(dir, locks), chosen, f.on)) == 0, "", nil
	}
	slices.Sort(missing)
	if slices.ContainsFunc(locks, isProjectLock) {
		return false, fmt.Sprintf("%s: there are only source archives, and the lock file lacks %s to build them. If the build installs them, add these with `uv add --dev` or `poetry add --group dev`",
			words.Paths(labels), words.Paths(slices.Compact(missing))), nil
	}
	return false, fmt.Sprintf("%s: there are only source archives, and pip builds them with %s of the Python that runs it. If the image or the virtual environment lacks these, write them into a file, let pip-compile --generate-hashes --allow-unsafe --output-file NEW make a lock file of it, and name that with a further --lock",
		words.Paths(labels), words.Paths(slices.Compact(missing))), nil
}

// buildNeeds returns the build requirements from a pyproject.toml. If the file has no [build-system] table, it returns
// pip's defaults and false.
func buildNeeds(text []byte) (needs []string, told bool) {
	var project struct {
		Build *struct {
			Requires []string `toml:"requires"`
		} `toml:"build-system"`
	}
	if err := toml.Unmarshal(text, &project); err != nil || project.Build == nil {
		return defaultBuildNeeds, false // pip itself says what is wrong
	}
	return project.Build.Requires, true
}

// ownNeeds returns the requirements for building the project itself, as pip install . does. It returns none if the
// project is not a package.
func ownNeeds(dir string, locks []string) (needs []string) {
	for _, lock := range append([]string{"."}, locks...) {
		at := filepath.Join(dir, filepath.Dir(lock))
		text, _ := readLimited(filepath.Join(at, "pyproject.toml"), maxProjectFileBytes)
		own, told := buildNeeds(text)
		if _, err := os.Stat(filepath.Join(at, "setup.py")); told || err == nil {
			needs = append(needs, own...)
		}
	}
	return needs
}

// projectFile returns the content of the pyproject.toml in a source archive, or nil if there is none.
func projectFile(at, name string) ([]byte, error) {
	f, err := os.Open(at)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	is := func(path string) bool {
		_, inside, _ := strings.Cut(strings.TrimPrefix(path, "./"), "/")
		return inside == "pyproject.toml"
	}
	if strings.HasSuffix(strings.ToLower(name), ".zip") {
		info, err := f.Stat()
		if err != nil {
			return nil, err
		}
		archive, err := zip.NewReader(f, info.Size())
		if err != nil {
			return nil, err
		}
		for _, member := range archive.File {
			if is(member.Name) {
				r, err := member.Open()
				if err != nil {
					return nil, err
				}
				defer r.Close()
				return io.ReadAll(io.LimitReader(r, maxProjectFileBytes))
			}
		}
		return nil, nil
	}
	unpacked, err := decompress(f)
	if err != nil {
		return nil, err
	}
	for archive := tar.NewReader(unpacked); ; {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		if is(header.Name) {
			return io.ReadAll(io.LimitReader(archive, maxProjectFileBytes))
		}
	}
}

// decompress returns a reader of a file's decompressed content. It detects the format by the first bytes, because file
// names can be wrong.
func decompress(f io.ReadSeeker) (io.Reader, error) {
	magic := make([]byte, 3)
	if _, err := io.ReadFull(f, magic); err != nil {
		return nil, err
	}
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return nil, err
	}
	switch {
	case magic[0] == 0x1f && magic[1] == 0x8b:
		return gzip.NewReader(f)
	case string(magic) == "BZh":
		return bzip2.NewReader(f), nil
	}
	return f, nil
}

// unmetNeeds returns the names of the build requirements that none of the chosen packages satisfies.
func unmetNeeds(needs []string, chosen []*choice, on machine) (out []string) {
	for _, text := range needs {
		need, err := pypi.ParseDependency(text)
		if err != nil || !mayApply(need, every, on) {
			continue
		}
		if !slices.ContainsFunc(chosen, func(c *choice) bool { return Meets(c.name, c.version, need) }) {
			out = append(out, need.Name)
		}
	}
	return out
}
