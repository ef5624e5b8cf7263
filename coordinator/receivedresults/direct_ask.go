package receivedresults

import (
	"context"
	"errors"
	"fmt"
	"time"

	"gavel/api"
	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/internal/protocol/buildsize"
	"gavel/internal/protocol/sideoutputs"
	"gavel/internal/reapi/pipeline"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

const (
	// answerTimeout is how long a worker may take for a direct answer. After the timeout, the action is built in the usual
	// way. Only actions that usually take less than half a second are sent for a direct answer.
	answerTimeout = 2 * time.Second
	// uploadTimeout bounds the upload of outputs that did not come with an answer.
	uploadTimeout = time.Minute
)

// For returns the source of direct answers for an account that builds in a pool with the given number of validators.
func (d *Direct) For(account build.ID, pool string, validators uint32) pipeline.Direct {
	return asker{d, account, pool, validators}
}

// asker implements pipeline.Direct.
type asker struct {
	workers    *Direct
	account    build.ID
	pool       string
	validators uint32
}

// Idle implements pipeline.Direct.
func (q asker) Idle(root string) bool {
	_, ok := q.workers.find(q.pool, q.account, root, build.Need{}, q.validators, false)
	return ok
}

// Ask implements pipeline.Direct.
func (q asker) Ask(ctx context.Context, a *action.Action, client cas.Digest) (_ *pipeline.Given, err error) {
	w, ok := q.workers.find(q.pool, q.account, a.Root, buildsize.Of(a, nil).Need(), q.validators, true)
	if !ok {
		return nil, errors.New("no worker is idle")
	}
	defer func() { q.workers.release(w.workerStream, err == nil) }()
	errand, err := q.workers.farm.Blobs.Errand(ctx, w.worker, q.account, a.Digest)
	if err != nil {
		return nil, err
	}
	defer errand.End()
	sum := a.Digest.Sum()
	call := &gavelv1.DirectCall{ActionDigest: sum[:], ActionBytes: uint64(a.Digest.Size), Platform: a.Root, Account: q.account[:], Inputs: errand.Inputs(ctx)}
	call.SandboxProfile = w.profile.String()
	said, err := w.call(ctx, call, answerTimeout)
	if err != nil {
		return nil, fmt.Errorf("asking %s: %w", w.name, err)
	}
	if said.Declined != "" {
		return nil, fmt.Errorf("%s declined the action: %.200q", w.name, said.Declined)
	}
	g := &pipeline.Given{
		Client: client, Action: a.Digest, Manifest: new(build.Manifest), Worker: w.worker, WorkerName: w.name, Signature: said.Signature,
		Took: time.Duration(min(max(0, said.RunMicros), answerTimeout.Microseconds())) * time.Microsecond,
	}
	var cluster build.ID
	q.workers.farm.FSM.Read(func(st *raftfsm.State) { cluster = st.Cluster() })
	var upload func() error
	if said.More {
		upload = func() error {
			_, err := w.call(ctx, &gavelv1.DirectCall{Upload: true}, uploadTimeout)
			return err
		}
	}
	err = w.readAnswer(said, cluster, a, g.Manifest)
	var beside *sideoutputs.Annex
	if err == nil {
		beside, g.Run, err = readRun(said.Annex, a, g.Manifest)
	}
	if err == nil {
		err = errand.DeliverAnnexed(ctx, g.Manifest, beside, said.Files, upload)
	}
	if err != nil {
		w.drop() // it may wait for the call to upload
		return nil, fmt.Errorf("the answer of %s: %w", w.name, err)
	}
	return g, nil
}

// readAnswer decodes the manifest of a worker's answer. The manifest must describe a successful run of the action, and
// must be signed by that worker.
func (w candidate) readAnswer(said *gavelv1.DirectAnswer, cluster build.ID, a *action.Action, m *build.Manifest) error {
	if err := wire.VerifySignature(w.key, api.DirectAnswerBytes(cluster, w.worker, a.Digest.Sum(), cas.Of(said.Manifest).Sum()), said.Signature); err != nil {
		return err
	}
	if err := wire.Decode(said.Manifest, m); err != nil {
		return err
	}
	if err := m.Validate(); err != nil {
		return err
	}
	if m.Status != build.StatusExited || m.ExitCode != 0 {
		return errors.New("the command did not succeed")
	}
	_, _, err := a.Result(m)
	return err
}

// readRun decodes the annex (the side outputs) of an answer, which must describe exactly one run. It returns the annex
// and that run.
func readRun(raw []byte, a *action.Action, m *build.Manifest) (*sideoutputs.Annex, *sideoutputs.Run, error) {
	x, err := sideoutputs.Decode(raw)
	if err != nil {
		return nil, nil, err
	}
	if len(x.Runs) != 1 {
		return nil, nil, fmt.Errorf("the side outputs have %d runs, want 1", len(x.Runs))
	}
	return x, &x.Runs[0], x.Runs[0].Check(a, m, false)
}
