package python

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"deps.dev/util/pypi"

	"gavel/internal/base/lazyregexp"
	"gavel/internal/published/ecosystem"
)

// aspect is a part of a package's metadata that affects an installer, such as its dependencies. The string is its name
// in reports.
type aspect string

const (
	projectName    aspect = "name"
	projectVersion aspect = "version"
	pythonVersions aspect = "range of Python versions"
	dependencies   aspect = "list of dependencies"
	extras         aspect = "list of extras"
	relations      aspect = "list of provided, obsolete and external packages"
	entryPoints    aspect = "list of entry points"
	wheelTags      aspect = "list of tags"
	topLevel       aspect = "list of top-level modules"
	namespaces     aspect = "list of namespace packages"
	links          aspect = "list of dependency links"
)

// facts maps each known aspect of a package's metadata to its values, sorted and in canonical spelling.
type facts map[aspect][]string

// distribution is an sdist or a wheel.
type distribution struct {
	ecosystem.Package
	paths         listing
	wheel         bool
	name, version string // canonical
	sdistVersion  string // as the tool spells it in a file's name
	infoDir       string // of a wheel
	// stated maps each metadata file of the package to the facts in it. damaged maps each metadata file that cannot be
	// parsed to the error.
	stated   map[string]facts
	damaged  map[string]error
	findings []ecosystem.Verdict
}

// open reads the metadata of an sdist or a wheel. It returns nil for any other package.
func open(p ecosystem.Package) *distribution {
	d := &distribution{Package: p, paths: p.Paths(), stated: map[string]facts{}, damaged: map[string]error{}}
	switch {
	case p.Zip && strings.HasSuffix(p.Name, ".whl"):
		d.wheel = true
		d.openWheel()
	case p.Top != "" && p.Top != "package" && !strings.HasSuffix(p.Name, ".crate") && d.paths.has("PKG-INFO"):
		d.openSdist()
	default:
		return nil
	}
	return d
}

// splitName splits NAME-VERSION.
func splitName(text string) (name, version string) {
	at := max(strings.LastIndex(text, "-"), 0)
	return canonicalName(text[:at]), canonicalVersion(strings.TrimPrefix(text[at:], "-"))
}

func (d *distribution) openWheel() {
	var dirs []string
	for _, member := range d.paths {
		if top, _, ok := strings.Cut(member, "/"); ok && strings.HasSuffix(top, ".dist-info") {
			dirs = append(dirs, top)
		}
	}
	dirs = set(dirs)
	if len(dirs) != 1 {
		d.findings = append(d.findings, verdict(ecosystem.Contradicts, "the wheel has %d .dist-info folders, and must have one", len(dirs)))
	}
	if len(dirs) == 0 {
		return
	}
	d.infoDir = dirs[0]
	d.name, d.version = splitName(strings.TrimSuffix(d.infoDir, ".dist-info"))
	for _, file := range []string{"METADATA", "WHEEL", "RECORD"} {
		if !d.paths.has(d.infoDir + "/" + file) {
			d.findings = append(d.findings, verdict(ecosystem.Contradicts, "the wheel has no file %s", file))
		}
	}
	d.read(d.infoDir+"/METADATA", d.parseMetadata)
	d.read(d.infoDir+"/WHEEL", d.parseWheel)
	d.readLists(d.infoDir)
	if f := d.stated[d.infoDir+"/METADATA"]; f != nil && !d.paths.has(d.infoDir+"/entry_points.txt") {
		f[entryPoints] = nil // so that the omission of the file counts
	}
}

func (d *distribution) openSdist() {
	d.identifySdist()
	d.read("PKG-INFO", d.parseMetadata)
	for _, dir := range d.eggInfoDirs() {
		d.read(dir+"/PKG-INFO", d.parseMetadata)
		d.read(dir+"/requires.txt", parseRequires)
		d.readLists(dir)
	}
}

