package check

import (
	"cmp"
	"fmt"

	"gavel/internal/proof/headline"
	"gavel/internal/proof/stepdemands"
	"gavel/verify/dossier"
	"gavel/verify/policy"
)

// judge applies all the reader's demands to every step, and to the inputs that no step made. The checks of a file, a
// proof, a bundle's graph and a release all end here, also in a browser. The evidence must be verified.
func (q *inquiry) judge(steps []*step, inputs []*input) {
	rulings := make([]stepdemands.Ruling, len(steps))
	for i, s := range steps {
		demands := stepdemands.Demands{Bar: q.Bar, Policy: q.Policy}
		if s.Build == q.bundled {
			demands.Policy = nil
		}
		rulings[i] = demands.Step(s.assurance, q.policyEvidence(s))
	}
	if q.Policy != nil {
		q.reportViolations(steps, rulings, inputs)
	}
	q.report.InRelease = q.proof.Release != nil && q.report.Release == nil
	if q.Bar.Counts() {
		q.holdToBar(steps, rulings)
	}
	q.listNotProven()
}

func (q *inquiry) policyEvidence(s *step) *policy.Evidence {
	if q.Policy == nil {
		return nil
	}
	e := s.evidence
	e.NowMillis, e.Stated, e.Source = q.Now.UnixMilli(), true, cmp.Or(s.recipe.Source, q.jobSource())
	for _, d := range s.recipe.Packages {
		e.Dependencies = append(e.Dependencies, policy.Package{URL: d.URL, SHA256: d.Digest.SHA256})
	}
	return &e
}

// reportViolations adds a failure for each rule of the policy that a step breaks, and for each input of the build tool
// that the policy does not allow.
func (q *inquiry) reportViolations(steps []*step, rulings []stepdemands.Ruling, inputs []*input) {
	r, p := q.report, q.Policy
	if !q.Trust.Pinned && !p.NamesFarm() {
		r.Fail("the policy names no farm to trust: name the farm with --cluster or --genesis, or list its key in the policy's clusters")
	}
	breaks := func(s *step, v policy.Violation) {
		r.Violations = append(r.Violations, Violation{Violation: v, Step: s.id()})
		r.Fail("step %s breaks the policy's %s", s.name(), v)
	}
	for i, s := range steps {
		for _, v := range rulings[i].Violations {
			breaks(s, v)
		}
	}
	if p.NamesFarm() && len(r.Violations) == 0 {
		r.Farm.Named = true
	}
	refused := map[identity]bool{}
	for _, in := range inputs {
		fromTool := in.class == classTool || in.class == classRunfile || in.class == classUnmade && in.target != ""
		if sum := in.digest(); fromTool && !p.AllowsToolInput(in.path, sum) && !refused[identity{sum, in.path}] {
			refused[identity{sum, in.path}] = true
			breaks(in.by, policy.Violation{Rule: "tool_inputs", Why: fmt.Sprintf("the build tool's input %s is not in the list of allowed inputs. %s", quoted(in.path), in.pinHint())})
		}
	}
}

// holdToBar adds a failure for each demand of the reader's bar that the evidence does not meet.
func (q *inquiry) holdToBar(steps []*step, rulings []stepdemands.Ruling) {
	r := q.report
	if !r.Farm.Named && q.Policy == nil { // with a policy, q.reportViolations reports this failure
		r.fallShort(headline.Unnamed, q.Trust.NotNamed().Error())
	}
	for _, d := range r.doubts {
		if !q.Bar.Lax || d.brief == headline.Unexplained { // no machine vouches for such an input
			r.fallShort(d.brief, d.sentence)
		}
	}
	cure := "To build such steps again, run " + q.Bar.ConfirmCommand()
	if r.byRecipe() {
		cure = "To check the release without its farm, run gavel rebuild"
	}
	for i, s := range steps {
		switch ruling := rulings[i]; {
		case ruling.TooFew == nil:
		case r.Farm.Simulated && s.assurance.Count.Shared > 0:
			r.fallShort(headline.Trial, dossier.ErrTrial.Error())
		case ruling.Unconfirmed == nil || q.Bar.Lax: // otherwise r.doubts names the weakest of such steps
			r.fallShort(headline.TooFew, fmt.Sprintf("step %s: %v. %s", s.name(), ruling.TooFew, cure))
		}
	}
}
