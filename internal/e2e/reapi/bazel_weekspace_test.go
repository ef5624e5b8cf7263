package reapi

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/internal/testkit/farmtest"
)

// This file has the workspace of testdata/week, and the oracle that knows its outputs.

// commit is the state of the sources. Each number is a version of one file.
type commit struct {
	answer, tool, words, settings, notes int

	branch     string
	dice       bool // a target is not reproducible
	failing    bool // a test fails
	localNotes bool // //:notes has the tag no-remote
}

// options are the flags and variables of a run. The number 0 leaves its flag out.
type options struct {
	command string // build or test

	copt, edition, colour, flavour int
	testLines                      int // the lines for the command test in .bazelrc
	opt, config, filter, minimal   bool
}

// checkout is a copy of testdata/week on the machine of a user of gavel bazel.
type checkout struct {
	*workspace
	commit
	options
	farm *farmtest.Farm
	key  string

	bazel7    bool
	diskCache string            // empty with Bazel 4, which has none beside a remote executor
	secret    string            // a local run of //:notes copies this file if it exists
	programs  map[string][]byte // the first bytes of //:app, by what it prints
}

func newCheckout(t *testing.T, f *farmtest.Farm, key string) *checkout {
	c := &checkout{
		workspace: newWorkspace(t, 0), commit: commit{branch: "main"}, options: options{command: "test"}, farm: f, key: key,
		bazel7: isBazel7(t), secret: filepath.Join(t.TempDir(), "secret"), programs: map[string][]byte{},
	}
	for _, e := range must(os.ReadDir("testdata/week"))(t) {
		c.replace(e.Name(), string(must(os.ReadFile(filepath.Join("testdata/week", e.Name())))(t)))
	}
	if c.bazel7 {
		c.replace("WORKSPACE", bazel7+`local_repository(name = "remote_coverage_tools", path = "third_party/coverage")`)
		c.diskCache = t.TempDir()
	}
	c.save()
	return c
}

// version returns a text of fixed length, so that one output can take another's place in a disk cache.
func version(letter string, n int) string { return fmt.Sprintf("%s%03d", letter, n) }

// save writes the files that follow from the commit and the options.
func (c *checkout) save() {
	list := func(has bool, item string) string {
		if has {
			return fmt.Sprintf("[%q]", item)
		}
		return "[]"
	}
	verdict := "pass\n"
	if c.failing {
		verdict = "fail\n"
	}
	for name, text := range map[string]string{
		"answer.txt":  fmt.Sprintln(c.answer),
		"tool.in":     fmt.Sprintf("sed 's/^/%d> /'\n", c.tool),
		"words.txt":   fmt.Sprintf("Straße 東京 %d\n", c.words),
		"settings.in": fmt.Sprintf("size = %d\n", c.settings),
		"notes.in":    version("n", c.notes) + "\n",
		"verdict.txt": verdict,
		"branch.bzl":  fmt.Sprintf("BRANCH = %q\nDICE = %s\nNOTES_TAGS = %s\nSECRET = %q\n", c.branch, list(c.dice, "dice"), list(c.localNotes, "no-remote"), c.secret),
		".bazelrc":    c.bazelrc(),
	} {
		if was, _ := os.ReadFile(filepath.Join(c.dir, name)); string(was) != text { // a missing file differs too
			c.replace(name, text)
		}
	}
}

func (c *checkout) bazelrc() string {
	rc := quickStart + "build --nosandbox_debug --experimental_allow_unresolved_symlinks\nbuild:special --copt=-DCONFIGURED=1\n"
	if c.bazel7 {
		rc += bazel7Flags + "build --disk_cache=" + c.diskCache + "\n"
	} else {
		rc += bazel4Flags
	}
	if c.testLines != 0 {
		rc += fmt.Sprintf("test --copt=-DTESTED=%d --action_env=SHIFT=%s\n", c.testLines, version("s", c.testLines))
	}
	return rc
}

// arguments returns Bazel's command and its flags.
func (c *checkout) arguments() []string {
	args := []string{c.options.command}
	add := func(wanted bool, flags ...string) {
		if wanted {
			args = append(args, flags...)
		}
	}
	add(c.copt != 0, fmt.Sprintf("--copt=-DEXTRA=%d", c.copt))
	add(c.opt, "-c", "opt")
	add(c.config, "--config=special")
	add(c.edition != 0, "--//:edition="+version("e", c.edition))
	add(c.colour != 0, "--action_env", "COLOUR="+version("c", c.colour))
	add(c.flavour != 0, "--action_env=FLAVOUR")
	add(c.filter, "--test_tag_filters=-integration")
	add(c.minimal, "--remote_download_minimal")
	return args
}

