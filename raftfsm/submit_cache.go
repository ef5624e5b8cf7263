package raftfsm

import "gavel/raftfsm/build"

// remember adds a build to the result cache if its result is verified and not
// withdrawn.
func (bs *builds) remember(b *build.Build) {
	if _, gone := bs.withdrawals.withdrawalOf(b.ID); b.Verified() && !gone {
		bs.verified[build.CacheKey(b.Requester, &b.Terms)] = b.ID
	}
}

// answering returns the cached build whose result can be reused for a submission.
func (bs *builds) answering(requester ID, t *build.Terms) (*build.Build, bool) {
	b, ok := bs.byID[bs.verified[build.CacheKey(requester, t)]]
	return b, ok
}

// retract removes a build from the result cache, because its result was withdrawn.
func (bs *builds) retract(id ID) {
	old := bs.byID[id]
	if old == nil {
		return
	}
	key := build.CacheKey(old.Requester, &old.Terms)
	if bs.verified[key] != old.ID {
		return
	}
	delete(bs.verified, key)
	for _, id := range bs.settled { // oldest first, so that the newest remaining result ends up in the cache
		if o := bs.byID[id]; build.CacheKey(o.Requester, &o.Terms) == key {
			bs.remember(o)
		}
	}
}
