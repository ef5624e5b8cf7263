package fakefarm

import (
	"context"
	"encoding/hex"
	"errors"
	"slices"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api/action"
	"gavel/cas"
	"gavel/internal/assurance"
	"gavel/internal/base/retry"
	"gavel/internal/protocol/assurancepb"
	"gavel/internal/reapi/pipeline"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// cache implements pipeline.Cache. Each user has their own.
type cache struct{ *Farm }

type cacheKey struct {
	user     build.ID
	action   cas.Digest
	instance string
}

func keyOf(a pipeline.Action) cacheKey {
	k := cacheKey{action: a.Name, instance: a.Instance}
	if a.User != nil {
		k.user = a.User.ID
	}
	return k
}

func (c cache) Lookup(_ context.Context, a pipeline.Action, o assurance.Order) (*repb.ActionResult, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	k := c.kept[keyOf(a)]
	if k == nil || k.is.Meets(o.For(k.test, k.place.Pool, k.place.Kind)) != nil {
		return nil, status.Error(codes.NotFound, "there is no result")
	}
	return k.result, nil
}

// kept is an entry of the cache.
type kept struct {
	result *repb.ActionResult
	is     assurance.Assurance
	test   bool
	place  action.Place
}

// Keep takes a moment, as a write does.
func (c cache) Keep(ctx context.Context, a pipeline.Action, r *repb.ActionResult) error {
	if !retry.Pause(ctx, time.Millisecond) {
		return ctx.Err()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	id, row, err := pipeline.BuildOf(r.GetExecutionMetadata().GetWorker())
	if err != nil || !c.find(id).View.Delivered {
		c.t.Errorf("the cache is offered a result without a verdict: %v", r)
		return status.Error(codes.InvalidArgument, "the build has no result")
	}
	if r.ExitCode == pipeline.Unkept {
		return nil
	}
	b := c.find(id)
	j, m := c.jobs[b.Jobs[max(0, row)]], new(build.Manifest)
	raw, err := c.Read(cas.OfSum(build.ID(b.View.Manifest), int64(b.View.ManifestBytes)))
	if err = errors.Join(err, wire.Decode(raw, m)); err != nil || r.ExitCode != 0 {
		return status.Errorf(codes.InvalidArgument, "the command failed, or its manifest is gone: %v", err)
	}
	for _, file := range r.OutputFiles {
		named := func(o build.Output) bool { return hex.EncodeToString(o.Digest[:]) == file.Digest.Hash }
		if !j.Test && !slices.ContainsFunc(m.Outputs, named) { // a test's files are in the annex
			return status.Error(codes.InvalidArgument, "the build delivered a different result")
		}
	}
	k := &kept{result: r, is: assurancepb.OfRow(b.View, row), test: j.Test}
	c.kept[keyOf(a)] = k
	if a.Prepared != nil {
		k.place = a.Place
	}
	return nil
}

// Answer is an entry of the record.
type Answer struct {
	pipeline.Given
	Outcome  *pipeline.Outcome // nil while it is open
	Cached   bool              // the cache had a result when it was closed
	Withheld bool              // then only Build is set
}

// Answers returns copies of the record's entries, oldest first.
func (f *Farm) Answers() (out []Answer) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, a := range f.answers {
		out = append(out, *a)
	}
	return out
}

// record implements pipeline.Record.
type record struct{ *Farm }

func (r record) Open(_ context.Context, g *pipeline.Given) error {
	if r.settings().NoRecord {
		return errors.New("the disk is full")
	}
	r.change(func() {
		g.Record = uint64(len(r.answers))
		r.answers = append(r.answers, &Answer{Given: *g})
	})
	return nil
}

func (r record) Close(g *pipeline.Given, o pipeline.Outcome) error {
	r.change(func() {
		a := r.answers[g.Record]
		if a.Outcome != nil {
			r.t.Errorf("answer %d is closed twice", g.Record)
		}
		a.Outcome, a.Cached = &o, r.kept[cacheKey{action: g.Client}] != nil
	})
	return nil
}

func (r record) Unconfirmed() (out []*pipeline.Given) {
	for _, a := range r.Answers() {
		if a.Outcome == nil && !a.Withheld {
			a.Build, a.Took, a.Run = build.ID{}, 0, nil // a coordinator does not store these
			out = append(out, &a.Given)
		}
	}
	return out
}

func (r record) Withhold(_ context.Context, of build.ID) error {
	r.change(func() { r.answers = append(r.answers, &Answer{Given: pipeline.Given{Build: of}, Withheld: true}) })
	return nil
}

// DirectWorker gives all direct answers.
var DirectWorker = build.ID{'d'}

// direct implements pipeline.Direct.
type direct struct{ *Farm }

func (d direct) Idle(string) bool { return d.settings().Direct }

func (d direct) Ask(ctx context.Context, a *action.Action, _ cas.Digest) (*pipeline.Given, error) {
	if _, _, err := d.readAction(a.Digest); err != nil {
		return nil, err
	}
	g := &pipeline.Given{Worker: DirectWorker, WorkerName: "direct", Signature: []byte("signed")}
	d.change(func() {
		j := d.jobs[a.Argv[1]]
		g.Manifest, _ = d.runJob(j)
		g.Took = j.Takes
		run := d.left(j, j.Takes, nil, build.ID{})
		g.Run = &run
	})
	if !retry.Pause(ctx, g.Took) || g.Manifest.ExitCode != 0 {
		return nil, errors.New("the command did not succeed")
	}
	return g, nil
}
