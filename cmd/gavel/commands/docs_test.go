//go:build linux

package commands_test

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"gavel/cmd/gavel/commands"
)

var (
	codeSpan = regexp.MustCompile("`([^`]+)`")
	// call is gavel with its arguments, up to the end of the shell's command or the command of a build.
	call     = regexp.MustCompile(`(?:^|[ (/])gavel ((?:[a-z-]).*?)(?: -- | \| |[;&#)]|   |$)`)
	word     = regexp.MustCompile(`^[a-z][a-z-]*$`)
	flagName = regexp.MustCompile(`^(?:--([a-z][a-z-]*)|-([a-z]))(?:=|$)`)
	// foreign matches what only looks like gavel's: Helm's arguments, a label of the protocol, and flags of Bazel,
	// Justbuild and cosign. Most of Bazel's have an underscore, and so are no flagName.
	foreign = regexp.MustCompile(`^(helm |gavel standing order log key$|--subcommands|--compatible|--type |--insecure-ignore-tlog)`)
)

// Each command and flag that the manual names exists, and is in the help.
func TestTheManualNamesCommandsAndFlagsThatExist(t *testing.T) {
	root := commands.Root()
	root.InitDefaultVersionFlag()
	pages, checked := []string{"../../../README.md"}, 0
	if err := filepath.WalkDir("../../../docs", func(name string, _ fs.DirEntry, err error) error {
		if filepath.Ext(name) == ".md" {
			pages = append(pages, name)
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	for _, page := range pages {
		raw, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, code := range codeOf(string(raw)) {
			checked++
			if err := checkCode(root, code); err != nil && !foreign.MatchString(code) {
				t.Errorf("%s: %v in: %s", page, err, code)
			}
		}
	}
	if checked < 1000 {
		t.Errorf("only %d pieces of code were found", checked)
	}
	for _, wrong := range []string{"gavel nothing", "gavel pool nothing", "$ gavel up --nothing 1", "x && gavel logs -q", "--nothing 1", "gavel manuals"} {
		if checkCode(root, wrong) == nil {
			t.Errorf("%q is accepted", wrong)
		}
	}
}

// codeOf returns the code spans of a page, and the lines of its blocks. Of a block with prompts it returns only the typed lines.
func codeOf(page string) (code []string) {
	for i, part := range strings.Split("\n"+page, "\n```") {
		if i%2 == 0 {
			for _, m := range codeSpan.FindAllStringSubmatch(strings.ReplaceAll(part, "\n", " "), -1) {
				code = append(code, m[1])
			}
			continue
		}
		for line := range strings.SplitSeq(strings.ReplaceAll(part, "\\\n", ""), "\n") {
			if !strings.Contains(part, "$ ") || strings.Contains(line, "$ ") {
				code = append(code, strings.Join(strings.Fields(strings.Split(line, " # ")[0]), " "))
			}
		}
	}
	return code
}

func checkCode(root *cobra.Command, code string) error {
	if m := flagName.FindStringSubmatch(strings.Split(code, " ")[0]); m != nil && m[1] != "" && !anyHas(root, m[1]) {
		return fmt.Errorf("no command has --%s", m[1])
	}
	for _, m := range call.FindAllStringSubmatch(code, -1) {
		c, words := root, strings.Fields(m[1])
		for ; len(words) > 0 && word.MatchString(words[0]) && c.HasAvailableSubCommands(); words = words[1:] {
			below, _, _ := c.Find(words[:1])
			if below == c && c != root && c.ValidateArgs(words[:1]) == nil {
				break // it is an argument
			}
			if below == c || below.Hidden && below.Name() != "completion" {
				return fmt.Errorf("%s has no command %s", c.CommandPath(), words[0])
			}
			c = below
		}
		c.InitDefaultHelpFlag()
		c.InheritedFlags() // adds them to Flags
		for _, w := range words {
			if f := flagName.FindStringSubmatch(w); f != nil && !listed(c.Flags().Lookup(f[1])) && !listed(c.Flags().ShorthandLookup(f[2])) {
				return fmt.Errorf("%s has no flag %s", c.CommandPath(), w)
			}
		}
	}
	return nil
}

func listed(f *pflag.Flag) bool { return f != nil && !f.Hidden }

// anyHas reports whether a command, or one below it, lists a flag.
func anyHas(c *cobra.Command, flag string) bool {
	c.InitDefaultHelpFlag()
	return listed(c.Flags().Lookup(flag)) || listed(c.PersistentFlags().Lookup(flag)) ||
		slices.ContainsFunc(c.Commands(), func(below *cobra.Command) bool { return anyHas(below, flag) })
}
