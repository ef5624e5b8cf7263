package detect

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
)

// Image holds the names and the source of an image in a farm's store.
type Image struct {
	Names  []string
	Source string // as it was given to gavel image add
}

// official maps the names of Docker's official images to the programs that they contain. An image's tag is the version
// of its first program. The slim and alpine variants have only the programs in `always`.
var official = map[string]struct {
	always, usually []string
}{
	"golang":          {[]string{"go"}, []string{"cc", "c++", "make", "pkg-config", "git"}},
	"rust":            {[]string{"cargo", "cc"}, []string{"c++", "make", "pkg-config", "git", "xz"}},
	"node":            {[]string{"node", "npm"}, []string{"cc", "c++", "make", "python3", "pkg-config", "git", "xz", "yarnpkg"}},
	"python":          {[]string{"python3", "pip"}, []string{"cc", "c++", "make", "pkg-config", "git", "xz"}},
	"gcc":             {[]string{"cc", "c++", "make"}, []string{"autoreconf", "bison", "flex", "pkg-config", "git", "xz"}},
	"maven":           {[]string{"mvn", "javac"}, nil},
	"gradle":          {[]string{"gradle", "javac"}, nil},
	"eclipse-temurin": {[]string{"javac"}, nil},
}

// programVersions returns the programs that an image has, with their versions where known. It infers them only from the image's
// source and names.
func (i *Image) programVersions() map[string]string {
	found := map[string]string{}
	if rest, ok := strings.CutPrefix(i.Source, "debootstrap:"); ok {
		suite, query, _ := strings.Cut(rest, "?")
		values, _ := url.ParseQuery(strings.ReplaceAll(query, "+", "%2B")) // as gavel image add reads it
		packages := strings.Split(values.Get("include"), ",")
		if values.Get("variant") == "buildd" {
			packages = append(packages, "build-essential")
		}
		there := closure(packages)
		at := slices.Index(suites[:], suite)
		for program, p := range programs {
			if there[p.packages[0]] {
				found[program] = ""
				if at >= 0 {
					found[program] = p.versions[at]
				}
			}
		}
		return found
	}
	for _, name := range append([]string{i.Source}, i.Names...) {
		repository, tag, _ := strings.Cut(name[strings.LastIndexByte(name, '/')+1:], ":")
		known, ok := official[repository]
		if !ok {
			continue
		}
		small := strings.Contains(tag, "slim") || strings.Contains(tag, "alpine")
		for n, program := range known.always {
			found[program] = ""
			if n == 0 {
				found[program] = numbers.FindString(tag)
			}
		}
		for _, program := range known.usually {
			if _, twice := found[program]; !small && !twice {
				found[program] = ""
			}
		}
	}
	return found
}

// ImageFor returns the name of the first image that has all of the project's tools, judging by the image's source and
// names. It returns "" if there is none.
func (p *Project) ImageFor(images []Image) string {
	for _, i := range images {
		if len(i.Names) == 0 {
			continue
		}
		has := i.programVersions()
		lacks := slices.ContainsFunc(p.Tools, func(t Tool) bool {
			version, ok := has[t.Program]
			return !ok || version != "" && older(version, t.Version)
		})
		if !lacks {
			return i.Names[0]
		}
	}
	return ""
}

// Proposal suggests an image that has all of the project's tools. It returns the image's source for gavel image add,
// and a name that no other image has. It prefers an official image, because anybody can get that for a rebuild.
func (p *Project) Proposal(images []Image) (name, source string) {
	name = p.officialImage()
	if name == "" {
		return p.DebianProposal(images)
	}
	return freeName(name, images), "docker://docker.io/library/" + name
}

// DebianProposal suggests an image made of Debian packages that has all of the project's tools. It replaces Proposal on
// a machine that cannot reach an image registry. It chooses the oldest Debian release in which all tools are new
// enough, or else the newest release. The search begins at the stable release, or for a Bazel project at the release
// before that.
func (p *Project) DebianProposal(images []Image) (name, source string) {
	var include []string
	for _, t := range p.Tools {
		include = append(include, programs[t.Program].packages...)
	}
	slices.Sort(include)
	query := ""
	if len(include) > 0 {
		query = "?include=" + strings.Join(slices.Compact(include), ",")
	}
	at := firstSuite
	if p.Kind == bazelKind { // the Bazel of trixie lacks a Java class, and crashes on every tar archive
		at = 0
	}
	for at < len(suites)-1 && slices.ContainsFunc(p.Tools, func(t Tool) bool { return older(programs[t.Program].versions[at], t.Version) }) {
		at++
	}
	return freeName(strings.ToLower(p.Kind)+"-"+suites[at], images), "debootstrap:" + suites[at] + query
}

func freeName(name string, images []Image) string {
	free := name
	for n := 2; slices.ContainsFunc(images, func(i Image) bool { return slices.Contains(i.Names, free) }); n++ {
		free = fmt.Sprintf("%s-%d", name, n)
	}
	return free
}

// officialImage returns the name and the tag of an official image that has all tools, or "".
func (p *Project) officialImage() string {
	if len(p.Tools) == 0 {
		return "debian:" + suites[firstSuite]
	}
	for _, repository := range sortedKeys(official) {
		first := official[repository].always[0]
		at := slices.IndexFunc(p.Tools, func(t Tool) bool { return t.Program == first })
		version := programs[first].versions[firstSuite]
		if at >= 0 && older(version, p.Tools[at].Version) {
			version = p.Tools[at].Version
		}
		name := repository + ":" + tag(repository, version)
		forIt := at >= 0 || repository == "gcc" // which also serves a project that needs only make
		if forIt && p.ImageFor([]Image{{Names: []string{name}}}) != "" {
			return name
		}
	}
	return ""
}

// tag returns the tag of the official image that provides at least the given version of its main program.
func tag(repository, version string) string {
	parts := strings.Split(numbers.FindString(version), ".")
	switch repository {
	case "gradle", "maven": // Debian's are far behind, and their tags do not name the version of Java
		return "latest"
	case "node", "gcc": // 20.19.0 asks for no more than the newest 20
		return parts[0]
	}
	return strings.Join(parts[:min(2, len(parts))], ".")
}
