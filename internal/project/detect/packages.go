package detect

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"gavel/internal/base/lazyregexp"
)

// Tool is a program that a build runs.
type Tool struct {
	Program string `json:"program"`
	Package string `json:"package"` // Debian's, which has it
	Version string `json:"version"` // the lowest that will do; empty for any
}

// packaged lists the Debian packages that provide a program. An image counts as having the program if it was made from
// a package list that includes the first of these packages. The other packages are recommended or virtual dependencies,
// which debootstrap does not install by itself.
type packaged struct {
	packages []string
	versions [3]string // in the suites; empty where it does not matter
}

// suites lists Debian's releases as of December 2026, oldest first. The versions in testing can only increase after
// that date.
var suites = [3]string{"bookworm", "trixie", "testing"}

// firstSuite is the index of Debian's stable release in the list `suites`. Gavel normally proposes no image of an older
// Debian release.
const firstSuite = 1

var programs = map[string]packaged{
	"go":         {[]string{"golang-go", "gcc", "libc6-dev"}, [3]string{"1.19", "1.24", "1.27"}}, // cgo needs the C compiler
	"cargo":      {[]string{"cargo", "libc6-dev"}, [3]string{"1.63", "1.85", "1.97"}},
	"node":       {[]string{"nodejs"}, [3]string{"18.20", "20.19", "24.21"}},
	"npm":        {[]string{"npm"}, [3]string{"9.2", "9.2", "12.2"}},
	"yarnpkg":    {[]string{"yarnpkg"}, [3]string{}},
	"python3":    {[]string{"python3"}, [3]string{"3.11", "3.13", "3.14"}},
	"pip":        {[]string{"python3-pip"}, [3]string{"23.0", "25.1", "26.2"}},
	"cc":         {[]string{"gcc", "libc6-dev"}, [3]string{"12.2", "14.2", "16.1"}},
	"c++":        {[]string{"g++"}, [3]string{"12.2", "14.2", "16.1"}},
	"make":       {[]string{"make"}, [3]string{}},
	"cmake":      {[]string{"cmake"}, [3]string{"3.25", "3.31", "4.3"}},
	"meson":      {[]string{"meson"}, [3]string{"1.0.1", "1.7", "1.12"}},
	"autoreconf": {[]string{"autoconf", "automake", "libtool"}, [3]string{}},
	"git":        {[]string{"git"}, [3]string{}},
	"xz":         {[]string{"xz-utils"}, [3]string{}},
	"pkg-config": {[]string{"pkgconf"}, [3]string{}},
	"bison":      {[]string{"bison"}, [3]string{}},
	"flex":       {[]string{"flex"}, [3]string{}},
	"javac":      {[]string{"default-jdk-headless"}, [3]string{"17", "21", "25"}},
	"mvn":        {[]string{"maven"}, [3]string{"3.8", "3.9", "3.9"}},
	"bazel":      {[]string{"bazel-bootstrap"}, [3]string{"4.2", "4.2", "7.7"}},
	"gradle":     {[]string{"gradle"}, [3]string{"4.4", "4.4", "4.7"}},
}

// packageDeps maps Debian packages to their dependencies. It lists only the dependencies that matter for the table
// `programs`.
var packageDeps = map[string][]string{
	"build-essential": {"gcc", "g++", "make", "libc6-dev"},
	"bazel-bootstrap": {"build-essential", "default-jdk-headless", "python3"},
	"golang":          {"golang-go"},
	"cargo":           {"rustc", "gcc", "libc6-dev"},
	"npm":             {"nodejs"},
	"yarnpkg":         {"nodejs"},
	"g++":             {"gcc", "libc6-dev"},
	"meson":           {"ninja-build", "python3"},
	"libtool":         {"gcc", "libc6-dev"},
	"python3-pip":     {"python3"},
	"default-jdk":     {"default-jdk-headless"},
	"pkg-config":      {"pkgconf"},
}

func tool(program, version string) Tool {
	return Tool{Program: program, Package: programs[program].packages[0], Version: version}
}

func tools(names ...string) (all []Tool) {
	for _, name := range names {
		all = append(all, tool(name, ""))
	}
	return all
}

// closure returns the given Debian packages and all their known dependencies.
func closure(packages []string) map[string]bool {
	all := map[string]bool{}
	for queue := slices.Clone(packages); len(queue) > 0; queue = queue[1:] {
		if name := queue[0]; !all[name] {
			all[name] = true
			queue = append(queue, packageDeps[name]...)
		}
	}
	return all
}

// numbers matches a version number in a program's output, in an image tag or in a requirement.
var numbers = lazyregexp.New(`[0-9]+(\.[0-9]+)*`)

// older reports whether version a is older than version b. It compares only the components that both have, so 1.26 is
// not older than 1.26.8. An empty version counts as 0.
func older(a, b string) bool {
	x, y := strings.Split(numbers.FindString(a), "."), strings.Split(numbers.FindString(b), ".")
	for i := range min(len(x), len(y)) {
		m, _ := strconv.Atoi(x[i]) // what is no number counts as 0
		n, _ := strconv.Atoi(y[i])
		if m != n {
			return m < n
		}
	}
	return false
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
