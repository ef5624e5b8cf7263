package connect

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kballard/go-shellquote"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/internal/base/shortid"
	"gavel/internal/farmdir"
)

// guessed lists the flag names that users are likely to try instead of --farm.
var guessed = []string{"dir", "directory", "data-dir", "farm-dir", "url", "address", "addr", "endpoint", "server", "host", "remote", "coordinator", "cluster"}

// otherWays maps each command that uses a farm but has no --farm flag to advice on how it selects its farm.
var otherWays = map[string]string{
	"gavel coordinator":           "A coordinator reads its farm from its configuration: give --config FARM/coordinator.json",
	"gavel worker":                "A worker reads its farm from its configuration: give --config FILE, or the farm's address with --endpoint",
	"gavel worker join":           "The invitation names the farm, and --dir names the worker's own directory",
	"gavel credential-helper get": "Bazel's request names the farm",
	"gavel witness":               "A witness knows a farm by its genesis: give --genesis FARM/genesis.bin",
}

// ExplainFarmFlag adds a hint about --farm to the errors of root and all its subcommands, if the user named a farm in a wrong
// way. Call it after root's flag error function is set.
func ExplainFarmFlag(root *cobra.Command) {
	mistyped := root.FlagErrorFunc()
	root.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		if advice := rightFlag(c, err); advice != "" {
			return cli.Usage("%v. %s", err, advice)
		}
		return mistyped(c, err)
	})
	explainBelow(root)
}

func explainBelow(c *cobra.Command) {
	if c.Args != nil {
		c.Args = explained(c.Args)
	}
	if c.RunE != nil {
		c.RunE = explained(c.RunE)
	}
	for _, below := range c.Commands() {
		explainBelow(below)
	}
}

// rightFlag returns the advice for an unknown flag that was meant to name a farm, or "".
func rightFlag(c *cobra.Command, err error) string {
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok || c.HasSubCommands() && c.Flags().NArg() > 0 { // the command may be mistyped too, and that comes first
		return ""
	}
	switch name := unknown.GetSpecifiedName(); {
	case name == "farm" && otherWays[c.CommandPath()] != "":
		return otherWays[c.CommandPath()]
	case name == "farm" && c.HasSubCommands():
		return fmt.Sprintf("--farm belongs to a command: `%s --help` lists them", c.CommandPath())
	case name == "farm":
		return c.CommandPath() + " uses no farm: leave --farm out"
	case c.Flag("farm") == nil || !slices.Contains(guessed, name):
		return ""
	case strings.HasPrefix(name, "dir") && c.Flags().ShorthandLookup("o") != nil:
		return "--farm names the farm, and -o says where to write"
	}
	return "--farm names the farm"
}

// explained wraps step, one of a cobra command's functions, so that its error includes the hint from misplaced.
func explained(step func(*cobra.Command, []string) error) func(*cobra.Command, []string) error {
	return func(c *cobra.Command, args []string) error {
		err := step(c, args)
		if err == nil || c.Flag("farm") == nil {
			return err
		}
		exit, ok := errors.AsType[*cli.Exit](err)
		if !ok {
			exit = cli.Usage("%w", err) // cobra has refused the arguments
		}
		quiet, _ := c.Flags().GetBool("quiet") // false without the flag
		if exit.Code == client.ExitInterrupted || quiet && exit.Err == nil {
			return err
		}
		advice := misplaced(c, args, exit.Code)
		switch {
		case advice == "":
			return err
		case exit.Err == nil:
			return &cli.Exit{Code: exit.Code, Err: errors.New(advice)}
		}
		return &cli.Exit{Code: exit.Code, Err: fmt.Errorf("%w. %s", exit.Err, advice), Manual: exit.Manual}
	}
}

// misplaced returns a hint if the command line names a farm in a wrong place, such as after "--" or as an argument, and
// otherwise "". status is the command's exit status.
func misplaced(c *cobra.Command, args []string, status int) string {
	var others []string
	if dash := c.ArgsLenAtDash(); dash >= 0 {
		args, others = args[:dash], args[dash:]
	}
	farm := c.Flag("farm")
	if !farm.Changed && slices.ContainsFunc(others, isFarmFlag) {
		return "Your --farm stands after --, so gavel did not read it as its own flag. To name the farm, write --farm before --"
	}
	if status != client.ExitUsage && status != client.ExitNoFarm {
		return ""
	}
	if _, isID := shortid.Whole(farm.Value.String()); isID && !farmdir.IsFarm(farm.Value.String()) {
		return "--farm takes a farm's directory or address, and not its id"
	}
	if farm.Changed {
		return ""
	}
	for _, name := range []string{"cluster", "genesis", "url"} {
		if f := c.Flag(name); f != nil && namesFarm(f.Value.String()) {
			return fmt.Sprintf("To name the farm, write --farm %s in place of --%s", shellquote.Join(f.Value.String()), name)
		}
	}
	// The argument of gavel login is a farm.
	if i := slices.IndexFunc(args, namesFarm); i >= 0 && c.Name() != "login" {
		return "To name the farm, write --farm " + shellquote.Join(args[i])
	}
	return ""
}

func isFarmFlag(word string) bool { return word == "--farm" || strings.HasPrefix(word, "--farm=") }

// namesFarm reports whether word looks like a farm's directory or address list. An image name such as debian:12 does
// not count as an address.
func namesFarm(word string) bool {
	if addresses := farmdir.Addresses(word); addresses != nil {
		return strings.Contains(addresses[0], ".") || strings.HasPrefix(addresses[0], "localhost:")
	}
	return word != "" && farmdir.IsFarm(word)
}
