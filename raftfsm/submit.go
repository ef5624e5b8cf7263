package raftfsm

import "gavel/raftfsm/build"

// Submission is the result of checking a submitted build. If Taken, Answered or Joined is true, no money moves, and
// Outcome.Subject is a build that is already in the farm state.
type Submission struct {
	Outcome  build.Outcome
	Taken    bool // the submission is a duplicate; Outcome.Subject is the build that the original created
	Answered bool // cache hit: the verified result of the build Outcome.Subject is reused
	Joined   bool // the request waits for the equal build Outcome.Subject, which is under way
}

// Submission checks a submitted build. Both Apply and the coordinator that receives the submission call
// this method, so that they give the same answer.
func (s *State) Submission(sender ID, request [16]byte, t *build.Terms) Submission {
	if t.Replaces != (ID{}) && !s.Rules().Has(build.RuleTries) {
		return Submission{Outcome: refuseTry()}
	} else if t.Replaces != (ID{}) {
		if id, ok := s.NextTry(build.TryKey(sender, t.Replaces, t)); ok {
			return s.shareTry(id, t)
		}
	}
	judged := s.classifySubmission(sender, request, t, func() build.Outcome { return s.CheckSubmit(sender, t) })
	if judged.Taken || judged.Answered {
		return judged
	}
	if b := s.joinable(sender, t); b != nil { // also after a refusal, because a request that joins needs no credits and no workers
		return Submission{Outcome: build.Outcome{Subject: b.ID}, Joined: true}
	}
	return judged
}

func (j *Submission) makesBuild() bool {
	return j.Outcome.Code == build.Done && !j.Taken && !j.Answered && !j.Joined
}

// classifySubmission decides whether a submission is a duplicate, is refused, is a cache hit, or needs a new build. It
// calls check to validate the submission, except for a duplicate.
func (s *State) classifySubmission(requester ID, request [16]byte, t *build.Terms, check func() build.Outcome) Submission {
	id := build.BuildID(s.cluster, requester, request, t)
	if _, ok := s.Build(id); ok {
		return Submission{Outcome: build.Outcome{Subject: id}, Taken: true}
	}
	if out := check(); out.Code != build.Done {
		return Submission{Outcome: out}
	}
	if hit, ok := s.cached(requester, t); ok {
		return Submission{Outcome: build.Outcome{Subject: hit.ID}, Answered: true}
	}
	return Submission{}
}

// submit creates a build for a submission, unless it was sent before, an earlier
// result can be reused, or an equal build is under way.
func (s *State) submit(sender ID, request [16]byte, t *build.Terms) build.Outcome {
	judged := s.Submission(sender, request, t)
	if judged.Joined {
		b := s.builds.liveBuild(judged.Outcome.Subject)
		b.Joined++
		s.changed(b)
	}
	if !judged.makesBuild() {
		return judged.Outcome
	}
	return s.createBuild(sender, request, t, nil)
}

// createBuild creates a build. order is the standing order that the build is submitted under, or nil if the
// requester signed the terms.
func (s *State) createBuild(requester ID, request [16]byte, t *build.Terms, order *build.StandingOrder) build.Outcome {
	pool, _ := s.markets.pool(t.Pool)
	e, done := s.env(pool)
	defer done()
	b := build.Take(e, requester, s.participants.operatorOf(requester), request, t, s.builds.submitted())
	if order != nil {
		s.orders.recordSubmitted(order, b)
	}
	s.jobs.recordSubmitted(b, pool)
	s.inheritWaiting(b)
	s.builds.add(b)
	s.changed(b)
	return build.Outcome{Subject: b.ID}
}

// CheckSubmit returns the outcome that Apply would give for a submission now.
func (s *State) CheckSubmit(requester ID, t *build.Terms) build.Outcome {
	return s.checkSubmit(requester, t, false)
}

func (s *State) checkSubmit(requester ID, t *build.Terms, grace bool) build.Outcome {
	if r := s.Rules(); t.Provisional && !r.Has(build.RuleIdleRebuilds) || t.Builder != (ID{}) && !r.Has(build.RuleDirectBuilder) {
		// Older releases refuse such terms as malformed. This check comes first so that all releases give the same code.
		return build.Refuse(build.CodeMalformed, "builds with provisional results need rules %d or newer (gavel cluster rules)", build.RuleIdleRebuilds.Since())
	}
	if t.Kind != "" && (!s.Rules().Has(build.RulePlatforms) || !s.validKind(t.Kind)) { // the same refusal code as in older releases
		return build.Refuse(build.CodeMalformed, `a machine kind in a build's terms needs rules %d or newer, and must have 1 to 64 letters, digits, ".", "_" or "-"`, build.RulePlatforms.Since())
	}
	if len(t.Warm) > 0 && !s.Rules().Has(build.RuleWarmBuilds) || t.Once && !s.Rules().Has(build.RuleBuildsOnce) { // the same refusal code as in older releases
		return build.Refuse(build.CodeMalformed, "warm builds and builds without rebuilds need rules %d or newer (gavel cluster rules)", build.RuleWarmBuilds.Since())
	}
	if t.Size.Declared() && !s.Rules().Has(build.RuleDeclaredSize) { // the same refusal code as in older releases
		return build.Refuse(build.CodeMalformed, "a declared size needs rules %d or newer (gavel cluster rules)", build.RuleDeclaredSize.Since())
	}
	if !s.groupKeys.ready() {
		return keyMissing()
	}
	pool, out := s.poolFor(requester, t.Pool, grace)
	if out.Code != build.Done {
		return out
	}
	if _, hit := s.cached(requester, t); hit {
		return build.Outcome{}
	}
	if out := s.checkTry(requester, t); out.Code != build.Done {
		return out
	}
	if out := s.roomForBuild(); out.Code != build.Done {
		return out
	}
	return build.Acceptable(s.readOnlyEnv(pool), requester, s.participants.operatorOf(requester), t)
}

