package deb

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"gavel/api/action"
	"gavel/internal/base/lazyregexp"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
)

// The names and versions that Debian Policy 5.6.1, 5.6.7 and 5.6.12 allow.
var (
	nameForm    = lazyregexp.New(`^[a-z0-9][a-z0-9+.-]+$`)
	versionForm = lazyregexp.New(`^([0-9]+:)?[0-9][A-Za-z0-9.+~-]*$`)
)

// ErrPackage is wrapped if the archive does not have the package, or the package cannot be
// rebuilt.
var ErrPackage = errors.New("the package cannot be rebuilt")

// Package is a binary package of the archive and the source that it was built from.
type Package struct {
	Name, Version, Architecture string
	Source, SourceVersion       string
	// File is the name of the package's file. SHA256 is its digest, signed by the archive.
	File   string
	SHA256 [32]byte
	Bytes  int64
	// Mirror and Suite tell debootstrap where to get the archive's base packages.
	Mirror, Suite string
}

// SplitName reads PACKAGE[=VERSION].
func SplitName(text string) (name, version string, err error) {
	name, version, given := strings.Cut(text, "=")
	if !nameForm.MatchString(name) || given && !versionForm.MatchString(version) {
		return "", "", fmt.Errorf("%q is not of the form PACKAGE or PACKAGE=VERSION", text)
	}
	return name, version, nil
}

// Find looks up a binary package. An empty version means the newest.
func (a *Apt) Find(ctx context.Context, name, version string) (*Package, error) {
	query := name
	if version != "" {
		query += "=" + version
	}
	out, err := a.run(ctx, "", "apt-cache", "show", "--no-all-versions", query)
	if err != nil {
		return nil, fmt.Errorf("%w: looking up %s in the archive: %w", ErrPackage, query, err)
	}
	known, err := a.run(ctx, "", "apt-cache", "madison", name)
	if err != nil {
		return nil, err
	}
	if strings.TrimSpace(out) == "" {
		return nil, fmt.Errorf("%w: %s", ErrPackage, explainNoRecord(known, name, version))
	}
	p, err := parsePackage(out)
	if err != nil {
		return nil, fmt.Errorf("%w: reading the archive's record of %s: %w", ErrPackage, query, err)
	}
	if p.Name != name || version != "" && p.Version != version {
		return nil, fmt.Errorf("%w: asked apt for %s, but got %s=%s", ErrPackage, query, p.Name, p.Version)
	}
	if p.Mirror, p.Suite, err = origin(known, p.Version); err != nil {
		return nil, err
	}
	return p, a.baseSuite(ctx, p)
}

// baseSuite replaces a suite that only adds packages to another, such as security updates,
// by that other suite, because an image can only be made from a complete one.
func (a *Apt) baseSuite(ctx context.Context, p *Package) error {
	suite := baseOf(p.Suite)
	if suite == p.Suite {
		return nil
	}
	out, err := a.run(ctx, "", "apt-get", "indextargets", "--format", "$(CREATED_BY) $(REPO_URI) $(CODENAME) $(SUITE)", "Created-By: Packages")
	if err != nil {
		return err
	}
	for line := range strings.Lines(out) {
		if f := strings.Fields(line); len(f) == 4 && (f[2] == suite || f[3] == suite) {
			p.Mirror, p.Suite = f[1], suite
			return nil
		}
	}
	return fmt.Errorf("%w: %s is in suite %s, which needs suite %s, but that suite is missing from this machine's apt sources", ErrPackage, p.Name, p.Suite, suite)
}

// additions lists the suffixes of suites that only add packages to another suite. If one suffix ends with another, the
// longer one comes first.
var additions = []string{"-proposed-updates", "-backports-sloppy", "-security", "-updates", "-backports", "-proposed", "/updates"}

// baseOf returns the suite that a suite adds to, or the suite itself.
func baseOf(suite string) string {
	for _, s := range additions {
		if base, ok := strings.CutSuffix(suite, s); ok && base != "" {
			return base
		}
	}
	return suite
}

