package raftfsm

import "gavel/raftfsm/build"

// joinable returns the oldest build under way that a submission may join, or nil.
func (s *State) joinable(requester ID, t *build.Terms) *build.Build {
	if !t.Cached || t.Provisional || t.Replaces != (ID{}) {
		return nil
	}
	pool, out := s.poolFor(requester, t.Pool, false)
	if out.Code != build.Done {
		return nil
	}
	profile, _ := s.Profile(pool.Name)
	for _, b := range s.builds.equalUnderWay(requester, t) {
		if b.Profile == profile && b.CanServe(t, pool) {
			return b
		}
	}
	return nil
}

// equalUnderWay returns the joinable builds that have the cache key of a submission, oldest first.
func (bs *builds) equalUnderWay(requester ID, t *build.Terms) []*build.Build {
	return bs.joinable[build.CacheKey(requester, t)]
}

// indexForJoins lists a build among those that a submission may join, until it has settled.
func (bs *builds) indexForJoins(b *build.Build) {
	if !b.Joinable() {
		return
	}
	key := build.CacheKey(b.Requester, &b.Terms)
	if bs.joinable[key] = setListed(bs.joinable[key], b, b.State != build.Settled); len(bs.joinable[key]) == 0 {
		delete(bs.joinable, key)
	}
}

// indexTry notes that b is the next try of an earlier build, if it is one.
func (bs *builds) indexTry(b *build.Build) {
	if b.Terms.Replaces != (ID{}) {
		bs.nextTries[build.TryKey(b.Requester, b.Terms.Replaces, &b.Terms)] = b.ID
	}
}

func (bs *builds) forgetTry(b *build.Build) {
	if b.Terms.Replaces != (ID{}) {
		delete(bs.nextTries, build.TryKey(b.Requester, b.Terms.Replaces, &b.Terms))
	}
}

func (bs *builds) nextTry(key ID) (ID, bool) {
	id, ok := bs.nextTries[key]
	return id, ok
}

// NextTry returns the build that has the key build.TryKey, if the farm state still has that build.
func (s *State) NextTry(key ID) (ID, bool) { return s.builds.nextTry(key) }

// checkTry refuses terms that cannot replace the build which they name. The farm state may have dropped that build, so an
// unknown id is no error. The coordinators then make the check before they lead from one try to the next.
func (s *State) checkTry(requester ID, t *build.Terms) build.Outcome {
	if earlier, ok := s.Build(t.Replaces); ok && earlier.Requester == requester {
		return earlier.CheckNextTry(t)
	}
	return build.Outcome{}
}

// shareTry answers terms with the next try that exists already, unless that try is checked less than they demand.
func (s *State) shareTry(id ID, t *build.Terms) Submission {
	if next, _ := s.Build(id); !next.Terms.DemandsAllOf(t) {
		return Submission{Outcome: build.Refuse(build.CodeWrongState, "the build that this one replaces has a next try with less checking")}
	}
	return Submission{Outcome: build.Outcome{Subject: id}, Taken: true}
}

// inheritWaiting passes the requests that waited for an earlier try on to the next one.
func (s *State) inheritWaiting(b *build.Build) {
	if earlier, ok := s.Build(b.Terms.Replaces); ok && earlier.Requester == b.Requester {
		b.Joined = earlier.Waiting() - 1
	}
}

// refuseTry returns the refusal of terms that name an earlier try where that is not possible. Older releases cannot decode
// such terms, so this check comes before all others, and gives their code.
func refuseTry() build.Outcome {
	return build.Refuse(build.CodeMalformed, "only an account itself can try a build again, and only under rules %d or newer", build.RuleTries.Since())
}
