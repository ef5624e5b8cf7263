package action

import "slices"

// copyPackagesPrefix is a command prefix that copies packages into the project directory, because some
// tools look for packages only in that directory. The copy is made by the command and not before the upload,
// so the source inputs stay exactly the project's files, and attestations show the copy step.
var copyPackagesPrefix = []string{"/bin/sh", "-c", `cp -Rf /build/deps/project/. . && exec "$@"`, "sh"}

// WithProjectFiles prefixes command with a step that copies package files into the project directory.
func WithProjectFiles(command []string) []string { return slices.Concat(copyPackagesPrefix, command) }

// OwnCommand returns the command as its user gave it, without the prefix that
// WithProjectFiles adds.
func (a *Action) OwnCommand() []string {
	if len(a.Argv) > len(copyPackagesPrefix) && slices.Equal(a.Argv[:len(copyPackagesPrefix)], copyPackagesPrefix) {
		return a.Argv[len(copyPackagesPrefix):]
	}
	return a.Argv
}
