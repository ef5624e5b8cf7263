//go:build !linux

package image

import (
	"github.com/spf13/cobra"

	"gavel/cmd/gavel/cli"
)

// addCommand returns a placeholder for gavel image add. The real command needs Linux, because it unpacks the image
// to check that workers can use it.
func addCommand() *cobra.Command { return cli.LinuxOnlyCommand("add") }
