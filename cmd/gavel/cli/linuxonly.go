package cli

import (
	"fmt"

	"github.com/spf13/cobra"
)

// This file provides the errors with which the macOS and Windows programs, which are only clients, refuse Linux-only
// commands and flags. It does not check the operating system, because its callers are compiled only for those systems.
// Each error is one sentence, with exit status 2.

// LinuxOnlyCommand returns a placeholder for a command that needs Linux. It always fails, whatever its arguments and flags.
func LinuxOnlyCommand(name string) *cobra.Command {
	return &cobra.Command{
		Use: name, Short: "only on Linux", DisableFlagParsing: true, Args: cobra.ArbitraryArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return Refused(fmt.Errorf("`%s` runs only on Linux", c.CommandPath()))
		},
	}
}

// LinuxOnlyFlag makes c fail if the named boolean flag is set. why is the reason that the flag needs Linux.
func LinuxOnlyFlag(c *cobra.Command, name, why string) {
	c.PreRunE = func(c *cobra.Command, _ []string) error {
		on, err := c.Flags().GetBool(name)
		if on {
			return Refused(fmt.Errorf("--%s works only on Linux, because %s", name, why))
		}
		return err
	}
}
