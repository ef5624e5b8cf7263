package python

import (
	"net/url"
	"path"
	"slices"
	"strings"

	"deps.dev/util/pypi"
	"deps.dev/util/semver"

	"gavel/internal/base/lazyregexp"
)

// packageFile is the parsed file name of a wheel or a source archive.
type packageFile struct {
	name    string
	version string
	tags    []pypi.PEP425Tag // of a wheel; a source archive has none
}

// safeName matches the valid names of files that pip installs. Names must be checked because they become paths in the
// build.
var safeName = lazyregexp.New(`^[A-Za-z0-9][A-Za-z0-9._+!-]*$`)

// archives lists the file extensions of the source archives that pip can unpack.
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

// parseFile parses the name of a wheel or source archive of a project. It returns false for a file of another project,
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

// isVersion reports whether the text after a project's name in a file name is a version, and not the rest of a longer
// name. It also accepts the non-standard versions of old projects, such as 2004d.
func isVersion(text string) bool {
	if _, err := semver.PyPI.Parse(text); err == nil {
		return true
	}
	return text != "" && text[0] >= '0' && text[0] <= '9' && !strings.Contains(text, "-")
}

// supportedPythons returns the versions of CPython 3 with which a wheel can be installed on Linux with the given architecture. It
// accepts wheels for any C library, because the library in the build's image is not known.
func (f *packageFile) supportedPythons(on machine) (out pythons) {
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

// interpreters returns the versions of CPython 3 that a PEP 425 tag supports. It returns none for free-threaded
// CPython, whose ABI tag ends in t: few builds use it, and its wheels would double the downloads of all other builds.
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
