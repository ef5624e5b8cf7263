package check

import (
	"strings"
	"testing"

	"gavel/internal/proof/cirun"
	"gavel/internal/proof/lineage"
	"gavel/internal/proof/provenance"
	"gavel/internal/testkit/audittest"
	"gavel/internal/testkit/prooftest"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
	"gavel/verify/keys"
)

// workflowCase is a file of Bazel that a job of the tag v1 has built.
type workflowCase struct {
	script audittest.Script
	task   task
	job    *provenance.Job
	tag    string
	rules  string
}

func (c *workflowCase) check(t *testing.T) *Report {
	f := newFarm(t)
	last := lineage.Step{Build: f.Alone(c.script, c.task), Row: lineage.Alone}
	p := f.prove("app")
	if c.job != nil {
		facts := provenance.Facts{Row: last.Row, Assurance: prooftest.Transcript(&p.Builds[0]).Build.Assurance(), Of: &attest.Provenance{
			Cluster: f.World.Cluster, Build: last.Build, Action: attest.Digest{SHA256: p.Builds[0].Actions[0].Digest}, Result: prooftest.Manifest(c.task.Out, 0),
		}}
		c.job.Step = last
		statement, key := must(facts.File(p.File, c.job)), f.World.ClusterKey
		p.Provenance = must(attest.Assemble(statement, must(key.Sign(attest.Payload(statement))), must(keys.ParsePKIX(key.PKIX))))
	}
	o := f.under(c.rules)
	o.Tag, o.Checkout = c.tag, checkoutOf(sources)
	q := startCheck(p, p.File, o)
	if c.job != nil && !c.job.Cached { // this farm has no CI jobs
		q.builds[last.Build].Transcript.Build.Job = c.job.Digest()
	}
	return q.finish()
}

func TestAReleaseOfBazel(t *testing.T) {
	const rules = `"release_repository": "https://github.com/team/app", "release_ref": "refs/tags/v*", "release_workflow": "release.yml"`
	for want, change := range map[string]func(*workflowCase){
		"":                          func(*workflowCase) {},
		"names no CI job":           func(c *workflowCase) { c.job = nil },
		"only the cluster's key":    func(c *workflowCase) { c.job.Cached = true },
		"pull request":              func(c *workflowCase) { c.job.Isolated = true },
		"ran in the repository":     func(c *workflowCase) { c.job.Repository = "eve/app" },
		"github.example/team/app":   func(c *workflowCase) { c.job.Issuer = "https://github.example/_services/token" },
		"ran for the ref":           func(c *workflowCase) { c.job.Ref = "refs/heads/v1" },
		"ran the workflow":          func(c *workflowCase) { c.job.Workflow = "team/app/test.yml@refs/tags/v1" },
		"the tag v1 points at":      func(c *workflowCase) { c.job.Commit = strings.Repeat("2", 40) },
		"release_ref":               func(c *workflowCase) { c.rules = strings.Replace(rules, "v*", "v2.*", 1) },
		"demands 3 machines":        func(c *workflowCase) { c.script.Validators = 1 },
		"differs from the commit":   func(c *workflowCase) { c.task.In["a.c"] = "backdoor" },
		"is unexplained":            func(c *workflowCase) { c.task.In["extra.c"] = "backdoor" },
		"tool_inputs":               func(c *workflowCase) { c.rules += `, "tool_inputs": ["external/*"]` },
		"github.com/team/app":       func(c *workflowCase) { c.rules += `, "repositories": ["https://github.com/eve/app"]` },
		"needs a clone and a":       func(c *workflowCase) { c.rules = `"cold": true` },
		"only gavel verify --relea": func(c *workflowCase) { c.tag = "" },
	} {
		c := workflowCase{
			script: audittest.Script{Validators: 2}, tag: "v1", rules: rules,
			task: task{In: files{"a.c": sources["a.c"], "external/zlib/z.h": "fetched", "bazel-out/bin/stub.py": "written"}, Out: files{"bazel-out/bin/app": "app"}},
			job: &provenance.Job{Run: &cirun.Run{
				System: build.GitHub, Issuer: "https://token.actions.githubusercontent.com", Repository: "team/app", Commit: commit,
				Ref: "refs/tags/v1", Workflow: "team/app/release.yml@refs/tags/v1",
			}},
		}
		change(&c)
		if r := c.check(t); r.Verified() != (want == "") || !strings.Contains(strings.Join(r.Failures, "\n"), want) {
			t.Errorf("want %q, got %s", want, r.Brief("app"))
		} else if want == "" {
			says(t, r.Brief(r.OfTag("app")), "is from tag v1", "workflow release.yml", "2 inputs of the build tool", "trusted: only the CI job vouches for 1 generated input: bazel-out/bin/stub.py")
		}
	}
}
