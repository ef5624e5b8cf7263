//go:build linux

package gitcheckout

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// clone is a repository in a temporary directory. The programs that its settings name only leave a file in marks.
type clone struct {
	t          *testing.T
	dir, marks string
}

// newClone commits a file, a file with the filter "shout", and a submodule with the same two.
func newClone(t *testing.T) *clone {
	for _, v := range os.Environ() {
		if name, _, _ := strings.Cut(v, "="); strings.HasPrefix(name, "GIT_") {
			t.Setenv(name, "") // restores it after the test
			os.Unsetenv(name)
		}
	}
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	t.Setenv("GIT_CONFIG_NOSYSTEM", "1")
	c := &clone{t, t.TempDir(), t.TempDir()}
	c.sh(`fill() {
		git init -q; echo a >plain; echo b >'a text.big'; echo "*.big filter=$1" >.gitattributes
		git config filter.$1.clean "touch $MARKS/$1; tr a-z A-Z"; git config filter.$1.required true
		git add .; git -c user.name=x -c user.email=x@example.org commit -qm one
		touch -t 200001010000 plain *.big
	}
	mkdir sub; (cd sub; fill inner); fill shout; rm "$MARKS"/*`)
	return c
}

func (c *clone) sh(script string) {
	c.t.Helper()
	sh := exec.Command("sh", "-ec", script)
	sh.Dir, sh.Env = c.dir, append(os.Environ(), "MARKS="+c.marks)
	if out, err := sh.CombinedOutput(); err != nil {
		c.t.Fatalf("%v: %s", err, out)
	}
}

// ran returns the programs that git has started.
func (c *clone) ran() (names []string) {
	marks, _ := os.ReadDir(c.marks)
	for _, m := range marks {
		names = append(names, m.Name())
	}
	return names
}

func TestGitRunsNoProgramOfTheClone(t *testing.T) {
	c := newClone(t)
	const absent = "0123456789012345678901234567890123456789"
	c.sh(`git config core.fsmonitor "touch $MARKS/monitor; false"
	mkdir -p .git/hooks; printf '#!/bin/sh\ntouch %s/hook\n' "$MARKS" >.git/hooks/post-index-change; chmod +x .git/hooks/*
	git config core.repositoryformatversion 1; git config extensions.partialClone origin; git config remote.origin.promisor true
	git config remote.origin.url "$PWD/sub"; git config remote.origin.uploadpack "touch $MARKS/transport; false"`)
	if _, err := Open(t.Context(), c.dir); err != nil {
		t.Error(err)
	}
	if _, err := Status(t.Context(), c.dir); err != nil {
		t.Error(err)
	}
	if Git(t.Context(), c.dir, "cat-file", "-t", absent).Run() == nil {
		t.Error("git found an object that does not exist")
	}
	if ran := c.ran(); ran != nil {
		t.Errorf("git ran %v", ran)
	}
	c.sh(`git status; git cat-file -t ` + absent + ` || true`)
	if ran, want := c.ran(), []string{"hook", "inner", "monitor", "shout", "transport"}; !slices.Equal(ran, want) {
		t.Errorf("plain git ran %v, want %v: the test shows too little", ran, want)
	}
}

func TestStatusListsChanges(t *testing.T) {
	c := newClone(t)
	for _, step := range []struct {
		change string
		want   []string
	}{
		{"", nil},
		{"echo c >new", []string{"?? new"}},
		{"echo c >sub/plain", []string{" M sub", "?? new"}},
		{"echo c >plain; rm new *.big; echo a >sub/plain", []string{` D "a text.big"`, " M plain"}},
	} {
		c.sh(step.change)
		if got, err := Status(t.Context(), c.dir); err != nil || !slices.Equal(got, step.want) {
			t.Errorf("after %q: %q and %v, want %q", step.change, got, err, step.want)
		}
	}
	c.sh(`git config filter.a=b.clean cat`)
	if _, err := Status(t.Context(), c.dir); err == nil {
		t.Error("git status ran with a filter that stays on")
	}
}

func TestWhichVariablesCount(t *testing.T) {
	c := newClone(t)
	for name, value := range map[string]string{
		"GIT_DIR": filepath.Join(c.dir, "sub", ".git"), "GIT_INDEX_FILE": filepath.Join(c.marks, "none"), // as in a hook
		"GIT_CONFIG_COUNT": "1", "GIT_CONFIG_KEY_0": "user.name", "GIT_CONFIG_VALUE_0": "the user",
	} {
		t.Setenv(name, value)
	}
	ctx := t.Context()
	for i, step := range []struct {
		git  *exec.Cmd
		want string
	}{
		{Git(ctx, c.dir, "ls-files", "sub"), "sub\n"},
		{Online(ctx, c.dir, "ls-files", "sub"), "sub\n"},
		{Isolated(ctx, c.dir, "ls-files", "sub"), "sub\n"},
		{Git(ctx, c.dir, "config", "user.name"), "the user\n"},
		{Online(ctx, c.dir, "config", "user.name"), "the user\n"},
		{Isolated(ctx, c.dir, "config", "--default=nobody", "user.name"), "nobody\n"},
	} {
		if out, err := step.git.Output(); string(out) != step.want {
			t.Errorf("%d: %v printed %q and %v, want %q", i, step.git, out, err, step.want)
		}
	}
}
