package detect

import (
	"cmp"
	"slices"
	"strings"

	"gavel/internal/base/lazyregexp"
)

// platform is a target of the go command. variant is the value of a variable such as GOARM, or "" for an architecture without one.
type platform struct{ os, arch, variant string }

// ports maps each operating system to its architectures, as go tool dist list prints them.
var ports = map[string]string{
	"aix": "ppc64", "android": "386 amd64 arm arm64", "darwin": "amd64 arm64", "dragonfly": "amd64", "freebsd": "386 amd64 arm arm64", "illumos": "amd64",
	"ios": "arm64", "js": "wasm", "linux": "386 amd64 arm arm64 loong64 mips mips64 mips64le mipsle ppc64 ppc64le riscv64 s390x",
	"netbsd": "386 amd64 arm arm64", "openbsd": "386 amd64 arm arm64 riscv64", "plan9": "386 amd64 arm", "solaris": "amd64", "wasip1": "wasm", "windows": "386 amd64 arm64",
}

// variant holds the environment variable that selects a sub-architecture, such as GOARM, and GoReleaser's default value
// for it.
type variant struct{ variable, usual string }

var variants = map[string]variant{
	"386": {"GO386", "sse2"}, "amd64": {"GOAMD64", "v1"}, "arm": {"GOARM", "6"}, "arm64": {"GOARM64", "v8.0"},
	"mips": {"GOMIPS", "hardfloat"}, "mipsle": {"GOMIPS", "hardfloat"}, "mips64": {"GOMIPS64", "hardfloat"}, "mips64le": {"GOMIPS64", "hardfloat"},
	"ppc64": {"GOPPC64", "power8"}, "ppc64le": {"GOPPC64", "power8"}, "riscv64": {"GORISCV64", "rva20u64"},
}

// firstClass lists the targets that GoReleaser's go_first_class selects.
var firstClass = []string{"darwin_amd64", "darwin_arm64", "linux_386", "linux_amd64", "linux_arm", "linux_arm64", "windows_386", "windows_amd64"}

var variantName = lazyregexp.New(`^[a-z0-9.,]{0,30}$`)

func (p platform) exists() bool {
	return slices.Contains(strings.Fields(ports[p.os]), p.arch) && variantName.MatchString(p.variant)
}

// variable returns the name of the environment variable that the job must set to select p's variant. It returns "" if
// the variant is Go's default. For arm the variable is always needed, because Go's default depends on the machine.
func (p platform) variable() string {
	if v := variants[p.arch]; p.arch == "arm" || p.variant != v.usual {
		return v.variable
	}
	return ""
}

// extension returns the file name extension of a program for the platform, such as ".exe".
func (p platform) extension() string {
	switch {
	case p.arch == "wasm":
		return ".wasm"
	case p.os == "windows":
		return ".exe"
	}
	return ""
}

// platformLists holds the keys of GoReleaser's settings that select platforms.
type platformLists struct {
	Goos, Goarch                                               textList
	Go386, Goamd64, Goarm, Goarm64, Gomips, Goppc64, Goriscv64 textList
}

// variantLists returns the lists of sub-architectures, keyed by their environment variables, such as GOARM.
func (l *platformLists) variantLists() map[string]textList {
	return map[string]textList{
		"GO386": l.Go386, "GOAMD64": l.Goamd64, "GOARM": l.Goarm, "GOARM64": l.Goarm64, "GOMIPS": l.Gomips, "GOMIPS64": l.Gomips, "GOPPC64": l.Goppc64, "GORISCV64": l.Goriscv64,
	}
}

// all returns every combination of the lists' values that Go supports.
func (l *platformLists) all() (found []platform) {
	for _, os := range sortedKeys(ports) {
		for arch := range strings.FieldsSeq(ports[os]) {
			if !slices.Contains(l.Goos, os) || !slices.Contains(l.Goarch, arch) {
				continue
			}
			for _, value := range listOr(l.variantLists()[variants[arch].variable], textList{variants[arch].usual}) {
				found = append(found, platform{os, arch, value})
			}
		}
	}
	return found
}

