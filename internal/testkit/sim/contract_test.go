package sim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"testing"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/cas"
	"gavel/internal/assurance"
	"gavel/internal/protocol/assurancepb"
	"gavel/internal/protocol/sideoutputs"
	"gavel/internal/reapi/pipeline"
	"gavel/internal/testkit/fakefarm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// No real farm ever resumed a build, because its list of recent builds named no pool. The pipeline's tests passed,
// because their farm is a fake. This test holds the fake and both forms of a real farm to what the pipeline relies on.
func TestTheContractOfAPipelineWithItsFarm(t *testing.T) {
	withJobs(t, 4, 2, func(t *testing.T, s *sites, r *jobs) {
		for i, pool := range []string{poolHouse, poolRate} {
			priced, fake := pool == poolRate, fakefarm.New(t)
			if priced {
				fake.Set(func(s *fakefarm.Settings) { s.Price = escrow.One })
			}
			holdTo(t, "the fake, "+pool, fake.Config(), priced, func(j job) { fake.Upload(j) })

			m := must(s.member(2*i, way{pool: pool}))
			learn := func(j job) { r.learn(j) }
			holdTo(t, "a proxy, "+pool, must(m.parts(must(m.dial()))), priced, learn)

			m = must(s.member(2*i+1, way{pool: pool}))
			if priced {
				m.order.Total = drop / 2
			}
			token, _ := metadata.FromOutgoingContext(must(m.token()))
			holdTo(t, "a coordinator, "+pool, must(s.farm.nodes[1].parts(metadata.NewIncomingContext(s.ctx, token))), priced, learn)
		}
	})
}

// contract checks the parts of one pipeline.
type contract struct {
	*testing.T
	pipeline.Config
	ctx    context.Context
	form   string
	priced bool
	learn  func(job)
}

func holdTo(t *testing.T, form string, parts pipeline.Config, priced bool, learn func(job)) {
	c := &contract{t, parts, t.Context(), form, priced, learn}
	for _, check := range []func(){c.store, c.pool, c.builds, c.refusals, c.cancelling, c.cache, c.claims, c.record, c.runTimes} {
		check()
	}
}

// want reports a broken promise.
func (c *contract) want(kept bool, promise string, got ...any) bool {
	c.Helper()
	if !kept {
		c.Errorf("%s: want that %s; got %.300s", c.form, promise, fmt.Sprint(got...))
	}
	return kept
}

func (c *contract) read(d cas.Digest) (raw []byte, err error) {
	err = c.Store.Fetch(c.ctx, []cas.Digest{d}, func(_ cas.Digest, r io.Reader) (err error) {
		raw, err = io.ReadAll(r)
		return err
	})
	return raw, err
}

// submission takes a pipeline's submission instead of its farm.
type submission struct {
	pipeline.Farm
	terms *build.Terms
}

func (s *submission) Do(_ context.Context, _ build.Type, payload wire.Record) (*gavelv1.Receipt, error) {
	s.terms = &payload.(*build.Submit).Terms
	return nil, api.ErrNoCluster
}

// upload stores a job under a name that no other form has.
func (c *contract) upload(j job) (job, pipeline.Action) {
	j.Name = fmt.Sprintf("%s-%s", j.Name, cas.Of([]byte(c.form)).Hash[:8])
	c.learn(j)
	all := blobs{}
	for _, raw := range j.Blobs() {
		all.add(raw)
	}
	c.want(c.Store.PutAll(c.ctx, all) == nil, "blobs are stored")
	return j, pipeline.Action{Name: cas.Of(j.Blobs()[0])}
}

func (c *contract) execute(parts pipeline.Config, a pipeline.Action) (pipeline.Answer, error) {
	p := must(pipeline.New(c.ctx, parts))
	defer p.Close()
	return p.Execute(c.ctx, a)
}

// terms returns the terms under which a pipeline submits an action.
func (c *contract) terms(a pipeline.Action) *build.Terms {
	parts, spy := c.Config, &submission{Farm: c.Farm}
	parts.Farm = spy
	_, err := c.execute(parts, a)
	if spy.terms == nil {
		panic(err)
	}
	return spy.terms
}

