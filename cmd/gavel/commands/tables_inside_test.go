package commands

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Every command and flag in a table must exist. If one was renamed, its completion would
// disappear unnoticed.
func TestCompletionKnowsItsCommands(t *testing.T) {
	flags, paths := map[string]bool{}, map[string]bool{}
	var walk func(c *cobra.Command)
	walk = func(c *cobra.Command) {
		paths[pathOf(c)] = true
		for _, set := range []*pflag.FlagSet{c.Flags(), c.PersistentFlags()} {
			set.VisitAll(func(f *pflag.Flag) { flags[f.Name], flags[pathOf(c)+" "+f.Name] = true, true })
		}
		for _, below := range c.Commands() {
			walk(below)
		}
	}
	walk(Root())
	for name := range choices {
		if !flags[name] {
			t.Errorf("there is no flag %s", name)
		}
	}
	for name := range askedFlags {
		if !flags[name] {
			t.Errorf("there is no flag %s", name)
		}
	}
	for path := range askedArguments {
		if !paths[path] {
			t.Errorf("there is no command %s", path)
		}
	}
}

func TestEverydayFlagsExist(t *testing.T) {
	root := Root()
	for path, names := range everydayFlags {
		c, _, err := root.Find(strings.Fields(path))
		if err != nil || c.CommandPath() != "gavel "+path {
			t.Fatalf("there is no command gavel %s: %v", path, err)
		}
		for _, name := range names {
			if c.Flag(name) == nil {
				t.Errorf("gavel %s has no flag --%s", path, name)
			}
		}
	}
}
