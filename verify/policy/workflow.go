package policy

import (
	"io/fs"
	"net/url"
	"strings"

	"gavel/internal/base/userinput"
)

// Workflow names the CI jobs that may release a file. It is for files that a tool such as Bazel builds. Their commands
// are not listed in gavel.toml, so the reader checks which CI job built them instead.
type Workflow struct {
	Repository string // the repository's URL, without .git
	Ref        string // a tag pattern that begins with refs/tags/
	Path       string // path of the workflow file in the repository
}

// AllowsTag reports whether Ref matches a tag.
func (w *Workflow) AllowsTag(tag string) bool { return matches(w.Ref, "refs/tags/"+tag) }

func (f *policyFile) workflow() (*Workflow, error) {
	w := &Workflow{strings.TrimSuffix(strings.TrimSuffix(f.ReleaseRepository, "/"), ".git"), f.ReleaseRef, f.ReleaseWorkflow}
	const together = "release_repository, release_ref and release_workflow must be given together"
	switch u, err := url.Parse(w.Repository); {
	case err != nil || u.Scheme == "" || u.Host == "" || u.Path == "":
		return nil, userinput.At("release_repository", "is %q, want a URL such as https://github.com/acme/app; %s", f.ReleaseRepository, together)
	case !strings.HasPrefix(w.Ref, "refs/tags/") || w.Ref == "refs/tags/":
		return nil, userinput.At("release_ref", "is %q, want a tag pattern such as refs/tags/v*; %s", w.Ref, together)
	case !fs.ValidPath(w.Path) || w.Path == "." || strings.Contains(w.Path, "*"):
		return nil, userinput.At("release_workflow", "is %q, want a path such as .github/workflows/release.yml; %s", w.Path, together)
	}
	return w, nil
}

// workflow reports a violation if the policy has release_workflow, because a single build cannot meet that rule. gavel verify
// --release removes the rule before it calls Check, and applies the rule to the file's CI job.
func (c *checker) workflow() {
	if c.policy.Workflow != nil {
		c.violated("release_workflow", "only gavel verify --release can apply this rule")
	}
}