func (c *contract) submit(t *build.Terms) build.ID {
	return build.ID(must(c.Farm.Do(c.ctx, build.TypeSubmit, &build.Submit{Terms: *t})).Subject)
}

// views returns all views of a build from now on.
func (c *contract) views(id build.ID) (all []*gavelv1.Build, _ error) {
	for v, err := range c.Farm.WatchBuild(c.ctx, id) {
		if err != nil {
			return all, err
		}
		all = append(all, v)
	}
	return all, nil
}

// listed checks that the newest of the recent builds has these terms, and returns it.
func (c *contract) listed(id build.ID, t *build.Terms) *gavelv1.Build {
	list := must(c.Recent(c.ctx))
	if !c.want(len(list) > 0 && build.ID(list[0].Id) == id, "Recent begins with the newest build", len(list), " builds") {
		return new(gavelv1.Build)
	}
	b := list[0]
	c.want(b.Pool == t.Pool, "Recent names the pool", b.Pool)
	c.want(bytes.Equal(b.Terms, wire.Encode(t)), "Recent has the terms", len(b.Terms), " bytes")
	c.want(build.ID(b.ActionDigest) == t.ActionDigest && b.ActionBytes == t.ActionBytes && b.SubmittedMillis > 0, "Recent names the action and its time", b)
	rest := proto.CloneOf(b)
	rest.Id, rest.Pool, rest.Terms, rest.ActionDigest, rest.ActionBytes = nil, "", nil, nil, 0
	rest.State, rest.SubmittedMillis, rest.SettledMillis, rest.Delivered = "", 0, 0, false
	c.want(proto.Size(rest) == 0, "Recent has no field that this test does not check", rest)
	return b
}

func (c *contract) store() {
	raw := []byte(c.form)
	d := cas.Of(raw)
	_, err := c.read(d)
	c.want(errors.Is(err, cas.ErrNotFound), "a missing blob is cas.ErrNotFound", err)
	missing, err := c.Store.Missing(c.ctx, []cas.Digest{d, cas.Empty})
	c.want(err == nil && slices.Equal(missing, []cas.Digest{d}), "Missing lists it, and never the empty blob", missing, err)
	err = c.Store.PutAll(c.ctx, blobs{d: raw})
	got, failed := c.read(d)
	c.want(errors.Join(err, failed) == nil && bytes.Equal(got, raw), "a stored blob can be read", err, failed)
	other := cas.Of([]byte("not " + c.form))
	c.want(c.Store.PutAll(c.ctx, blobs{other: raw}) != nil, "a blob with a wrong digest is refused")
	_, err = c.Store.Image(c.ctx, "docker://nothing@sha256:"+d.Hash)
	c.want(err != nil, "an unknown image is an error")
}

func (c *contract) pool() {
	_, a := c.upload(job{Name: "pool"})
	info, name := must(c.Farm.Info(c.ctx)), c.terms(a).Pool
	i := slices.IndexFunc(info.Pools, func(p *gavelv1.Pool) bool { return p.Name == name })
	if !c.want(i >= 0 && build.Rules(info.Rules) == build.NewestRules, "Info has the rules and the order's pool", info) {
		return
	}
	p := info.Pools[i]
	c.want(p.Slots > 0 && p.Workers > 0 && p.Domains > 0, "Info counts the pool's slots, workers and domains", p)
	c.want((p.Lane != build.LaneHouse.String()) == c.priced, "Info names the pool's lane", p.Lane)
	members := slices.DeleteFunc(must(c.Workers(c.ctx)), func(w *gavelv1.Worker) bool { return w.Absent || w.Pool != p.Name && w.Pool != p.Shares })
	c.want(len(members) == int(p.Workers), "Workers lists the pool's workers", len(members), " of ", p.Workers)
}

