//go:build !linux

package worker

import (
	"github.com/spf13/cobra"

	"gavel/cmd/gavel/cli"
)

// Command returns the command gavel worker for systems other than Linux. It cannot run a worker, but can manage a
// farm's workers.
func Command() *cobra.Command {
	c := cli.LinuxOnlyCommand("worker")
	c.Short = "list, drain or remove workers; running one needs Linux"
	c.AddCommand(append(manageCommands(), cli.LinuxOnlyCommand("join"))...)
	return c
}
