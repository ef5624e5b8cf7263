//go:build !linux

package operate

import (
	"github.com/spf13/cobra"

	"gavel/cmd/gavel/cli"
)

// WorkerCommand returns the command gavel worker for systems other than Linux. It cannot run a worker, but can manage a
// farm's workers.
func WorkerCommand() *cobra.Command {
	c := cli.LinuxOnlyCommand("worker")
	c.Short = "list, drain or remove workers; running one needs Linux"
	c.AddCommand(append(workerCommands(), cli.LinuxOnlyCommand("join"))...)
	return c
}

func machineCommands() []*cobra.Command {
	return []*cobra.Command{cli.LinuxOnlyCommand("init"), cli.LinuxOnlyCommand("join"), cli.LinuxOnlyCommand("prepare")}
}

// imageAddCommand returns a placeholder for gavel image add. The real command needs Linux, because it unpacks the image
// to check that workers can use it.
func imageAddCommand() *cobra.Command { return cli.LinuxOnlyCommand("add") }
