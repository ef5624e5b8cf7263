package action

import (
	"slices"

	"gavel/internal/base/lockfile"
)

// WithProjectFiles prefixes command with a step that copies package files into the project directory.
func WithProjectFiles(command []string) []string { return slices.Concat(lockfile.CopyCommand, command) }

// OwnCommand returns the command as its user gave it, without the prefix that
// WithProjectFiles adds.
func (a *Action) OwnCommand() []string {
	if len(a.Argv) > len(lockfile.CopyCommand) && slices.Equal(a.Argv[:len(lockfile.CopyCommand)], lockfile.CopyCommand) {
		return a.Argv[len(lockfile.CopyCommand):]
	}
	return a.Argv
}