// parsePackage reads one stanza of a Packages file (deb-control(5)).
func parsePackage(stanza string) (*Package, error) {
	field := make(map[string]string)
	for line := range strings.Lines(stanza) {
		line = strings.TrimRight(line, "\n")
		if line == "" {
			break // the end of the stanza
		}
		if key, value, ok := strings.Cut(line, ": "); ok && key != "" && key[0] != ' ' {
			field[key] = value
		}
	}
	p := &Package{Name: field["Package"], Version: field["Version"], Architecture: field["Architecture"], File: path.Base(field["Filename"])}
	p.Source, p.SourceVersion = p.Name, p.Version
	if s := field["Source"]; s != "" {
		name, rest, other := strings.Cut(s, " ")
		p.Source = name
		if other {
			p.SourceVersion = strings.TrimSuffix(strings.TrimPrefix(rest, "("), ")")
		}
	}
	for _, x := range []struct {
		value string
		form  *lazyregexp.Regexp
	}{{p.Name, nameForm}, {p.Source, nameForm}, {p.Version, versionForm}, {p.SourceVersion, versionForm}, {p.Architecture, nameForm}} {
		if !x.form.MatchString(x.value) {
			return nil, fmt.Errorf("%q is not a valid package name, version or architecture", x.value)
		}
	}
	if !strings.HasSuffix(p.File, ".deb") || !build.CleanPath(p.File) {
		return nil, fmt.Errorf("the package's file name %q is invalid", p.File)
	}
	// The pool's file is named as dpkg-deb names it, without an epoch.
	sum, err := hex.DecodeString(field["SHA256"])
	if err != nil || len(sum) != len(p.SHA256) {
		return nil, fmt.Errorf("the package's SHA256 %q is invalid", field["SHA256"])
	}
	copy(p.SHA256[:], sum)
	if _, err := fmt.Sscan(field["Size"], &p.Bytes); err != nil || p.Bytes <= 0 {
		return nil, fmt.Errorf("the package's size %q is invalid", field["Size"])
	}
	return p, nil
}

// explainNoRecord explains why apt has no record for a package name that it knows. Either the archive has only other versions,
// or the name is virtual. madison is the output of apt-cache madison.
func explainNoRecord(madison, name, version string) string {
	known := versions(madison, name, "Packages")
	if len(known) == 0 {
		return fmt.Sprintf("%s is not a package, only a name that other packages provide or mention; choose one that provides it (apt-cache showpkg %s lists them)", name, name)
	}
	return fmt.Sprintf("there is no %s %s, only %s; choose one of these, or add an archive that has %s to the machine's apt sources", name, version, strings.Join(known, ", "), version)
}

// origin returns the mirror and suite of a version, from the output of apt-cache madison.
func origin(madison, version string) (mirror, suite string, err error) {
	for line := range strings.Lines(madison) {
		columns := strings.Split(line, "|")
		if len(columns) != 3 || strings.TrimSpace(columns[1]) != version {
			continue
		}
		where := strings.Fields(columns[2]) // URI SUITE/COMPONENT ARCHITECTURE Packages
		if len(where) != 4 || where[3] != "Packages" {
			continue
		}
		// A suite may have a slash, such as buster/updates; a component has none after it.
		suite := where[1][:max(0, strings.LastIndexByte(where[1], '/'))]
		return where[0], suite, nil
	}
	return "", "", fmt.Errorf("%w: apt lists no mirror for version %s", ErrPackage, version)
}

// Fetch downloads the package's source with apt, which checks the signatures. It goes to
// dir, below the path in which Debian's own rebuilders build. The build itself unpacks the
// source, so that files get the same times as in the archive's build.
func (a *Apt) Fetch(ctx context.Context, p *Package, dir string) error {
	to := filepath.Join(dir, filepath.FromSlash(workDir))
	if err := os.MkdirAll(to, 0o755); err != nil {
		return fmt.Errorf("fetching the source package: %w", err)
	}
	known, err := a.run(ctx, "", "apt-cache", "madison", p.Source)
	if err != nil {
		return fmt.Errorf("looking for the source package: %w", err)
	}
	if has := versions(known, p.Source, "Sources"); !slices.Contains(has, p.SourceVersion) {
		return sourceGoneError(p, has)
	}
	a.progress(fmt.Sprintf("fetching the source %s %s", p.Source, p.SourceVersion))
	if _, err := a.run(ctx, to, "apt-get", "source", "--download-only", "--only-source", p.Source+"="+p.SourceVersion); err != nil {
		return fmt.Errorf("fetching the source package: %w; if the mirror does not have that file, try again later or set another mirror in the machine's apt sources", err)
	}
	if _, err := os.Stat(filepath.Join(to, p.description())); err != nil {
		return fmt.Errorf("fetching the source package: apt did not download %s: %w", p.description(), err)
	}
	if p.binNMU() != "" {
		return a.fetchEntry(ctx, p, to)
	}
	return nil
}

