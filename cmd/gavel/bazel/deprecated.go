package bazel

import (
	"github.com/spf13/cobra"

	"gavel/cmd/gavel/internal/team"
)

// TeamCommand returns the command gavel team.
//
// Deprecated: the command is no longer part of this package. Use commands.Root.
func TeamCommand() *cobra.Command { return team.Command() }
