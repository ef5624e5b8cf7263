package npm

import (
	"cmp"
	"strings"
)

// processors are Node's names for processors, where they differ from Go's.
var processors = map[string]string{
	"amd64": "x64", "386": "ia32", "ppc64le": "ppc64", "mips64le": "mips64el", "mipsle": "mipsel",
}

// processor returns Node's name for the workers' processor.
func (w *wanted) processor() string { return cmp.Or(processors[w.web.Arch()], w.web.Arch()) }

// suits reports whether npm installs an optional package on Linux with a processor. Which C library
// the build has follows from its image, so that packages for both count.
func (e *entry) suits(cpu string) bool {
	libc := e.about.words("libc")
	return admits(e.about.words("os"), "linux") && admits(e.about.words("cpu"), cpu) &&
		(admits(libc, "glibc") || admits(libc, "musl"))
}

// admits reads a list such as "linux, darwin" or "!win32".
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
