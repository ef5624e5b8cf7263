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
	"gavel/internal/protocol/assured"
	"gavel/internal/protocol/sizing"
	"gavel/raftfsm/build"
	"gavel/raftfsm/draw"
)

// Journal remembers an order's build beyond the end of a process, so that a later process can wait for that build and
// need not pay for another. Its methods get a digest of all that the order asks for, with the inputs.
type Journal interface {
	// Resume returns a build that an earlier process has noted with this digest, and for which usable returns true.
	Resume(ctx context.Context, digest [32]byte, usable func(*gavelv1.Build) bool) (id [32]byte, found bool)
	// Note records the order's newest build. The farm may not have accepted that build yet, and may refuse it.
	Note(digest, id [32]byte)
}

// resumeWithin is how long a build can be resumed after its end. The farm may remove the outputs of older builds.
const resumeWithin = 24 * time.Hour

// digest identifies what a draft with uploaded inputs asks for. It leaves out the terms that change with time: the
// deadline, and the amounts that follow from the estimated run time.
func (d *draft) digest() [32]byte {
	o, t := d.order, d.terms
	raw, _ := json.Marshal([]any{ // these types always encode
		t.ActionDigest, t.Pool, t.LogKey, t.Validators, t.Vary, t.Expect, t.Warm,
		o.Cached, o.SamplePPM, o.Once, o.ExpectTime, o.MaxPrice, o.Budget, o.ValueAtRisk, o.Priority, o.WorthPerMinute,
	})
	return sha256.Sum256(raw)
}

// resumes reports whether b can take the place of a new build of the draft. It trusts the farm's record, not the journal.
func (d *draft) resumes(account [32]byte, b *gavelv1.Build) bool {
	t := d.terms
	same := bytes.Equal(b.Requester, account[:]) && bytes.Equal(b.ActionDigest, t.ActionDigest[:]) && b.Pool == t.Pool && b.Validators == t.Validators
	switch {
	case !same:
		return false
	case b.Verdict == "":
		return true
	case len(b.WithdrawnBy) > 0 || b.Status == sizing.Stopped || assured.Contradicted(b) != nil:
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

// resume returns the build that the order's journal has for a draft with uploaded inputs, or nil.
func (f *Farm) resume(ctx context.Context, d *draft) (*Placed, error) {
	if d.order.Journal == nil {
		return nil, nil
	}
	account, err := f.Account(ctx)
	if err != nil {
		return nil, err
	}
	id, found := d.order.Journal.Resume(ctx, d.digest(), func(b *gavelv1.Build) bool { return d.resumes(account, b) })
	if !found {
		return nil, nil
	}
	return &Placed{ID: id, Pool: d.pool, digest: d.digest()}, nil
}

// send submits a draft's terms. The journal gets the build's id first, because a process can end before the farm answers.
func (f *Farm) send(ctx context.Context, d *draft) (*gavelv1.Receipt, error) {
	var request [16]byte
	_, _ = rand.Read(request[:]) // never fails
	if d.order.Journal != nil {
		account, err := f.Account(ctx)
		if err != nil {
			return nil, err
		}
		d.order.Journal.Note(d.digest(), build.BuildID(f.Cluster(), account, request, d.terms))
	}
	return f.DoAs(ctx, request, build.TypeSubmit, &build.Submit{Terms: *d.terms})
}

// noting returns changed, but first tells the journal each build's id. It differs from the submitted one if the farm has
// answered with an earlier build, or if a build replaces the placed one.
func (p *Placed) noting(journal Journal, changed func(*gavelv1.Build)) func(*gavelv1.Build) {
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
