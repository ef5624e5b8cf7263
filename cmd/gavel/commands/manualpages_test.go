//go:build linux

package commands_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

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
	for _, name := range []string{"init", "run", "release", "verify"} {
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
