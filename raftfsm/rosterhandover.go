package raftfsm

import (
	"slices"
	"strings"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// This file has what a handover does beyond the new key when it changes members.

// changeMembers begins a handover to the next roster, if a change is due and none is under way.
func (g *groupKeys) changeMembers() {
	ms := g.membership
	if ms.due() && g.ready() && g.next() == nil && !g.old.full() && ms.roomInChain().Code == build.Done {
		ms.plan(g.key())
		g.beginHandover("the members change")
	}
}

// startOver ends a key generation that would wait for a removed coordinator. The next one begins
// with the end of the entry.
func (g *groupKeys) startOver() {
	if g.next() != nil && !g.made() {
		g.membership.unplan()
		g.endHandover("ended because a coordinator was removed")
	}
}

// failHandover ends a handover without a new key, and takes back its changes of members.
func (g *groupKeys) failHandover(note string) {
	if g.membership.next() != nil {
		g.membership.undo()
		note += ", so the members stay as they were"
	}
	g.endHandover(note)
}

// newcomersSilent ends the handover if a newcomer has not taken part in a stage, because a member
// that is away from the start only weakens the cluster. Such newcomers are candidates again, and
// the next handover has the other changes.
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

// unendorsed is the next roster while it waits for signatures, else nil.
func (g *groupKeys) unendorsed() *build.Roster {
	if r := g.membership.next(); r != nil && g.made() && len(r.Endorsements) < g.membership.threshold() {
		return r
	}
	return nil
}

// toEndorse is what a coordinator must sign for the next roster now, nil if nothing.
func (g *groupKeys) toEndorse(coordinator ID) []byte {
	r := g.unendorsed()
	if r == nil || shareIndex(g.membership.present(), coordinator) == 0 ||
		slices.ContainsFunc(r.Endorsements, func(v build.Vouch) bool { return v.Coordinator == coordinator }) {
		return nil
	}
	return r.SigningBytes(g.cluster)
}

// endorse takes a member's signature under the next roster. A roster that may be signed always
// comes into use, so no two rosters of one version are ever signed.
func (g *groupKeys) endorse(sender ID, m *build.Endorse) build.Outcome {
	present := g.membership.present()
	at, msg := build.MemberIndex(present, sender), g.toEndorse(sender)
	switch {
	case at < 0:
		return build.Refuse(build.CodeNotAllowed, "only a coordinator of the present roster may do this")
	case msg == nil:
		return build.Refuse(build.CodeStale, "no roster waits for this signature")
	}
	if err := g.verify.signature(present[at].Key, msg, m.Signature); err != nil {
		return build.Refuse(build.CodeNoMatch, "the signature under the next roster: %v", err)
	}
	r := g.membership.next()
	r.Endorsements = append(r.Endorsements, build.Vouch{Coordinator: sender, Signature: m.Signature})
	slices.SortFunc(r.Endorsements, func(a, b build.Vouch) int { return wire.Compare32(a.Coordinator, b.Coordinator) })
	g.membership.edit()
	return build.Outcome{}
}
