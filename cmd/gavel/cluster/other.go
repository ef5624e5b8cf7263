//go:build !linux

package cluster

import (
	"github.com/spf13/cobra"

	"gavel/cmd/gavel/cli"
)

// RestoreCommand returns the command gavel restore.
func RestoreCommand() *cobra.Command { return cli.LinuxOnlyCommand("restore") }

// RecoverCommand returns the command gavel cluster recover.
func RecoverCommand() *cobra.Command { return cli.LinuxOnlyCommand("recover") }
