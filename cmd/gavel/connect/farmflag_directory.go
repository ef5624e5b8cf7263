package connect

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"gavel/cmd/gavel/cli"
	"gavel/internal/farmdir"
)

// --farm is the only flag that selects a farm. This file adds it to the commands that work on a farm's directory. If a
// user names a farm in a wrong way, farmflag_mixups.go adds a hint about --farm to the error, without changing the exit
// status. Neither file connects to a farm.

// DefaultFarm is the farm's directory if neither --farm nor $GAVEL_FARM names one. farmdir.Named looks there too.
const DefaultFarm = "farm"

// AddDirectoryFlag adds --farm, and its alias --dir, to a command that needs a farm's directory.
//
// byDefault is the directory if neither flag is given. A command with such a default ignores $GAVEL_FARM, and warns if
// that variable names another directory. This suits commands that create or restore a coordinator. While they run, the
// variable often still names the farm that issued the invitation or the backup.
func AddDirectoryFlag(c *cobra.Command, dir *string, byDefault, usage string) {
	c.Flags().StringVar(dir, "farm", byDefault, usage)
	c.Flags().StringVar(dir, "dir", byDefault, "the same as --farm `DIR`")
	c.PreRunE = func(c *cobra.Command, _ []string) error {
		changed := c.Flags().Changed
		switch {
		case changed("farm") && changed("dir"):
			return cli.Usage("--dir and --farm mean the same here: give only one")
		case changed("farm") && farmdir.Addresses(*dir) != nil:
			return notADirectory(c, "--farm", *dir)
		case byDefault != "" && !FarmGiven(c) && !changed("config"):
			warnOfVariable(c, byDefault)
		}
		return nil
	}
}

// FarmGiven reports whether --farm or --dir was given on the command line.
func FarmGiven(c *cobra.Command) bool { return c.Flags().Changed("farm") || c.Flags().Changed("dir") }

// Directory returns the directory that the flag names, else that of $GAVEL_FARM, else ./farm. It need not exist.
func Directory(c *cobra.Command, flag string) (farmdir.Dir, error) {
	if flag != "" {
		return farmdir.Dir(flag), nil
	}
	named := variable()
	if farmdir.Addresses(named) != nil {
		return "", notADirectory(c, farmdir.FarmVariable, named)
	}
	return farmdir.Dir(cmp.Or(named, DefaultFarm)), nil
}

func variable() string { return strings.TrimSpace(os.Getenv(farmdir.FarmVariable)) }

func notADirectory(c *cobra.Command, source, address string) error {
	listen := ""
	if c.Flags().Lookup("listen") != nil {
		listen = ". --listen says at which address the farm serves"
	}
	return cli.Usage("%s names the address %s, but %s needs the farm's directory on this machine: give --farm DIR%s", source, address, c.CommandPath(), listen)
}

// warnOfVariable prints a warning if $GAVEL_FARM names a different directory than the one that the command uses.
func warnOfVariable(c *cobra.Command, used string) {
	named := variable()
	if named == "" || farmdir.Addresses(named) != nil || samePath(named, used) {
		return
	}
	cli.NewTerminal(c).Say("%s names %s, but %s uses ./%s unless you give --farm", farmdir.FarmVariable, named, c.CommandPath(), used)
}

func samePath(a, b string) bool {
	first, errFirst := filepath.Abs(a)
	second, errSecond := filepath.Abs(b)
	return errFirst == nil && errSecond == nil && first == second
}