func (c *checkout) variable() string { return "FLAVOUR=" + version("f", c.flavour) }

// gavel returns a call of gavel bazel. own are gavel's flags.
func (c *checkout) gavel(own []string, args ...string) *exec.Cmd {
	c.save()
	call := farmtest.Play(c.t.Context(), slices.Concat([]string{"bazel", "--farm", c.farm.Dir, "--key", c.key, "--output_user_root=" + c.home}, own, args)...)
	call.Dir = c.dir
	call.Env = append(call.Env, c.variable())
	return call
}

// outputs returns the right text of each file below bazel-bin.
func (c *checkout) outputs() map[string]string {
	tested, configured, mode := 0, 0, "fastbuild"
	if c.options.command == "test" {
		tested = c.testLines
	}
	if c.config {
		configured = 1
	}
	if c.opt {
		mode = "opt"
	}
	variable := func(letter string, n int) string {
		if n == 0 {
			return "none"
		}
		return version(letter, n)
	}
	words := fmt.Sprintf("Straße 東京 %d\n", c.words)
	right := map[string]string{
		"answer.h":            fmt.Sprintf("#define ANSWER %d\n", c.answer),
		"said.txt":            fmt.Sprintf("%d %d %d %d %s\n", c.answer, c.copt, configured, tested, mode),
		"tool.sh":             fmt.Sprintf("#!/bin/sh\nsed 's/^/%d> /'\n", c.tool),
		"quoted.txt":          fmt.Sprintf("%d> %s", c.tool, words),
		"settings.txt":        fmt.Sprintf("size = %d\n", c.settings),
		"variables.txt":       fmt.Sprintln(variable("c", c.colour), variable("f", c.flavour), variable("s", tested)),
		"branch.txt":          c.branch + "\n",
		"listing.txt":         version("e", c.edition) + "\n'two words'\n",
		"directory/sub/words": words,
		"directory/empty":     "",
		"notes.txt":           version("n", c.notes) + "\n",
		"latest.txt":          version("n", c.notes) + "\n",
	}
	for _, name := range []string{"said", "quoted", "settings", "variables", "branch", "listing", "notes"} {
		right["package.txt"] += right[name+".txt"]
	}
	right[readerData] = right["package.txt"]
	return right
}

// readerData is a runfile of the Python program.
const readerData = "reader.runfiles/__main__/package.txt"

// wrongFiles describes each file below bazel-bin that is wrong. With minimal downloads a file may be missing.
func (c *checkout) wrongFiles() (wrong []string) {
	right := c.outputs()
	for name, want := range right {
		got, err := os.ReadFile(filepath.Join(c.dir, "bazel-bin", name))
		if c.minimal && errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil || string(got) != want {
			wrong = append(wrong, fmt.Sprintf("%s is %q (%v), want %q", name, got, err, want))
		}
	}
	if c.minimal {
		return wrong
	}
	for program, want := range map[string]string{"app": right["said.txt"], "reader": right["package.txt"]} {
		if got, err := exec.Command(filepath.Join(c.dir, "bazel-bin", program)).CombinedOutput(); err != nil || string(got) != want {
			wrong = append(wrong, fmt.Sprintf("%s prints %q (%v), want %q", program, got, err, want))
		}
	}
	app, _ := os.ReadFile(filepath.Join(c.dir, "bazel-bin", "app")) // a missing program is reported above
	if first := c.programs[right["said.txt"]]; first != nil && !bytes.Equal(first, app) {
		wrong = append(wrong, "app has other bytes than the same sources and flags gave before")
	} else if wrong == nil {
		c.programs[right["said.txt"]] = app
	}
	slices.Sort(wrong)
	return wrong
}

// statusOf runs a command to its end, and returns its exit status and all that it prints.
func statusOf(t *testing.T, c *exec.Cmd) (status int, said string) {
	t.Helper()
	out, err := c.CombinedOutput()
	if c.ProcessState == nil {
		t.Fatalf("%s: %v", strings.Join(c.Args, " "), err)
	}
	return c.ProcessState.ExitCode(), string(out)
}
