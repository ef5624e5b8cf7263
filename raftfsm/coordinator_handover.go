package raftfsm

import (
	"slices"
	"strings"

	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// These constants limit handovers, in which the coordinators replace their group key.
const (
	// stageMillis is how long coordinators have to send their key shares, and then again to check the shares that they
	// received. After that, the key is made without the coordinators that did not respond.
	stageMillis = 30_000
	// maxFormerKeys is how many of the newest former group keys the state remembers.
	// The log has all of them. A result that was certified under an older key can no
	// longer be challenged.
	maxFormerKeys = 64
)

// HandoverStage is the stage that a handover, the replacement of the coordinators' group key, has reached.
type HandoverStage uint8

// These are the stages of a handover, in which the coordinators replace their group key.
const (
	HandoverDealing   HandoverStage = 1 // coordinators deal
	HandoverAnswering HandoverStage = 2 // coordinators check their shares, and confirm or complain
	HandoverMaking    HandoverStage = 3 // complaints are answered, and the key is made
	HandoverDraining  HandoverStage = 4 // running builds finish under the old key; used only before build.RulesOperated
	HandoverSigning   HandoverStage = 5 // the old group signs the new key
)

func (h HandoverStage) String() string {
	return [...]string{"", "dealing", "checking", "making the key", "draining", "signing"}[h]
}

// Handover is the process of generating a new group key while the old key is still in use.
type Handover struct {
	Stage  HandoverStage // at most HandoverMaking; later stages are derived from the rest of the state
	Next   KeyGeneration
	Reason string
}

// Code encodes or decodes the value in its canonical form.
func (h *Handover) Code(c *wire.Coder) {
	c.U8((*uint8)(&h.Stage))
	h.Next.Code(c)
	c.String(&h.Reason, build.MaxReasonBytes)
	if c.Decoding() && c.Err() == nil && (h.Stage < HandoverDealing || h.Stage > HandoverMaking) {
		c.Refuse("the handover has the unknown stage %d", h.Stage)
	}
}

// succession records the changes of the group key: the current handover and the former keys.
type succession struct {
	Round  uint64      // the key generation round of the most recent handover
	Open   []*Handover // the current handover, if there is one
	Note   string      // how the last handover ended
	Former []FormerKey
}

// Code encodes or decodes the value in its canonical form.
func (v *succession) Code(c *wire.Coder) {
	c.U64(&v.Round)
	wire.List(c, &v.Open, 1, codePointer[Handover])
	c.String(&v.Note, 1024)
	wire.Records(c, &v.Former, maxFormerKeys)
}

// open returns the handover under way, nil if there is none.
func (v *succession) open() *Handover {
	if len(v.Open) == 0 {
		return nil
	}
	return v.Open[0]
}

// HandoverItem is the log's record of a new group key, signed by the old group.
type HandoverItem struct {
	Old, New beacon.GroupKey
	// Round is the round in which the new key was generated. The signed message includes the round.
	Round     uint64
	Signature [48]byte // the old group's signature over H("draw" ‖ cluster ‖ "handover" ‖ HandoverSubject ‖ Round)
	Reason    string
	// FarmMillis, WallMillis and Index give the time of the handover. The new key
	// is in use from the next command on.
	FarmMillis int64
	WallMillis int64
	Index      uint64
}

// Code encodes or decodes the value in its canonical form.
func (i *HandoverItem) Code(c *wire.Coder) {
	i.Old.Code(c)
	i.New.Code(c)
	c.U64(&i.Round)
	wire.Fixed48(c, &i.Signature)
	c.String(&i.Reason, build.MaxReasonBytes)
	c.I64(&i.FarmMillis)
	c.I64(&i.WallMillis)
	c.U64(&i.Index)
}

// HandoverSubject returns the digest that the old coordinator group signs to approve a new group key: H("handover" ‖
// cluster ‖ old ‖ new).
func HandoverSubject(cluster ID, before, after beacon.GroupKey) ID {
	return wire.NewHasher("handover").Fixed(cluster).Var(before[:]).Var(after[:]).Sum()
}

// underWay returns the stage of the current handover of the group key, or 0 if there is none. note describes how the
// last handover ended.
func (g *groupKeys) underWay() (stage HandoverStage, note string) {
	h := g.succession.open()
	switch {
	case h == nil:
		return 0, g.succession.Note
	case !h.Next.Done:
		return h.Stage, g.succession.Note
	case g.draining() && !g.drained():
		return HandoverDraining, g.succession.Note
	}
	return HandoverSigning, g.succession.Note
}

// handOver begins the replacement of the group key (a handover), or cancels the current handover if m.GiveUp is set.
func (g *groupKeys) handOver(m *build.Handover) build.Outcome {
	h := g.succession.open()
	switch {
	case !build.ValidReason(m.Reason):
		return build.Refuse(build.CodeMalformed, "a reason must have at most %d bytes and no control characters", build.MaxReasonBytes)
	case m.GiveUp && h == nil:
		return build.Refuse(build.CodeWrongState, "no handover is under way")
	case m.GiveUp && g.nextKeyGenerated() && g.membership.next() != nil:
		return build.Refuse(build.CodeWrongState, "the coordinators are signing the new roster, so the handover can no longer be cancelled")
	case m.GiveUp:
		g.failHandover("given up by the admin")
		return build.Outcome{}
	case !g.keys.Done:
		return build.Refuse(build.CodeNotReady, "the coordinators have not generated their first key yet")
	case h != nil:
		return build.Refuse(build.CodeExists, "a handover is under way already")
	case g.old.full():
		return build.Refuse(build.CodeBusy, "running builds still use %d former group keys, which is the limit: try again when some builds have ended", maxOldGroups)
	}
	g.beginHandover(m.Reason)
	return build.Outcome{}
}

// nextRound returns the round of the next key generation.
func (g *groupKeys) nextRound() uint64 { return max(g.succession.Round, g.keys.Round) + 1 }

// beginHandover starts a key generation among the members of the next roster.
func (g *groupKeys) beginHandover(reason string) {
	v := &g.succession
	v.Round = g.nextRound()
	h := &Handover{Stage: HandoverDealing, Next: KeyGeneration{Round: v.Round, Deadline: g.now + stageMillis}, Reason: reason}
	h.Next.sized(len(g.membership.nextMembers()))
	v.Open = []*Handover{h}
	g.touch(kindSuccession, ID{})
}

// endHandover ends the current handover. note describes how it ended.
func (g *groupKeys) endHandover(note string) {
	g.succession.Open, g.succession.Note = nil, note
	g.touch(kindSuccession, ID{})
}

// advanceHandover moves a handover to its next stage when the current stage is complete or has timed out.
// After a timeout, the handover continues without the coordinators that are offline, provided that at
// least beacon.Threshold coordinators took part. That is safe, because the farm assumes that fewer than
// that number collude.
func (g *groupKeys) advanceHandover() {
	h := g.succession.open()
	if h == nil || h.Next.Done {
		return
	}
	g.touch(kindSuccession, ID{})
	k, n := &h.Next, len(g.membership.nextMembers())
	if h.Stage == HandoverDealing {
		dealt := n - count(k.Deals, func(d []byte) bool { return d == nil })
		switch {
		case dealt < n && g.now < k.Deadline:
			return
		case g.abortIfNewcomerSilent(func(i int) bool { return k.Deals[i] != nil }):
			return
		case dealt < beacon.Threshold(n):
			g.failHandover("too few coordinators dealt")
			return
		}
		k.Closed = true
		h.Stage, k.Deadline = HandoverAnswering, g.now+stageMillis
	}
	if h.Stage == HandoverAnswering {
		answered := count(k.Answered, func(b bool) bool { return b })
		switch {
		case answered < n && g.now < k.Deadline:
			return
		case g.abortIfNewcomerSilent(func(i int) bool { return k.Answered[i] }):
			return
		case answered < beacon.Threshold(n):
			g.failHandover("too few coordinators confirmed what they were dealt")
			return
		}
		k.Muted = true
		h.Stage, k.Deadline = HandoverMaking, 0
	}
	g.concludeKeys(k)
}

func count[T any](list []T, is func(T) bool) (n int) {
	for _, v := range list {
		if is(v) {
			n++
		}
	}
	return n
}

// nextKeyGenerated reports whether a new key has been generated and is waiting for the old group's signature.
func (g *groupKeys) nextKeyGenerated() bool {
	k := g.next()
	return k != nil && k.Done
}

// oldGroupsContinue reports whether the rules let running builds finish under the old group key after a
// handover. If so, a handover does not delay any build.
func (g *groupKeys) oldGroupsContinue() bool { return g.rules.stored().Has(build.RuleOldGroupsGoOn) }

// draining reports whether new builds must wait until a handover's new group key is in use. They wait only before
// build.RuleOldGroupsGoOn, because a build's draws and its certificate must use the same key.
func (g *groupKeys) draining() bool { return g.nextKeyGenerated() && !g.oldGroupsContinue() }

// drained reports whether every build that has begun is settled and has its certificate.
func (g *groupKeys) drained() bool { return g.evidence.uncertified() == 0 && !g.builds.anyStarted() }

// handoverDemand returns the request for the old group's signature over the new group key. It returns false if that
// signature is not due.
func (g *groupKeys) handoverDemand() (Demand, bool) {
	if !g.nextKeyGenerated() || g.draining() && !g.drained() || g.unendorsed() != nil {
		return Demand{}, false
	}
	k := g.next()
	return Demand{Purpose: build.PurposeHandover, Build: HandoverSubject(g.cluster, g.keys.Group.Key, k.Group.Key), Round: k.Round}, true
}

// replace makes `next` the current key. Call it before the roster changes.
func (g *groupKeys) replace(next *KeyGeneration) {
	v := &g.succession
	if len(v.Former) == maxFormerKeys {
		v.Former = slices.Delete(v.Former, 0, 1)
	}
	v.Former = append(v.Former, FormerKey{g.key(), g.now, g.index})
	if g.oldGroupsContinue() {
		g.old.retire(&g.keys, g.membership.version())
	}
	g.keys = *next
	g.touchKeys()
}

// completeHandover replaces the old key with the new one. The new key is in use
// from the next command on.
func (g *groupKeys) completeHandover(m *build.Beacon, proven map[[48]byte]bool) build.Outcome {
	d, ok := g.handoverDemand()
	if !ok || d.Purpose != m.Purpose || d.Build != m.Build || d.Round != m.Round {
		return build.Refuse(build.CodeStale, "the farm is not waiting for this handover signature")
	}
	if out := g.checkBeacon(g.key(), m, proven); out.Code != build.Done {
		return out
	}
	h, before := g.succession.open(), g.key()
	g.replace(&h.Next)
	g.endHandover("a new group key is in use")
	g.evidence.addItem(Item{Handover: &HandoverItem{
		Old: before, New: g.keys.Group.Key, Round: m.Round, Signature: m.Signature, Reason: h.Reason,
		FarmMillis: g.now, WallMillis: g.wall, Index: g.index,
	}})
	if g.membership.next() != nil {
		g.evidence.addItem(Item{Roster: g.membership.installNextRoster()})
	}
	return build.Outcome{Subject: m.Build}
}

// A handover replaces the coordinators' group key. The functions below are the extra steps of a handover that also
// adds or removes coordinators.

// changeMembers starts to change the set of coordinators, if one of them is ready to join or waits to be removed. The
// change needs a handover, in which the new set generates a new group key.
//
// changeMembers does nothing before the first key exists, or while another handover is under way. It also does nothing
// at the limit of old groups or of rosters.
func (g *groupKeys) changeMembers() {
	ms := g.membership
	if ms.changePending() && g.ready() && g.next() == nil && !g.old.full() && ms.roomInChain().Code == build.Done {
		ms.planRoster(g.key())
		g.beginHandover("the members change")
	}
}

// abortKeyGeneration aborts an unfinished key generation after a coordinator was removed, because the generation
// would wait for that coordinator. A new generation begins once the current Raft entry has been applied.
func (g *groupKeys) abortKeyGeneration() {
	if g.next() != nil && !g.nextKeyGenerated() {
		g.membership.discardPlan()
		g.endHandover("ended because a coordinator was removed")
	}
}

// failHandover ends a handover without a new key, and cancels the handover's membership changes.
func (g *groupKeys) failHandover(note string) {
	if g.membership.next() != nil {
		g.membership.cancelChanges()
		note += ", so the members stay as they were"
	}
	g.endHandover(note)
}

// abortIfNewcomerSilent aborts the generation of a new group key if a joining coordinator has missed one of its steps.
// It reports whether it did so. Adding a member that is offline from the start would only weaken the cluster.
//
// The silent coordinators become candidates again. Any other planned changes of members are made at the next try.
func (g *groupKeys) abortIfNewcomerSilent(tookPart func(index int) bool) bool {
	var silent []string
	for i, c := range g.membership.nextMembers() {
		if m := g.membership.find(c.ID); m.Standing == StandingReady && !tookPart(i) {
			m.Standing = StandingCandidate
			silent = append(silent, m.Name)
		}
	}
	if len(silent) > 0 {
		g.membership.discardPlan()
		g.endHandover(strings.Join(silent, ", ") + " did not take part in making the new key")
	}
	return len(silent) > 0
}

// unendorsed returns the planned roster of coordinators if it still needs signatures from the current members, and nil
// otherwise.
func (g *groupKeys) unendorsed() *build.Roster {
	if r := g.membership.next(); r != nil && g.nextKeyGenerated() && len(r.Endorsements) < g.membership.threshold() {
		return r
	}
	return nil
}

// endorsementMessage returns the message that a coordinator must sign for the next
// roster, or nil if there is none.
func (g *groupKeys) endorsementMessage(coordinator ID) []byte {
	r := g.unendorsed()
	if r == nil || shareIndex(g.membership.currentMembers(), coordinator) == 0 ||
		slices.ContainsFunc(r.Endorsements, func(v build.Vouch) bool { return v.Coordinator == coordinator }) {
		return nil
	}
	return r.SigningBytes(g.cluster)
}

// endorse records a current member's signature over the next roster. Once members have begun to sign a
// roster, that roster is never abandoned. This ensures that they never sign two different rosters with the
// same version.
func (g *groupKeys) endorse(sender ID, m *build.Endorse) build.Outcome {
	present := g.membership.currentMembers()
	at, msg := build.MemberIndex(present, sender), g.endorsementMessage(sender)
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
	g.membership.markChanged()
	return build.Outcome{}
}
