package build

import (
	"slices"

	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// Verdicts compare digests, which anybody can copy. So an opening also has a hash of the outputs' bytes behind a salt of its
// own, and coordinators check that hash when they have the bytes (RuleSaltedOutputs).

// Salt is what a worker hashes before the bytes of its outputs: H("salt" ‖ cluster ‖ build ‖ worker). It names no
// round, so that a worker cannot tell whether it sits on a panel.
func Salt(cluster, build, worker ID) ID {
	return wire.NewHasher("salt").Fixed(cluster).Fixed(build).Fixed(worker).Sum()
}

// Salts reports whether an attempt's opening must have a salted digest, if its outputs have any bytes. A recheck
// needs none: it has the salt of the worker's first run, and it confirms nothing.
func (b *Build) Salts(a *Attempt, pool *Pool) bool {
	return b.Rules.Has(RuleSaltedOutputs) && pool.Lane != LaneHouse && a.Round != RoundRecheck
}

// Salted lists the attempts whose salted digests are checked when the delivered result is stored, by index.
func (b *Build) Salted(pool *Pool) (out []uint32) {
	for i := range b.Attempts {
		if a := &b.Attempts[i]; b.Delivers && b.Has(a) && b.Salts(a, pool) && a.Opening.Summary.OutputBytes > 0 {
			out = append(out, uint32(i))
		}
	}
	return out
}

// Checked is the payload of TypeStored under RuleSaltedOutputs. Where nothing was checked it is encoded and signed as
// its Vouched.
type Checked struct {
	Vouched
	// Attempts is how many attempts the build had when the coordinators checked salted digests, or 0 if they checked
	// none. A build that is validated after all gets more, and then an earlier check does not count.
	Attempts uint32
	// Lacking are the attempts whose salted digests are wrong, by ascending index.
	Lacking []uint32
}

// Code is the canonical encoding.
func (m *Checked) Code(c *wire.Coder) {
	m.Vouched.Code(c)
	if !c.More(m.Attempts > 0) {
		return
	}
	c.U32(&m.Attempts)
	wire.List(c, &m.Lacking, MaxAttempts, (*wire.Coder).U32)
	if c.Err() == nil && m.Attempts == 0 {
		c.Refuse("an empty check of salted digests must be omitted")
	}
}

// Finding is H("checked" ‖ digest ‖ attempts ‖ count ‖ lacking), or the digest alone if nothing was checked.
func (m *Checked) Finding() ID {
	if m.Attempts == 0 {
		return m.Digest
	}
	h := wire.NewHasher("checked").Fixed(m.Digest).U64(uint64(m.Attempts)).U64(uint64(len(m.Lacking)))
	for _, i := range m.Lacking {
		h = h.U64(uint64(i))
	}
	return h.Sum()
}

// Signed is what a coordinator signs: VouchBytes, with the Finding as digest.
func (m *Checked) Signed(cluster ID) []byte {
	return VouchBytes(TypeStored, cluster, m.Build, m.Lease, m.Finding())
}

// StoredChecked is Stored that first notes who lacked the bytes. The caller has checked the signatures.
func (b *Build) StoredChecked(e *Env, m *Checked) Outcome {
	if m.Attempts > 0 && b.State.Delivering() {
		if out := b.fits(e, m); out.Code != Done {
			return out
		}
	}
	return b.stored(e, &m.Vouched, m.Lacking)
}

// fits refuses a check that is not about the build as it is now. The uploader's own digest must be right: that
// shows that the coordinators read the right bytes, and it leaves the result one author at least.
func (b *Build) fits(e *Env, m *Checked) Outcome {
	if int64(m.Attempts) != int64(len(b.Attempts)) {
		return Refuse(CodeStale, "the coordinators checked %d attempts, but the build has %d", m.Attempts, len(b.Attempts))
	}
	salted := b.Salted(e.Pool)
	for n, i := range m.Lacking {
		if !slices.Contains(salted, i) || n > 0 && m.Lacking[n-1] >= i {
			return Refuse(CodeMalformed, "attempt %d is out of order, or has no salted digest to check", i)
		}
		if b.Attempts[i].Lease(b.ID) == m.Lease {
			return Refuse(CodeNoMatch, "the uploader's own salted digest is wrong")
		}
	}
	return Outcome{}
}

// Confirms says that an attempt has the delivered result, and that its worker was not found to lack the bytes.
func (b *Build) Confirms(a *Attempt) bool { return b.Has(a) && !a.LackedBytes }

// lackingFine is what a worker pays that lacked the bytes: the least fine for a wrong result, and no less
// than for silence.
func (b *Build) lackingFine(e *Env, a *Attempt) escrow.Credits {
	return min(b.Stake, max(b.oddFine()*b.finedBy(e, a).ValidatorFee, b.lapseFine(e, a)))
}

// fineLacking adds the fines of seats that lacked the bytes. They began no dispute, so they share none. The
// builder's fine is in payBuilder, because it may owe more.
func (b *Build) fineLacking(e *Env, losses map[int]escrow.Credits) {
	builder := b.Builder()
	for i := range b.Attempts {
		if _, loses := losses[i]; !loses && b.Attempts[i].LackedBytes && &b.Attempts[i] != builder {
			losses[i] = b.lackingFine(e, &b.Attempts[i])
		}
	}
}

// codeStored codes Stored as bit 0 of a byte, and LackedBytes as bit 1.
func (a *Attempt) codeStored(c *wire.Coder) {
	var flags uint8
	if a.Stored {
		flags |= 1
	}
	if a.LackedBytes {
		flags |= 2
	}
	c.U8(&flags)
	if flags > 3 {
		c.Refuse("an attempt has unknown flags %#x: this binary knows 0x3", flags)
	} else if c.Decoding() {
		a.Stored, a.LackedBytes = flags&1 != 0, flags&2 != 0
	}
}
