package action

import "slices"

// The variable copying is a command prefix that copies packages into the project directory, because some
// tools look for packages only in that directory. The copy is made by the command and not before the upload,
// so the source inputs stay exactly the project's files, and attestations show the copy step.
var copying = []string{"/bin/sh", "-c", `cp -Rf /build/deps/project/. . && exec "$@"`, "sh"}

// WithProjectFiles prefixes command with a step that copies package files into the project directory.
func WithProjectFiles(command []string) []string { return slices.Concat(copying, command) }

// OwnCommand returns the command as its user gave it, without the prefix that
// WithProjectFiles adds.
func (a *Action) OwnCommand() []string {
	if len(a.Argv) > len(copying) && slices.Equal(a.Argv[:len(copying)], copying) {
		return a.Argv[len(copying):]
	}
	return a.Argv
}
