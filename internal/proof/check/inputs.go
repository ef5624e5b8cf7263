package check

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"gavel/internal/proof/headline"
	"gavel/internal/proof/stepdemands"
)

// proveAgain is the advice for a step that may only be missing from the proof.
const proveAgain = "If the proof is an older one, prove the file again with gavel prove FILE"

// checkLeaves lists in the report the inputs that no step made. It adds a failure for each input of unknown origin.
func (q *inquiry) checkLeaves(inputs []*input) {
	r := q.report
	inputs = slices.DeleteFunc(slices.Clone(inputs), func(in *input) bool {
		exempt := q.exemption(in)
		return in.class == classMade || exempt == stepdemands.Package || exempt == stepdemands.Directory
	})
	slices.SortStableFunc(inputs, func(a, b *input) int { return strings.Compare(a.path, b.path) })
	type named struct {
		Leaf
		class class
	}
	listed := map[named]bool{}
	var history []*input // unexplained inputs in .git; they share one failure, so that they do not crowd out other failures
	for _, in := range inputs {
		sum := in.digest()
		leaf := Leaf{Path: in.path, SHA256: hex.EncodeToString(sum[:])}
		if in.class == classSource || in.class == classRewritten {
			leaf.Path = in.pathIn(q.Checkout)
		}
		if listed[named{leaf, in.class}] {
			continue
		}
		listed[named{leaf, in.class}] = true
		list := &r.Unexplained
		switch exempt := q.exemption(in); {
		case in.class == classEmpty, exempt == stepdemands.RunfilesMark:
			list = &r.Empty
		case exempt == stepdemands.Source, exempt == stepdemands.Uncompared:
			list = &r.Sources
			if in.class == classRewritten {
				r.Rewritten++
			}
		case exempt == stepdemands.Git:
			list = &r.Git
		case exempt == stepdemands.Tool:
			list = &r.ToolInputs
		case exempt == stepdemands.Pinned:
			list = &r.Pinned
		case in.class == classRunfile, in.class == classUnmade, q.AllowUnexplained && (in.class == classUnexplained || in.class == classCircular),
			q.lenient && in.class == classFaulty && !in.made.contradicted():
			r.addDoubt(headline.Unexplained, fmt.Sprintf("the input %s of step %s %s", quoted(in.path), in.by.name(), q.describeFault(in)))
		case in.class == classUnexplained && !in.tree.bazel && inGit(in.path):
			history = append(history, in)
		default:
			r.Fail("the input %s of step %s %s", quoted(in.path), in.by.name(), q.describeFault(in))
			if in.class == classFaulty {
				r.countFailed(in.made)
			}
		}
		*list = append(*list, leaf)
	}
	if len(history) > 0 {
		q.refuseGit(history)
	}
}

// exemption returns the reason why an input needs no step, or nil if it needs one.
func (q *inquiry) exemption(in *input) *stepdemands.Exemption {
	switch in.class {
	case classSource, classRewritten:
		return stepdemands.Source
	case classPackage:
		return stepdemands.Package
	case classGit:
		return stepdemands.Git
	case classRunfilesMark:
		return stepdemands.RunfilesMark
	case classDirectory:
		return stepdemands.Directory
	case classTool:
		return stepdemands.Tool
	case classUncompared:
		return stepdemands.Uncompared
	case classEmpty:
		if q.Checkout == nil {
			return stepdemands.Uncompared
		}
		return stepdemands.Tool
	}
	if q.pinned(in) {
		return stepdemands.Pinned
	}
	return nil
}

// pinned reports whether the policy accepts an otherwise unexplained input by listing its digest. If the commit has a different file at
// the input's path, the policy must list that path too.
func (q *inquiry) pinned(in *input) bool {
	p := q.Policy
	if p == nil || in.class < classTool || in.class == classFaulty {
		return false
	}
	pinned, byPath := p.Pins(in.path, in.digest())
	return byPath || pinned && in.class != classDiffers
}

// pinHint returns a hint that shows the policy entry which would allow the input.
func (in *input) pinHint() string {
	entry := fmt.Sprintf("sha256:%x", in.digest())
	if quoted(in.path) == `"`+in.path+`"` && in.path == strings.TrimSpace(in.path) { // the path needs no JSON escapes
		entry = in.path + " " + entry
	}
	return `If you trust it, run gavel verify with a policy that pins it: "tool_inputs": [` + strconv.Quote(entry) + `]`
}

// contradicted reports whether a step that made the content was refuted or withdrawn.
func (c *content) contradicted() bool {
	return slices.ContainsFunc(c.producers, func(s *step) bool { return len(s.action.Refuted) > 0 || s.assurance.Withdrawn })
}

// describeFault describes an input's problem, as the end of a sentence that begins with the input's name.
func (q *inquiry) describeFault(in *input) string {
	sum := in.digest()
	switch {
	case in.class == classFaulty:
		return cameFrom(in.made)
	case in.log:
		return "is unexplained: it is a declared log, which no other machine compares. " + in.pinHint()
	case in.class == classUnmade:
		return fmt.Sprintf("is unexplained: the commit does not have it, and no step of the proof made it there. %s. %s", proveAgain, in.pinHint())
	case in.class == classDiffers && in.otherMode && in.executable:
		return fmt.Sprintf("is executable, but is not executable in the commit %.12s", q.Checkout.Commit)
	case in.class == classDiffers && in.otherMode:
		return fmt.Sprintf("is not executable, but is executable in the commit %.12s", q.Checkout.Commit)
	case in.class == classDiffers:
		return fmt.Sprintf("differs from the commit %.12s: the build's input has sha256:%x", q.Checkout.Commit, sum)
	case in.class == classCircular:
		return fmt.Sprintf("is unexplained: it was made only by steps that themselves need it as an input (a cycle). %s", in.pinHint())
	case q.Checkout == nil && in.class == classRunfile:
		return fmt.Sprintf("is unexplained: no step made this runfile, so it is a source or was built outside the farm. Compare it with a clone: gavel verify FILE --source CLONE. %s", in.pinHint())
	case q.Checkout != nil && in.tree.packages[in.sum]:
		return fmt.Sprintf("is unexplained: the build fetched it, and no %s of the commit names its digest. %s", jobsName, in.pinHint())
	case q.Checkout != nil:
		return fmt.Sprintf("is unexplained: no step made it, and the commit does not have it. %s", in.pinHint())
	}
	return fmt.Sprintf("is unexplained: no step made it, so it was built outside the farm, or is a declared log. %s", in.pinHint())
}

func cameFrom(c *content) string {
	if c.faults != "" {
		return c.faults
	}
	var each []string
	for _, s := range c.producers {
		if s.fault != "" && s.worker != "" {
			each = append(each, fmt.Sprintf("step %s by worker %s: %s", s.name(), quoted(s.worker), s.fault))
		} else if s.fault != "" {
			each = append(each, fmt.Sprintf("step %s: %s", s.name(), s.fault))
		}
	}
	c.faults = "came only from " + joinFirstFew(each, "; and ")
	return c.faults
}

// countFailed increments r.failedCommands if every step that made c has a failed command, and was neither refuted nor withdrawn.
func (r *Report) countFailed(c *content) {
	worse := func(s *step) bool { return len(s.action.Refuted) > 0 || FaultOf(s.assurance) != FaultFailed }
	if !slices.ContainsFunc(c.producers, worse) {
		r.failedCommands++
	}
}
