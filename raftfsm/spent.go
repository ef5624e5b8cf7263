package raftfsm

import (
	"container/heap"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// maxSpent is the maximum number of used passes (single-use credentials) that one spentPasses table remembers.
const maxSpent = 1 << 17

// spentPasses is a table of passes that have been used. A pass is a single-use credential, such as an
// invitation. Each pass stays in the table until it expires, so that it cannot be used twice.
type spentPasses struct {
	*basis
	head ID // the id of the record that stores the field `forgotten`

	uses map[ID]*passUse
	// forgotten is the latest expiry time among the passes that were dropped from `uses`. Any pass that
	// expires at or before this time counts as expired. Without this field, a dropped pass could be used again
	// if the leader's wall clock went back.
	forgotten wallMillis

	// Derived from the above; rebuilt at restore.
	expiry deadlineHeap
}

func newSpent(b *basis, what string) spentPasses {
	return spentPasses{basis: b, head: wire.NewHasher("spent").Text(what).Sum(), uses: map[ID]*passUse{}}
}

// passUse records which account has used a pass.
type passUse struct {
	Pass, By          ID
	ExpiresWallMillis int64
}

// Code is the canonical encoding.
func (u *passUse) Code(c *wire.Coder) {
	c.Bytes32(&u.Pass)
	c.Bytes32(&u.By)
	c.I64(&u.ExpiresWallMillis)
}

// wallMillis is a wall-clock time in milliseconds that implements wire.Record.
type wallMillis int64

// Code is the canonical encoding.
func (w *wallMillis) Code(c *wire.Coder) { c.I64((*int64)(w)) }

// expired reports whether a pass with the given expiry time is no longer valid.
func (p *spentPasses) expired(expiresWallMillis int64) bool {
	return p.expiredAt(p.wall, expiresWallMillis)
}

func (p *spentPasses) expiredAt(wall, expiresWallMillis int64) bool {
	return expiresWallMillis <= max(wall, int64(p.forgotten))
}

// user returns the account that has used a pass.
func (p *spentPasses) user(pass ID) (account ID, used bool) {
	if u := p.uses[pass]; u != nil {
		return u.By, true
	}
	return ID{}, false
}

// room returns a refusal if maxSpent passes are already remembered.
func (p *spentPasses) room(what string) build.Outcome {
	if len(p.uses) >= maxSpent {
		return build.Refuse(build.CodeBusy, "the farm remembers %d used %s until they expire, which is the limit: try again later", len(p.uses), what)
	}
	return build.Outcome{}
}

// add remembers the first use of a pass.
func (p *spentPasses) add(pass, by ID, expiresWallMillis int64) {
	if p.uses[pass] == nil {
		p.uses[pass] = &passUse{pass, by, expiresWallMillis}
		heap.Push(&p.expiry, deadlineEntry{expiresWallMillis, pass})
		p.touch(kindSpent, pass)
	}
}

// forget drops the passes that had expired at a wall time.
func (p *spentPasses) forget(passed int64) {
	for len(p.expiry) > 0 && p.expiry[0].at <= passed {
		e := heap.Pop(&p.expiry).(deadlineEntry)
		delete(p.uses, e.id)
		p.forgotten = max(p.forgotten, wallMillis(e.at))
		p.touch(kindSpent, e.id)
		p.touch(kindSpent, p.head)
	}
}

func (p *spentPasses) record(k recordKey) wire.Record {
	if k.id == p.head && p.forgotten != 0 {
		return &p.forgotten
	}
	return recordIn(p.uses, k.id)
}

func (p *spentPasses) codeAll(c *wire.Coder) {
	p.forgotten.Code(c)
	codeByID(c, &p.uses, maxSpent, func(u *passUse) ID { return u.Pass })
}

func (p *spentPasses) rebuild() {
	p.expiry = nil
	for pass, u := range p.uses { // the loop only fills a heap and a set, so the order does not matter
		heap.Push(&p.expiry, deadlineEntry{u.ExpiresWallMillis, pass})
		p.touch(kindSpent, pass)
	}
	p.touch(kindSpent, p.head)
}
