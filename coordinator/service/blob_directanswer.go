package service

import (
	"context"
	"errors"
	"slices"
	"sync"

	"gavel/cas"
	"gavel/internal/protocol/sideoutputs"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// Errand is a worker's temporary permission to read an action's inputs and store its outputs. The worker needs it
// for a direct answer, in which it runs the action before any build is submitted. The farm state has no record of
// such an action, so the permission is valid only at this coordinator.
type Errand struct {
	blobs  *Blobs
	worker build.ID
	assignedAction
	result *build.Opening // the result's summary and annex; set only while the worker must upload files; guarded by errands.mu
}

// errands holds the workers' temporary permissions (see Errand) that have not been revoked yet.
type errands struct {
	mu sync.Mutex
	of map[build.ID][]*Errand // by worker
}

func (e *errands) actionsOf(worker build.ID) (out []assignedAction) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, x := range e.of[worker] {
		out = append(out, x.assignedAction)
	}
	return out
}

func (e *errands) uploadsOf(worker build.ID) (out []pendingListing) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, x := range e.of[worker] {
		if x.result != nil {
			out = append(out, uploadsOf(listingsOf(x.result), recipient{requester: x.requester})...)
		}
	}
	return out
}

// InPrivatePool reports whether an account is a worker of a private pool.
func InPrivatePool(st *raftfsm.State, account build.ID) bool {
	w, ok := st.Worker(account)
	return ok && isPrivate(st, w.Pool)
}

// Errand lets a worker read the blobs of a requester's action, until End is called on the returned value. The
// requester must own all the blobs. Otherwise the action could name another account's blob, and read it from the
// worker's cache.
func (b *Blobs) Errand(ctx context.Context, worker, requester build.ID, action cas.Digest) (*Errand, error) {
	if err := b.Holds(ctx, requester, action); err != nil {
		return nil, err
	}
	x := &Errand{blobs: b, worker: worker, assignedAction: assignedAction{requester, action}}
	b.errands.mu.Lock()
	defer b.errands.mu.Unlock()
	if b.errands.of == nil {
		b.errands.of = map[build.ID][]*Errand{}
	}
	b.errands.of[worker] = append(b.errands.of[worker], x)
	return x, nil
}

// End revokes the worker's access to the action's inputs and outputs.
func (x *Errand) End() {
	e := &x.blobs.errands
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.of[x.worker] = slices.DeleteFunc(e.of[x.worker], func(y *Errand) bool { return y == x }); len(e.of[x.worker]) == 0 {
		delete(e.of, x.worker)
	}
}

// Deliver stores a result for the requester. The parameter `files` holds the contents of output files. If some
// outputs are not in `files`, pass an `upload` function that makes the worker upload them. Otherwise pass nil.
func (x *Errand) Deliver(ctx context.Context, m *build.Manifest, files [][]byte, upload func() error) error {
	return x.DeliverAnnexed(ctx, m, nil, files, upload)
}

// DeliverAnnexed is like Deliver, for a result that may have side outputs, such as what the command printed. The
// argument `beside` lists them, and may be nil. They are stored and shared in the same way as the outputs.
func (x *Errand) DeliverAnnexed(ctx context.Context, m *build.Manifest, beside *sideoutputs.Annex, files [][]byte, upload func() error) error {
	b := x.blobs
	contents, whole, err := contentsOf(m, beside, files)
	if err != nil {
		return err
	}
	if upload == nil {
		if !whole {
			return errors.New("the manifest lists a file that was not sent")
		}
		return b.putOutputs(ctx, x.requester, recipient{requester: x.requester}, contents)
	}
	if err := b.putOutputs(ctx, x.worker, recipient{requester: x.requester}, contents); err != nil {
		return err
	}
	o := &build.Opening{Summary: m.Summarise()}
	if beside != nil {
		o.Annex = beside.Name()
	}
	b.errands.mu.Lock()
	x.result = o
	b.errands.mu.Unlock()
	if err := upload(); err != nil {
		return err
	}
	u, err := b.uploaded(ctx, x.worker, o)
	if err != nil {
		return err
	}
	return b.accounts.Grant(ctx, x.requester, u.blobs)
}
