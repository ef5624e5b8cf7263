// Package confirm has the weak steps of a file built again, and compares the results. It submits no action that the
// file does not depend on. It uploads a local file only if a step has that file's digest among its inputs.
package confirm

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
	"gavel/raftfsm/build"
)

// atOnce bounds the steps that wait for the farm. It fills several shifts.
const atOnce = 2000

// Run is a new run of a step's action.
type Run struct {
	lineage.Step
	Assurance assurance.Assurance
	Result    *build.Manifest
}

// Repeat builds the action of a step again.
type Repeat func(context.Context, *check.Step) (Run, error)

// Outcome says what came of one weak step.
type Outcome struct {
	Step    string   `json:"step"`            // BUILD or BUILD/ROW
	Again   string   `json:"again,omitempty"` // the new run, if it has a result
	Action  string   `json:"action"`
	Outputs []string `json:"outputs"` // as declared
	// Differs says that other machines agree on another result.
	Differs bool `json:"differs,omitempty"`
	// Failure is empty if the step is confirmed.
	Failure string `json:"failure,omitempty"`
}

func order(validators int) assurance.Order {
	return assurance.Order{Confirmations: validators, Cold: true, Unchosen: true}
}

// Demand says how well each step of a file must be checked.
type Demand struct {
	// Validators is how many workers besides the first must have got a step's result.
	Validators int
	// Counted says that warm runs and revoked keys do not count among those workers.
	Counted bool
}

func (d Demand) shortfall(s check.Step) error {
	o := order(d.Validators)
	if d.Counted {
		o = o.Counting(d.Validators)
	}
	return s.Assurance.Meets(o)
}

// Weak returns the steps that too few machines have confirmed, that were only built warm, or whose draw was narrowed.
func (d Demand) Weak(steps []check.Step) []check.Step {
	return slices.DeleteFunc(slices.Clone(steps), func(s check.Step) bool { return d.shortfall(s) == nil })
}

// Ordered returns how many validators to order for the new runs of weak steps. A proof takes the run with the most confirmations, and
// of equal runs the newest. So a new run must match an old one that has many warm or revoked confirmations.
func (d Demand) Ordered(weak []check.Step) int {
	ordered := d.Validators
	for _, s := range weak {
		if s.Assurance.Meets(order(d.Validators)) == nil && d.shortfall(s) != nil {
			ordered = max(ordered, s.Assurance.Confirmations)
		}
	}
	return ordered
}

// Steps builds steps again side by side, and returns their outcomes in the same order. The error is that of ctx.
func Steps(ctx context.Context, weak []check.Step, validators int, repeat Repeat) ([]Outcome, error) {
	out, numbers := make([]Outcome, len(weak)), make([]int, len(weak))
	for i := range numbers {
		numbers[i] = i
	}
	err := cas.Parallel(ctx, atOnce, numbers, func(ctx context.Context, i int) error {
		s, o := &weak[i], &out[i]
		*o = Outcome{Step: s.ID, Action: s.ActionSHA256, Outputs: s.Outputs}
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

func (o *Outcome) judge(was *build.Manifest, run Run, validators int) {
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

// FailWeak returns the outcomes with a failure for each action that is still weak among steps, which are from a new proof of the file.
func (d Demand) FailWeak(outcomes []Outcome, steps []check.Step) []Outcome {
	for _, s := range d.Weak(steps) {
		at := slices.IndexFunc(outcomes, func(o Outcome) bool { return o.Action == s.ActionSHA256 })
		switch {
		case at < 0:
			failure := "the new proof has this step too, and " + d.shortfall(s).Error()
			outcomes = append(outcomes, Outcome{Step: s.ID, Action: s.ActionSHA256, Outputs: s.Outputs, Failure: failure})
		case outcomes[at].Failure == "":
			outcomes[at].Failure = "it was built again, and " + d.shortfall(s).Error()
		}
	}
	return outcomes
}

// difference names the first thing in which two results differ.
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
