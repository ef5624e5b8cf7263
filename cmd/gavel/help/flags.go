package help

import (
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"gavel/internal/base/lazyregexp"
)

// everydayKey is the annotation of a command that lists its everyday flags, separated by spaces.
const everydayKey = "gavel_everyday"

// clauseEnd matches what follows the first clause of a flag's description.
var clauseEnd = lazyregexp.New(`; | \(default|\. [A-Z]`)

// SetEveryday names the flags that -h shows for a command with many. It also lists them in the command's manual, after
// the first examples.
func SetEveryday(c *cobra.Command, names ...string) {
	if c.Annotations == nil {
		c.Annotations = map[string]string{}
	}
	c.Annotations[everydayKey] = strings.Join(names, " ")
	list := section("Everyday flags:", rowsOf(everydayFlags(c)))
	c.Long = afterFirstExamples(c.Long, list+"\n\nThe whole manual follows, and then all flags.")
}

// afterFirstExamples inserts a text between a manual's first indented lines and the paragraph that follows them.
func afterFirstExamples(manual, text string) string {
	paragraphs := strings.Split(manual, "\n\n")
	for i := 1; i < len(paragraphs); i++ {
		if strings.HasPrefix(paragraphs[i-1], " ") && !strings.HasPrefix(paragraphs[i], " ") {
			return strings.Join(slices.Insert(paragraphs, i, text), "\n\n")
		}
	}
	return manual
}

// everydayFlags returns the flags that SetEveryday has named, in that order.
func everydayFlags(c *cobra.Command) []*pflag.Flag {
	var flags []*pflag.Flag
	for name := range strings.FieldsSeq(c.Annotations[everydayKey]) {
		f := c.Flag(name)
		if f != nil { // on macOS and Windows, the commands that need Linux have no flags
			flags = append(flags, f)
		}
	}
	return flags
}

// shownFlags returns the flags that -h shows. If SetEveryday was called for the command, these are the flags named
// there. Otherwise they are all visible flags or, if all is false, only the flags in the command's usage line and its
// own examples.
func shownFlags(c *cobra.Command, all bool) []*pflag.Flag {
	flags := everydayFlags(c)
	if len(flags) > 0 {
		return flags
	}
	used := c.Use
	for _, example := range Examples(c.Long) {
		if callsItself(c, example) {
			used += "\n" + example
		}
	}
	c.InheritedFlags() // adds them to Flags
	c.Flags().VisitAll(func(f *pflag.Flag) {
		needed := mentions(used, "--"+f.Name) || f.Shorthand != "" && mentions(used, "-"+f.Shorthand)
		if !f.Hidden && f.Name != "help" && (all || needed) {
			flags = append(flags, f)
		}
	})
	return flags
}

// rowsOf describes each flag in a row of a table.
func rowsOf(flags []*pflag.Flag) []string {
	var names, texts []string
	for _, f := range flags {
		name, text := describe(f)
		names = append(names, name)
		texts = append(texts, text)
	}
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
	return name, clauseEnd.Split(text, 2)[0]
}

// mentions reports whether a text has a flag, such as --farm or -o, as a word.
func mentions(text, flag string) bool {
	return lazyregexp.New(`(^|[\s\[])` + regexp.QuoteMeta(flag) + `($|[\s\]=])`).MatchString(text)
}
