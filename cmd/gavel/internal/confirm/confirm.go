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

// Weak returns the steps for which fewer machines than validators vouch besides the first, that were only built warm, or whose draw was narrowed.
func Weak(steps []check.Step, validators int) []check.Step {
	return slices.DeleteFunc(slices.Clone(steps), func(s check.Step) bool { return shortfall(s, validators) == nil })
}

func shortfall(s check.Step, validators int) error {
	return s.Assurance.Meets(order(validators).Counting(validators))
}

// Ordered returns how many validators to order for the new runs of weak steps. A proof takes the run with the most confirmations, and
// of equal runs the newest. So a new run must match an old one that has many warm or revoked confirmations.
func Ordered(weak []check.Step, validators int) int {
	ordered := validators
	for _, s := range weak {
		if s.Assurance.Meets(order(validators)) == nil && shortfall(s, validators) != nil {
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

// FailWeak fails each outcome whose action is still weak among steps, which are from a new proof of the file.
func FailWeak(outcomes []Outcome, steps []check.Step, validators int) {
	lacks := map[string]error{}
	for _, s := range Weak(steps, validators) {
		lacks[s.ActionSHA256] = shortfall(s, validators)
	}
	for i := range outcomes {
		if err := lacks[outcomes[i].Action]; err != nil && outcomes[i].Failure == "" {
			outcomes[i].Failure = "it was built again, and " + err.Error()
		}
	}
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
