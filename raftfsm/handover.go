package raftfsm

import (
	"slices"

	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// Bounds of a handover.
const (
	// stageMillis is how long coordinators have for dealing, and then for checking what
	// they were dealt. After that the others make the key without those who are away.
	stageMillis = 30_000
	// maxFormerKeys is how many former group keys the state remembers, the newest;
	// the log has all. A certificate under an older one cannot be challenged any more.
	maxFormerKeys = 64
)

// HandoverStage is how far a handover is.
type HandoverStage uint8

// The stages of a handover.
const (
	HandoverDealing   HandoverStage = 1 // coordinators deal
	HandoverAnswering HandoverStage = 2 // they check, and confirm or complain
	HandoverMaking    HandoverStage = 3 // complaints are answered, and the key is made
	HandoverDraining  HandoverStage = 4 // running builds end under the old key; only before build.RulesOperated
	HandoverSigning   HandoverStage = 5 // the old group signs the new key
)

func (h HandoverStage) String() string {
	return [...]string{"", "dealing", "checking", "making the key", "draining", "signing"}[h]
}

// Handover is the making of a new group key while the old one is in use.
type Handover struct {
	Stage  HandoverStage // up to HandoverMaking; the later stages follow from the rest of the state
	Next   KeyGeneration
	Reason string
}

// Code is the canonical encoding.
func (h *Handover) Code(c *wire.Coder) {
	c.U8((*uint8)(&h.Stage))
	h.Next.Code(c)
	c.String(&h.Reason, build.MaxReasonBytes)
	if c.Decoding() && c.Err() == nil && (h.Stage < HandoverDealing || h.Stage > HandoverMaking) {
		c.Refuse("a handover in stage %d", h.Stage)
	}
}

// succession is the state's record of group keys.
type succession struct {
	Round  uint64      // of the last key generation that a handover began
	Open   []*Handover // the one under way, if there is one
	Note   string      // how the last one ended
	Former []FormerKey
}

// Code is the canonical encoding.
func (v *succession) Code(c *wire.Coder) {
	c.U64(&v.Round)
	wire.List(c, &v.Open, 1, codePointer[Handover])
	c.String(&v.Note, 1024)
	wire.Records(c, &v.Former, maxFormerKeys)
}

// open is the handover under way, nil if there is none.
func (v *succession) open() *Handover {
	if len(v.Open) == 0 {
		return nil
	}
	return v.Open[0]
}

// HandoverItem is a new group key, signed for by the old one, as the log records it.
type HandoverItem struct {
	Old, New beacon.GroupKey
	// Round is that of the new key's generation, and of the message.
	Round     uint64
	Signature [48]byte // the old group's on H("draw" ‖ cluster ‖ "handover" ‖ HandoverSubject ‖ Round)
	Reason    string
	// FarmMillis, WallMillis and Index say when: from the next command on the new key is in use.
	FarmMillis int64
	WallMillis int64
	Index      uint64
}

// Code is the canonical encoding.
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

// HandoverSubject is what the old group signs for: H("handover" ‖ cluster ‖ old ‖ new).
func HandoverSubject(cluster ID, before, after beacon.GroupKey) ID {
	return wire.NewHasher("handover").Fixed(cluster).Var(before[:]).Var(after[:]).Sum()
}

// underWay returns the stage of the present handover, or 0, and how the last one ended.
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

// handOver begins a handover, or gives one up.
func (g *groupKeys) handOver(m *build.Handover) build.Outcome {
	h := g.succession.open()
	switch {
	case !build.ValidReason(m.Reason):
		return build.Refuse(build.CodeMalformed, "a reason has at most %d bytes and no control characters", build.MaxReasonBytes)
	case m.GiveUp && h == nil:
		return build.Refuse(build.CodeWrongState, "no handover is under way")
	case m.GiveUp && g.made() && g.membership.next() != nil:
		return build.Refuse(build.CodeWrongState, "the coordinators are signing the new roster, so the handover can no longer be given up")
	case m.GiveUp:
		g.failHandover("given up by the admin")
		return build.Outcome{}
	case !g.keys.Done:
		return build.Refuse(build.CodeNotReady, "the coordinators have not generated their first key yet")
	case h != nil:
		return build.Refuse(build.CodeExists, "a handover is under way already")
	case g.old.full():
		return build.Refuse(build.CodeBusy, "builds still run under %d former group keys: try again when some have ended", maxOldGroups)
	}
	g.beginHandover(m.Reason)
	return build.Outcome{}
}

// nextRound is that of the next key generation.
func (g *groupKeys) nextRound() uint64 { return max(g.succession.Round, g.keys.Round) + 1 }

// beginHandover begins a key generation among the coming roster.
func (g *groupKeys) beginHandover(reason string) {
	v := &g.succession
	v.Round = g.nextRound()
	h := &Handover{Stage: HandoverDealing, Next: KeyGeneration{Round: v.Round, Deadline: g.now + stageMillis}, Reason: reason}
	h.Next.sized(len(g.membership.coming()))
	v.Open = []*Handover{h}
	g.touch(kindSuccession, ID{})
}

// endHandover ends the present handover. note says how.
func (g *groupKeys) endHandover(note string) {
	g.succession.Open, g.succession.Note = nil, note
	g.touch(kindSuccession, ID{})
}

// advanceHandover moves a handover on when a stage is complete or its time is over.
// Coordinators that are away neither deal nor complain. t that do are enough, because
// fewer than t collude.
func (g *groupKeys) advanceHandover() {
	h := g.succession.open()
	if h == nil || h.Next.Done {
		return
	}
	g.touch(kindSuccession, ID{})
	k, n := &h.Next, len(g.membership.coming())
	if h.Stage == HandoverDealing {
		dealt := n - count(k.Deals, func(d []byte) bool { return d == nil })
		switch {
		case dealt < n && g.now < k.Deadline:
			return
		case g.newcomersSilent(func(i int) bool { return k.Deals[i] != nil }):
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
		case g.newcomersSilent(func(i int) bool { return k.Answered[i] }):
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

// made says that a new key is made and waits for the old group's signature.
func (g *groupKeys) made() bool {
	k := g.next()
	return k != nil && k.Done
}

// overlapping says that builds may end under a key that was replaced, so nothing waits for a handover.
func (g *groupKeys) overlapping() bool { return g.rules.stored().Has(build.RuleOldGroupsGoOn) }

// draining says that no build may begin until the new key is in use, because a build's draws and
// its certificate must be under one key.
func (g *groupKeys) draining() bool { return g.made() && !g.overlapping() }

// drained says that every build that has begun is settled and has its certificate.
func (g *groupKeys) drained() bool { return g.evidence.uncertified() == 0 && !g.builds.begun() }

// handoverDemand is the old group's signature under the new key.
func (g *groupKeys) handoverDemand() (Demand, bool) {
	if !g.made() || g.draining() && !g.drained() || g.unendorsed() != nil {
		return Demand{}, false
	}
	k := g.next()
	return Demand{Purpose: build.PurposeHandover, Build: HandoverSubject(g.cluster, g.keys.Group.Key, k.Group.Key), Round: k.Round}, true
}

// replace puts another key into use. The roster must still be that of the old one.
func (g *groupKeys) replace(next *KeyGeneration) {
	v := &g.succession
	if len(v.Former) == maxFormerKeys {
		v.Former = slices.Delete(v.Former, 0, 1)
	}
	v.Former = append(v.Former, FormerKey{g.key(), g.now, g.index})
	if g.overlapping() {
		g.old.retire(&g.keys, g.membership.version())
	}
	g.keys = *next
	g.touchKeys()
}

// completeHandover puts the new key in the old one's place: it is in use from the
// next command on.
func (g *groupKeys) completeHandover(m *build.Beacon, proven map[[48]byte]bool) build.Outcome {
	d, ok := g.handoverDemand()
	if !ok || d.Purpose != m.Purpose || d.Build != m.Build || d.Round != m.Round {
		return build.Refuse(build.CodeStale, "nothing waits for this handover")
	}
	if out := g.checkBeacon(g.key(), m, proven); out.Code != build.Done {
		return out
	}
	h, before := g.succession.open(), g.key()
	g.replace(&h.Next)
	g.endHandover("a new group key is in use")
	g.evidence.leave(Item{Handover: &HandoverItem{
		Old: before, New: g.keys.Group.Key, Round: m.Round, Signature: m.Signature, Reason: h.Reason,
		FarmMillis: g.now, WallMillis: g.wall, Index: g.index,
	}})
	if g.membership.next() != nil {
		g.evidence.leave(Item{Roster: g.membership.enact()})
	}
	return build.Outcome{Subject: m.Build}
}
