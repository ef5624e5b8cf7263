package action

import "slices"

// copying stands before the command of a build whose tool takes packages from the project's directory only.
// The copy is a part of the command, so the inputs stay the project's files and attestations show the step.
var copying = []string{"/bin/sh", "-c", `cp -Rf /build/deps/project/. . && exec "$@"`, "sh"}

// WithProjectFiles returns a command that first copies the packages' files for the project into its directory.
func WithProjectFiles(command []string) []string { return slices.Concat(copying, command) }

// OwnCommand returns the command as its user gave it, without what WithProjectFiles adds.
func (a *Action) OwnCommand() []string {
	if len(a.Argv) > len(copying) && slices.Equal(a.Argv[:len(copying)], copying) {
		return a.Argv[len(copying):]
	}
	return a.Argv
}
