package raftfsm

import (
	"container/heap"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// maxSpent bounds the passes of one kind that are used and have not expired.
const maxSpent = 1 << 17

// spent remembers passes that are good once, such as invitations, from their use until they expire.
type spent struct {
	*basis
	head ID // names the record of forgotten

	uses map[ID]*use
	// forgotten is the latest expiry of a pass that was used and is no longer remembered. Wall time
	// is the leader's clock and can go back, which must not make such a pass valid again.
	forgotten wallMillis

	// Derived from the above; rebuilt at restore.
	expiry deadlineHeap
}

func newSpent(b *basis, what string) spent {
	return spent{basis: b, head: wire.NewHasher("spent").Text(what).Sum(), uses: map[ID]*use{}}
}

// use says which account has used a pass.
type use struct {
	Pass, By          ID
	ExpiresWallMillis int64
}

// Code is the canonical encoding.
func (u *use) Code(c *wire.Coder) {
	c.Bytes32(&u.Pass)
	c.Bytes32(&u.By)
	c.I64(&u.ExpiresWallMillis)
}

// wallMillis is a wall time as a record.
type wallMillis int64

// Code is the canonical encoding.
func (w *wallMillis) Code(c *wire.Coder) { c.I64((*int64)(w)) }

// expired says whether a pass with this expiry is too old.
func (p *spent) expired(expiresWallMillis int64) bool {
	return expiresWallMillis <= max(p.wall, int64(p.forgotten))
}

// user is the account that has used a pass.
func (p *spent) user(pass ID) (account ID, used bool) {
	if u := p.uses[pass]; u != nil {
		return u.By, true
	}
	return ID{}, false
}

// room refuses if no further pass can be remembered.
func (p *spent) room(what string) build.Outcome {
	if len(p.uses) >= maxSpent {
		return build.Refuse(build.CodeBusy, "%d %s were used and have not expired: try again later", len(p.uses), what)
	}
	return build.Outcome{}
}

// add remembers the first use of a pass.
func (p *spent) add(pass, by ID, expiresWallMillis int64) {
	if p.uses[pass] == nil {
		p.uses[pass] = &use{pass, by, expiresWallMillis}
		heap.Push(&p.expiry, deadlineEntry{expiresWallMillis, pass})
		p.touch(kindSpent, pass)
	}
}

// forget drops the passes that have expired.
func (p *spent) forget() {
	for len(p.expiry) > 0 && p.expiry[0].at <= p.wall {
		e := heap.Pop(&p.expiry).(deadlineEntry)
		delete(p.uses, e.id)
		p.forgotten = max(p.forgotten, wallMillis(e.at))
		p.touch(kindSpent, e.id)
		p.touch(kindSpent, p.head)
	}
}

func (p *spent) record(k recordKey) wire.Record {
	if k.id == p.head && p.forgotten != 0 {
		return &p.forgotten
	}
	return recordIn(p.uses, k.id)
}

func (p *spent) codeAll(c *wire.Coder) {
	p.forgotten.Code(c)
	codeByID(c, &p.uses, maxSpent, func(u *use) ID { return u.Pass })
}

func (p *spent) rebuild() {
	p.expiry = nil
	for pass, u := range p.uses { // order does not matter: a heap and a set
		heap.Push(&p.expiry, deadlineEntry{u.ExpiresWallMillis, pass})
		p.touch(kindSpent, pass)
	}
	p.touch(kindSpent, p.head)
}
