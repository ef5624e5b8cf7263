package client

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"slices"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/protocol/assurancepb"
	"gavel/internal/protocol/buildsize"
	"gavel/raftfsm/build"
	"gavel/raftfsm/draw"
)

// Journal stores the id of an order's build persistently, so that a later process can wait for that build instead of
// paying for another. Its methods identify the order by a digest of its options and inputs.
type Journal interface {
	// Resume returns a build that an earlier process has recorded with Note under this digest, and for which usable returns
	// true.
	Resume(ctx context.Context, digest [32]byte, usable func(*gavelv1.Build) bool) (id [32]byte, found bool)
	// Note records the order's newest build. The farm may not have accepted that build yet, and may refuse it.
	Note(digest, id [32]byte)
}

// resumeWithin is how long a build can be resumed after its end. The farm may remove the outputs of older builds.
const resumeWithin = 24 * time.Hour

// digest returns a hash of the draft's action, inputs and options, by which a Journal identifies the order. The inputs
// must be uploaded already. The hash omits the terms that change with time: the deadline, and the amounts that follow
// from the estimated run time.
func (d *draft) digest() [32]byte {
	o, t := d.order, d.terms
	raw, _ := json.Marshal([]any{ // these types always encode
		t.ActionDigest, t.Pool, t.LogKey, t.Validators, t.Vary, t.Expect, t.Warm,
		o.Cached, o.SamplePPM, o.Once, o.ExpectTime, o.MaxPrice, o.Budget, o.ValueAtRisk, o.Priority, o.WorthPerMinute,
	})
	return sha256.Sum256(append(raw, t.Kind...)) // an order without a kind has the digest that earlier releases gave it
}

// canResume reports whether the earlier build b can be used instead of submitting the draft as a new build. It decides by
// the farm's record of b, and does not trust the journal.
func (d *draft) canResume(account [32]byte, b *gavelv1.Build) bool {
	t := d.terms
	same := bytes.Equal(b.Requester, account[:]) && bytes.Equal(b.ActionDigest, t.ActionDigest[:]) && b.Pool == t.Pool && b.Validators == t.Validators
	switch {
	case !same:
		return false
	case b.Verdict == "":
		return true
	case len(b.WithdrawnBy) > 0 || b.Status == buildsize.Stopped || assurancepb.Contradicted(b) != nil:
		return false
	}
	rebuilt := slices.Contains([]string{build.Agreed.String(), build.Judged.String()}, b.Verdict)
	sampledOut := b.Verdict == build.Unsampled.String() && t.SamplePPM < draw.PPM
	switch {
	case !rebuilt && !sampledOut:
		return false
	case b.State != build.Settled.String():
		return true
	case rebuilt && t.Cached:
		return false // the farm's cache answers, unless the farm has a reason to doubt the result
	}
	return b.Delivered && d.info.FarmMillis-b.SettledMillis < resumeWithin.Milliseconds()
}

// resume returns the earlier build that the order's Journal has recorded for this draft, or nil if there is no usable
// one. The draft's inputs must be uploaded already.
func (f *Farm) resume(ctx context.Context, d *draft) (*Placed, error) {
	if d.order.Journal == nil {
		return nil, nil
	}
	account, err := f.Account(ctx)
	if err != nil {
		return nil, err
	}
	id, found := d.order.Journal.Resume(ctx, d.digest(), func(b *gavelv1.Build) bool { return d.canResume(account, b) })
	if !found {
		return nil, nil
	}
	reserved := d.order.Total.adopt(ctx, d.terms.Budget+d.terms.Priority)
	return &Placed{ID: id, Pool: d.pool, digest: d.digest(), inputs: d.inputs, reserved: reserved}, nil
}

// sendTerms submits a draft's terms to the farm. It first records the build's id in the order's Journal, because the process
// may end before the farm responds.
func (f *Farm) sendTerms(ctx context.Context, d *draft) (*gavelv1.Receipt, error) {
	var request [16]byte
	_, _ = rand.Read(request[:]) // never fails
	account, err := f.Account(ctx)
	if err != nil {
		return nil, err
	}
	d.sent = build.BuildID(f.Cluster(), account, request, d.terms)
	if d.order.Journal != nil {
		d.order.Journal.Note(d.digest(), d.sent)
	}
	return f.SubmitAs(ctx, request, d.terms, d.order.Purpose)
}

// withJournal wraps the callback `changed` so that each new build id is first recorded in the journal. The id differs from
// the submitted one if the farm has answered with an earlier build, or if another build replaces the placed one.
func (p *Placed) withJournal(journal Journal, changed func(*gavelv1.Build)) func(*gavelv1.Build) {
	if journal == nil {
		return changed
	}
	var noted [32]byte
	return func(b *gavelv1.Build) {
		if id := [32]byte(b.Id); id != noted {
			noted = id
			journal.Note(p.digest, id)
		}
		if changed != nil {
			changed(b)
		}
	}
}
