//go:build !linux

package operate

import (
	"github.com/spf13/cobra"

	"gavel/cmd/gavel/internal/linuxonly"
)

// WorkerCommand returns the command gavel worker for systems other than Linux. It cannot run a worker, but can manage a
// farm's workers.
func WorkerCommand() *cobra.Command {
	c := linuxonly.Command("worker")
	c.Short = "list, drain or remove workers; running one needs Linux"
	c.AddCommand(append(workerCommands(), linuxonly.Command("join"))...)
	return c
}

func machineCommands() []*cobra.Command {
	return []*cobra.Command{linuxonly.Command("init"), linuxonly.Command("join"), linuxonly.Command("prepare")}
}

// imageAddCommand returns a placeholder for gavel image add. The real command needs Linux, because it unpacks the image
// to check that workers can use it.
func imageAddCommand() *cobra.Command { return linuxonly.Command("add") }
