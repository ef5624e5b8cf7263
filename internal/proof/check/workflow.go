package check

import (
	"gavel/verify/policy"
)

// trustWorkflow prepares the check of a release that a CI workflow built, for example with Bazel, and not the jobs of
// gavel.toml. It removes the workflow from q.Policy, and returns it. If the policy has no tool_inputs
// list, all inputs from the build tool become allowed.
func (q *inquiry) trustWorkflow() *policy.Workflow {
	p := *q.Policy
	w := p.Workflow
	p.Workflow = nil
	if p.ToolInputs == nil {
		p.ToolInputs = []policy.Input{{Pattern: "*"}}
	}
	q.Policy = &p
	return w
}

// checkWorkflow checks that a CI job built or fetched the file while it ran the policy's workflow for Options.Tag. The transparency log,
// which a majority of the coordinators signs, must confirm that. q.Checkout must hold the tag's commit.
func (q *inquiry) checkWorkflow(inputs []*input) {
	if q.Policy == nil || q.Policy.Workflow == nil || q.Checkout == nil {
		q.report.Fail("--release needs a clone and a policy with release_workflow, because the file has no recipe")
		return
	}
	r, job, w := q.report, q.report.Job, q.trustWorkflow()
	r.Release = &Release{Tag: q.Tag, Commit: q.Checkout.Commit, Workflow: w.Path, LeftOut: []string{}}
	if !w.AllowsTag(q.Tag) {
		r.Fail("the tag %s does not match the policy's release_ref, %s", quoted(q.Tag), quoted(w.Ref))
	}
	if job == nil {
		r.Fail("the proof names no CI job that built or fetched the file, so nobody is responsible for the build's commands. The release's job must run gavel confirm FILE and then gavel prove FILE")
	} else if err := job.Released(w.Repository, w.Path, q.Tag, q.Checkout.Commit); err != nil {
		r.Fail("the CI job that built or fetched the file %v", err)
	} else if !job.Logged {
		r.Fail("only the cluster's key says that the CI job built or fetched the file. The log does not confirm this claim, because the job did not request the file's last step. The job must run gavel confirm FILE before gavel prove FILE")
	} else {
		r.Release.CIJob, q.answered = job.String(), true
	}
	r.noteDissent(func(s *Step) string { return "step " + s.name })
	for _, in := range inputs {
		if q.answered && (in.class == classUnexplained || in.class == classRunfile || in.class == classUnmade) && in.tree.bazel && generated(in.path) {
			in.class = classTool
		}
	}
}
