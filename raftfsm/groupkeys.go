package raftfsm

import (
	"slices"

	"gavel/raftfsm/beacon"
	"gavel/raftfsm/wire"
)

// groupKeys are the coordinators' common keys: the one in use, or being made; the next
// one, during a handover; and those that were in use before.
type groupKeys struct {
	*basis
	membership *membership
	old        *oldGroups
	rules      *marketRules
	builds     *builds
	evidence   *evidence

	keys       KeyGeneration // of the key in use
	succession succession
}

// FormerKey is a group key that was replaced.
type FormerKey struct {
	Key        beacon.GroupKey
	FarmMillis int64 // when it was replaced
	Index      uint64
}

// Code is the canonical encoding.
func (f *FormerKey) Code(c *wire.Coder) {
	f.Key.Code(c)
	c.I64(&f.FarmMillis)
	c.U64(&f.Index)
}

// ready says that the first key is made, so that draws can be made.
func (g *groupKeys) ready() bool { return g.keys.Done }

// key is the group key in use.
func (g *groupKeys) key() beacon.GroupKey { return g.keys.Group.Key }

// former are the group keys that are no longer in use, oldest first.
func (g *groupKeys) former() []FormerKey { return slices.Clone(g.succession.Former) }

// known says whether a key is the group's, or was.
func (g *groupKeys) known(key beacon.GroupKey) bool {
	return key == g.keys.Group.Key || slices.ContainsFunc(g.succession.Former, func(f FormerKey) bool { return f.Key == key })
}

// since returns a known key and all that followed it.
func (g *groupKeys) since(key beacon.GroupKey) (keys []beacon.GroupKey) {
	for _, f := range g.succession.Former {
		if f.Key == key || len(keys) > 0 {
			keys = append(keys, f.Key)
		}
	}
	return append(keys, g.key())
}

// inUse is the generation of the key in use.
func (g *groupKeys) inUse() *KeyGeneration { return &g.keys }

// next is the key generation of a handover under way, nil if there is none.
func (g *groupKeys) next() *KeyGeneration {
	if h := g.succession.open(); h != nil {
		return &h.Next
	}
	return nil
}

// generating is the key generation to which deals and complaints now belong.
func (g *groupKeys) generating() *KeyGeneration {
	if k := g.next(); k != nil {
		return k
	}
	return &g.keys
}

// nextDeadline is the farm time at which a stage of making a key ends.
func (g *groupKeys) nextDeadline() (at int64, ok bool) {
	at = g.keys.Deadline
	if k := g.next(); k != nil && k.Deadline > 0 && (at == 0 || k.Deadline < at) {
		at = k.Deadline
	}
	return at, at > 0
}

// expire ends the stages whose time is over.
func (g *groupKeys) expire() {
	if d := g.keys.Deadline; d > 0 && d <= g.now {
		g.concludeKeys(&g.keys)
		g.touch(kindKeys, ID{})
	}
	if k := g.next(); k != nil && k.Deadline > 0 && k.Deadline <= g.now {
		g.advanceHandover()
	}
}

func (g *groupKeys) record(k recordKey) wire.Record {
	if k.kind == kindKeys {
		return &g.keys
	}
	return &g.succession
}

func (g *groupKeys) codeKeys(c *wire.Coder) { g.keys.Code(c) }

func (g *groupKeys) codeSuccession(c *wire.Coder) { g.succession.Code(c) }

func (g *groupKeys) rebuild() { g.touchKeys() }

// touchKeys marks both records that can hold a key generation.
func (g *groupKeys) touchKeys() {
	g.touch(kindKeys, ID{})
	g.touch(kindSuccession, ID{})
}
