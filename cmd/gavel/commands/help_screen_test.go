//go:build linux

package commands_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/commands"
	"gavel/cmd/gavel/help"
	"gavel/internal/testkit/farmtest"
)

// tree returns a command and all below it.
func tree(c *cobra.Command) []*cobra.Command {
	all := []*cobra.Command{c}
	for _, below := range c.Commands() {
		all = append(all, tree(below)...)
	}
	return all
}

// printed returns the standard output of a command line that must succeed.
func printed(t *testing.T, line string) string {
	t.Helper()
	code, stdout, stderr := farmtest.Call(t.Context(), strings.Fields(line)[1:]...)
	if code != client.ExitDone || stderr != "" {
		t.Errorf("%s: exit status %d: %s", line, code, stderr)
	}
	return stdout
}

func TestEveryCommandHasOneScreen(t *testing.T) {
	root := commands.Root()
	root.InitDefaultCompletionCmd()
	flagRow := regexp.MustCompile(`(?m)^  (?:-\w, )?--([a-z-]+)(?: \S+)?  +(.*(?:\n    .*)*)`)
	for _, c := range tree(root) {
		path := c.CommandPath()
		screen := printed(t, path+" -h")
		t.Logf("%s -h\n%s", path, screen)
		if rows := strings.Count(screen, "\n"); rows > 23 {
			t.Errorf("%s -h has %d rows, and leaves none to the prompt: name its everyday flags in commands/help.go", path, rows)
		}
		for line := range strings.SplitSeq(screen, "\n") {
			if cli.ShownWidth(line) > 80 {
				t.Errorf("%s -h is too wide: %s", path, line)
			}
		}
		if c == root {
			continue // its screen lists commands
		}
		flowing := strings.Join(strings.Fields(screen), " ")
		for _, want := range []string{c.Short, "Usage: " + path, "`" + path + " --help`"} {
			if !strings.Contains(flowing, want) {
				t.Errorf("%s -h lacks %q", path, want)
			}
		}
		c.InheritedFlags() // adds them to Flags
		for _, m := range flagRow.FindAllStringSubmatch(screen, -1) {
			f := c.Flags().Lookup(m[1])
			if f == nil || f.Hidden {
				t.Errorf("%s -h shows --%s, which --help lacks", path, m[1])
				continue
			}
			_, usage := pflag.UnquoteUsage(f)
			if row := strings.Join(strings.Fields(m[2]), " "); !strings.HasPrefix(usage, row) {
				t.Errorf("%s -h says %q of --%s, but --help says %q", path, row, m[1], usage)
			}
		}
		shown := func(example string) bool { return strings.Contains(example, path) && strings.Contains(screen, example) }
		if isListedCommand(c) && !slices.ContainsFunc(help.Examples(c.Long), shown) {
			t.Errorf("%s -h has no example of the command", path)
		}
	}
}

// isListedCommand reports whether gavel help all leads to a command of ours.
func isListedCommand(c *cobra.Command) bool {
	return !c.HasParent() || c.IsAvailableCommand() && isListedCommand(c.Parent())
}

func TestOnlyTheShortFlagShortensTheHelp(t *testing.T) {
	whole, screen := printed(t, "gavel submit --help"), printed(t, "gavel submit -h")
	if !strings.Contains(whole, "\nExit status:\n") || !strings.Contains(whole, "--withhold") || strings.Contains(screen, "--withhold") {
		t.Fatalf("--help:\n%s\n-h:\n%s", whole, screen)
	}
	for line, want := range map[string]string{
		"gavel help submit":                     whole,
		"gavel submit -h --help":                whole,
		"gavel submit --help=true":              whole,
		"gavel submit --help . -- make -h":      whole,
		"gavel submit -vh":                      screen,
		"gavel submit --output app . -h":        screen,
		"gavel submit -h . -- configure --help": screen,
		"gavel help pool create":                printed(t, "gavel pool create --help"),
		"gavel -h":                              printed(t, "gavel --help"),
	} {
		if got := printed(t, line); got != want {
			t.Errorf("%s prints:\n%s", line, got)
		}
	}
}
