package raftfsm

import (
	"slices"
	"strings"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// A handover replaces the coordinators' group key. This file has the extra steps for a handover that also
// adds or removes coordinators.

// changeMembers begins a handover to the next roster, if a change is due and no handover is under way.
func (g *groupKeys) changeMembers() {
	ms := g.membership
	if ms.due() && g.ready() && g.next() == nil && !g.old.full() && ms.roomInChain().Code == build.Done {
		ms.plan(g.key())
		g.beginHandover("the members change")
	}
}

// startOver aborts an unfinished key generation after a coordinator was removed, because the generation
// would wait for that coordinator. A new generation begins once the current Raft entry has been applied.
func (g *groupKeys) startOver() {
	if g.next() != nil && !g.made() {
		g.membership.unplan()
		g.endHandover("ended because a coordinator was removed")
	}
}

// failHandover ends a handover without a new key, and cancels the handover's membership changes.
func (g *groupKeys) failHandover(note string) {
	if g.membership.next() != nil {
		g.membership.undo()
		note += ", so the members stay as they were"
	}
	g.endHandover(note)
}

// newcomersSilent aborts the handover if a joining coordinator missed a stage of the key generation, and
// reports whether it did so. A member that is offline from the start would only weaken the cluster. The
// coordinators that missed the stage become candidates again. The next handover makes the other membership
// changes.
func (g *groupKeys) newcomersSilent(tookPart func(index int) bool) bool {
	var silent []string
	for i, c := range g.membership.coming() {
		if m := g.membership.find(c.ID); m.Standing == StandingReady && !tookPart(i) {
			m.Standing = StandingCandidate
			silent = append(silent, m.Name)
		}
	}
	if len(silent) > 0 {
		g.membership.unplan()
		g.endHandover(strings.Join(silent, ", ") + " did not take part in making the new key")
	}
	return len(silent) > 0
}

// unendorsed returns the next roster if it still needs signatures, and nil otherwise.
func (g *groupKeys) unendorsed() *build.Roster {
	if r := g.membership.next(); r != nil && g.made() && len(r.Endorsements) < g.membership.threshold() {
		return r
	}
	return nil
}

// toEndorse returns the message that a coordinator must sign for the next
// roster, or nil if there is none.
func (g *groupKeys) toEndorse(coordinator ID) []byte {
	r := g.unendorsed()
	if r == nil || shareIndex(g.membership.present(), coordinator) == 0 ||
		slices.ContainsFunc(r.Endorsements, func(v build.Vouch) bool { return v.Coordinator == coordinator }) {
		return nil
	}
	return r.SigningBytes(g.cluster)
}

// endorse records a current member's signature over the next roster. Once members have begun to sign a
// roster, that roster is never abandoned. This ensures that they never sign two different rosters with the
// same version.
func (g *groupKeys) endorse(sender ID, m *build.Endorse) build.Outcome {
	present := g.membership.present()
	at, msg := build.MemberIndex(present, sender), g.toEndorse(sender)
	switch {
	case at < 0:
		return build.Refuse(build.CodeNotAllowed, "only a coordinator of the current roster may do this")
	case msg == nil:
		return build.Refuse(build.CodeStale, "no new roster is waiting for signatures")
	}
	if err := g.verify.signature(present[at].Key, msg, m.Signature); err != nil {
		return build.Refuse(build.CodeNoMatch, "the signature on the next roster is invalid: %v", err)
	}
	r := g.membership.next()
	r.Endorsements = append(r.Endorsements, build.Vouch{Coordinator: sender, Signature: m.Signature})
	slices.SortFunc(r.Endorsements, func(a, b build.Vouch) int { return wire.Compare32(a.Coordinator, b.Coordinator) })
	g.membership.edit()
	return build.Outcome{}
}
