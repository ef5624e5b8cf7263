package commands

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/internal/helptext"
)

// everyday are the commands of gavel --help, in the order in which a newcomer needs them. A long manual
// has its everyday flags after its first example, so that one screen is enough to begin.
var everyday = []struct{ name, flags string }{
	{"demo", `
  --farm D        keep the farm in D
  --json          print the result as JSON`},
	{"up", `
  --farm D        the farm's directory (default: $GAVEL_FARM, else ./farm)
  --private       your own machines, without bids and prices
  --direct        with --private: Bazel gets answers before their verdicts
  --workers 4     how many workers a new farm has
  --listen ADDR   where the farm serves, such as 0.0.0.0:7300
  --restart       start processes again when they die`},
	{"init", `
  --write         write gavel.toml, and print no command
  --output PATH   a file or directory that the build makes
  --image NAME    build in this image`},
	{"run", `
  --list          show the jobs, and run none
  --no-cache      build again, although the farm has the result
  --farm FARM     the farm's directory or address (default: $GAVEL_FARM, ./farm)
  -v, -q, --json  show each step on the farm; nothing; the result as JSON`},
	{"release", ""},
	{"verify", `
  --release TAG   the file must be what this tag's gavel.toml makes
  --source CLONE  the inputs must be the commit of this clone
  --proof FILE    check offline, with the file of gavel prove
  --cluster ID    the farm that you trust
  --strict        fail unless other machines reproduced every step
  --validators 2  so many machines besides the builder must vouch for each step`},
	{"submit", ""},
	{"status", ""},
	{"logs", ""},
	{"download", ""},
	{"explain", `
  --json          print the causes as JSON`},
	{"bazel", `
  --validators 3  how many machines besides the builder must vouch for each step
  --early         give Bazel results before their verdicts
  --accept LABEL  pass this target's outputs without confirmation
  --farm FARM     the farm's directory or address (default: $GAVEL_FARM, ./farm)`},
	{"confirm", `
  --invocation ID  without FILE: judge the results of this run of Bazel
  --strict         without FILE: fail unless all results are confirmed
  --validators 3   how many machines besides the builder must vouch for each step`},
	{"worker", `
  --config FILE   the configuration that gavel worker join has written
  --slots 4       how many builds it runs at once
  --rate 0.01     what it asks for a core-second`},
	{"audit", `
  --cluster ID    the farm that you trust
  --fresh         start again at the first entry`},
}

const examples = `
For example:
  gavel up &                       # start a farm in ./farm; wait for "ready"
  gavel init --write && gavel run  # build the project in this directory
  gavel down                       # stop the farm
gavel COMMAND -h explains a command, --help in full. gavel help all lists all.
`

// about stands above the list of all commands.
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

// shortenHelp makes gavel --help one screen, and gives the rest to gavel help all. It makes -h one screen in every command.
func shortenHelp(root *cobra.Command) {
	screen := "Gavel builds on one machine, and has others check the result.\n\n"
	for _, e := range everyday {
		c, _, _ := root.Find([]string{e.name}) // it cannot fail for a command that is there
		screen += fmt.Sprintf("  %-9s %s\n", e.name, c.Short)
		c.Long = afterFirstExample(c.Long, e.flags)
	}
	whole := root.HelpFunc()
	root.SetHelpFunc(func(c *cobra.Command, args []string) {
		out := c.OutOrStdout()
		switch {
		case c == root:
			fmt.Fprint(out, cli.Fit(screen+examples, cli.Columns(out)))
		case askedWithShortFlag(c, args):
			fmt.Fprint(out, cli.Fit(helptext.Screen(c), cli.Columns(out)))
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

// afterFirstExample puts flags into a manual, between its first indented lines and the paragraph that follows them.
func afterFirstExample(manual, flags string) string {
	paragraphs := strings.Split(manual, "\n\n")
	for i := 1; flags != "" && i < len(paragraphs); i++ {
		if strings.HasPrefix(paragraphs[i-1], " ") && !strings.HasPrefix(paragraphs[i], " ") {
			paragraphs[i-1] += "\n\n" + helptext.EverydayFlags + flags + "\n\nThe whole manual follows, and then all flags."
			break
		}
	}
	return strings.Join(paragraphs, "\n\n")
}