// identifySdist sets the name and the version. They come from the top folder, unless PKG-INFO states others. Whoever packs
// an sdist again, as a distribution does, may rename that folder.
func (d *distribution) identifySdist() {
	d.name, d.version = splitName(d.Top)
	d.sdistVersion = d.Top[strings.LastIndex(d.Top, "-")+1:]
	text, _ := d.Read("PKG-INFO")
	h, _ := parseHeaders(string(text), metadataKeys) // parseMetadata reports a damaged file
	name := canonicalName(h.one("name"))
	version := canonicalVersion(h.one("version"))
	if name == "" || h.one("version") == "" || name == d.name && version == d.version {
		return
	}
	d.name = name
	d.version = version
	d.sdistVersion = h.one("version")
	d.findings = append(d.findings, verdict(ecosystem.Unread, "its folder %.200q does not have the name and the version that its PKG-INFO states", d.Top))
}

// eggInfoDirs returns the folders in which setuptools describes this package. Those of other packages are ordinary members.
func (d *distribution) eggInfoDirs() (dirs []string) {
	for _, member := range d.paths {
		dir := path.Dir(member)
		if name, ok := strings.CutSuffix(path.Base(dir), ".egg-info"); ok && canonicalName(name) == d.name {
			dirs = append(dirs, dir)
		}
	}
	dirs = set(dirs)
	return dirs[:min(len(dirs), maxEggInfoDirs)]
}

// readLists reads the metadata files that both .dist-info and .egg-info folders can have, such as entry_points.txt.
func (d *distribution) readLists(dir string) {
	d.read(dir+"/entry_points.txt", parseEntryPoints)
	for file, a := range map[string]aspect{"top_level.txt": topLevel, "namespace_packages.txt": namespaces, "dependency_links.txt": links} {
		d.read(dir+"/"+file, func(text string) (facts, error) {
			lines, err := parseLines(text)
			return facts{a: set(lines)}, err
		})
	}
	for _, file := range []string{"zip-safe", "not-zip-safe"} {
		d.read(dir+"/"+file, func(text string) (facts, error) {
			if strings.TrimSpace(text) != "" {
				return nil, errors.New("the file is not empty")
			}
			return facts{}, nil
		})
	}
}

var errTooLarge = errors.New("the member is a link, or too large to read")

func (d *distribution) read(member string, parse func(string) (facts, error)) {
	if !d.paths.has(member) {
		return
	}
	content, ok := d.Read(member)
	if !ok {
		d.damaged[member] = errTooLarge
		return
	}
	f, err := parse(string(content))
	if err != nil {
		d.damaged[member] = err
		return
	}
	d.stated[member] = f
}

var knownMetadataVersion = lazyregexp.New(`^(1\.[0-2]|2\.[0-5])$`)

func (d *distribution) parseMetadata(text string) (facts, error) {
	h, err := parseHeaders(text, metadataKeys)
	if err != nil {
		return nil, err
	}
	format := h.one("metadata-version")
	if !knownMetadataVersion.MatchString(format) {
		return nil, fmt.Errorf("the Metadata-Version %.100q is unknown", format)
	}
	if canonicalName(h.one("name")) != d.name || canonicalVersion(h.one("version")) != d.version {
		return nil, fmt.Errorf("the name %.100q and the version %.100q are not those of the package", h.one("name"), h.one("version"))
	}
	f := facts{projectName: {d.name}, projectVersion: {d.version}, extras: canonicalNames(h["provides-extra"])}
	if f[pythonVersions], err = canonicalSpecifiers(h.one("requires-python")); err != nil {
		return nil, err
	}
	if f[dependencies], err = dependenciesOf(map[string][]string{"": h["requires-dist"]}); err != nil {
		return nil, err
	}
	var related []string
	for _, key := range []string{"requires-external", "provides-dist", "obsoletes-dist", "requires", "provides", "obsoletes"} {
		for _, value := range h[key] {
			related = append(related, key+": "+value)
		}
	}
	if len(related) > 0 {
		f[relations] = set(related)
	}
	// An installer builds an sdist to learn a key that is dynamic. Before version 2.2 all keys are.
	for key, a := range map[string]aspect{"requires-dist": dependencies, "provides-extra": extras} {
		dynamic := format < "2.2" || slices.ContainsFunc(h["dynamic"], func(name string) bool { return strings.EqualFold(name, key) })
		if !d.wheel && dynamic && h[key] == nil {
			delete(f, a)
		}
	}
	return f, nil
}

