package client

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/internal/assurance"
	"gavel/internal/base/retry"
	"gavel/internal/proof/lineage"
	"gavel/internal/proof/walk"
	"gavel/internal/protocol/assured"
	"gavel/internal/protocol/remote"
	"gavel/raftfsm/build"
)

// ConfirmInvocation is like Confirm, for one run of Bazel. It checks the answers that the run got with this account,
// and all steps that made their inputs. id is Bazel's invocation id. A majority of the coordinators must answer. If the
// farm has no record of the invocation, the field Nothing is true.
//
// A test whose runs differ is listed as flaky. A test is refuted only if Bazel got a result that differs from the
// verdict, and the worker was convicted for it. An early or direct answer may have no verdict, for example because its
// coordinator died. ConfirmInvocation then submits the action again.
func (f *Farm) ConfirmInvocation(ctx context.Context, id string) (*Confirmed, error) {
	info, err := f.Info(ctx)
	if err != nil {
		return nil, refusal.Plain(err)
	}
	defer f.hurry(ctx, build.Rules(info.Rules))()
	record, err := f.closedRecord(ctx, id)
	if err != nil {
		return nil, err
	}
	answers, err := f.verdictsOn(ctx, distinct(record.Answers))
	if err != nil {
		return nil, err
	}
	out := &Confirmed{Early: info.Early, Nothing: !record.Some, Answers: len(answers) + len(record.Uploads)}
	out.Fallen, out.Uploads = sortUploads(record.Uploads)
	var steps []lineage.Step
	var unsampled []lineage.Sum
	builds := map[build.ID]bool{}
	for _, a := range answers {
		builds[a.step.Build] = true
		if a.unknown != nil {
			out.Unfollowed = cmp.Or(out.Unfollowed, refusal.Plain(a.unknown).Error())
			continue
		}
		steps, unsampled = append(steps, a.step), append(unsampled, a.files...)
	}
	out.Builds = len(builds)
	results, made, err := walk.Inspect(ctx, &remote.Farm{Client: f.Client, Patience: inputPatience}, f.checker(), steps, unsampled)
	if ctx.Err() != nil {
		return nil, ctx.Err()
	} else if err != nil {
		out.Unfollowed = refusal.Plain(err).Error()
	}
	out.judgeAnswers(answers, results, made, err == nil)
	return out, nil
}

// closedRecord returns the farm's record of an invocation, once the coordinators have finished verifying the invocation's direct answers.
func (f *Farm) closedRecord(ctx context.Context, id string) (*gavelv1.InvocationRecord, error) {
	for pauses := (retry.Backoff{First: 200 * time.Millisecond, Most: 2 * time.Second}); ; {
		record, err := f.Invocation(ctx, id)
		if status.Code(err) == codes.Unimplemented {
			return nil, refusal.Because(errors.New("the farm runs an earlier release, which does not record the answers of an invocation: upgrade its coordinators, or omit --invocation"))
		} else if err != nil {
			return nil, refusal.Plain(err)
		}
		open := map[string]bool{}
		for _, action := range record.Open {
			open[string(action)] = true
		}
		if !slices.ContainsFunc(distinct(record.Answers), func(a *gavelv1.InvocationAnswer) bool { return a.Step == nil && open[string(a.Action)] }) {
			return record, nil
		}
		if !pauses.Pause(ctx) {
			return nil, ctx.Err()
		}
	}
}

// distinct removes duplicate answers. The farm records a direct answer twice: first without a Step, and later with
// the Step (build and row) that gave its verdict. distinct keeps the first record, and copies the Step into it.
func distinct(all []*gavelv1.InvocationAnswer) (out []*gavelv1.InvocationAnswer) {
	type result struct{ action, manifest string }
	type key struct {
		result
		build string
		row   int32
	}
	judged := map[result]*gavelv1.InvocationAnswer{}
	for _, a := range all {
		if a.Judged {
			judged[result{string(a.Action), string(a.Manifest)}] = a
		}
	}
	seen := map[key]*gavelv1.InvocationAnswer{}
	for _, a := range all {
		r := result{string(a.Action), string(a.Manifest)}
		if later := judged[r]; a.Step == nil && later != nil {
			a.Step, a.Held = later.Step, later.Held
		}
		switch k := (key{r, string(a.Step.GetBuild()), a.Step.GetRow()}); {
		case a.Judged:
		case seen[k] == nil:
			seen[k], out = a, append(out, a)
		case !a.Plain:
			seen[k].Plain, seen[k].Target = false, a.Target
		}
	}
	return out
}

