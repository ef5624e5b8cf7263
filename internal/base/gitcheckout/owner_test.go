//go:build linux

package gitcheckout

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/internal/testkit/machineneeds"
)

// In a container the job's workspace belongs to another user, and git refused it.
func TestOnlyTheJobsWorkspaceIsTrusted(t *testing.T) {
	machineneeds.Root(t)
	c := newClone(t)
	c.sh(`git config core.fsmonitor "touch $MARKS/monitor"; mkdir "$PWD-other" deep; touch deep/file; chown -R 1001 .`)
	t.Cleanup(func() { os.Remove(c.dir + "-other") })
	link := filepath.Join(t.TempDir(), "link")
	if err := os.Symlink(c.dir, link); err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		system, variable, workspace string
		trusted                     bool
	}{
		{"GITHUB_ACTIONS", "GITHUB_WORKSPACE", c.dir, true},
		{"GITHUB_ACTIONS", "GITHUB_WORKSPACE", filepath.Dir(c.dir), true},
		{"GITLAB_CI", "CI_PROJECT_DIR", link, true},
		{"GITLAB_CI", "CI_PROJECT_DIR", c.dir + "-other", false},
		{"GITLAB_CI", "CI_PROJECT_DIR", filepath.Join(c.dir, "deep"), false},
		{"GITLAB_CI", "CI_PROJECT_DIR", "/", false},
		{"GITLAB_CI", "CI_PROJECT_DIR", "", false},
		{"CI", "GITHUB_WORKSPACE", c.dir, false},
	} {
		for _, name := range []string{"GITHUB_ACTIONS", "GITLAB_CI", "SUDO_UID"} {
			t.Setenv(name, "")
		}
		t.Setenv(tc.system, "true")
		t.Setenv(tc.variable, tc.workspace)
		got, err := Open(t.Context(), c.dir)
		if !tc.trusted {
			if err == nil || !strings.Contains(err.Error(), "another user. If you trust that user, run `git config --global --add safe.directory "+c.dir+"`") {
				t.Errorf("%+v: %v", tc, err)
			}
			continue
		}
		if f, _ := got.Lookup("sub/plain"); err != nil || !f.Tracked {
			t.Errorf("%+v: the submodule's file is %+v: %v", tc, f, err)
		}
		if _, err := Status(t.Context(), c.dir); err != nil {
			t.Errorf("%+v: %v", tc, err)
		}
	}
	if ran := c.ran(); len(ran) > 0 {
		t.Errorf("git ran %v", ran)
	}
}
