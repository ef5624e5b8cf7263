package direct

import (
	"context"
	"errors"
	"fmt"
	"time"

	"gavel/api"
	"gavel/api/action"
	"gavel/api/execution"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// For returns the direct answers of an account that builds in a pool, or nil if this coordinator has no book.
func (d *Desk) For(account build.ID, pool string) execution.Direct {
	if d.book == nil {
		return nil
	}
	return asker{d, account, pool}
}

// Owes reports whether there are answers that the farm has not decided about.
func (d *Desk) Owes() bool { return d.book != nil && len(d.book.opened()) > 0 }

// asker implements execution.Direct.
type asker struct {
	desk    *Desk
	account build.ID
	pool    string
}

// Idle implements execution.Direct.
func (q asker) Idle(root string) bool {
	_, ok := q.desk.find(q.pool, q.account, root, false)
	return ok
}

// Ask implements execution.Direct.
func (q asker) Ask(ctx context.Context, a *action.Action, client cas.Digest) (_ *execution.DirectAnswer, err error) {
	w, ok := q.desk.find(q.pool, q.account, a.Root, true)
	if !ok {
		return nil, errors.New("no worker is idle")
	}
	defer func() { q.desk.release(w.hand, err == nil) }()
	errand, err := q.desk.farm.Blobs.Errand(ctx, w.worker, q.account, a.Digest)
	if err != nil {
		return nil, err
	}
	defer errand.End()
	sum := a.Digest.Sum()
	said, err := w.call(ctx, &gavelv1.DirectCall{ActionDigest: sum[:], ActionBytes: uint64(a.Digest.Size), Platform: a.Root, Account: q.account[:]}, answerTimeout)
	if err != nil {
		return nil, fmt.Errorf("asking %s: %w", w.name, err)
	}
	if said.Declined != "" {
		return nil, fmt.Errorf("%s declines: %.200q", w.name, said.Declined)
	}
	r := &record{account: q.account, client: client, action: a.Digest, worker: w.worker, workerName: w.name, signature: said.Signature}
	var cluster build.ID
	q.desk.farm.FSM.Read(func(st *raftfsm.State) { cluster, r.givenMillis = st.Cluster(), st.Now() })
	var upload func() error
	if said.More {
		upload = func() error {
			_, err := w.call(ctx, &gavelv1.DirectCall{Upload: true}, uploadTimeout)
			return err
		}
	}
	err = w.readAnswer(said, cluster, a, &r.manifest)
	if err == nil {
		err = errand.Deliver(ctx, &r.manifest, said.Files, upload)
	}
	if err != nil {
		w.drop() // it may wait for the call to upload
		return nil, fmt.Errorf("the answer of %s: %w", w.name, err)
	}
	if err := q.desk.book.add(r); err != nil {
		return nil, err
	}
	answer := r.answer()
	answer.Log, answer.Took = said.Log, time.Duration(min(max(0, said.RunMicros), answerTimeout.Microseconds()))*time.Microsecond
	return answer, nil
}

// readAnswer decodes the manifest of an answer, which must be that of a success of the action, and signed by the worker.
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

func (r *record) answer() *execution.DirectAnswer {
	return &execution.DirectAnswer{Record: r.number, Client: r.client, WorkerName: r.workerName, Manifest: &r.manifest}
}

// Close implements execution.Direct.
func (q asker) Close(a *execution.DirectAnswer, o execution.Outcome) error {
	if o.Held {
		return q.desk.book.end(a.Record, nil)
	}
	return q.desk.book.end(a.Record, func(r *record) {
		r.build, r.row, r.verdict = o.Build.GetId(), -1, o.Build.GetVerdict()
		if o.Build != nil {
			r.row = int64(o.Row)
		}
	})
}

// Unconfirmed implements execution.Direct.
func (q asker) Unconfirmed() (out []*execution.DirectAnswer) {
	for _, r := range q.desk.book.adopt(q.account) {
		out = append(out, r.answer())
	}
	return out
}
