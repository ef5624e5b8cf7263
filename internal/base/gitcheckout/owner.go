package gitcheckout

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/kballard/go-shellquote"
)

// trustWorkspace returns the git options that skip the ownership check for dir's work tree, if the work tree lies in
// the workspace of the current CI job. They are needed in a container, where the workspace belongs to the runner's
// user.
func trustWorkspace(dir string) []string {
	for system, variable := range map[string]string{"GITHUB_ACTIONS": "GITHUB_WORKSPACE", "GITLAB_CI": "CI_PROJECT_DIR"} {
		if os.Getenv(system) != "true" || !filepath.IsAbs(os.Getenv(variable)) {
			continue
		}
		workspace, err := filepath.EvalSymlinks(os.Getenv(variable))
		if top := filepath.ToSlash(workTree(dir)); err == nil && strings.HasPrefix(top+"/", filepath.ToSlash(workspace)+"/") {
			return []string{"-c", "safe.directory=" + top}
		}
	}
	return nil
}

// ForeignOwner explains git's refusal of a repository that belongs to another user. says is git's
// standard error. It returns nil if git failed for another reason.
func ForeignOwner(dir, says string) error {
	if !strings.Contains(says, "safe.directory") {
		return nil
	}
	top := cmp.Or(workTree(dir), dir)
	return fmt.Errorf("git refuses the clone %s, because it belongs to another user. If you trust that user, run `%s`",
		top, shellquote.Join("git", "config", "--global", "--add", "safe.directory", filepath.ToSlash(top)))
}
