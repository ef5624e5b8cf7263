package raftfsm

import (
	"slices"

	"gavel/raftfsm/beacon"
	"gavel/raftfsm/wire"
)

// groupKeys holds the coordinators' threshold keys (group keys): the current key, the next key during a handover, and
// the former keys. On a new farm, the generation of the current key may not have finished yet.
type groupKeys struct {
	*basis
	membership *membership
	old        *oldGroups
	rules      *marketRules
	builds     *builds
	evidence   *evidence

	keys       KeyGeneration // the key generation that produces the current key
	succession succession
}

// FormerKey is a group key that was replaced.
type FormerKey struct {
	Key        beacon.GroupKey
	FarmMillis int64 // when it was replaced
	Index      uint64
}

// Code encodes or decodes the value in its canonical form.
func (f *FormerKey) Code(c *wire.Coder) {
	f.Key.Code(c)
	c.I64(&f.FarmMillis)
	c.U64(&f.Index)
}

// ready reports whether the first group key exists. Draws need it.
func (g *groupKeys) ready() bool { return g.keys.Done }

// key returns the group key in use.
func (g *groupKeys) key() beacon.GroupKey { return g.keys.Group.Key }

// former returns the group keys that are no longer in use, oldest first.
func (g *groupKeys) former() []FormerKey { return slices.Clone(g.succession.Former) }

// known reports whether a key is the current group key or a former one.
func (g *groupKeys) known(key beacon.GroupKey) bool {
	return key == g.keys.Group.Key || slices.ContainsFunc(g.succession.Former, func(f FormerKey) bool { return f.Key == key })
}

// since returns the given key and all group keys that came after it, oldest first. The key must be the
// current key or a former one.
func (g *groupKeys) since(key beacon.GroupKey) (keys []beacon.GroupKey) {
	for _, f := range g.succession.Former {
		if f.Key == key || len(keys) > 0 {
			keys = append(keys, f.Key)
		}
	}
	return append(keys, g.key())
}

// inUse returns the key generation that produces the current key.
func (g *groupKeys) inUse() *KeyGeneration { return &g.keys }

// next returns the key generation of a handover under way, nil if there is none.
func (g *groupKeys) next() *KeyGeneration {
	if h := g.succession.open(); h != nil {
		return &h.Next
	}
	return nil
}

// generating returns the key generation that incoming deals and complaints apply to. During a handover
// that is the generation of the next key, and otherwise that of the current key.
func (g *groupKeys) generating() *KeyGeneration {
	if k := g.next(); k != nil {
		return k
	}
	return &g.keys
}

// nextDeadline returns the farm time at which the current stage of a key generation ends.
func (g *groupKeys) nextDeadline() (at int64, ok bool) {
	at = g.keys.Deadline
	if k := g.next(); k != nil && k.Deadline > 0 && (at == 0 || k.Deadline < at) {
		at = k.Deadline
	}
	return at, at > 0
}

// expire ends the key generation stages whose deadline has passed.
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

// touchKeys marks two records as changed: the record of the current group key, and the succession record, which
// contains the next key.
func (g *groupKeys) touchKeys() {
	g.touch(kindKeys, ID{})
	g.touch(kindSuccession, ID{})
}
