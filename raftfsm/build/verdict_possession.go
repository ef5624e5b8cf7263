package build

import (
	"slices"

	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// Verdicts compare digests, which anybody can copy. So an opening also has a hash of the outputs' bytes behind a salt of its
// own, and coordinators check that hash when they have the bytes (RuleSaltedOutputs).

// Salt returns the salt that a worker hashes before the bytes of its outputs, to prove that it has them: H("salt" ‖
// cluster ‖ build ‖ worker). The salt does not include the round, so that a worker cannot tell whether it is on a
// panel.
func Salt(cluster, build, worker ID) ID {
	return wire.NewHasher("salt").Fixed(cluster).Fixed(build).Fixed(worker).Sum()
}

// Salts reports whether the worker of attempt a must prove that it has the output files. The proof is a salted digest:
// a hash of the outputs and of a value (the salt) that is unique to the worker and the build. It is required only in
// pools with prices, under RuleSaltedOutputs. Salts does not look at the outputs; Salted leaves out the attempts whose
// outputs are empty.
//
// A recheck, in which a worker repeats its own run, needs no proof. It has the same salt as the first run, and confirms
// nothing.
func (b *Build) Salts(a *Attempt, pool *Pool) bool {
	return b.Rules.Has(RuleSaltedOutputs) && pool.Lane != LaneHouse && a.Round != RoundRecheck
}

// Salted returns the indexes of the attempts that must prove that their workers had the delivered output files. The
// proof is a hash of the files together with a value that is unique to the worker (a salted digest). The coordinators
// check these proofs when they store the result.
func (b *Build) Salted(pool *Pool) (out []uint32) {
	for i := range b.Attempts {
		if a := &b.Attempts[i]; b.Delivers && b.Has(a) && b.Salts(a, pool) && a.Opening.Summary.OutputBytes > 0 {
			out = append(out, uint32(i))
		}
	}
	return out
}

// Checked is the coordinators' signed statement that a build's outputs are stored, with a list of the workers that
// failed to prove that they had these files. It is the payload of TypeStored under RuleSaltedOutputs. If no proof was
// checked, it is encoded and signed exactly like the embedded Vouched.
type Checked struct {
	Vouched
	// Attempts is how many attempts the build had when the coordinators checked the salted digests, or 0 if they checked
	// none. If the build gets validators later, it has more attempts, and the earlier check no longer counts.
	Attempts uint32
	// Lacking lists the indexes of the attempts whose salted digests are wrong, in ascending order. Their workers did not
	// have the output files.
	Lacking []uint32
}

// Code encodes or decodes the value in its canonical form.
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

// Finding returns the digest of the check's outcome: H("checked" ‖ digest ‖ attempts ‖ count ‖ lacking). If
// nothing was checked, it returns m.Digest.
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

// Signed returns the bytes that a coordinator signs for m. They are VouchBytes, with m.Finding() as the digest.
func (m *Checked) Signed(cluster ID) []byte {
	return VouchBytes(TypeStored, cluster, m.Build, m.Lease, m.Finding())
}

// StoredChecked records that an attempt's outputs are stored, like Stored. It also marks the workers whose salted
// digests show that they did not have the output files. The caller has checked the signatures.
func (b *Build) StoredChecked(e *Env, m *Checked) Outcome {
	if m.Attempts > 0 && b.State.Delivering() {
		if out := b.validateCheck(e, m); out.Code != Done {
			return out
		}
	}
	return b.stored(e, &m.Vouched, m.Lacking)
}

// validateCheck refuses the coordinators' report m on which workers had the output files, if the report does not fit
// the build's current attempts.
//
// It also refuses a report that lists the uploader as lacking the files. A correct proof by the uploader shows that the
// coordinators read the right bytes, and that at least one worker had the result.
func (b *Build) validateCheck(e *Env, m *Checked) Outcome {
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

// Confirms reports whether an attempt has the delivered result, and its worker was not found to lack the output files.
func (b *Build) Confirms(a *Attempt) bool { return b.Has(a) && !a.LackedBytes }

// lackingFine returns the fine for a worker that reported the right digest without having the output files. It is the
// base fine for a wrong result (see oddFine), but no less than the fine for falling silent. It never exceeds the
// build's stake.
func (b *Build) lackingFine(e *Env, a *Attempt) escrow.Credits {
	return min(b.Stake, max(b.oddFine()*b.fineParams(e, a).ValidatorFee, b.lapseFine(e, a)))
}

// fineLacking fines the validators and panel members that reported the right digest without having the output files. It
// adds each fine to the map `losses`, under the attempt's index. These workers caused no dispute, so they pay no share
// of one.
//
// The builder is not fined here. payBuilder collects its fine together with any other amounts that it owes.
func (b *Build) fineLacking(e *Env, losses map[int]escrow.Credits) {
	builder := b.Builder()
	for i := range b.Attempts {
		if _, loses := losses[i]; !loses && b.Attempts[i].LackedBytes && &b.Attempts[i] != builder {
			losses[i] = b.lackingFine(e, &b.Attempts[i])
		}
	}
}

// codeStored encodes or decodes one byte, with Stored as bit 0 and LackedBytes as bit 1.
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