func keyMissing() build.Outcome {
	return build.Refuse(build.CodeNotReady, "the coordinators have not generated their key yet: try again in a moment")
}

// Prospect reports whether a build with terms t would be accepted now, and whether it could begin. It makes the checks
// of CheckSubmit that do not depend on the requester, but does not check that the farm's rules are new enough for the
// terms. It visits all workers of the pool, and changes nothing.
func (s *State) Prospect(t *build.Terms) build.Prospect { return s.ProspectAfter(build.Departure{}, t) }

// ProspectAfter returns the result that Prospect would give if the worker d.Worker had stopped taking work, or had
// withdrawn the stake d.Unstaked. It changes nothing.
func (s *State) ProspectAfter(d build.Departure, t *build.Terms) build.Prospect {
	pool, out := s.openPool(t.Pool)
	if out.Code != build.Done {
		return build.Prospect{Obstacle: out}
	}
	e := s.readOnlyEnv(pool)
	d.Suppose(e)
	p := e.Prospect(t)
	switch full := s.roomForBuild(); {
	case !s.groupKeys.ready():
		p.Obstacle, p.WaitMillis = keyMissing(), 0
	case full.Code != build.Done:
		p.Obstacle, p.WaitMillis = full, 0
	case p.Obstacle.Code == build.Done && s.groupKeys.draining():
		p.Obstacle, p.WaitMillis = build.Refuse(build.CodeNotReady, "the coordinators are changing their group key"), t.DeadlineMillis-s.now
	}
	return p
}

// openPool returns the named pool if it takes new builds.
func (s *State) openPool(name string) (*build.Pool, build.Outcome) {
	pool, ok := s.markets.pool(name)
	if !ok {
		return nil, build.Refuse(build.CodeRefused, "there is no pool %q", name)
	}
	if closed, _ := s.PoolStanding(name); closed {
		return nil, build.Refuse(build.CodeNotAllowed, "pool %q is closed and takes no new builds: choose another with --pool (gavel pool list shows them)", name)
	}
	return pool, build.Outcome{}
}

// poolFor returns the named pool if the requester may submit to that pool. If grace is set, the requester
// may also be a CI job that has ended.
func (s *State) poolFor(requester ID, name string, grace bool) (*build.Pool, build.Outcome) {
	pool, out := s.openPool(name)
	if out.Code != build.Done {
		return nil, out
	}
	if j, ok := s.jobs.job(requester); (j.Ended || ok && s.wall >= j.UntilWallMillis) && !grace {
		return nil, build.Refuse(build.CodeNotAllowed, "the key of this CI job has ended and can submit no more builds: a longer job needs a rule with a longer --lifetime (gavel ci add)")
	}
	if _, ok := s.participants.account(s.jobs.principal(requester)); !ok {
		return nil, build.Refuse(build.CodeUnknownAccount, "the requester has no account")
	}
	if pool.Lane == build.LaneHouse && !s.mayUsePrivatePools(requester) {
		return nil, s.privateRefusal(requester, "requester")
	}
	return pool, build.Outcome{}
}

// roomForBuild returns a refusal if the farm has too many builds. It counts the live builds, and also the
// settled builds whose certificate the coordinators have yet to sign. Otherwise the settled builds would
// pile up without limit whenever the coordinators cannot sign.
func (s *State) roomForBuild() build.Outcome {
	maximum := MaxLive
	if s.Rules().Has(build.RuleHigherBounds) {
		maximum = MaxUnderWay
	}
	if n := s.builds.liveCount() + s.evidence.uncertified() + s.oldGroups.uncertified(); n >= maximum {
		return build.Refuse(build.CodeBusy, "the farm is full: %d builds are under way or waiting for their certificate; try again later", n)
	}
	return build.Outcome{}
}

// cached returns the retained build whose result can be reused for a
// submission, if there is one.
func (s *State) cached(requester ID, t *build.Terms) (*build.Build, bool) {
	pool, ok := s.markets.pool(t.Pool)
	if !ok || !t.Cached || t.Replaces != (ID{}) { // a next try must exist, so that the earlier one leads to it
		return nil, false
	}
	owners := []ID{requester}
	if j, isJob := s.jobs.job(requester); isJob && !j.Isolated {
		owners = append(owners, j.Rule)
	}
	for _, owner := range owners {
		if b, ok := s.builds.lookUpCached(owner, t); ok && s.answers(b, t, pool) {
			return b, true
		}
	}
	return nil, false
}

// answers reports whether the cached build b is good enough for a submission.
func (s *State) answers(b *build.Build, t *build.Terms, pool *build.Pool) bool {
	switch {
	case !b.Answers(t, pool.Lane == build.LaneHouse), b.Stopped(s.PoolOf(b)):
		return false
	case s.Rules().Has(build.RuleLimitsNotCached) && endedByLimit(b):
		return false
	case !s.Rules().Has(build.RuleCacheKnowsTools):
		return true
	}
	o := t.Order()
	o.Unchosen = s.Rules().Has(build.RuleOddsKept) && s.wantsAnotherDraw(b, -1, o)
	return s.meets(b, -1, o) == nil
}
