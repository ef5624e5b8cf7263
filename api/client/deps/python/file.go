package python

import (
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"

	"deps.dev/util/pypi"
	"deps.dev/util/semver"
)

// packageFile is what the name of a package's file says.
type packageFile struct {
	name    string
	version string
	tags    []pypi.PEP425Tag // of a wheel; a source archive has none
}

// safeName is what the name of a file can have that pip installs. It becomes a path in the build.
var safeName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._+!-]*$`)

// archives are the endings of source archives that pip can unpack.
var archives = []string{".tar.gz", ".zip", ".tgz", ".tar.bz2", ".tbz", ".tar.xz", ".txz", ".tar"}

func isArchive(name string) bool {
	name = strings.ToLower(name)
	return strings.HasSuffix(name, ".whl") || slices.ContainsFunc(archives, func(end string) bool { return strings.HasSuffix(name, end) })
}

// fileName returns the name of the file that an address or a path leads to.
func fileName(target string) string {
	if u, err := url.Parse(target); err == nil {
		target = u.Path
	}
	return path.Base(target)
}

// parseFile reads the name of a file of a project. It reports false for a file of another project,
// and for files that pip does not install, such as installers for Windows.
func parseFile(project, name string) (f packageFile, ok bool) {
	f.name = name
	if !safeName.MatchString(name) {
		return f, false
	}
	if strings.HasSuffix(name, ".whl") {
		w, err := pypi.ParseWheelName(name)
		if err != nil || pypi.CanonPackageName(w.Name) != project {
			return f, false
		}
		f.version, f.tags = w.Version, w.Platforms
		return f, true
	}
	stem := ""
	for _, end := range archives {
		if s, found := strings.CutSuffix(strings.ToLower(name), end); found {
			stem = s
		}
	}
	// A project's name may have dashes, and so may a version. The name is known.
	for at := range len(stem) {
		if stem[at] == '-' && pypi.CanonPackageName(stem[:at]) == project {
			f.version = stem[at+1:]
			return f, isVersion(f.version)
		}
	}
	return f, false
}

// isVersion reports whether what stands behind a name is a version, and not the rest of a longer
// name. Old projects have versions of their own kind, such as 2004d.
func isVersion(text string) bool {
	if _, err := semver.PyPI.Parse(text); err == nil {
		return true
	}
	return text != "" && text[0] >= '0' && text[0] <= '9' && !strings.Contains(text, "-")
}

// serves returns the versions of CPython 3 for which a wheel can be installed on Linux with an
// architecture. The C library of the build's image is not known.
func (f *packageFile) serves(on machine) (out pythons) {
	for _, t := range f.tags {
		if onLinux(t.Platform, on) {
			out |= interpreters(t)
		}
	}
	return out
}

func onLinux(platform string, on machine) bool {
	if platform == "any" {
		return true
	}
	for _, system := range []string{"linux_", "manylinux", "musllinux_"} {
		if strings.HasPrefix(platform, system) && strings.HasSuffix(platform, "_"+string(on)) {
			return true
		}
	}
	return false
}

// interpreters returns the versions of CPython 3 that a tag is for, as PEP 425 defines it. Those
// without a global lock, whose ABI ends with t, count as other interpreters: few builds have them,
// and their wheels would double what others download.
func interpreters(t pypi.PEP425Tag) pythons {
	if strings.HasSuffix(t.ABI, "t") {
		return 0
	}
	if t.Python == "py3" && t.ABI == "none" {
		return every
	}
	general := strings.HasPrefix(t.Python, "py3")
	if !general && !strings.HasPrefix(t.Python, "cp3") {
		return 0
	}
	exact, err := parseRelease(t.Python[2:])
	minor, one := exact.single()
	switch {
	case err != nil || !one:
		return 0
	case general && t.ABI == "none", t.ABI == "abi3":
		return from(minor) // and later ones
	case general:
		return 0
	}
	return exact
}
