package npm

import (
	"cmp"
	"strings"
)

// processors maps GOARCH values to Node's names for the same architectures, where the names differ.
var processors = map[string]string{
	"amd64": "x64", "386": "ia32", "ppc64le": "ppc64", "mips64le": "mips64el", "mipsle": "mipsel",
}

// processor returns Node's name for the workers' CPU architecture.
func (w *wanted) processor() string { return cmp.Or(processors[w.web.Arch()], w.web.Arch()) }

// installsOn reports whether npm installs this optional package on Linux with the given architecture. Packages for both
// glibc and musl count, because the build's C library depends on its image.
func (e *entry) installsOn(cpu string) bool {
	libc := e.about.words("libc")
	return admits(e.about.words("os"), "linux") && admits(e.about.words("cpu"), cpu) &&
		(admits(libc, "glibc") || admits(libc, "musl"))
}

// admits reports whether a list such as "linux, darwin" or "!win32" allows value.
func admits(list []string, value string) bool {
	if len(list) == 0 || len(list) == 1 && list[0] == "any" {
		return true
	}
	named, excluded := false, 0
	for _, word := range list {
		if other, not := strings.CutPrefix(word, "!"); not {
			excluded++
			if other == value {
				return false
			}
			continue
		}
		named = named || word == value
	}
	return named || excluded == len(list)
}
