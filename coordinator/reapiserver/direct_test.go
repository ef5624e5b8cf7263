package reapiserver

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/coordinator/receivedresults"
	"gavel/internal/protocol/sideoutputs"
	"gavel/internal/reapi/pipeline"
	"gavel/internal/reapi/platform"
	"gavel/internal/testkit/fakefarm"
	"gavel/internal/testkit/fsmtest"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

const worker fsmtest.Key = "w1"

// prepared stores the action of a job as the farm builds it.
func (r *rig) prepared(name string) *pipeline.Prepared {
	must(r.bazel(here, owner).upload(name))
	store, blobs := newStore(r.Farm, requester.ID()), fakefarm.Job{Name: name}.Blobs()
	p := must(pipeline.Prepare(r.Context(), store, platform.Farm{}, blobs[0], blobs[1]))
	check(r.T, store.PutAll(r.Context(), p.Blobs))
	return p
}

func TestWhichDirectAnswersAreTaken(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	p, asker, output := r.prepared("a"), r.workers.For(requester.ID(), "house", 2), []byte("output")
	m := &build.Manifest{Status: build.StatusExited, Outputs: []build.Output{{Path: "out/a", Type: build.OutputFile, Digest: cas.Of(output).Sum(), Size: uint64(len(output))}}}
	var cluster build.ID
	r.driver.FSM.Read(func(st *raftfsm.State) { cluster = st.Cluster() })
	signed := func(by fsmtest.Key, m *build.Manifest, files ...[]byte) *gavelv1.DirectAnswer {
		signature := must(by.Sign(api.DirectAnswerBytes(cluster, worker.ID(), p.Action.Digest.Sum(), cas.Of(m.Bytes()).Sum())))
		return &gavelv1.DirectAnswer{Manifest: m.Bytes(), Signature: signature, Files: files, Annex: wire.Encode(&sideoutputs.Annex{Runs: []sideoutputs.Run{{TookMillis: 1}}})}
	}
	if _, err := asker.Ask(t.Context(), p.Action, cas.Empty); err == nil || asker.Idle(p.Action.Root) {
		t.Fatal("a worker is idle before one has offered itself")
	}
	for _, c := range []struct {
		said    *gavelv1.DirectAnswer
		refusal string
	}{
		{signed("w2", m, output), "signature"},
		{signed(worker, &build.Manifest{Status: build.StatusExited, ExitCode: 1}), "did not succeed"},
		{signed(worker, m), "was not sent"},
		{&gavelv1.DirectAnswer{Declined: "it is busy"}, "it is busy"},
		{signed(worker, m, output), ""},
	} {
		stream := must(gavelv1.NewDirectClient(r.with(worker)).Serve(t.Context()))
		for !asker.Idle(p.Action.Root) {
			time.Sleep(time.Millisecond)
		}
		go func() {
			if call, err := stream.Recv(); err == nil && build.ID(call.ActionDigest) == p.Action.Digest.Sum() {
				_ = stream.Send(c.said) // Ask shows if it does not come
			}
		}()
		g, err := asker.Ask(t.Context(), p.Action, cas.Empty)
		gone := must(r.Farm.Blobs.View(requester.ID()).Missing(t.Context(), []cas.Digest{cas.Of(output)}))
		if c.refusal == "" && (err != nil || g.Worker != worker.ID() || len(gone) > 0) || c.refusal != "" && (err == nil || !strings.Contains(err.Error(), c.refusal) || len(gone) == 0) {
			t.Errorf("%+v, %v, and the account lacks %v; want the refusal %q", g, err, gone, c.refusal)
		}
		for check(t, stream.CloseSend()); asker.Idle(p.Action.Root); {
			time.Sleep(time.Millisecond)
		}
	}
	r.wantCode("a requester offers itself", errorOf(must(gavelv1.NewDirectClient(r.with(other)).Serve(t.Context())).Recv()), codes.PermissionDenied)
}

func TestAnAccountHearsOnlyOfItsOwnRefutedAnswers(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	record := r.Book.Of(receivedresults.Order{Account: requester.ID()}, r.driver.FSM)
	for _, held := range []bool{true, false} {
		g := &pipeline.Given{Client: cas.Empty, Action: cas.Empty, Manifest: &build.Manifest{Status: build.StatusExited}, Worker: worker.ID(), WorkerName: string(worker)}
		check(t, record.Open(t.Context(), g))
		check(t, record.Close(g, pipeline.Outcome{Held: held}))
	}
	for k, want := range map[fsmtest.Key]int{requester: 1, other: 0} {
		if got := must(gavelv1.NewDirectClient(r.with(k)).Fallen(t.Context(), &gavelv1.FallenRequest{})); len(got.Answers) != want {
			t.Errorf("%s hears of %v", k, got)
		}
	}
	id := requester.ID()
	r.wantCode("no account", errorOf(gavelv1.NewDirectClient(r.with("stranger")).Fallen(t.Context(), &gavelv1.FallenRequest{})), codes.PermissionDenied)
	if got, err := gavelv1.NewDirectClient(r.with(other)).FallenHere(t.Context(), &gavelv1.FallenRequest{Account: id[:]}); err == nil {
		t.Errorf("an account that asks as a coordinator hears of %v", got)
	}
}
