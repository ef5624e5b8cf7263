package helptext

import (
	"regexp"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// EverydayFlags is the title of a paragraph in a long manual. Its rows are the flags that -h shows.
const EverydayFlags = "Everyday flags:"

// clauseEnd matches what follows the first clause of a flag's description.
var clauseEnd = regexp.MustCompile(`; | \(default|\. [A-Z]`)

// flagRows describes the flags of a command: the everyday flags of its manual if it has such, or else all flags, or
// else those that its usage and its own examples have.
func flagRows(c *cobra.Command, all bool) []string {
	if _, rest, found := strings.Cut(c.Long, "\n"+EverydayFlags+"\n"); found {
		rows, _, _ := strings.Cut(rest, "\n\n")
		return strings.Split(rows, "\n")
	}
	used := c.Use
	for _, example := range Examples(c.Long) {
		if callsItself(c, example) {
			used += "\n" + example
		}
	}
	var names, texts []string
	c.InheritedFlags() // adds them to Flags
	c.Flags().VisitAll(func(f *pflag.Flag) {
		needed := mentions(used, "--"+f.Name) || f.Shorthand != "" && mentions(used, "-"+f.Shorthand)
		if f.Hidden || f.Name == "help" || !all && !needed {
			return
		}
		name, text := describe(f)
		names = append(names, name)
		texts = append(texts, text)
	})
	return table(names, texts)
}

// callsItself reports whether an example calls the command, and none of its subcommands.
func callsItself(c *cobra.Command, example string) bool {
	for _, below := range c.Commands() {
		if strings.Contains(example, below.CommandPath()) {
			return false
		}
	}
	return strings.Contains(example, c.CommandPath())
}

// describe returns a flag with its value, and the first clause of its description.
func describe(f *pflag.Flag) (name, text string) {
	value, text := pflag.UnquoteUsage(f)
	if value == "string" {
		value = "text"
	}
	name = strings.TrimSpace("--" + f.Name + " " + strings.ToUpper(value))
	if f.Shorthand != "" {
		name = "-" + f.Shorthand + ", " + name
	}
	if f.Name == "farm" { // its description has one long clause, and most commands have it
		return name, "the farm's directory or address"
	}
	return name, clauseEnd.Split(text, 2)[0]
}

// mentions reports whether a text has a flag, such as --farm or -o, as a word.
func mentions(text, flag string) bool {
	return regexp.MustCompile(`(^|[\s\[])` + regexp.QuoteMeta(flag) + `($|[\s\]=])`).MatchString(text)
}
