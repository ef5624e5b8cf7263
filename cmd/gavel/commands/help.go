package commands

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/help"
)

// firstCommands are the commands of gavel --help, in the order in which a newcomer needs them.
var firstCommands = []string{
	"demo", "up", "init", "run", "release", "verify", "submit", "status", "logs", "download", "explain", "bazel",
	"confirm", "worker", "audit",
}

// everydayFlags lists the flags that -h shows, for the commands that have too many for one screen.
var everydayFlags = map[string][]string{
	"demo":        {"farm", "json"},
	"up":          {"farm", "private", "direct", "workers", "listen", "restart"},
	"init":        {"write", "output", "image"},
	"run":         {"list", "no-cache", "farm", "verbose", "json"},
	"verify":      {"release", "source", "proof", "cluster", "strict", "validators"},
	"submit":      {"output", "download", "report", "image", "env", "git", "cache", "timeout", "farm", "detach", "web", "verbose"},
	"explain":     {"json"},
	"bazel":       {"validators", "early", "accept", "farm"},
	"confirm":     {"invocation", "strict", "validators"},
	"proxy":       {"early", "verify", "tests", "total", "only-me"},
	"worker":      {"config", "slots", "rate"},
	"audit":       {"cluster", "fresh"},
	"pool create": {"lane", "pricing", "reserve", "period", "ticket", "own"},
}

const examples = `
For example:
  gavel up &                       # start a farm in ./farm; wait for "ready"
  gavel init --write && gavel run  # build the project in this directory
  gavel down                       # stop the farm
gavel COMMAND -h explains a command, --help in full. gavel help all lists all.
`

// about is the introduction that gavel help all prints before the list of commands.
const about = `Gavel runs builds on workers that need not trust each other. One worker runs a
build in a sandbox. Other workers, drawn at random, build it again, and a worker
with a wrong result is caught.

Commands use the farm of --farm, else of $GAVEL_FARM, else ./farm, else that of
gavel login. Name a farm by its directory, or by its address, such as
farm.example:7300. BUILD is a build's id, or at least its first 8 digits. With
--json, commands print their result as JSON; only logs cannot.

Exit status:
  0  done
  1  failed
  2  wrong usage, or refused before anything ran
  4  no farm answers
  130  interrupted
Builds have two more: see gavel submit --help.`

// shortenHelp limits gavel --help, and -h of every command, to one screen. The full list of commands is shown by gavel
// help all.
func shortenHelp(root *cobra.Command) {
	screen := "Gavel builds on one machine, and has others check the result.\n\n"
	for _, name := range firstCommands {
		c, _, _ := root.Find([]string{name}) // it cannot fail for a command that is there
		screen += fmt.Sprintf("  %-9s %s\n", name, c.Short)
	}
	for path, flags := range everydayFlags {
		c, _, _ := root.Find(strings.Fields(path))
		help.SetEveryday(c, flags...)
	}
	whole := root.HelpFunc()
	root.SetHelpFunc(func(c *cobra.Command, args []string) {
		out := c.OutOrStdout()
		switch {
		case c == root:
			fmt.Fprint(out, cli.Fit(screen+examples, cli.Columns(out)))
		case askedWithShortFlag(c, args):
			fmt.Fprint(out, cli.Fit(help.Screen(c), cli.Columns(out)))
		default:
			whole(c, args)
		}
	})
	root.InitDefaultHelpCmd()
	help, _, _ := root.Find([]string{"help"})
	usual := help.Run
	help.Run = func(c *cobra.Command, args []string) {
		if len(args) == 1 && args[0] == "all" {
			root.InitDefaultHelpFlag()
			root.InitDefaultVersionFlag()
			whole(root, nil)
			return
		}
		usual(c, args)
	}
}

// askedWithShortFlag reports whether the command line has -h and not --help. Both set the same flag, so only the
// arguments tell them apart.
func askedWithShortFlag(c *cobra.Command, args []string) bool {
	for _, arg := range args {
		if arg == "--" {
			break
		}
		if name, _, _ := strings.Cut(arg, "="); name == "--help" {
			return false
		}
	}
	return c.Flags().Changed("help")
}