// BuildDependencies returns all packages that the build needs, with their own dependencies.
func (a *Apt) BuildDependencies(ctx context.Context, p *Package) ([]string, error) {
	args := []string{"build-dep", "--simulate", "--only-source"}
	if p.Architecture != "all" {
		args = append(args, "--arch-only")
	} else {
		args = append(args, "--indep-only")
	}
	out, err := a.run(ctx, "", "apt-get", append(args, p.Source+"="+p.SourceVersion)...)
	if err != nil {
		return nil, fmt.Errorf("finding the build dependencies of %s: %w", p.Source, err)
	}
	names := []string{"fakeroot"} // simulates root during the build; no package depends on it
	for line := range strings.Lines(out) {
		if words := strings.Fields(line); len(words) > 1 && words[0] == "Inst" {
			names = append(names, words[1])
		}
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

// ImageSource describes a new image with these packages, in the form that sandbox/image
// reads.
func (p *Package) ImageSource(packages []string) string {
	source := "debootstrap:" + p.Suite + "?variant=buildd&mirror=" + p.Mirror
	if len(packages) > 0 {
		source += "&include=" + strings.Join(packages, ",")
	}
	return source
}

// workDir is the directory in which Debian's rebuilders build (reproducible builds' build
// path).
const workDir = "reproducible-path"

// withoutEpoch returns a version as it appears in file names.
func withoutEpoch(version string) string {
	if _, rest, ok := strings.Cut(version, ":"); ok {
		return rest
	}
	return version
}

// description returns the name of the source's .dsc file.
func (p *Package) description() string {
	return p.Source + "_" + withoutEpoch(p.SourceVersion) + ".dsc"
}

// tree returns the directory for the unpacked source, named as on Debian's builders: with
// upstream's version and without the archive's revision.
func (p *Package) tree() string {
	version := withoutEpoch(p.SourceVersion)
	if at := strings.LastIndexByte(version, '-'); at >= 0 {
		version = version[:at]
	}
	return p.Source + "-" + version
}

// script builds the source $1 in the directory $2. $3 is any or all, for the packages of
// one architecture or those for all. The build time is that of the changelog, as in the
// archive's builds. $4 names a file with an additional changelog entry, or is empty.
const script = `set -e
unset SOURCE_DATE_EPOCH
dpkg-source -x "$1" "$2"
if [ -n "$4" ]; then
	cat "$4" "$2/debian/changelog" >changelog
	cat changelog >"$2/debian/changelog"
	rm changelog
fi
cd "$2"
exec dpkg-buildpackage -us -uc --build="$3"
`

// Action returns the action that builds the fetched source in an image. The caller must set
// its input root. env is added to the variables that Debian's builders set.
func (p *Package) Action(image string, env []attest.EnvVar) *action.Action {
	part := "any"
	if p.Architecture == "all" {
		part = "all"
	}
	entry := ""
	if p.binNMU() != "" {
		entry = entryFile
	}
	return &action.Action{
		Argv:    []string{"sh", "-c", script, "sh", p.description(), p.tree(), part, entry},
		Env:     slices.Clone(env),
		Outputs: []string{p.File}, WorkDir: workDir, Root: image, TimeoutMillis: defaultTimeoutMillis,
	}
}

// Expected returns the output with the digest that the archive published.
func (p *Package) Expected() build.Expected {
	return build.Expected{Path: p.File, Digest: p.SHA256}
}

// FetchBinary downloads the archive's own package with apt, which checks the signatures.
// dir must not contain another package.
func (a *Apt) FetchBinary(ctx context.Context, p *Package, dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("fetching a package: %w", err)
	}
	if _, err := a.run(ctx, dir, "apt-get", "download", p.Name+"="+p.Version); err != nil {
		return fmt.Errorf("fetching a package: %w", err)
	}
	// apt puts the escaped epoch into the file name. The archive and dpkg-deb leave the
	// epoch out.
	found, err := filepath.Glob(filepath.Join(dir, "*.deb"))
	if err != nil {
		return fmt.Errorf("fetching a package: %w", err)
	}
	if len(found) != 1 {
		return fmt.Errorf("fetching a package: %s has %d packages after the download, want one", dir, len(found))
	}
	return os.Rename(found[0], filepath.Join(dir, p.File))
}
