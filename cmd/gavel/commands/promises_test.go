package commands_test

import (
	"encoding/json"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"gavel/api/client"
	"gavel/cmd/gavel/commands"
	"gavel/internal/testkit/compat"
)

// Every command that the last release showed has its flags, with their types and short forms, so scripts
// that people wrote for that release still run. Defaults may change.
func TestPromisedCommands(t *testing.T) {
	lines := append(commandLines(commands.Root()), mapLines(t)...)
	compat.Lines(t, "../../..", "commands", lines, commandAndFlag.FindString)
}

var commandAndFlag = regexp.MustCompile(`^[\w -]*\w`)

// commandLines describes each command, by each of its names, with its flags, and the
// meaning of each exit status. It leaves out hidden commands and flags, which may change freely.
func commandLines(root *cobra.Command) []string {
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	lines := []string{
		fmt.Sprintf("exit status %d: done", client.ExitDone), fmt.Sprintf("exit status %d: failed", client.ExitFailed),
		fmt.Sprintf("exit status %d: bad usage, or refused", client.ExitUsage), fmt.Sprintf("exit status %d: not verified", client.ExitUnverified),
		fmt.Sprintf("exit status %d: no farm", client.ExitNoFarm), fmt.Sprintf("exit status %d: not what was expected", client.ExitUnexpected),
	}
	var walk func(c *cobra.Command, path string)
	walk = func(c *cobra.Command, path string) {
		lines = append(lines, path)
		c.InitDefaultHelpFlag()
		c.InheritedFlags() // adds them to Flags
		c.Flags().VisitAll(func(f *pflag.Flag) {
			if f.Hidden {
				return
			}
			short := ""
			if f.Shorthand != "" {
				short = ", -" + f.Shorthand
			}
			lines = append(lines, fmt.Sprintf("%s --%s%s (%s)", path, f.Name, short, f.Value.Type()))
		})
		for _, sub := range c.Commands() {
			if sub.Hidden {
				continue
			}
			for _, name := range append([]string{sub.Name()}, sub.Aliases...) {
				walk(sub, path+" "+name)
			}
		}
	}
	walk(root, root.Name())
	slices.Sort(lines)
	return lines
}

// mapLines are the keys of the maps that commands without a farm print as JSON.
// Other commands encode types, which a test in the repository's root holds to their keys.
func mapLines(t *testing.T) (lines []string) {
	for _, command := range []string{
		"lab odds --workers 20 --colluders 6 --validators 3 --sample 10%",
		"lab stake --workers 20 --colluders 6 --validators 3 --max-price 2 --value-at-risk 1",
		"worker rate --cost-per-hour 1 --cores 4",
	} {
		var out, errs strings.Builder
		if code := commands.Run(t.Context(), append(strings.Fields(command), "--json"), &out, &errs); code != client.ExitDone {
			t.Fatalf("%s: exit status %d: %s", command, code, errs.String())
		}
		var printed map[string]any
		if err := json.Unmarshal([]byte(out.String()), &printed); err != nil {
			t.Fatalf("%s: %v", command, err)
		}
		for key, value := range printed {
			lines = append(lines, fmt.Sprintf("gavel %s --json prints %s, a %s", command, key, reflect.TypeOf(value).Kind()))
		}
	}
	slices.Sort(lines)
	return lines
}
