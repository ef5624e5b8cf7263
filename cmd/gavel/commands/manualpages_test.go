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

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/commands"
	"gavel/internal/testkit/farmtest"
)

// Every listed command has a manual page with the text of --help. Paragraphs flow, and
// examples are unchanged. The same date gives the same bytes.
func TestManualPages(t *testing.T) {
	t.Setenv("SOURCE_DATE_EPOCH", "1797736376")
	dir, again := t.TempDir(), t.TempDir()
	for _, d := range []string{dir, again} {
		if code, _, stderr := farmtest.Call(t.Context(), "manuals", d); code != client.ExitDone {
			t.Fatalf("exit status %d: %s", code, stderr)
		}
	}
	for _, name := range []string{"gavel", "gavel-submit", "gavel-pool-create", "gavel-version", "gavel-builds", "gavel-worker", "gavel-worker-list", "gavel-worker-drain", "gavel-worker-remove"} {
		page, err := os.ReadFile(filepath.Join(dir, name+".1"))
		if err != nil {
			t.Fatal(err)
		}
		if second, err := os.ReadFile(filepath.Join(again, name+".1")); err != nil || string(second) != string(page) {
			t.Errorf("%s.1 differs the second time (%v)", name, err)
		}
		if !strings.HasPrefix(string(page), ".TH ") || !strings.Contains(string(page), `" 1 "2026-12-20"`) {
			t.Errorf("%s.1 begins with %.80q", name, page)
		}
	}
	page, _ := os.ReadFile(filepath.Join(dir, "gavel-submit.1"))
	for _, want := range []string{
		".EX\n  gavel submit \\-\\-farm farm \\-\\-output bin/app . \\-\\- make bin/app\n  gavel",
		"For pipes and variables, write sh \\-c \\(aq\\[u2026]\\(aq.",
		".TP\n\\fB\\-\\-timeout duration\\fR\nhow long the command may run (default 10m0s)\n",
		"\\fBgavel\\fR(1)\n",
	} {
		if !strings.Contains(string(page), want) {
			t.Errorf("gavel-submit.1 lacks %q", want)
		}
	}
	if _, err := os.Stat(filepath.Join(dir, "gavel-manuals.1")); err == nil {
		t.Error("a command that is not listed has a page")
	}
	if code, _, stderr := farmtest.Call(t.Context(), "manuals", filepath.Join(dir, "missing")); code != client.ExitUsage || !strings.Contains(stderr, "missing") {
		t.Errorf("into a directory that is not there: exit status %d, %s", code, stderr)
	}
}

// gavel --help fits a terminal of 80 by 24 with its prompt, and the help of each command in it begins with such a screen.
func TestHelpBeginsWithOneScreen(t *testing.T) {
	_, screen, _ := farmtest.Call(t.Context(), "--help")
	if strings.Count(screen, "\n") > 23 || cli.Fit(screen, cli.UsualColumns) != screen {
		t.Errorf("gavel --help does not fit:\n%s", screen)
	}
	var names []string
	for _, m := range regexp.MustCompile(`(?m)^  (\w+)  `).FindAllStringSubmatch(screen, -1) {
		names = append(names, m[1])
		_, out, _ := farmtest.Call(t.Context(), m[1], "--help")
		manual, _, _ := strings.Cut(out, "\nUsage:")
		first, _, _ := strings.Cut(manual, "The whole manual follows")
		if strings.Count(first, "\n") > 22 || !strings.Contains(first, "\n  ") {
			t.Errorf("gavel %s --help begins with:\n%s", m[1], first)
		}
		c, _, _ := commands.Root().Find(m[1:])
		for _, flag := range regexp.MustCompile(`(?m)^  --([a-z-]+)`).FindAllStringSubmatch(first, -1) {
			if !listed(c.Flags().Lookup(flag[1])) {
				t.Errorf("gavel %s has no flag --%s", m[1], flag[1])
			}
		}
	}
	for _, name := range []string{"demo", "init", "run", "release", "verify", "worker", "audit"} {
		if !slices.Contains(names, name) {
			t.Errorf("gavel --help lacks %s", name)
		}
	}
	_, all, _ := farmtest.Call(t.Context(), "help", "all")
	for _, c := range commands.Root().Commands() {
		if !c.Hidden && !strings.Contains(all, "\n  "+c.Name()+" ") {
			t.Errorf("gavel help all lacks %s", c.Name())
		}
	}
}

// No line of any manual is wider than a terminal of the usual width.
func TestManualsFitTheTerminal(t *testing.T) {
	queue := commands.Root().Commands()
	for len(queue) > 0 {
		c := queue[0]
		queue = append(queue[1:], c.Commands()...)
		_, out, _ := farmtest.Call(t.Context(), append(strings.Fields(c.CommandPath())[1:], "--help")...)
		if out == "" {
			t.Errorf("%s has no manual", c.CommandPath())
		}
		for line := range strings.Lines(out) {
			if n := cli.ShownWidth(strings.TrimRight(line, "\n")); n > cli.UsualColumns && strings.Contains(strings.TrimSpace(line[:cli.UsualColumns]), " ") {
				t.Errorf("%s: a line of %d columns: %s", c.CommandPath(), n, line)
			}
		}
	}
}

var (
	codeSpan = regexp.MustCompile("`([^`]+)`")
	// call is gavel with its arguments, up to the end of the shell's command or the command of a build.
	call     = regexp.MustCompile(`(?:^|[ (/])gavel ((?:[a-z-]).*?)(?: -- | \| |[;&#)]|   |$)`)
	word     = regexp.MustCompile(`^[a-z][a-z-]*$`)
	flagName = regexp.MustCompile(`^(?:--([a-z][a-z-]*)|-([a-z]))(?:=|$)`)
	// foreign matches what only looks like gavel's: Helm's arguments, a label of the protocol, and flags of Bazel,
	// Justbuild and cosign. Most of Bazel's have an underscore, and so are no flagName.
	foreign = regexp.MustCompile(`^(helm |gavel standing order log key$|--subcommands|--strategy=|--profile$|--aspects$|--compatible|--type |--insecure-ignore-tlog)`)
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
	for _, wrong := range []string{"gavel nothing", "gavel pool nothing", "$ gavel up --nothing 1", "x && gavel logs -q", "gavel bazel --nothing build", "--nothing 1", "gavel manuals"} {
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
			if c.Name() == "bazel" && (w == "build" || w == "test") {
				break // the flags that follow are Bazel's
			}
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
