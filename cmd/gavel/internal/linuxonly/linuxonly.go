// Package linuxonly has the refusals of the programs for macOS and Windows, which are clients only. It
// never asks which system this is; its callers are compiled only there. A refusal is one sentence, with
// exit status 2.
package linuxonly

import (
	"fmt"

	"github.com/spf13/cobra"

	"gavel/cmd/gavel/cli"
)

// Command stands in for a command that needs Linux. It refuses all arguments and flags alike.
func Command(name string) *cobra.Command {
	return &cobra.Command{
		Use: name, Short: "only on Linux", DisableFlagParsing: true, Args: cobra.ArbitraryArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return cli.Refused(fmt.Errorf("`%s` runs only on Linux", c.CommandPath()))
		},
	}
}

// Flag makes a command refuse to start with one of its switches.
func Flag(c *cobra.Command, name, why string) {
	c.PreRunE = func(c *cobra.Command, _ []string) error {
		on, err := c.Flags().GetBool(name)
		if on {
			return cli.Refused(fmt.Errorf("--%s works only on Linux, because %s", name, why))
		}
		return err
	}
}
