package raftfsm

import "gavel/raftfsm/build"

// addToCache adds a build to the result cache if its result is verified and not
// withdrawn.
func (bs *builds) addToCache(b *build.Build) {
	if _, gone := bs.withdrawals.withdrawalOf(b.ID); b.Verified() && !gone {
		bs.verified[build.CacheKey(b.Requester, &b.Terms)] = b.ID
	}
}

// lookUpCached returns the cached build whose result can be reused for a submission.
func (bs *builds) lookUpCached(requester ID, t *build.Terms) (*build.Build, bool) {
	b, ok := bs.byID[bs.verified[build.CacheKey(requester, t)]]
	return b, ok
}

// endedByLimit reports whether a time or memory limit ended the runs with the delivered result. Such a result depends
// on the load of the machines, so the same action may pass the next time.
func endedByLimit(b *build.Build) bool {
	for i := range b.Attempts {
		if a := &b.Attempts[i]; a.State == build.AttemptOpened && a.Result() == b.Delivered {
			return a.Opening.Summary.Status.ResourceLimit()
		}
	}
	return false
}

// removeFromCache removes a build from the result cache, because its result was withdrawn.
func (bs *builds) removeFromCache(id ID) {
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
			bs.addToCache(o)
		}
	}
}