// builds follows a command that succeeds, and one that fails.
func (c *contract) builds() {
	for exit := range uint32(2) {
		j, a := c.upload(job{Name: fmt.Sprint("exit", exit), Takes: time.Second, Exit: exit})
		t := c.terms(a)
		id := c.submit(t)
		b := c.listed(id, t)
		c.want(b.State != build.Settled.String() && b.SettledMillis == 0 && !b.Delivered, "Recent shows that a build runs", b)
		all := must(c.views(id))
		v := all[len(all)-1]
		c.want(slices.ContainsFunc(all, func(v *gavelv1.Build) bool { return v.StartedMillis > 0 && v.CommittedMillis == 0 }), "a view shows the start")
		c.want(!slices.ContainsFunc(all, func(v *gavelv1.Build) bool { return v.Pool != t.Pool || build.ID(v.Id) != id }), "each view names build and pool")
		c.want(v.State == build.Settled.String() && v.Delivered && v.ExitCode == exit, "the last view is settled and delivered", v)
		times := []int64{1, v.SubmittedMillis, v.AwardedMillis, v.StartedMillis, v.CommittedMillis, v.VerdictMillis, v.SettledMillis}
		c.want(slices.IsSorted(times) && v.RunMillis >= j.Takes.Milliseconds(), "the view has the times in their order", times, v.RunMillis)
		is := assurancepb.Of(v)
		c.want(is.Meets(t.Order()) == nil && is.Confirmations == 2 && is.Failed == (exit != 0), "the view has the assurance", is)
		agreed := slices.DeleteFunc(slices.Clone(v.Attempts), func(a *gavelv1.Attempt) bool { return !a.Agreed || a.Seat == 0 })
		c.want(v.Winner != "" && len(agreed) == 2, "the view has the builder and its agreeing validators", v.Attempts)
		var cost escrow.Credits
		for _, move := range v.Transfers {
			if move.From == v.RequesterName {
				cost += escrow.Credits(move.Amount)
			} else if move.To == v.RequesterName {
				cost -= escrow.Credits(move.Amount)
			}
		}
		c.want(cost > 0 == c.priced && cost <= t.Budget, "the transfers add up to the cost", cost, " of ", t.Budget)
		c.want(len(must(c.views(id))) == 1, "a settled build has one view")
		b = c.listed(id, t)
		c.want(b.State == v.State && b.SettledMillis == v.SettledMillis && b.Delivered, "Recent shows that a build has settled", b)
		c.result(j, v)
	}
}

// result reads what a build has left.
func (c *contract) result(j job, v *gavelv1.Build) {
	m := new(build.Manifest)
	err := wire.Decode(must(c.read(cas.OfSum(build.ID(v.Manifest), int64(v.ManifestBytes)))), m)
	if c.want(err == nil && m.ExitCode == j.Exit && len(m.Outputs) == 1, "the manifest can be read", m, err) {
		out, err := c.read(cas.OfSum(m.Outputs[0].Digest, int64(m.Outputs[0].Size)))
		c.want(string(out) == fakefarm.Right(j.Name), "the output can be read", out, err)
	}
	run := must(sideoutputs.Decode(must(c.read(cas.OfSum(build.ID(v.Annex), int64(v.AnnexBytes)))))).Runs[0]
	printed, err := run.Stdout.Open(c.Order.LogKey, must(c.read(run.Stdout.Stored().Digest())))
	c.want(bytes.Equal(printed, fakefarm.Printed(j.Name)) && run.Stdout.Sealed.Size > 0 == c.priced, "stdout is stored, and encrypted in a priced pool", run, err)
	var log []byte
	for chunk, err := range c.Farm.ReadLog(c.ctx, build.ID(v.Id), true) {
		if c.want(err == nil, "the log can be read", err) {
			log = append(log, must(seal.OpenLog(c.Order.LogKey, build.ID(v.Id), build.ID(chunk.Lease), chunk.Offset, chunk.Data))...)
		}
	}
	c.want(bytes.Contains(log, fakefarm.Printed(j.Name)), "the log has what the command printed", string(log))
}

func (c *contract) refused(err error, code build.Code, what string) {
	c.Helper()
	refused, _ := errors.AsType[*api.RefusedError](err)
	c.want(refused != nil && refused.Code == code, fmt.Sprintf("%s is refused with code %v", what, code), fmt.Sprintf("%#v", err))
}

