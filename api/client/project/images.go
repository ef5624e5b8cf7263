package project

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
)

// Image is what a farm says about one of its images.
type Image struct {
	Names  []string
	Source string // as it was given to gavel image add
}

// official are the images of Docker's library by their names, with the programs that they have. The
// tag is the version of the first one. slim and alpine variants have only the first few.
var official = map[string]struct {
	always, usually []string
}{
	"golang":          {[]string{"go"}, []string{"cc", "c++", "make", "pkg-config"}},
	"rust":            {[]string{"cargo", "cc"}, []string{"c++", "make", "pkg-config"}},
	"node":            {[]string{"node", "npm"}, []string{"cc", "c++", "make", "python3", "pkg-config"}},
	"python":          {[]string{"python3", "pip"}, []string{"cc", "c++", "make", "pkg-config"}},
	"gcc":             {[]string{"cc", "c++", "make"}, []string{"autoreconf", "bison", "flex", "pkg-config"}},
	"maven":           {[]string{"mvn", "javac"}, nil},
	"gradle":          {[]string{"gradle", "javac"}, nil},
	"eclipse-temurin": {[]string{"javac"}, nil},
}

// has returns the programs that an image has, with their versions as far as they are known. It
// says only what the image's source or a name says.
func (i *Image) has() map[string]string {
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

// ImageFor returns the name of the first image that has all tools, as far as its source or a name
// says so. It returns "" if there is none.
func (p *Project) ImageFor(images []Image) string {
	for _, i := range images {
		if len(i.Names) == 0 {
			continue
		}
		has := i.has()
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

// Proposal returns the source of an image that has all tools, for gavel image add, and a name that
// no other image has.
func (p *Project) Proposal(images []Image) (name, source string) {
	name, source = p.fromDebian()
	taken := func(name string) bool {
		return slices.ContainsFunc(images, func(i Image) bool { return slices.Contains(i.Names, name) })
	}
	free := name
	for n := 2; taken(free); n++ {
		free = fmt.Sprintf("%s-%d", name, n)
	}
	return free, source
}

// fromDebian chooses the oldest suite with all versions. Where Debian has none, the language's
// official image is proposed.
func (p *Project) fromDebian() (name, source string) {
	var include []string
	for _, t := range p.Tools {
		include = append(include, programs[t.Program].packages...)
	}
	slices.Sort(include)
	query := ""
	if len(include) > 0 {
		query = "?include=" + strings.Join(slices.Compact(include), ",")
	}
	proposed := func(suite string) (name, source string) {
		return strings.ToLower(p.Kind) + "-" + suite, "debootstrap:" + suite + query
	}
	first := firstSuite
	if p.Kind == bazelKind { // the Bazel of trixie lacks a Java class, and crashes on every tar archive
		first = 0
	}
	for at := first; at < len(suites); at++ {
		if !slices.ContainsFunc(p.Tools, func(t Tool) bool {
			return older(programs[t.Program].versions[at], t.Version)
		}) {
			return proposed(suites[at])
		}
	}
	for _, repository := range sortedKeys(official) {
		if official[repository].always[0] == p.Tools[0].Program {
			name = repository + ":" + tag(repository, p.Tools[0].Version)
			return name, "docker://docker.io/library/" + name
		}
	}
	return proposed(suites[len(suites)-1])
}

// tag returns the tag of an official image for the lowest version of its first program.
func tag(repository, version string) string {
	parts := strings.Split(numbers.FindString(version), ".")
	switch {
	case version == "" && repository == "node":
		return "lts"
	case version == "":
		return "latest"
	case repository == "node": // 20.19.0 asks for no more than the newest 20
		return parts[0]
	}
	return strings.Join(parts[:min(2, len(parts))], ".")
}
