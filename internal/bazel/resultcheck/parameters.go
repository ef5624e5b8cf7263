package resultcheck

import (
	"crypto/sha256"
	"slices"
	"strings"

	"gavel/internal/base/lazyregexp"
	"gavel/internal/proof/lineage"
)

// Bazel moves long arguments into a parameter file, and the graph lists them as if it had not. The gate does not fetch such a file. It
// writes the graph's arguments in each format that Bazel has, and compares the digests.

// parameterFile returns the digest of the input that an argument such as @bazel-out/app-0.params names.
func (g *graphWalk) parameterFile(r *lineage.Recipe, argument string) (_ lineage.Digest, found bool) {
	at := strings.Index(argument, "bazel-out/")
	if at < 0 || !lineage.WrittenByBazel(argument) {
		return lineage.Digest{}, false
	}
	file, found := g.inputAt(r, argument[at:])
	return file.Digest, found && !file.dir
}

// parameterFormat is a way to write one argument on each line.
type parameterFormat struct {
	line func(argument string) string
	// flagsOnly is true if only arguments that begin with two dashes go into the file. The other arguments stay on the
	// command line.
	flagsOnly bool
}

var parameterFormats = []parameterFormat{{line: unquoted}, {line: shellQuoted}, {line: gccQuoted}, {line: unquoted, flagsOnly: true}}

// withoutParameters removes the leading arguments that, written as a parameter file, have the given digest. It tries
// each format and encoding that Bazel uses.
func withoutParameters(arguments []string, file lineage.Digest) (rest []string, found bool) {
	for _, format := range parameterFormats {
		for _, spell := range spellings {
			if rest, found := format.cut(arguments, spell, file); found {
				return rest, true
			}
		}
	}
	return nil, false
}

func (f parameterFormat) cut(arguments []string, spell func(string) string, file lineage.Digest) (rest []string, found bool) {
	h, size := sha256.New(), int64(0)
	for ; size < file.SizeBytes && len(arguments) > 0; arguments = arguments[1:] {
		if f.flagsOnly && !strings.HasPrefix(arguments[0], "--") {
			rest = append(rest, arguments[0])
			continue
		}
		n, _ := h.Write([]byte(spell(f.line(arguments[0])) + "\n")) // a hash takes all bytes
		size += int64(n)
	}
	return slices.Concat(rest, arguments), lineage.Sum(h.Sum(nil)) == file.SHA256
}

func unquoted(argument string) string { return argument }

// shellSafe matches the arguments that Bazel's ShellEscaper leaves as they are. A tilde is safe in its newer versions.
var shellSafe = lazyregexp.New(`^[a-zA-Z0-9@%\-_+:,./][a-zA-Z0-9@%\-_+:,./~]*$`)

func shellQuoted(argument string) string {
	if shellSafe.MatchString(argument) {
		return argument
	}
	return "'" + strings.ReplaceAll(argument, "'", `'\''`) + "'"
}

var gccSpecial = lazyregexp.New(`['"\\ \t\r\n\f\v]`)

func gccQuoted(argument string) string {
	if argument == "" {
		return "''"
	}
	return gccSpecial.ReplaceAllString(argument, `\$0`)
}
