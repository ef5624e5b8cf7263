package bazel

import (
	"bytes"
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"gavel/cas"
	"gavel/internal/assurance"
	"gavel/internal/proof/check"
	"gavel/internal/proof/lineage"
	"gavel/internal/proof/requirement"
	"gavel/internal/proof/stepdemands"
	"gavel/raftfsm/build"
)

// A step is weak if it is insufficiently verified. gavel confirm asks the farm to rebuild the weak steps of an output,
// and compares the results. It submits only actions on which the output depends. It uploads a local file only if a step
// has that file's digest among its inputs.

// atOnce limits how many steps are rebuilt concurrently. It is large enough to fill several shifts, the builds that
// batch many short actions.
const atOnce = 2000

// StepRun is a new run of a step's action.
type StepRun struct {
	lineage.Step
	Assurance assurance.Assurance
	Result    *build.Manifest
}

// RepeatStep builds the action of a step again.
type RepeatStep func(context.Context, *check.Step) (StepRun, error)

// StepOutcome is the result of rebuilding one insufficiently verified step.
type StepOutcome struct {
	Step    string   `json:"step"`            // BUILD or BUILD/ROW
	Again   string   `json:"again,omitempty"` // the new run, if it has a result
	Action  string   `json:"action"`
	Outputs []string `json:"outputs"` // as declared
	// Differs is true if other machines agree on a result that differs from the step's original one.
	Differs bool `json:"differs,omitempty"`
	// Failure is empty if the step is confirmed.
	Failure string `json:"failure,omitempty"`
}

func order(validators int) assurance.Order {
	return assurance.Order{Confirmations: validators, Cold: true, Unchosen: true}
}

// StepDemand specifies how well each build step of a file must be verified.
type StepDemand struct {
	// Validators is how many machines besides the builder must vouch for a step, as gavel verify counts them.
	Validators int
}

func (d StepDemand) shortfall(s check.Step) error {
	return stepdemands.Demands{Bar: requirement.Bar{Validators: requirement.Typed(d.Validators)}}.Step(s.Assurance, nil).Lacks()
}

// Weak returns the steps that are not verified as well as d demands. A step is weak if too few machines confirmed it,
// or if its validators were drawn from too few workers. It is also weak if all its runs reused a cache from earlier
// builds (warm runs). So is a step that has no verdict, or whose result was withdrawn or contradicted.
func (d StepDemand) Weak(steps []check.Step) []check.Step {
	return slices.DeleteFunc(slices.Clone(steps), func(s check.Step) bool { return d.shortfall(s) == nil })
}

// Ordered returns how many validators to request when the insufficiently verified steps are built again.
//
// That can be more than d.Validators. A proof uses the run that the most workers have confirmed, and the newest run
// among equals. An old run may have many confirmations that d does not count, because the workers reused caches or
// their keys were revoked. The new run needs at least as many, or the proof would still use the old run.
func (d StepDemand) Ordered(weak []check.Step) int {
	ordered := max(1, d.Validators)
	for _, s := range weak {
		if s.Assurance.Meets(order(d.Validators)) == nil && d.shortfall(s) != nil {
			ordered = max(ordered, s.Assurance.Confirmations)
		}
	}
	return ordered
}

// confirmSteps rebuilds the weak steps concurrently, and returns their outcomes in the same order. It returns an error only if
// ctx ends.
func confirmSteps(ctx context.Context, weak []check.Step, validators int, repeat RepeatStep) ([]StepOutcome, error) {
	out, numbers := make([]StepOutcome, len(weak)), make([]int, len(weak))
	for i := range numbers {
		numbers[i] = i
	}
	err := cas.Parallel(ctx, atOnce, numbers, func(ctx context.Context, i int) error {
		s, o := &weak[i], &out[i]
		*o = StepOutcome{Step: s.ID, Action: s.ActionSHA256, Outputs: s.Outputs}
		if run, err := repeat(ctx, s); err != nil {
			o.Failure = "it was not built again: " + err.Error()
		} else {
			o.judge(s.Result, run, validators)
			if o.Differs && s.Assurance.Warm {
				o.Failure = "it was built warm, from a cache that may be poisoned. Cold, " + o.Failure
			}
		}
		return ctx.Err()
	})
	return out, err
}

func (o *StepOutcome) judge(was *build.Manifest, run StepRun, validators int) {
	o.Again = hex.EncodeToString(run.Build[:])
	if run.Row != lineage.Alone {
		o.Again += fmt.Sprintf("/%d", run.Row)
	}
	o.Differs = !bytes.Equal(was.Bytes(), run.Result.Bytes()) && run.Assurance.Meets(order(1)) == nil
	if o.Differs {
		o.Failure = fmt.Sprintf("%d workers agree on another result: %s", 1+run.Assurance.Confirmations, difference(was, run.Result))
	} else if err := run.Assurance.Meets(order(validators)); err != nil {
		o.Failure = "it was built again, and " + err.Error()
	}
}

// FailWeak marks as failed the outcome of each action that still does not meet the demand, and adds an outcome if the
// action has none. steps come from a new proof of the file, made after the rebuilds.
func (d StepDemand) FailWeak(outcomes []StepOutcome, steps []check.Step) []StepOutcome {
	for _, s := range d.Weak(steps) {
		at := slices.IndexFunc(outcomes, func(o StepOutcome) bool { return o.Action == s.ActionSHA256 })
		switch {
		case at < 0:
			failure := "the new proof has this step too, and " + d.shortfall(s).Error()
			outcomes = append(outcomes, StepOutcome{Step: s.ID, Action: s.ActionSHA256, Outputs: s.Outputs, Failure: failure})
		case outcomes[at].Failure == "":
			outcomes[at].Failure = "it was built again, and " + d.shortfall(s).Error()
		}
	}
	return outcomes
}

// difference describes the first difference between two results.
func difference(was, is *build.Manifest) string {
	if is.Status != was.Status || is.ExitCode != was.ExitCode || is.Signal != was.Signal {
		return fmt.Sprintf("the command ends with %s %d", is.Status, is.ExitCode+is.Signal)
	}
	for _, old := range was.Outputs {
		i, found := slices.BinarySearchFunc(is.Outputs, old.Path, func(o build.Output, path string) int { return strings.Compare(o.Path, path) })
		switch {
		case !found:
			return old.Path + " is not made"
		case is.Outputs[i].Digest != old.Digest:
			return fmt.Sprintf("%s has sha256:%x, not sha256:%x", old.Path, is.Outputs[i].Digest, old.Digest)
		case is.Outputs[i] != old:
			return old.Path + " has another type, mode or target"
		}
	}
	return "it has further outputs"
}
