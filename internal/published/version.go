package published

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/mail"
	"path"
	"slices"
	"strings"

	"deps.dev/util/semver"
	"github.com/pelletier/go-toml/v2"

	"gavel/internal/base/lazyregexp"
	"gavel/internal/published/archive"
)

// maxManifestBytes limits the manifest from which a package's version is read. That of Python contains the README.
const maxManifestBytes = 16 << 20

// versioned is a kind of package that states its version.
type versioned struct {
	suffix   string // of the package's file
	manifest string // a pattern for the member with the version
	system   semver.System
	read     func(manifest []byte) (version string, _ error)
}

var versionedKinds = []versioned{
	{".tgz", "package/package.json", semver.NPM, npmVersion},
	{".crate", "*/Cargo.toml", semver.Cargo, crateVersion},
	{".whl", "*.dist-info/METADATA", semver.PyPI, pythonVersion},
	{".tar.gz", "*/PKG-INFO", semver.PyPI, pythonVersion},
}

func npmVersion(manifest []byte) (string, error) {
	var m struct {
		Version string `json:"version"`
	}
	err := json.Unmarshal(bytes.TrimPrefix(manifest, []byte("\uFEFF")), &m) // npm reads such a file too
	return m.Version, err
}

func crateVersion(manifest []byte) (string, error) {
	var m struct{ Package struct{ Version string } }
	err := toml.Unmarshal(manifest, &m)
	return m.Package.Version, err
}

func pythonVersion(manifest []byte) (string, error) {
	m, err := mail.ReadMessage(bytes.NewReader(manifest))
	if err != nil {
		return "", err
	}
	return m.Header.Get("Version"), nil
}

// CheckVersion returns an error if a package of npm, Cargo or Python has another version than the tag, or none. name is
// the package's name in the release, and file has its content. Any other file passes.
func CheckVersion(ctx context.Context, name, file, tag string) error {
	at := slices.IndexFunc(versionedKinds, func(k versioned) bool { return strings.HasSuffix(name, k.suffix) })
	if at < 0 {
		return nil
	}
	kind := versionedKinds[at]
	manifest, err := kind.readManifest(ctx, file)
	if manifest == nil && err == nil {
		return nil
	}
	var version string
	if err == nil {
		version, err = kind.read(manifest)
	}
	switch {
	case err != nil:
		return fmt.Errorf("the version of %s cannot be read: %w", name, err)
	case version == "":
		return fmt.Errorf("%s has no version", name)
	case !kind.isVersionOf(tag, version):
		return fmt.Errorf("%s has the version %.100q, but the tag is %s", name, version, tag)
	}
	return nil
}

// readManifest returns the content of a package's manifest, or nil if the file is no such package.
func (k versioned) readManifest(ctx context.Context, file string) ([]byte, error) {
	var manifest string
	a, err := archive.Read(ctx, file, func(m archive.Member) bool {
		if matches, _ := path.Match(k.manifest, m.Path); !matches || manifest != "" { // the patterns are valid
			return false
		}
		manifest = m.Path
		return m.SizeBytes <= maxManifestBytes
	})
	if manifest == "" && (err == nil || errors.Is(err, archive.ErrNoArchive) || errors.Is(err, archive.ErrLimit)) {
		return nil, nil // no registry takes a package that is beyond these limits
	}
	if err != nil {
		return nil, err
	}
	for _, m := range a.Members {
		if m.Path == manifest && len(m.Content) > 0 {
			return m.Content, nil
		}
	}
	return nil, fmt.Errorf("its %q is empty or too large", manifest)
}

// versionStart matches up to the first digit of a version in a tag, such as v1.2.0, lib/v1.2.0, lib-1.2.0 or lib@1.2.0.
var versionStart = lazyregexp.New(`(?:^|[/@_-])[vV]?[0-9]`)

// isVersionOf reports whether a tag ends with the version. Python has several spellings of one, such as 1.0rc1 and 1.0.0-rc.1.
func (k versioned) isVersionOf(tag, version string) bool {
	own, err := k.system.Parse(version)
	if err != nil {
		return false
	}
	for _, match := range versionStart.FindAllStringIndex(tag, -1) {
		if tagged, err := k.system.Parse(tag[match[1]-1:]); err == nil {
			return tagged.Compare(own) == 0
		}
	}
	return false
}