// judgeAnswers adds each refuted, flaky or unconfirmed answer of an invocation to the matching list in c. `results`
// and `made` come from walk.Inspect. `checked` is false if that call failed; only refuted answers are listed then.
func (c *Confirmed) judgeAnswers(answers []*answer, results []walk.Result, made map[lineage.Sum]*walk.Flaw, checked bool) {
	steps := map[lineage.Step]*walk.Result{}
	for i := range results {
		steps[results[i].Step] = &results[i]
	}
	flaky := flakyActions(answers, steps)
	var heirs []Fallen // results built from a refuted input; they are listed last
	for _, a := range answers {
		s := steps[a.step]
		if s == nil || a.unknown != nil {
			continue
		}
		if len(a.Action) > 0 && !bytes.Equal(a.Action, s.Action[:]) {
			c.Unfollowed = fmt.Sprintf("the farm says that an answer came from build %x, but that build ran a different action", a.step.Build[:6])
			continue
		}
		x := Unconfirmed{Build: hex.EncodeToString(a.step.Build[:]), Action: a.step.Row, Command: s.Recipe.Argv, Outputs: s.Recipe.Outputs, Target: a.Target}
		if s.Recipe.Test && x.Target != "" {
			x.Outputs = []string{} // the target names a test better than its outputs do, which are only reports
		}
		lacks := s.Assurance.Meets(assurance.Confirmed())
		switch {
		case a.refuted(s, made):
			c.Fallen = append(c.Fallen, a.fallen(x, ""))
		case s.Below != nil && s.Below.Refuted:
			heirs = append(heirs, a.fallen(x, s.Below.Input))
		case !checked:
		case s.Below != nil:
			x.With = s.Below.Input
			c.NotRebuilt = append(c.NotRebuilt, x)
		case s.Recipe.Test && flaky[s.Action]:
			c.addFlaky(x, a.differs)
		case s.Recipe.Test && a.view.GetOnce():
			c.TestsOnce++
		case a.differs || errors.Is(lacks, assurance.ErrNotReproducible):
			c.NotReproducible = append(c.NotReproducible, x)
		case lacks != nil:
			x.Warm = s.Assurance.Warm
			c.NotRebuilt = append(c.NotRebuilt, x)
		}
	}
	c.Fallen, c.Unchecked = append(c.Fallen, heirs...), len(c.NotReproducible)
}

// addFlaky adds a test to c.Flaky, unless the test's target is already listed.
func (c *Confirmed) addFlaky(x Unconfirmed, outvoted bool) {
	at := slices.IndexFunc(c.Flaky, func(y Unconfirmed) bool {
		return y.Target == x.Target && (x.Target != "" || slices.Equal(x.Outputs, y.Outputs))
	})
	if at < 0 {
		at, c.Flaky = len(c.Flaky), append(c.Flaky, x)
	}
	c.Flaky[at].Outvoted = c.Flaky[at].Outvoted || outvoted
}

// flakyActions returns the actions whose runs differ: within one build, or between two answers.
func flakyActions(answers []*answer, steps map[lineage.Step]*walk.Result) map[lineage.Sum]bool {
	flaky, failed := map[lineage.Sum]bool{}, map[lineage.Sum]bool{}
	for _, a := range answers {
		if s := steps[a.step]; s != nil {
			before, seen := failed[s.Action]
			failed[s.Action] = s.Assurance.Failed
			flaky[s.Action] = flaky[s.Action] || a.differs || a.view != nil && runsDiffer(a.view, a.step.Row) || seen && before != s.Assurance.Failed
		}
	}
	return flaky
}

func runsDiffer(b *gavelv1.Build, row int) bool {
	if row != wholeBuild {
		return slices.Contains(b.DifferingRows, uint32(row))
	}
	return slices.ContainsFunc(b.Attempts, func(a *gavelv1.Attempt) bool { return len(a.Result) > 0 && !bytes.Equal(a.Result, b.Result) })
}

// refuted reports whether the result that Bazel got is known to be wrong. s is what walk.Inspect found out about the answer's step.
func (a *answer) refuted(s *walk.Result, made map[lineage.Sum]*walk.Flaw) bool {
	switch {
	case s.Refuted || len(a.view.GetWithdrawnBy()) > 0:
		return true
	case !a.differs:
		return slices.ContainsFunc(a.files, func(file lineage.Sum) bool { return made[file] != nil && made[file].Refuted && made[file].File == file })
	case s.Recipe.Test:
		return a.guilty
	}
	return !a.Held && assured.OfRow(a.view, a.step.Row).Verdict != assurance.NotReproducible
}

// fallen returns the entry of Confirmed.Fallen for a refuted answer. `with` names the refuted input, or is empty if the answer itself is wrong.
func (a *answer) fallen(x Unconfirmed, with string) Fallen {
	out := Fallen{
		Build: x.Build, Action: x.Action, Command: x.Command, Outputs: x.Outputs, Target: x.Target, With: with,
		Verdict: cmp.Or(a.view.GetVerdict(), build.Agreed.String()), WithdrawnBy: hex.EncodeToString(a.view.GetWithdrawnBy()),
	}
	if len(a.Worker) > 0 && with == "" {
		out.Direct = &DirectAnswer{
			Worker: a.WorkerName, WorkerID: hex.EncodeToString(a.Worker), Action: hex.EncodeToString(a.Action),
			Manifest: hex.EncodeToString(a.Manifest), Signature: hex.EncodeToString(a.Signature),
		}
	}
	return out
}
