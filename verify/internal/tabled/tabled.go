// Package tabled verifies Ed25519 signatures of keys that sign often, with tables of each key's
// multiples. It never signs, and its running time depends on its inputs. It checks the equation of
// crypto/ed25519, without the cofactor and for one signature at a time, so it gives the same answers.
package tabled

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha512"

	"filippo.io/edwards25519"
)

const (
	// tableAfter is how many good signatures a key needs for a table, which costs as much as 20 checks.
	tableAfter = 32
	// maxTables limits the memory: a table has 640 KiB.
	maxTables = 128
)

// table holds (j+1)·256ⁱ·P at [i][j]. With it a multiple of P takes 32 additions and no doubling.
type table [32][128]addend

func newTable(p *edwards25519.Point) *table {
	t, multiple := new(table), pointOf(p)
	for i := range t {
		t[i][0] = multiple.addend()
		for j := 1; j < len(t[i]); j++ {
			multiple.add(&t[i][0], false)
			t[i][j] = multiple.addend()
		}
		multiple.add(&t[i][127], false)
	}
	return t
}

// add adds s·P to sum. It writes s with digits from -127 to 128. A scalar is below 2²⁵³, so the last
// digit carries nothing.
func (t *table) add(sum *point, s *edwards25519.Scalar) {
	carry := 0
	for i, b := range s.Bytes() {
		digit := int(b) + carry
		if carry = 0; digit > 128 {
			digit, carry = digit-256, 1
		}
		if digit != 0 {
			sum.add(&t[i][max(digit, -digit)-1], digit < 0)
		}
	}
}

// Verifier remembers keys. Its zero value is ready. It is not safe for concurrent use.
type Verifier struct {
	good    map[string]int    // signatures so far, by key
	negated map[string]*table // of -A, by key
	base    *table
}

// Verify returns what ed25519.Verify returns. That function itself decides whenever the tables
// do not accept a signature.
func (v *Verifier) Verify(key ed25519.PublicKey, msg, sig []byte) bool {
	if v.accepts(key, msg, sig) {
		return true
	}
	if !ed25519.Verify(key, msg, sig) {
		return false
	}
	if v.good == nil {
		v.good = map[string]int{}
	}
	if v.good[string(key)]++; v.good[string(key)] == tableAfter && len(v.negated) < maxTables {
		v.learn(key)
	}
	return true
}

func (v *Verifier) learn(key []byte) {
	a, err := new(edwards25519.Point).SetBytes(key)
	if err != nil {
		return
	}
	if v.base == nil {
		v.base, v.negated = newTable(edwards25519.NewGeneratorPoint()), map[string]*table{}
	}
	v.negated[string(key)] = newTable(a.Negate(a))
}

// accepts reports whether the key has a table, S is canonical, and R is the encoding of S·B - k·A
// (RFC 8032, section 5.1.7).
func (v *Verifier) accepts(key, msg, sig []byte) bool {
	negated := v.negated[string(key)]
	if negated == nil || len(sig) != ed25519.SignatureSize {
		return false
	}
	s, err := edwards25519.NewScalar().SetCanonicalBytes(sig[32:])
	if err != nil {
		return false
	}
	h := sha512.New()
	h.Write(sig[:32])
	h.Write(key)
	h.Write(msg)
	k, err := edwards25519.NewScalar().SetUniformBytes(h.Sum(nil))
	if err != nil {
		return false
	}
	r := identity
	v.base.add(&r, s)
	negated.add(&r, k)
	return bytes.Equal(sig[:32], r.bytes())
}