func (c *contract) refusals() {
	_, a := c.upload(job{Name: "refused"})
	t, unknown := c.terms(a), build.ID{'?'}
	absent := *t
	absent.ActionDigest = unknown
	_, err := c.Farm.Do(c.ctx, build.TypeSubmit, &build.Submit{Terms: absent})
	c.refused(err, build.CodeRefused, "an action that is not in the store")
	_, err = c.Farm.Do(c.ctx, build.TypeCancel, &build.Cancel{Build: unknown})
	c.refused(err, build.CodeUnknownBuild, "cancelling an unknown build")
	_, err = c.Farm.Do(c.ctx, build.TypeHurry, &build.Hurry{Build: unknown})
	c.refused(err, build.CodeUnknownBuild, "hurrying an unknown build")
	_, err = c.views(unknown)
	c.want(status.Code(err) == codes.NotFound, "an unknown build is NotFound", err)
	for _, err = range c.Farm.ReadLog(c.ctx, unknown, true) {
	}
	c.want(status.Code(err) == codes.NotFound, "the log of an unknown build is NotFound", err)
}

// cancelling cancels a build that a worker has begun.
func (c *contract) cancelling() {
	_, a := c.upload(job{Name: "cancelled", Takes: 3 * time.Second})
	t := c.terms(a)
	id := c.submit(t)
	for v := range c.Farm.WatchBuild(c.ctx, id) {
		if v.GetStartedMillis() > 0 {
			break
		}
	}
	_, err := c.Farm.Do(c.ctx, build.TypeCancel, &build.Cancel{Build: id})
	all := must(c.views(id))
	v := all[len(all)-1]
	c.want(err == nil && v.Verdict == build.Cancelled.String() && !v.Delivered && !c.listed(id, t).Delivered, "a cancelled build delivers nothing", err, v.Verdict)
}

// offer takes what a pipeline offers to the cache.
type offer struct {
	pipeline.Cache
	action pipeline.Action
	result *repb.ActionResult
}

func (o *offer) Keep(_ context.Context, a pipeline.Action, r *repb.ActionResult) error {
	o.action, o.result = a, r
	return nil
}

// offered builds a job, and returns its result, which the cache does not have yet.
func (c *contract) offered(j job) (pipeline.Action, *repb.ActionResult) {
	_, a := c.upload(j)
	parts, spy := c.Config, &offer{Cache: c.Cache}
	parts.Cache = spy
	answer := must(c.execute(parts, a))
	return spy.action, answer.Result
}

func (c *contract) cache() {
	a, r := c.offered(job{Name: "kept"})
	id, _, _ := pipeline.BuildOf(r.ExecutionMetadata.Worker)
	order := assurance.Order{Pool: must(c.views(id))[0].Pool, Validators: 2}
	misses := func(a pipeline.Action, o assurance.Order, what string) {
		c.Helper()
		_, err := c.Cache.Lookup(c.ctx, a, o)
		c.want(status.Code(err) == codes.NotFound, what+" is NotFound", err)
	}
	misses(a, order, "a new action")
	c.want(c.Cache.Keep(c.ctx, a, &repb.ActionResult{ExitCode: pipeline.Unkept, ExecutionMetadata: r.ExecutionMetadata}) == nil, "Keep takes Unkept")
	forged := proto.CloneOf(r)
	forged.OutputFiles[0].Digest = a.Name.Proto()
	c.want(c.Cache.Keep(c.ctx, a, forged) != nil, "Keep refuses what the build did not deliver")
	misses(a, order, "an action without a kept result")
	err := c.Cache.Keep(c.ctx, a, r)
	got, failed := c.Cache.Lookup(c.ctx, a, order)
	if c.want(errors.Join(err, failed) == nil, "a kept result is found", err, failed) {
		c.want(proto.Equal(got.OutputFiles[0], r.OutputFiles[0]) && bytes.Equal(got.StdoutRaw, r.StdoutRaw) && got.ExecutionMetadata.Worker == r.ExecutionMetadata.Worker, "it has outputs, stdout and build", got)
	}
	misses(a, assurance.Order{Pool: order.Pool, Validators: 3}, "a result for a stricter order")
	misses(a, assurance.Order{Pool: "another"}, "a result for another pool")
	a.Instance = "another"
	misses(a, order, "a result for another instance")

	a, r = c.offered(job{Name: "failed", Exit: 1})
	c.want(c.Cache.Keep(c.ctx, a, r) != nil, "Keep refuses a failure")
}

