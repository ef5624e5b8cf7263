package commands

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"gavel/cmd/gavel/builds"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
	"gavel/verify/keys"
)

// asksForCompletion reports whether the arguments come from a shell that completes a word.
func asksForCompletion(args []string) bool {
	return len(args) > 0 && (args[0] == cobra.ShellCompRequestCmd || args[0] == cobra.ShellCompNoDescRequestCmd)
}

// addCompletions adds shell completion to c and the commands below it. It completes names by asking the farm, offers
// the fixed values of flags, and offers files only where a file is expected.
//
// Cobra keeps a flag's completion in a global table, and with it all commands, until the process ends.
func addCompletions(c *cobra.Command) {
	path := pathOf(c)
	for _, flags := range []*pflag.FlagSet{c.Flags(), c.PersistentFlags()} {
		flags.VisitAll(func(f *pflag.Flag) {
			if complete := flagCompletion(path, f); complete != nil {
				_ = c.RegisterFlagCompletionFunc(f.Name, complete) // fails if another command shares the flag and has registered it
			}
		})
	}
	if c.ValidArgsFunction == nil && !c.HasSubCommands() {
		c.ValidArgsFunction = argumentCompletion(path, c.Use)
	}
	for _, below := range c.Commands() {
		addCompletions(below)
	}
}

// choice lists the values that a flag accepts. If several is true, the flag takes a comma-separated list of them.
type choice struct {
	values  []string
	several bool
}

// choices maps a flag's name to its possible values. If the values are special to one command, the key is "COMMAND
// FLAG".
var choices = map[string]choice{
	"vary":          {append([]string{builds.VaryDefault}, strings.Split(build.VaryAll.String(), ", ")...), true},
	"treasury":      {enumNames(build.TreasuryKeep, build.TreasurySmooth), false},
	"lane":          {enumNames(build.LaneSpot, build.LaneRate), false},
	"pricing":       {auction.PricingNames(), false},
	"rule":          {enumNames(auction.TicketAllPay, auction.TicketWinnerPays), false},
	"domain":        {[]string{"operator", "machine"}, false},
	"runtime":       {[]string{"crun", "runc"}, false},
	"on-unverified": {[]string{"fail", "warn"}, false},
	"algorithm":     {[]string{string(keys.Ed25519), string(keys.ECDSAP256)}, false},
	"retain-logs":   {[]string{"forever", "30d"}, false},
	"store-lease":   {[]string{"3h"}, false},
	"store-size":    {[]string{"25%", "unlimited"}, false},
	"retain-proofs": {[]string{"forever", "365d"}, false},
	"retain":        {[]string{"forever", "30d"}, false},
}

// enumNames returns the names of the enumeration values from first to last.
func enumNames[T interface {
	~uint8
	String() string
}](first, last T) (names []string) {
	for v := first; v <= last; v++ {
		names = append(names, v.String())
	}
	return names
}

// flagCompletion returns the completion function for a flag's value, or nil if the shell should offer files.
func flagCompletion(command string, f *pflag.Flag) cobra.CompletionFunc {
	if asked, ok := askedFlags[f.Name]; ok {
		return asked.complete
	}
	c, ok := choices[command+" "+f.Name]
	if !ok {
		c, ok = choices[f.Name]
	}
	if ok {
		if c.several {
			return severalOf(c.values)
		}
		return cobra.FixedCompletions(c.values, cobra.ShellCompDirectiveNoFileComp)
	}
	switch what, _ := pflag.UnquoteUsage(f); {
	case what == "D", strings.HasPrefix(what, "DIR"):
		return directories
	case strings.HasPrefix(what, "FILE"), strings.HasPrefix(what, "PATH"), what == "KEY":
		return nil
	}
	return cobra.NoFileCompletions
}

func directories(*cobra.Command, []string, string) ([]cobra.Completion, cobra.ShellCompDirective) {
	return nil, cobra.ShellCompDirectiveFilterDirs
}

// severalOf returns a completion function for a comma-separated list of values. It does not offer a value that is
// already in the list.
func severalOf(values []string) cobra.CompletionFunc {
	return func(_ *cobra.Command, _ []string, typed string) (out []cobra.Completion, _ cobra.ShellCompDirective) {
		before := typed[:strings.LastIndexByte(typed, ',')+1]
		for _, v := range values {
			if strings.HasPrefix(before+v, typed) && !slices.Contains(strings.Split(before, ","), v) {
				out = append(out, before+v)
			}
		}
		return out, cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveNoSpace
	}
}

// argumentCompletion returns the completion function for a command's arguments, or nil if the shell should offer files.
func argumentCompletion(command, use string) cobra.CompletionFunc {
	if asked, ok := askedArguments[command]; ok {
		return asked.complete
	}
	if command == "submit" {
		return func(c *cobra.Command, args []string, typed string) ([]cobra.Completion, cobra.ShellCompDirective) {
			if len(args) == 0 {
				return directories(c, args, typed)
			}
			return nil, cobra.ShellCompDirectiveDefault
		}
	}
	switch words := strings.Fields(use); {
	case len(words) == 1, strings.HasPrefix(words[1], "-"):
		return cobra.NoFileCompletions // it takes only flags
	case words[1] == "[DIR]":
		return directories
	}
	return nil
}

// pathOf returns a command's name with the names of the commands above it, without "gavel".
func pathOf(c *cobra.Command) string {
	return strings.TrimPrefix(c.CommandPath(), c.Root().Name()+" ")
}
