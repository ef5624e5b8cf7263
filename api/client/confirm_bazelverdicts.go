package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/api/storedaction"
	"gavel/cas"
	"gavel/cas/tree"
	"gavel/internal/assurance"
	"gavel/internal/base/caches"
	"gavel/internal/base/shortid"
	"gavel/internal/display"
	"gavel/internal/proof/lineage"
	"gavel/internal/protocol/assurancepb"
	"gavel/internal/protocol/lineageclient"
	"gavel/raftfsm/build"
)

// verdictsAtOnce limits how many verdicts are awaited in parallel. An account may have only 64 open streams, and other
// CI jobs may use the same key.
const verdictsAtOnce = 16

// answer is one result that a run of Bazel received, together with the step (build and row) whose verdict applies to that result.
type answer struct {
	*gavelv1.InvocationAnswer
	step    lineage.Step
	build   *givenBuild // the step's build; not fetched (nil) if the command succeeded and all its runs agreed
	worker  build.ID    // that gave an early or direct answer; zero if it is not known
	slashed bool        // that worker was slashed in the answer's original build
	unknown error       // why the answer has no verdict
}

// verdictFinder looks up the verdict for each result that a run of Bazel received.
type verdictFinder struct {
	farm   *Farm
	store  blobSource
	builds sync.Map // build.ID → func() (*givenBuild, error), a caches.Once, so that each build is fetched only once
}

// verdictsOn waits until each answer has a verdict, or is known never to get one.
func (f *Farm) verdictsOn(ctx context.Context, recorded []*gavelv1.InvocationAnswer) (all []*answer, _ error) {
	store, err := f.blobs()
	if err != nil {
		return nil, err
	}
	for _, a := range recorded {
		all = append(all, &answer{InvocationAnswer: a})
	}
	v := &verdictFinder{farm: f, store: store}
	return all, cas.Parallel(ctx, verdictsAtOnce, all, v.awaitVerdict)
}

// awaitVerdict waits for the verdict on a result that Bazel received, and fills in a's fields. If the action got no verdict,
// awaitVerdict builds it again.
func (v *verdictFinder) awaitVerdict(ctx context.Context, a *answer) (err error) {
	var b *givenBuild
	a.worker = idOf(a.Worker)
	if a.Step != nil {
		if a.step, err = lineageclient.Step(a.Step); err != nil || a.Plain {
			return err
		}
		if b, err = v.awaitBuild(ctx, a.step.Build); err != nil {
			return err
		}
		a.identifyWorker(b)
	}
	if len(a.Manifest) > 0 && !b.hasFinalResult(a.step.Row) {
		if b, a.unknown = v.rebuild(ctx, a, b); a.unknown != nil {
			a.unknown = fmt.Errorf("a provisional answer to Bazel has no verdict, and the action could not be built again: %w", a.unknown)
			return ctx.Err()
		}
		a.step = lineage.Step{Build: build.ID(b.Id), Row: lineage.Alone}
	}
	a.build = b
	return nil
}

// identifyWorker finds the worker behind a result that Bazel got before its verdict. If the answer names no worker, and
// only one builder committed to a result in build b, that builder is stored in a.worker. Then a.slashed is set to
// whether a.worker was slashed (lost its stake) in b.
func (a *answer) identifyWorker(b *givenBuild) {
	builders := slices.DeleteFunc(slices.Clone(b.Attempts), func(run *gavelv1.Attempt) bool { return !committedAsBuilder(run) })
	if len(a.Worker) == 0 && len(builders) == 1 {
		a.worker = idOf(builders[0].WorkerId)
	}
	a.slashed = slices.ContainsFunc(b.Attempts, func(run *gavelv1.Attempt) bool { return run.Slashed && idOf(run.WorkerId) == a.worker })
}

// hasFinalResult reports whether b delivered a result for the row (action) that is readable, has a verdict and is not
// contradicted. It is false if b is nil or if the run hit a resource limit.
func (b *givenBuild) hasFinalResult(row int) bool {
	m := b.resultOf(row)
	if m == nil || m.Status.ResourceLimit() {
		return false
	}
	is := b.assuranceOf(row)
	is.Withdrawn = false
	return is.Meets(assurance.Order{}) == nil
}