// purelib is the name of the install scheme for pure Python. It is also added to a wheel's tags if Root-Is-Purelib is
// true.
const purelib = "purelib"

func (d *distribution) parseWheel(text string) (facts, error) {
	h, err := parseHeaders(text, wheelKeys)
	if err != nil {
		return nil, err
	}
	if h.one("wheel-version") != "1.0" {
		return nil, fmt.Errorf("the Wheel-Version %.100q is unknown", h.one("wheel-version"))
	}
	named, err := pypi.ParseWheelName(d.Name)
	if err != nil || canonicalName(named.Name) != d.name || canonicalVersion(named.Version) != d.version {
		return nil, fmt.Errorf("the file's name %.200q does not fit the folder %.200q", d.Name, d.infoDir)
	}
	var tags []string
	for _, t := range named.Platforms {
		tags = append(tags, t.Python+"-"+t.ABI+"-"+t.Platform)
	}
	if !slices.Equal(set(tags), expandTags(h["tag"])) {
		return nil, fmt.Errorf("the tags %.200q are not those of the file's name", strings.Join(h["tag"], " "))
	}
	// An installer prefers the wheel whose name has the highest build number.
	if parts := strings.Split(d.Name, "-"); len(parts) == 6 {
		tags = append(tags, "build "+parts[2])
	}
	if h["build"] != nil {
		tags = append(tags, "build "+h.one("build"))
	}
	switch value := h.one("root-is-purelib"); strings.ToLower(value) {
	case "true":
		tags = append(tags, purelib)
	case "false":
	default:
		return nil, fmt.Errorf("the value %.100q of Root-Is-Purelib is unknown", value)
	}
	return facts{wheelTags: set(tags)}, nil
}

// expandTags expands compressed wheel tags, such as py2.py3-none-any, into single tags. Some build back ends write the
// compressed form.
func expandTags(tags []string) (all []string) {
	for _, tag := range tags {
		parts := strings.Split(tag, "-")
		if len(parts) != 3 || strings.Count(tag, ".") > 8 {
			return nil
		}
		for python := range strings.SplitSeq(parts[0], ".") {
			for platform := range strings.SplitSeq(parts[2], ".") {
				all = append(all, python+"-"+parts[1]+"-"+platform)
			}
		}
	}
	return set(all)
}

func parseEntryPoints(text string) (facts, error) {
	groups, err := parseSections(text)
	if err != nil {
		return nil, err
	}
	all, err := entryPointsOf(groups)
	return facts{entryPoints: all}, err
}

func parseRequires(text string) (facts, error) {
	groups, err := parseSections(text)
	if err != nil {
		return nil, err
	}
	all, err := dependenciesOf(groups)
	return facts{dependencies: all}, err
}

// allFacts merges the facts from all metadata files of the package.
//
// If the package's metadata is complete, a list that no file mentions, such as the dependencies, counts as empty and
// not as unknown. An older setuptools records dependencies only in requires.txt, and writes nothing if there are none.
func (d *distribution) allFacts() facts {
	all := facts{}
	if len(d.damaged) == 0 && (d.wheel || len(d.eggInfoDirs()) > 0) {
		all = facts{dependencies: nil, extras: nil, entryPoints: nil, relations: nil, links: nil, namespaces: nil}
	}
	for _, member := range slices.Sorted(maps.Keys(d.stated)) {
		maps.Copy(all, d.stated[member])
	}
	return all
}
