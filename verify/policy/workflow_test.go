package policy

import (
	"strings"
	"testing"
)

func TestAReleasesWorkflow(t *testing.T) {
	const whole = `{"type": "gavel.policy/v1", "release_repository": "https://github.com/acme/app.git", "release_ref": "refs/tags/v*", "release_workflow": "ci.yml"}`
	p, err := Parse([]byte(whole))
	if err != nil || p.Workflow.Repository != "https://github.com/acme/app" || !p.Workflow.AllowsTag("v1") || p.Workflow.AllowsTag("nightly") {
		t.Fatalf("%+v, %v", p, err)
	}
	if found := p.Check(&Evidence{}); !strings.Contains(found[len(found)-1].Why, "--release") {
		t.Errorf("a check without --release ignores the rule: %v", found)
	}
	for _, c := range [][3]string{
		{"https://github.com/", "", "release_repository"}, {"refs/tags/", "refs/heads/", "release_ref"}, {"ci.yml", "*.yml", "release_workflow"},
		{`, "release_workflow": "ci.yml"`, "", "together"},
	} {
		if _, err := Parse([]byte(strings.Replace(whole, c[0], c[1], 1))); err == nil || !strings.Contains(err.Error(), c[2]) {
			t.Errorf("with %q for %q: %v", c[1], c[0], err)
		}
	}
}