// claims has two requests ask for one action. Only in a private pool does the second follow the first.
func (c *contract) claims() {
	_, a := c.upload(job{Name: "claimed", Takes: 3 * time.Second})
	t, sum := c.terms(a), cas.Of([]byte(c.form)).Sum()
	var both []*gavelv1.Claim
	other := func(state *gavelv1.ClaimState, want gavelv1.ClaimState_Other, what string) {
		c.Helper()
		if c.priced {
			want = gavelv1.ClaimState_OTHER_UNSPECIFIED
		}
		c.want(state != nil && state.Other == want, fmt.Sprint(what, " is ", want), state)
	}
	for i, want := range []gavelv1.ClaimState_Other{gavelv1.ClaimState_OTHER_UNSPECIFIED, gavelv1.ClaimState_OTHER_QUEUED} {
		both = append(both, &gavelv1.Claim{Ticket: uint64(i), Action: sum[:], Stage: gavelv1.Claim_STAGE_ASKS, Pool: t.Pool})
		_, state, err := c.Claims.Ask(c.ctx, a, t.Order(), proto.CloneOf(both[i]))
		c.want(status.Code(err) == codes.NotFound, "Ask misses", err)
		other(state, want, "the answer to a claim")
	}
	id := c.submit(t)
	for v := range c.Farm.WatchBuild(c.ctx, id) {
		if v.GetStartedMillis() > 0 {
			break
		}
	}
	renew := func(i int, stage gavelv1.Claim_Stage) *gavelv1.ClaimState {
		both[i].Stage = stage
		return must(c.Claims.Renew(c.ctx, []*gavelv1.Claim{proto.CloneOf(both[i])}))[0]
	}
	both[0].Build = id[:]
	c.want(renew(0, gavelv1.Claim_STAGE_BUILDS).Wanted != c.priced, "a build with a follower is wanted")
	other(renew(1, gavelv1.Claim_STAGE_FOLLOWS), gavelv1.ClaimState_OTHER_AWARDED, "a build at a worker")
	renew(0, gavelv1.Claim_STAGE_FINISHED)
	other(renew(1, gavelv1.Claim_STAGE_FOLLOWS), gavelv1.ClaimState_OTHER_FINISHED, "a finished request")
}

func (c *contract) record() {
	a, r := c.offered(job{Name: "recorded"})
	id, _, _ := pipeline.BuildOf(r.ExecutionMetadata.Worker)
	g := &pipeline.Given{Client: a.Name, Action: a.Action.Digest, Manifest: &build.Manifest{Status: build.StatusExited}, Build: id}
	c.want(c.Record.Open(c.ctx, g) == nil && c.Record.Close(g, pipeline.Outcome{Held: true, Row: -1}) == nil, "an answer is opened and closed")
	c.want(c.Record.Withhold(c.ctx, id) == nil, "a result is withheld")
	c.want(len(c.Record.Unconfirmed()) == 0, "neither is unconfirmed")
}

func (c *contract) runTimes() {
	id := []byte("0123456789abcdef")
	for _, micros := range []int64{1, 2} {
		err := c.RunTimes.Report(c.ctx, []*gavelv1.RunTime{{Id: id, MeanMicros: micros}})
		c.want(err == nil, "a run time is taken", err)
	}
	times, err := c.RunTimes.Recall(c.ctx)
	var last int64
	for _, t := range times {
		if string(t.Id) == string(id) {
			last = t.MeanMicros
		}
	}
	c.want(err == nil && last == 2, "the newest run time of an action is recalled", last, err)
}
