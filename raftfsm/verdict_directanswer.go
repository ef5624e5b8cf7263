package raftfsm

import (
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// answerMillis is the longest time between the signing of a direct answer and the submission of the build that verifies
// it. When an answer is refuted, its signature is checked against every key that the worker has had since this long
// before the submission. So a worker cannot disown its answers by replacing its key.
const answerMillis = 60_000

// refuteAnswer gives a worker penalty points for a wrong direct answer. The command m must show that the worker signed
// a result for an action, and that the build which later checked this action got a different one.
func (s *State) refuteAnswer(m *build.RefuteAnswer) build.Outcome {
	b, ok := s.builds.build(m.Build)
	if !ok {
		return build.Refuse(build.CodeUnknownBuild, "the farm has no such build, or the build settled long ago")
	}
	if _, withdrawn := s.withdrawals.withdrawalOf(b.ID); withdrawn {
		return build.Refuse(build.CodeWrongState, "a challenge has withdrawn the build's result")
	}
	w, ok := s.participants.worker(m.Worker)
	if !ok {
		return build.Refuse(build.CodeUnknownAccount, "%s is not a registered worker", s.participants.name(m.Worker))
	}
	signs := func(key []byte) bool { return s.verify.signature(key, m.AnswerBytes(s.cluster), m.Signature) == nil }
	if !slices.ContainsFunc(s.keyrings.keysSince(m.Worker, b.SubmittedAt-answerMillis), signs) {
		return build.Refuse(build.CodeBadSignature, "%s has not signed this direct answer", s.participants.name(m.Worker))
	}
	if b.Delivers && b.OtherTools(w.Class) {
		return build.Refuse(build.CodeRefused, "the direct answer is not counted against %s: workers with other tools verified the build", w.Name)
	}
	if at := s.poolProfile(b.Terms.Pool).ChangedAt; at != 0 && at >= b.SubmittedAt-answerMillis {
		return build.Refuse(build.CodeRefused, "the direct answer is not counted against %s: the pool's sandbox profile has changed since", w.Name)
	}
	points, out := b.Refute(m)
	if points > 0 {
		s.changed(b)
		s.participants.penalise(b, m.Worker, points)
	}
	return out
}

// HasPeers reports whether worker w of a private pool can be the builder of a build that uses no image. Only workers
// with the same installed tools (its peers) can validate such a build.
//
// The result is false if w has too few peers, and workers with other tools take such builds instead. Too few means
// fewer than the given number of validators, or so few that the validators would too likely all collude.
func (s *State) HasPeers(pool *build.Pool, w *build.Worker, validators uint32) bool {
	class, domains := build.ToolClass(w.Class), map[string]bool{}
	profile, _ := s.Profile(pool.Name)
	all, enough := s.participants.everyWorker(), int(validators)
	if s.Rules().Has(build.RuleOddsKept) {
		enough = max(enough, len(all)/2) // the class is then the largest
	}
	for _, o := range all { // the usual answer needs only some of the workers
		if o.In(pool) && !o.Absent && !o.Draining && !s.Suspended(o.ID) && s.Sandbox(o.ID).Gives(profile, build.PlatformHost, pool.Lane) && build.ToolClass(o.Class) == class {
			domains[o.DomainIn(pool)] = true
			if len(domains) > enough {
				return true
			}
		}
	}
	f, _ := s.readOnlyEnv(pool).Field(&build.Terms{Platform: build.PlatformHost, Validators: validators}, ID{}, "", func(*build.Worker) escrow.Credits { return 0 })
	return f.Classes.Domains == 0 || slices.Contains(f.Classes.Of, class)
}

// keysSince returns the keys that an account has had since a farm time.
func (ks *keyrings) keysSince(account ID, farmMillis int64) [][]byte {
	a, _ := ks.participants.account(account)
	keys := [][]byte{a.Key}
	for _, e := range ks.events(account) {
		if e.FarmMillis >= farmMillis {
			keys = append(keys, e.OldKey)
		}
	}
	return keys
}

// penalise gives a worker penalty points for a build. If the build's terms name the worker as builder,
// penalise also records that the worker's direct answers were outvoted.
func (ps *participants) penalise(b *build.Build, worker ID, points int) {
	if points > 0 && worker == b.Terms.Builder {
		if ps.penalties[worker] == nil {
			ps.penalties[worker] = &penalty{Worker: worker}
		}
		if p := ps.penalties[worker]; p.Shift != b.ID {
			p.Shifts, p.Shift = p.Shifts+1, b.ID
		}
		ps.touch(kindPenalty, worker)
	}
	has, _ := ps.points(worker)
	ps.addPoints(worker, b.ID, b.Capped(worker, points, has))
}

// OutvotedShifts counts the builds in which validators outvoted a worker's direct answers, since the worker was last
// reinstated. It also returns the last such build.
func (s *State) OutvotedShifts(worker ID) (n uint32, last ID) {
	return s.participants.outvotedShifts(worker)
}

func (ps *participants) outvotedShifts(worker ID) (n uint32, last ID) {
	if p := ps.penalties[worker]; p != nil {
		return p.Shifts, p.Shift
	}
	return 0, ID{}
}
