package service

import (
	"context"
	"slices"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/cas/visibility"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// Inputs returns the input blobs of the permitted action that the worker probably does not have yet.
func (x *Errand) Inputs(ctx context.Context) [][]byte {
	return x.blobs.inputsToPush(ctx, x.worker, []assignedAction{x.assignedAction}, pushBytes)
}

// inputsToPush returns the input blobs of a worker's new actions that its recent actions did not have, so that they can be
// sent with the assignment. They are read with the worker's rights. It gives up after pushTimeout and returns none,
// because the worker's other duties wait meanwhile. The blobs have at most room bytes. The worker fetches any that are left out.
func (b *Blobs) inputsToPush(ctx context.Context, worker build.ID, actions []assignedAction, room int64) [][]byte {
	if len(actions) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, pushTimeout)
	defer cancel()
	read := make(chan [][]byte, 1)
	go func() { // a disk that hangs ignores ctx
		read <- readSmall(ctx, visibility.NewView(b.store, b.Access(), worker), b.chooseInputs(ctx, worker, actions, room))
	}()
	select {
	case blobs := <-read:
		return blobs
	case <-ctx.Done():
		return nil
	}
}

// pushRoom returns how many bytes of inputs may go with a worker's assignments.
func pushRoom(st *raftfsm.State, worker build.ID, a *gavelv1.Assignments) int64 {
	if w, ok := st.Worker(worker); ok && isPrivate(st, w.Pool) {
		return pushBytes
	}
	if len(a.Auctions) > 0 || len(a.Reveals) > 0 {
		return bidderPushBytes
	}
	return sellerPushBytes
}

// chooseInputs selects the input blobs to send along with a worker's new actions, and remembers those actions as the
// worker's most recent ones.
//
// It sends either all directories that the worker lacks for an action, or none. The same goes for the action's files.
// Sending only some would save nothing, because the worker would still need a round trip for the rest.
func (b *Blobs) chooseInputs(ctx context.Context, worker build.ID, actions []assignedAction, room int64) (chosen []cas.Digest) {
	last, _ := b.visited.Get(worker) // of two calls at once, one may be forgotten, and its blobs are sent again
	for _, a := range actions {
		var had []*visibility.Set
		for _, l := range last {
			if s := b.reaches.Remembered(l.requester, l.action); s != nil {
				had = append(had, s)
			}
		}
		if s, err := b.reaches.Named(ctx, a.requester, a.action); err == nil {
			chosen = append(chosen, s.Beyond(had, &room)...)
		}
		last = slices.DeleteFunc(slices.Clone(last), func(l assignedAction) bool { return l == a })
		last = slices.Insert(last[:min(len(last), lastActions-1)], 0, a)
	}
	b.visited.Add(worker, last)
	return cas.Unique(chosen)
}

// readSmall returns the content of blobs. It stops at the first that it cannot read.
func readSmall(ctx context.Context, from cas.Store, ds []cas.Digest) [][]byte {
	together, blobs := cas.ReadBulk(ctx, from, ds), make([][]byte, len(ds))
	var rest []int
	for i, d := range ds {
		if blobs[i] = together[d]; blobs[i] == nil {
			rest = append(rest, i)
		}
	}
	_ = cas.Parallel(ctx, pushReaders, rest, func(ctx context.Context, i int) error { // the worker's own fetch reports the error
		raw, err := cas.ReadAll(ctx, from, ds[i])
		if err == nil {
			blobs[i] = raw
		}
		return err
	})
	return slices.DeleteFunc(blobs, func(raw []byte) bool { return raw == nil })
}
