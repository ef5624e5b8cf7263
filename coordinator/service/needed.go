package service

import (
	"context"
	"errors"
	"fmt"

	"gavel/cas"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// need is an action or a listing, with an account that may read it.
type need struct {
	account build.ID
	blob    listing
}

// Needed returns the hashes of the blobs that must stay, however old they are: the inputs
// and results of running builds, also before their verdict, and the delivered results of builds that are still in the
// farm state, because those can answer a later submission. It fails if any blob cannot be
// read, because the sweeper would otherwise delete blobs that are in use.
func (b *Blobs) Needed(ctx context.Context) (map[string]bool, error) {
	var actions, manifests []need
	b.fsm.Read(func(st *raftfsm.State) {
		for _, x := range st.Live() {
			actions = append(actions, need{x.Inputs(), listing{Digest: cas.OfSum(x.Terms.ActionDigest, int64(x.Terms.ActionBytes))}})
			if r, _ := b.early.of(x.ID); r.ready {
				manifests = append(manifests, needsOf(r.worker, r.listings)...)
			}
		}
		for _, x := range st.Builds() {
			manifests = append(manifests, storedManifests(x)...)
		}
	})
	hashes := make(map[string]bool)
	for _, n := range actions {
		set, err := b.reaches.Of(ctx, n.account, n.blob.Digest)
		if err != nil {
			return nil, fmt.Errorf("finding the inputs of running builds: %w", err)
		}
		for _, d := range set.Digests() {
			hashes[d.Hash] = true
		}
	}
	for _, n := range manifests {
		blobs, err := b.listed(ctx, n.account, n.blob)
		if errors.Is(err, cas.ErrNotFound) {
			continue // the manifest is damaged or was lost with its store, so its outputs cannot be found
		}
		if err != nil {
			return nil, fmt.Errorf("finding the outputs of results: %w", err)
		}
		hashes[n.blob.Hash] = true
		for _, d := range blobs {
			hashes[d.Hash] = true
		}
	}
	return hashes, nil
}

// storedManifests returns the manifests and annexes of a build's results that are recorded as stored.
func storedManifests(b *build.Build) (out []need) {
	for i := range b.Attempts {
		if a := &b.Attempts[i]; a.State == build.AttemptOpened && a.Stored {
			out = append(out, needsOf(a.Worker, listingsOf(&a.Opening))...)
		}
	}
	return out
}

func needsOf(account build.ID, listings []listing) (out []need) {
	for _, l := range listings {
		out = append(out, need{account, l})
	}
	return out
}
