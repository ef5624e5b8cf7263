package service

import (
	"context"
	"errors"
	"fmt"

	"gavel/cas"
	"gavel/cas/tree"
	"gavel/cas/visibility"
	"gavel/internal/protocol/assurancepb"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// Needed returns the hashes of the blobs that must stay, however old they are. These are the inputs and results of
// running builds, even before their verdict. They also include the delivered results of builds that are still in
// the farm state, because a later submission can reuse those results. Needed fails if it cannot read a blob that
// it needs for this list, because with an incomplete list the garbage collector would delete blobs that are in
// use.
func (b *Blobs) Needed(ctx context.Context) (map[string]bool, error) {
	blobs, err := b.inUse(ctx, b.store, true, func(a assignedAction) (*visibility.Set, error) { return b.reaches.Of(ctx, a.requester, a.action) })
	if err != nil {
		return nil, err
	}
	hashes := make(map[string]bool, len(blobs))
	for d := range blobs {
		hashes[d.Hash] = true
	}
	return hashes, nil
}

// InUse is like Needed, but is used to evict blobs from this machine's disk. It asks no other machine, and reads
// actions and manifests from the local store `here`. It skips a build whose action is incomplete locally, so that
// one missing blob cannot stop eviction and fill the disk. If `settled` is false, InUse omits the results of
// settled builds.
func (b *Blobs) InUse(ctx context.Context, here cas.Store, settled bool) (map[cas.Digest]bool, error) {
	return b.inUse(ctx, here, settled, func(a assignedAction) (*visibility.Set, error) {
		set, err := visibility.Named(ctx, here, a.action, tree.DefaultLimits)
		if errors.Is(err, cas.ErrNotFound) {
			return new(visibility.Set), nil
		}
		return set, err
	})
}

func (b *Blobs) inUse(ctx context.Context, from cas.Store, settled bool, inputs func(assignedAction) (*visibility.Set, error)) (map[cas.Digest]bool, error) {
	var actions []assignedAction
	var listings []listing
	b.fsm.Read(func(st *raftfsm.State) {
		builds := st.Live()
		for _, x := range builds {
			actions = append(actions, assignedAction{x.Inputs(), cas.OfSum(x.Terms.ActionDigest, int64(x.Terms.ActionBytes))})
			if r, _ := b.early.lookup(x.ID); r.ready {
				listings = append(listings, r.listings...)
			}
		}
		if settled {
			builds = st.Builds()
		}
		for _, x := range builds {
			listings = append(listings, storedListings(x)...)
		}
	})
	blobs := make(map[cas.Digest]bool)
	for _, a := range actions {
		set, err := inputs(a)
		if err != nil {
			return nil, fmt.Errorf("finding the inputs of running builds: %w", err)
		}
		for _, d := range set.Digests() {
			blobs[d] = true
		}
	}
	for _, l := range listings {
		named, err := l.read(ctx, from)
		if err != nil && !errors.Is(err, cas.ErrNotFound) { // skip a lost manifest: there is no other way to find its outputs
			return nil, fmt.Errorf("finding the outputs of results: %w", err)
		}
		for _, d := range append(named, l.Digest) {
			blobs[d] = true
		}
	}
	return blobs, nil
}

// storedListings returns the manifest and annex of each result that the build records as stored.
func storedListings(b *build.Build) (out []listing) {
	for i := range b.Attempts {
		if a := &b.Attempts[i]; a.State == build.AttemptOpened && a.Stored {
			out = append(out, listingsOf(&a.Opening)...)
		}
	}
	return out
}

// leaseResult is called before a build's delivered result is reused for a new submission. It looks up the result's
// blobs, which protects them from garbage collection for a while. leaseResult refuses the submission if part of
// the result is no longer in the store.
func (s *Server) leaseResult(ctx context.Context, id build.ID) (build.Outcome, error) {
	var manifest listing
	s.FSM.Read(func(st *raftfsm.State) {
		if b, ok := st.Build(id); ok {
			if agreeing := b.Agreeing(); len(agreeing) > 0 {
				manifest.Digest = manifestDigest(&b.Attempts[agreeing[0]].Opening.Summary)
			}
		}
	})
	if manifest.Size == 0 {
		return build.Outcome{}, nil // the build has just left the farm state, so its result is not reused
	}
	var missing []cas.Digest
	blobs, err := manifest.read(ctx, s.Blobs.store)
	if err == nil {
		missing, err = s.Blobs.store.Missing(ctx, blobs)
	}
	if len(missing) > 0 || errors.Is(err, cas.ErrNotFound) {
		return build.Refuse(build.CodeRefused, "%s: submit without --cache", assurancepb.ResultEvicted), nil
	}
	if err != nil {
		return submissionError(ctx, err)
	}
	return build.Outcome{}, nil
}
