// Package help builds the one-screen help (-h) of a command from its full help text and its flags. It has no texts
// of its own for commands or flags, so the short help cannot contradict --help. It also extracts the examples from help
// texts, and its tests parse and run them.
package help

import (
	"strings"

	"gavel/internal/base/lazyregexp"
)

// exampleStart matches the first line of an example: it is indented, may be a numbered step, and begins with gavel, with
// one of the few other programs that examples use, or with a variable of the shell. Several spaces after the
// program make the line a row in a list of commands, where "bazel" stands for gavel bazel.
var exampleStart = lazyregexp.New(`^ {2,}(\d\. )?((gavel|bazel|cd|echo|export|git|kubectl|systemd-run) [^ ]|[a-z]+=\$)`)

// Examples returns the examples of a manual in their order. Each is one command of a shell, on one or more lines, and
// keeps its indentation.
func Examples(manual string) []string {
	var examples []string
	open := false // the last example goes on in this line
	for line := range strings.SplitSeq(manual, "\n") {
		start := exampleStart.FindStringSubmatch(line)
		switch {
		case open, len(examples) > 0 && strings.HasPrefix(strings.TrimSpace(line), "# "):
			examples[len(examples)-1] += "\n" + line
		case start != nil:
			examples = append(examples, strings.Replace(line, start[1], "", 1))
		default:
			continue
		}
		open = goesOn(examples[len(examples)-1])
	}
	return examples
}

// goesOn reports whether a shell command is incomplete, so that a shell would wait for another line.
func goesOn(command string) bool {
	command, _, _ = strings.Cut(command, "  # ")
	inQuotes := strings.Count(command, "'")%2 == 1
	return inQuotes || strings.HasSuffix(command, `\`) || strings.HasSuffix(command, "|") || strings.HasSuffix(command, "&&")
}
