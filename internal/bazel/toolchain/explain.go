package toolchain

import (
	"fmt"
	"regexp"

	"gavel/internal/base/lazyregexp"
)

// These are parts of the patterns below.
const (
	// systemHeader matches a header of a compiler or a C library. A user's own absolute include does not match.
	systemHeader = `/usr/include/[^'\n]*|/[^'\n]*/(?:lib(?:64)?/(?:gcc|clang)|include/c\+\+)/[^'\n]*`
	// compilerTool matches the path of a tool that Bazel has detected, such as /usr/bin/x86_64-linux-gnu-gcc-16.
	compilerTool = `(?:/[^\s/]+)*/(?:[\w.]+-)*(?:gcc|cc|clang|ar|libtool)(?:-[\d.]+)?`
	// detectedOption matches the options that Bazel adds if the client's compiler or linker accepts them.
	detectedOption = `-Wthread-safety|-Wself-assign|-Wunused-but-set-parameter|-Wno-free-nonheap-object|-fcolor-diagnostics|` +
		`-fno-canonical-system-headers|-no-canonical-prefixes|-pass-exit-codes|-fuse-ld=[^'’\s]+|--start-lib|--push-state|-mmacosx?-version-min=[\d.]+`
	// refusedOption matches the words with which gcc, clang and the linkers refuse an option, up to the option.
	refusedOption = `(?:error: unrecognized command.line option|error: unknown argument:|error: unknown warning option|error: invalid linker name in argument|ld(?:\.\w+)?: unrecognized option) ['‘]`
)

const (
	useFarmsCompiler = "Let Bazel use the farm's compiler. If you build in an image, add --image NAME:\n  " + command + " >> .bazelrc"
	useAnImage       = "If your own compiler knows it, build in an image that has such a compiler:\n  " + command + " --image NAME >> .bazelrc"
	writeAgain       = "Write the toolchain again. The first line of " + Dir + "/" + buildFile + " has the flags that you gave:\n  " + command
)

// symptoms are the failures that come from a difference between compilers. A cause has a %s if its pattern has a group.
var symptoms = []struct{ pattern, cause, remedy string }{
	{regexp.QuoteMeta(outdated), "a worker has another compiler than the one for which the toolchain was written", writeAgain},
	{`Cannot find gcc or CC\b`, "Bazel has looked for a C compiler on this machine, and has found none", useFarmsCompiler},
	{`(?:absolute path|undeclared) inclusion\(s\)[^\n]*\n(?:[^\n]*\n)?(?: +'[^\n]*\n)*? +'(` + systemHeader + `)'`,
		"the compilers differ: the farm's compiler has read %s, and Bazel's toolchain does not know that directory", useFarmsCompiler},
	{`(?:gavel|cc_wrapper\.sh: line \d+): (` + compilerTool + `): (?:not found in the sandbox|No such file)`,
		"the compilers differ: Bazel's toolchain names %s, and the farm has no such file", useFarmsCompiler},
	{`collect2: fatal error: cannot find ['‘]ld['’]`, "the compilers differ: the farm lacks the linker that Bazel's toolchain names", useFarmsCompiler},
	{refusedOption + `(` + detectedOption + `)['’]`, "the compilers differ: Bazel's toolchain has the option %s, and the farm's compiler refuses it", useFarmsCompiler},
	{`(?:` + refusedOption + `|error: invalid value '[^'\n]*' in ')(-std=(?:c|gnu)(?:\+\+)?\d\w)['’]`, "the farm's compiler does not know the option %s", useAnImage},
}

// Explain returns advice if the console output of a failed build shows that the client's compiler and the farm's differ.
// It returns "" for any other failure. The output may have colour codes. The advice may quote a worker's text.
func Explain(console string) (advice string) {
	text := lazyregexp.New("\x1b\\[[0-9;?]*[A-Za-z]|\r").ReplaceAllString(console, "")
	for _, s := range symptoms {
		found := lazyregexp.New(s.pattern).FindStringSubmatch(text)
		if found == nil {
			continue
		}
		cause := s.cause
		if len(found) > 1 {
			cause = fmt.Sprintf(cause, found[1])
		}
		return cause + ". " + s.remedy
	}
	return ""
}