// awaitBuild waits for a build's verdict, and returns the build with its actions and results loaded.
func (v *verdictFinder) awaitBuild(ctx context.Context, id build.ID) (*givenBuild, error) {
	once, _ := v.builds.LoadOrStore(id, caches.Once(func() (*givenBuild, error) {
		view, err := v.farm.awaitVerdict(ctx, &gavelv1.Build{Id: id[:]})
		if err != nil {
			return nil, err
		}
		b := &givenBuild{Build: view, assurance: assurancepb.Of(view)}
		if err := b.loadActionsAndResults(ctx, v.store); err != nil {
			return nil, fmt.Errorf("checking build %s: %w", shortid.Of(id), refusal.Plain(err))
		}
		return b, nil
	}))
	return once.(func() (*givenBuild, error))()
}

// rebuild submits the action behind the answer a again, alone, and waits for the verdict. The argument `earlier` is the
// build from which the answer first came, or nil.
func (v *verdictFinder) rebuild(ctx context.Context, a *answer, earlier *givenBuild) (*givenBuild, error) {
	var of *action.Action
	var err error
	if row := max(0, a.step.Row); earlier != nil && row < len(earlier.actions) {
		of = earlier.actions[row].Action
	} else if len(a.Action) != len(build.ID{}) {
		return nil, errors.New("the farm's record of the answer has no action digest")
	} else if of, err = storedaction.Action(ctx, storedReader{v.store}, cas.OfSum(build.ID(a.Action), int64(a.ActionBytes))); err != nil {
		return nil, err
	}
	for tries := 0; ; tries++ {
		id, err := v.submit(ctx, *of, a.Pool, a.Kind)
		if err != nil {
			return nil, err
		}
		b, err := v.awaitBuild(ctx, id)
		if err != nil || b.hasFinalResult(wholeBuild) {
			return b, err
		}
		if tries == assurancepb.MaxResubmissions {
			return nil, fmt.Errorf("build %s ended with the verdict %s: %s", shortid.Of(id), b.Verdict, display.GaveUpReason(b.Build))
		}
	}
}

// submit submits an action whose inputs are already in the store, to get a verdict on a result that Bazel received
// early. The build is free, because only private pools hand out results before their verdict. For any other pool,
// submit returns an error.
func (v *verdictFinder) submit(ctx context.Context, a action.Action, pool, kind string) (id build.ID, _ error) {
	f := v.farm
	info, err := f.Info(ctx)
	if err != nil {
		return id, err
	}
	logKey, err := f.publicLogKey()
	if err != nil {
		return id, err
	}
	o := &Order{Action: a, Pool: pool, Validators: DefaultValidators}
	terms, in, err := o.Terms(info, logKey)
	if err != nil {
		return id, err
	} else if in.Lane != build.LaneHouse.String() {
		return id, fmt.Errorf("the action's pool %s is not private, so a new build would cost credits", in.Name)
	}
	inputs, err := tree.Load(ctx, v.store, a.InputRoot, tree.Limits{})
	if err != nil {
		return id, err
	}
	_, imageBytes, err := f.resolveImage(ctx, a.Root)
	if err != nil {
		return id, err
	}
	store, err := f.blobs()
	if err == nil {
		err = o.uploadAction(ctx, store)
	}
	if err != nil {
		return id, err
	}
	domains := in.Domains
	terms.Kind = kind
	if kind != "" {
		domains = in.KindDomains[kind]
	}
	terms.Validators = min(terms.Validators, max(2, domains)-1)
	terms.ActionDigest, terms.ActionBytes, terms.InputBytes = o.Action.Digest.Sum(), uint64(o.Action.Digest.Size), uint64(inputs.Totals.Bytes)+imageBytes
	receipt, err := f.submit(ctx, terms, in, func() (*gavelv1.Receipt, error) { return f.Do(ctx, build.TypeSubmit, &build.Submit{Terms: *terms}) })
	if err != nil {
		return id, err
	}
	return lineageclient.Sum(receipt.Subject)
}
