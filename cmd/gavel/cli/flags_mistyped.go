package cli

import (
	"errors"
	"slices"
	"strings"
	"unicode"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"gavel/internal/base/userinput"
)

// Understand makes c and all its subcommands more forgiving. Duration flags also accept days, and the error for a
// mistyped command or flag suggests the probable name.
func Understand(c *cobra.Command) {
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if f.Value.Type() == "duration" {
			f.Value = duration{f.Value}
		}
	})
	if check := c.Args; check != nil {
		c.Args = func(c *cobra.Command, args []string) error {
			if err := longDash(c, args); err != nil {
				return err
			}
			err := check(c, args)
			if err != nil && len(args) > 0 && c.HasSubCommands() {
				return unknownCommand(c, args[0], err)
			}
			return err
		}
	}
	for _, below := range c.Commands() {
		Understand(below)
	}
}

// duration is a flag that accepts everything that userinput.Duration reads.
type duration struct{ pflag.Value }

// Set reads a duration.
func (d duration) Set(text string) error {
	v, err := userinput.Duration(text)
	if err != nil {
		return err
	}
	return d.Value.Set(v.String())
}

// alsoCalled maps command names that other programs use to the gavel commands that do the same. It serves the "did you
// mean" hints.
var alsoCalled = map[string][]string{
	"build": {"submit"}, "make": {"submit"}, "start": {"up"}, "stop": {"down"}, "serve": {"up"}, "server": {"up"}, "init": {"up"}, "get": {"download", "show"}, "fetch": {"download"}, "pull": {"download"},
	"ps": {"status"}, "check": {"verify"}, "balance": {"account"}, "abort": {"cancel"}, "compare": {"diff"}, "why": {"explain"}, "key": {"keys"}, "ls": {"list"}, "remove": {"rm"}, "rm": {"remove"}, "delete": {"rm", "revoke"}, "info": {"show", "status"},
	"new": {"create", "add"}, "add": {"create", "new"}, "create": {"new", "add"}, "generate": {"new"}, "import": {"add"}, "collect": {"gc"}, "prune": {"gc"}, "debian": {"deb"}, "toolchain": {"gotoolchain"},
}

// unknownCommand returns the usage error for a word that is not a subcommand of c, with a suggestion or the list of
// subcommands. err is the error of c's own argument check.
func unknownCommand(c *cobra.Command, word string, err error) error {
	var known []string
	for _, below := range c.Commands() {
		if below.IsAvailableCommand() {
			known = append(known, below.Name())
		}
	}
	near := ""
	for _, other := range alsoCalled[strings.ToLower(word)] {
		if near == "" && slices.Contains(known, other) {
			near = other
		}
	}
	if near == "" {
		near = userinput.Nearest(word, known)
	}
	if near == "" {
		return Usage("%v. The commands of %s are %s", err, c.CommandPath(), strings.Join(known, ", "))
	}
	return Usage("unknown command %q for %q; did you mean `%s %s`?", word, c.CommandPath(), c.CommandPath(), near)
}

// MistypedFlag turns a flag error into a usage error. For an unknown flag it suggests the flag that was probably meant.
// If the subcommand is mistyped too, it reports that instead, because the flag probably belongs to the intended
// subcommand.
func MistypedFlag(c *cobra.Command, err error) error {
	var unknown *pflag.NotExistError
	if !errors.As(err, &unknown) {
		return Usage("%v", err)
	}
	if args := c.Flags().Args(); len(args) > 0 && c.HasSubCommands() && c.Args != nil {
		if err := c.Args(c, args); err != nil {
			return err
		}
	}
	name := unknown.GetSpecifiedName()
	if letters := unknown.GetSpecifiedShortnames(); len(letters) > 1 {
		name, _, _ = strings.Cut(letters, "=") // one hyphen before a long name
	}
	var known []string
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			known = append(known, "--"+f.Name)
		}
	})
	return Usage("%v%s", err, userinput.Meant(name, known))
}

// longDash refuses a flag that begins with a long dash, which some editors make from two
// hyphens. It would be taken for an argument.
func longDash(c *cobra.Command, args []string) error {
	if at := c.ArgsLenAtDash(); at >= 0 {
		args = args[:at]
	}
	for _, a := range args {
		name := strings.TrimLeft(a, "\u2010\u2011\u2012\u2013\u2014\u2015\u2212-")
		if strings.HasPrefix(a, "-") || name == a || name == "" || !unicode.IsLetter([]rune(name)[0]) {
			continue
		}
		if flag, _, _ := strings.Cut(name, "="); c.Flags().Lookup(flag) != nil {
			return Usage("%q begins with a long dash; some editors make one from two hyphens. Type --%s", a, name)
		}
	}
	return nil
}
