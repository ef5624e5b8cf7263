package action

import (
	"slices"

	"gavel/internal/base/packagelocks"
)

// WithProjectFiles prefixes command with a step that copies package files into the project directory.
func WithProjectFiles(command []string) []string {
	return slices.Concat(packagelocks.CopyCommand, command)
}

// OwnCommand returns the command as its user gave it, without the prefix that
// WithProjectFiles adds.
func (a *Action) OwnCommand() []string {
	if len(a.Argv) > len(packagelocks.CopyCommand) && slices.Equal(a.Argv[:len(packagelocks.CopyCommand)], packagelocks.CopyCommand) {
		return a.Argv[len(packagelocks.CopyCommand):]
	}
	return a.Argv
}
