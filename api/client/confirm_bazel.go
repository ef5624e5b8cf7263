package client

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/cas"
	"gavel/internal/base/retry"
	"gavel/internal/bazel/resultcheck"
	"gavel/internal/proof/lineage"
	"gavel/internal/proof/requirement"
	"gavel/raftfsm/build"
)

// BazelBuild describes the runs of Bazel, and the files that they built, for Farm.ConfirmBazel to check.
type BazelBuild struct {
	// Invocations are the ids that Bazel got with --build_request_id or --invocation_id.
	Invocations []string
	// Graph is Bazel's action graph: the output of bazel aquery --output=proto or jsonproto, with the build's flags.
	// If Graph is nil, only the results that Bazel received are checked, and Files, Run and Accept must be empty.
	Graph io.Reader
	// Workspace is Bazel's workspace, or a directory below it. "" is the working directory.
	Workspace string
	// Files are the built files to check, in Bazel's output directory. A directory means all files in it.
	Files []string
	// Run, unless nil, is used instead of Workspace and Files. It also lists the tests of the graph that must have passed.
	Run *BazelRun
	// Accept are the labels of targets whose own outputs need no confirmation. A refuted result is never accepted.
	Accept []string
	// Validators is how many independent parties besides the first must vouch for each step. A step with fewer is listed in
	// Confirmed.NotRebuilt, so it fails a strict check. 0 means two, and dossier.NoValidators means none.
	Validators int
}

// BazelRun describes one run of Bazel, as reported by its build events. The run must have used a new invocation id.
type BazelRun = resultcheck.Run

// BazelOutput is a file that Bazel says it has built.
type BazelOutput = resultcheck.Output

// ConfirmInvocation checks the results that one run of Bazel received. It calls ConfirmBazel with that run's id and no
// action graph.
func (f *Farm) ConfirmInvocation(ctx context.Context, id string) (*Confirmed, error) {
	return f.ConfirmBazel(ctx, BazelBuild{Invocations: []string{id}})
}

// ConfirmBazel is like Confirm, but checks the results that the given runs of Bazel received under this account, and
// all steps that made their inputs. If b has an action graph, it also checks that a confirmed step ran each command on
// which the files and the graph's tests depend. A majority of the coordinators must respond. If the farm has no record
// of any of the ids, the report's field Nothing is true. Confirmed.Holds gives the outcome.
//
// A test whose runs differ is listed as flaky if enough other machines got the status that was reported to Bazel. An
// early or direct answer may have no verdict, for example because its coordinator died. ConfirmBazel then submits the
// action again.
func (f *Farm) ConfirmBazel(ctx context.Context, b BazelBuild) (*Confirmed, error) {
	if len(b.Invocations) == 0 || b.Graph == nil && (len(b.Files)+len(b.Accept) > 0 || b.Run != nil) {
		return nil, errors.New("the check of a Bazel build needs an invocation, and files and accepted targets need a graph")
	}
	info, err := f.Info(ctx)
	if err != nil {
		return nil, refusal.Plain(err)
	}
	defer f.expediteValidators(ctx, build.Rules(info.Rules))()
	out := f.newConfirmed(info)
	record := new(gavelv1.InvocationRecord)
	for _, id := range union(b.Invocations, nil) {
		part, err := f.awaitInvocationRecord(ctx, id)
		if err != nil {
			return nil, err
		}
		if part.Some || b.Run != nil { // Bazel need not call the farm if it has nothing to do
			out.Invocations = append(out.Invocations, id)
		} else {
			out.Unrecorded = append(out.Unrecorded, id)
		}
		record.Answers = append(record.Answers, part.Answers...)
		record.Uploads = append(record.Uploads, part.Uploads...)
	}
	if out.Nothing = len(out.Invocations) == 0; out.Nothing {
		return out, nil
	}
	l := &checkList{Question: resultcheck.Question{Provisional: info.Early, Bar: requirement.Bar{Validators: b.Validators}, Read: f.readOutputs}, ofInvocation: true}
	if l.Shipment, err = b.readShipment(); err != nil {
		return nil, err
	}
	answers, err := f.verdictsOn(ctx, dedupeAnswers(record.Answers))
	if err != nil {
		return nil, err
	}
	out.Answers = len(answers) + len(record.Uploads)
	out.Builds = l.addAnswers(answers)
	if err := l.addUploads(record.Uploads); err != nil {
		return nil, err
	}
	if err := l.judge(ctx, f.evidence(), f.checker(), out); err != nil {
		return nil, err
	}
	f.nameDifferences(ctx, out)
	return out, nil
}

