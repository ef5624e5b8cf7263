//go:build !linux

package cluster

import (
	"github.com/spf13/cobra"

	"gavel/cmd/gavel/cli"
)

// RestoreCommand returns the command gavel restore.
func RestoreCommand() *cobra.Command { return cli.LinuxOnlyCommand("restore") }

// These subcommands of gavel cluster need Linux.

func initCommand() *cobra.Command    { return cli.LinuxOnlyCommand("init") }
func joinCommand() *cobra.Command    { return cli.LinuxOnlyCommand("join") }
func prepareCommand() *cobra.Command { return cli.LinuxOnlyCommand("prepare") }
func recoverCommand() *cobra.Command { return cli.LinuxOnlyCommand("recover") }
