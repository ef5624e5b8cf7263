//go:build !linux

package operate

import (
	"github.com/spf13/cobra"

	"gavel/cmd/gavel/internal/linuxonly"
)

// WorkerCommand makes gavel worker. It runs no worker here, but manages those of a farm.
func WorkerCommand() *cobra.Command {
	c := linuxonly.Command("worker")
	c.Short = "list, drain or remove workers; running one needs Linux"
	c.AddCommand(append(workerCommands(), linuxonly.Command("join"))...)
	return c
}

func machineCommands() []*cobra.Command {
	return []*cobra.Command{linuxonly.Command("init"), linuxonly.Command("join"), linuxonly.Command("prepare")}
}

// imageAddCommand needs Linux because it unpacks the image, to check that workers can.
func imageAddCommand() *cobra.Command { return linuxonly.Command("add") }