// readShipment reads Bazel's action graph and the files to check. It returns nil if b has no graph.
func (b *BazelBuild) readShipment() (*resultcheck.Shipment, error) {
	if b.Graph == nil {
		return nil, nil
	}
	if b.Run != nil {
		graph, err := resultcheck.ReadRunGraph(b.Graph)
		if err != nil {
			return nil, err
		}
		return resultcheck.ShipmentOf(graph, b.Run, b.Accept)
	}
	graph, err := resultcheck.ReadGraph(b.Graph)
	if err != nil {
		return nil, err
	}
	return resultcheck.NewShipment(graph, b.Workspace, b.Files, b.Accept)
}

// readOutputs implements resultcheck.Question.Read: it fetches the wanted outputs from the farm's store. It omits outputs that
// it cannot read, and package resultcheck reports those as missing.
func (f *Farm) readOutputs(ctx context.Context, wanted []lineage.Digest) map[lineage.Sum][]byte {
	found := map[lineage.Sum][]byte{}
	store, err := f.blobs()
	if err != nil {
		return found
	}
	var mu sync.Mutex
	_ = cas.Parallel(ctx, verdictsAtOnce, wanted, func(ctx context.Context, d lineage.Digest) error {
		if raw, err := cas.ReadAll(ctx, store, cas.OfSum(d.SHA256, d.SizeBytes)); err == nil {
			mu.Lock()
			defer mu.Unlock()
			found[d.SHA256] = raw
		}
		return nil
	})
	return found
}

// addAnswers adds to the list the results that runs of Bazel received. It returns the number of distinct builds that
// produced them.
func (l *checkList) addAnswers(answers []*answer) int {
	builds := map[build.ID]bool{}
	for _, a := range answers {
		builds[a.step.Build] = true
		if a.unknown != nil {
			l.omit(a.unknown)
			continue
		}
		listed := resultcheck.Answer{Step: a.step, Logged: true, Action: idOf(a.Action), Target: a.Target}
		var from origin
		if b := a.build; b != nil {
			l.omitIfUnpriced(b)
			from.view = b.Build
			listed.Logged = b.State != build.Pricing.String()
			if row := max(0, a.step.Row); row < len(b.actions) {
				listed.Said = b.reportedStep(b.actions[row])
			}
		}
		if len(a.Manifest) > 0 {
			listed.Early = &resultcheck.Early{Result: idOf(a.Manifest), Worker: a.worker, Slashed: a.slashed, Held: a.Held}
		}
		if len(a.Worker) > 0 {
			from.direct = directAnswer(a.WorkerName, a.Worker, a.Action, a.Manifest, a.Signature)
		}
		l.add(listed, from)
	}
	return len(builds)
}

// awaitInvocationRecord returns the farm's record of an invocation, once the coordinators have finished verifying the invocation's direct answers.
func (f *Farm) awaitInvocationRecord(ctx context.Context, id string) (*gavelv1.InvocationRecord, error) {
	for pauses := (retry.Backoff{First: 200 * time.Millisecond, Most: 2 * time.Second}); ; {
		record, err := f.Invocation(ctx, id)
		if err != nil {
			return nil, refusal.Plain(err)
		}
		open := map[string]bool{}
		for _, action := range record.Open {
			open[string(action)] = true
		}
		if !slices.ContainsFunc(dedupeAnswers(record.Answers), func(a *gavelv1.InvocationAnswer) bool { return a.Step == nil && open[string(a.Action)] }) {
			return record, nil
		}
		if !pauses.Pause(ctx) {
			return nil, ctx.Err()
		}
	}
}

// dedupeAnswers removes duplicate answers. The farm records a direct answer twice: first without a Step, and later with the
// Step (build and row) that gave its verdict. dedupeAnswers keeps the first record, and copies the Step into it.
func dedupeAnswers(all []*gavelv1.InvocationAnswer) (out []*gavelv1.InvocationAnswer) {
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
