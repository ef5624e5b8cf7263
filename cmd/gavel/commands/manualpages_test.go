//go:build linux

package commands_test

import (
	"os"
	"path/filepath"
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

// gavel --help begins with eight commands that exist.
func TestHelpBeginsWithTheEverydayCommands(t *testing.T) {
	_, out, _ := farmtest.Call(t.Context(), "--help")
	first, _, _ := strings.Cut(out, "\n\n")
	lines := strings.Split(first, "\n")
	if len(lines) != 1+8 || lines[0] != "Everyday commands:" || !strings.HasPrefix(lines[2], "  submit ") {
		t.Errorf("it begins with:\n%s", first)
	}
}

func TestSubmitHelpBeginsWithOneScreen(t *testing.T) {
	_, out, _ := farmtest.Call(t.Context(), "submit", "--help")
	first, _, found := strings.Cut(out, "The whole manual follows")
	if !found || strings.Count(first, "\n") > 22 || !strings.Contains(first, "DIR -- COMMAND") {
		t.Fatalf("it begins with:\n%s", first)
	}
	submit, _, _ := commands.Root().Find([]string{"submit"})
	for word := range strings.FieldsSeq(first) {
		if name, ok := strings.CutPrefix(strings.TrimRight(word, ",;"), "--"); ok && name != "" && submit.Flags().Lookup(name) == nil {
			t.Errorf("there is no flag %s", word)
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
