package build

import (
	"slices"

	"gavel/internal/assurance"
	"gavel/raftfsm/wire"
)

// A request is paid once, however often its client is started. A repeated request joins the build that is under way
// (RuleJoins), and a build that has to be tried again gets only one successor (RuleTries).
// docs/spec/PROTOCOL.md, 7.1, has the reasons.

// maxJoined limits the requests that can join one build, because each may leave a record in it.
const maxJoined = 1024

// TryKey returns the key under which the farm finds the next try of a build. `earlier` is that build, and t has the terms
// of either try. Only the same account can try a build again, and only with the same action.
func TryKey(requester, earlier ID, t *Terms) ID {
	return wire.NewHasher("next-try").Fixed(requester).Fixed(earlier).Fixed(t.ActionDigest).Sum()
}

// Joinable reports whether other requests may wait for the build. The front end for Bazel joins its own actions.
func (b *Build) Joinable() bool {
	return b.Rules.Has(RuleJoins) && b.Contest == nil && b.Order == (ID{}) && !b.Terms.Provisional
}

// CanServe reports whether a submission with terms t may join b, which is under way and has the same CacheKey. The build
// must be checked at least as well as t demands, as in Answers.
func (b *Build) CanServe(t *Terms, pool *Pool) bool {
	own := &b.Terms
	// A requester who offers more for a build that finds no builder must not be left waiting for it. In a pool that pays
	// by time, the maximum price follows from the declared time.
	offersEnough := b.Builder() != nil || own.Priority >= t.Priority && (own.Reserve >= t.Reserve || pool.PaysByTime())
	mayPass := b.Verdict == 0 || b.Verdict.Assured() == assurance.Reproduced
	return own.DemandsAllOf(t) && own.LogKey == t.LogKey && offersEnough && mayPass && b.Joined < maxJoined
}

// DemandsAllOf reports whether a build with the terms t is checked at least as well as the other terms demand.
func (t *Terms) DemandsAllOf(other *Terms) bool {
	return t.Validators >= other.Validators && t.SamplePPM >= other.SamplePPM && t.ValueAtRisk >= other.ValueAtRisk &&
		other.Vary&^t.Vary == 0 && slices.Equal(t.Expect, other.Expect) && (other.Kind == "" || other.Kind == t.Kind) &&
		(len(t.Warm) == 0 || len(other.Warm) > 0) && (!t.Provisional || other.Provisional)
}

// CheckNextTry refuses terms that cannot be the next try of b. The id of b leads to its next try, so that try must not
// take the place of a result, or pass with less checking.
func (b *Build) CheckNextTry(t *Terms) Outcome {
	switch {
	case b.Verdict == 0:
		return Refuse(CodeWrongState, "the build that this one replaces is still %v", b.State)
	case b.hasUsableResult():
		return Refuse(CodeWrongState, "the build that this one replaces has a result")
	case !t.DemandsAllOf(&b.Terms):
		return Refuse(CodeWrongState, "the build that this one replaces demands more checking")
	}
	return Outcome{}
}

// hasUsableResult reports whether the build has delivered the result of a command that ran to its end. The result is not
// usable if a warm cache may have spoiled it, and no panel has judged it.
func (b *Build) hasUsableResult() bool {
	poisoned := b.Verdict != Judged && slices.ContainsFunc(b.parties(), func(a *Attempt) bool { return a.Opening.Warm && b.recheckDiffers(a) })
	return b.Assurance().Meets(assurance.Order{}) == nil && !b.isLimitResult(b.Delivered) && !poisoned
}

// Waiting returns how many requests wait for the build.
func (b *Build) Waiting() uint32 { return 1 + b.Joined - uint32(len(b.Left)) }

// Leave takes the requester's cancellation in place of Cancel if another request waits for the build too, and then
// returns true. A cancellation that is sent twice counts once.
func (b *Build) Leave(requester ID, request [16]byte) bool {
	switch {
	case requester != b.Requester || b.Verdict != 0:
		return false
	case slices.Contains(b.Left, request):
		return true
	case b.Waiting() == 1:
		return false
	}
	b.Left = append(b.Left, request)
	return true
}
