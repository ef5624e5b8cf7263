package help

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"gavel/cmd/gavel/cli"
)

// screenRows is the maximum height of the short help. It leaves one of a terminal's 24 rows for the prompt.
const screenRows = 23

// layout selects how much detail the short help (-h) shows.
type layout struct {
	examples     int
	commandTable bool // a row for each subcommand, and not only their names
	allFlags     bool
}

// layouts are tried in this order, until one fits.
var layouts = []layout{{2, true, true}, {2, true, false}, {1, true, false}, {2, false, false}, {1, false, false}}

// Screen returns what -h prints: the purpose of a command, its usage, its first examples, its subcommands and the flags
// that most people need. The text is fitted to cli.UsualColumns.
func Screen(c *cobra.Command) string {
	var screen string
	for _, l := range layouts {
		screen = l.screen(c)
		if strings.Count(screen, "\n") <= screenRows {
			break
		}
	}
	return screen
}

func (l layout) screen(c *cobra.Command) string {
	examples := firstExamples(c, l.examples)
	parts := []string{
		c.CommandPath() + ": " + c.Short,
		usage(c),
		section("Examples:", examples),
		section("Commands:", commandRows(c, l.commandTable)),
		section("Flags:", rowsOf(shownFlags(c, l.allFlags))),
		fmt.Sprintf("`%s --help` has the whole manual and all flags.", c.CommandPath()),
	}
	parts = slices.DeleteFunc(parts, func(part string) bool { return part == "" })
	return cli.Fit(strings.Join(parts, "\n\n")+"\n", cli.UsualColumns)
}

func section(title string, rows []string) string {
	if len(rows) == 0 {
		return ""
	}
	return title + "\n" + strings.Join(rows, "\n")
}

func usage(c *cobra.Command) string {
	line := c.UseLine()
	if c.HasAvailableSubCommands() && c.Use == c.Name() {
		line = c.CommandPath() + " COMMAND [flags]"
	}
	return "Usage: " + line
}

// firstExamples returns the examples for the short help of c. It takes the examples in c's help text up to and
// including the first one that calls c. If these are fewer than n, it adds examples that follow without text in
// between, up to a total of n.
func firstExamples(c *cobra.Command, n int) []string {
	all := Examples(c.Long)
	end := 1 + slices.IndexFunc(all, func(example string) bool { return strings.Contains(example, c.CommandPath()) })
	for end < min(n, len(all)) && strings.Contains(c.Long, strings.Join(all[:end+1], "\n")) {
		end++
	}
	return all[:end]
}

func commandRows(c *cobra.Command, asTable bool) []string {
	var names, purposes []string
	for _, below := range c.Commands() {
		if below.IsAvailableCommand() {
			names = append(names, below.Name())
			purposes = append(purposes, below.Short)
		}
	}
	if asTable || len(names) == 0 {
		return table(names, purposes)
	}
	return []string{"  " + strings.Join(names, ", ")}
}

// table formats names and texts as rows of two columns. A long text wraps within its own column.
func table(names, texts []string) []string {
	width := 0
	for _, name := range names {
		width = max(width, cli.ShownWidth(name))
	}
	var rows []string
	for i, name := range names {
		// Fit indents the rest of a line by two columns more than its start.
		indent := strings.Repeat(" ", width+2)
		text := cli.Fit(indent+"__"+texts[i], cli.UsualColumns)
		gap := strings.Repeat(" ", width-cli.ShownWidth(name)+2)
		rows = append(rows, "  "+name+gap+strings.TrimPrefix(text, indent+"__"))
	}
	return rows
}