// matches reports whether a platform matches l, which is an entry of GoReleaser's ignore list.
func (l *platformLists) matches(p platform) bool {
	allows := func(list textList, value string) bool { return len(list) == 0 || slices.Contains(list, value) }
	var named textList
	for _, list := range l.variantLists() {
		named = append(named, list...)
	}
	ofVariant := len(named) == 0 || slices.Contains(l.variantLists()[variants[p.arch].variable], p.variant)
	return allows(l.Goos, p.os) && allows(l.Goarch, p.arch) && ofVariant
}

// platforms returns the platforms of a build. Platforms from the build's explicit targets are returned even if Go does
// not support them.
func (b *goBuild) platforms() (found []platform) {
	for _, target := range b.Targets {
		targets := []string{target}
		if strings.HasSuffix(target, "_first_class") {
			targets = firstClass
		}
		for _, one := range targets {
			parts := append(strings.SplitN(one, "_", 3), "", "")
			found = append(found, platform{parts[0], parts[1], cmp.Or(parts[2], variants[parts[1]].usual)})
		}
	}
	if len(b.Targets) == 0 {
		lists := b.Platforms
		lists.Goos = listOr(lists.Goos, textList{"linux", "darwin", "windows"})
		lists.Goarch = listOr(lists.Goarch, textList{"amd64", "arm64", "386"})
		found = slices.DeleteFunc(lists.all(), func(p platform) bool {
			return slices.ContainsFunc(b.Ignore, func(l platformLists) bool { return l.matches(p) })
		})
	}
	return found
}

// comparePlatforms puts linux/amd64 first, because most readers look for it.
func comparePlatforms(a, b platform) int {
	later := func(value, first string) string { return strings.TrimPrefix(value, first) }
	return cmp.Or(cmp.Compare(later(a.os, "linux"), later(b.os, "linux")), cmp.Compare(later(a.arch, "amd64"), later(b.arch, "amd64")), cmp.Compare(a.variant, b.variant))
}

// matrixOf returns the job matrix that covers exactly the given platforms. All of them must use the same environment
// variable for their variant.
func matrixOf(platforms []platform) (matrix []Variable, exclude [][]string) {
	matrix = []Variable{{Name: "os"}, {Name: "arch"}}
	if platforms[0].variable() != "" {
		matrix = append(matrix, Variable{Name: "variant"})
	}
	var wanted [][]string
	for _, p := range platforms {
		values := []string{p.os, p.arch, p.variant}[:len(matrix)]
		wanted = append(wanted, values)
		for i, value := range values {
			if !slices.Contains(matrix[i].Values, value) {
				matrix[i].Values = append(matrix[i].Values, value)
			}
		}
	}
	var visit func(first []string)
	visit = func(first []string) {
		switch {
		case !slices.ContainsFunc(wanted, func(values []string) bool { return slices.Equal(values[:len(first)], first) }):
			exclude = append(exclude, first)
		case len(first) < len(matrix):
			for _, value := range matrix[len(first)].Values {
				visit(append(slices.Clone(first), value))
			}
		}
	}
	visit(nil)
	return matrix, exclude
}

// casePattern returns a shell case pattern for the word "$GOOS/$GOARCH/VARIANT". It matches the platforms in `some`,
// and no other platform in `all`.
func casePattern(some, all []platform) string {
	var patterns []string
	for _, p := range some {
		covers := func(like func(q platform) bool) bool {
			return !slices.ContainsFunc(all, func(q platform) bool {
				return like(q) && (p.variable() == "" || q.variant == p.variant) && !slices.Contains(some, q)
			})
		}
		parts := []string{p.os, p.arch}
		if covers(func(q platform) bool { return q.arch == p.arch }) {
			parts[0] = "*"
		} else if covers(func(q platform) bool { return q.os == p.os }) {
			parts[1] = "*"
		}
		if p.variable() != "" {
			parts = append(parts, p.variant)
		}
		if pattern := strings.Join(parts, "/"); !slices.Contains(patterns, pattern) {
			patterns = append(patterns, pattern)
		}
	}
	return strings.Join(patterns, " | ")
}
