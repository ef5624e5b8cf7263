//go:build !linux

package disaster

import (
	"github.com/spf13/cobra"

	"gavel/cmd/gavel/internal/linuxonly"
)

// RestoreCommand returns the command gavel restore.
func RestoreCommand() *cobra.Command { return linuxonly.Command("restore") }

// RecoverCommand returns the command gavel cluster recover.
func RecoverCommand() *cobra.Command { return linuxonly.Command("recover") }
