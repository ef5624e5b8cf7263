package beacon

import (
	"errors"
	"fmt"

	bls "github.com/consensys/gnark-crypto/ecc/bls12-381"
	"github.com/consensys/gnark-crypto/ecc/bls12-381/fr"

	"gavel/raftfsm/wire"
)

// ErrTooFew means that there are fewer valid partial signatures than the threshold. The caller should wait for more.
var ErrTooFew = errors.New("too few valid partial signatures")

// Threshold returns how many members must sign in a group of the given size: ⌊members/2⌋+1, the smallest majority.
func Threshold(members int) int { return members/2 + 1 }

// Group is the public result of a key generation: the group key and every member's public share. The share of member i
// is Shares[i-1].
type Group struct {
	Key    GroupKey
	Shares []PublicShare
}

// Code encodes or decodes the value in its canonical form.
func (g *Group) Code(c *wire.Coder) {
	g.Key.Code(c)
	wire.Records(c, &g.Shares, MaxMembers)
}

// VerifyPartial checks a partial signature against the public share of the member p.Index.
func (g *Group) VerifyPartial(msg []byte, p Partial) error {
	if p.Index < 1 || int(p.Index) > len(g.Shares) {
		return fmt.Errorf("partial signature of member %d: no such member: the group has only %d members", p.Index, len(g.Shares))
	}
	return VerifyPartial(g.Shares[p.Index-1], msg, p)
}

// Combine returns the group's signature on msg. It needs valid partial signatures from a threshold of different
// members, and ignores invalid ones. The result is verified, and does not depend on which members signed.
func (g *Group) Combine(msg []byte, partials []Partial) (Signature, error) {
	// Members are usually honest, and verifying one combined signature is cheaper than
	// verifying each partial.
	if sig, err := g.Candidate(partials); err == nil && Verify(g.Key, msg, sig) == nil {
		return sig, nil
	}
	t := Threshold(len(g.Shares))
	var valid []Partial
	seen := make(map[uint32]bool)
	for _, p := range partials {
		if len(valid) < t && !seen[p.Index] && g.VerifyPartial(msg, p) == nil {
			seen[p.Index] = true
			valid = append(valid, p)
		}
	}
	if len(valid) < t {
		return Signature{}, fmt.Errorf("%w: %d of %d are valid, but %d are needed", ErrTooFew, len(valid), len(partials), t)
	}
	sig, err := interpolate(valid)
	if err != nil {
		return Signature{}, err
	}
	if err := Verify(g.Key, msg, sig); err != nil {
		return Signature{}, fmt.Errorf("the public shares do not match the group key: %w", err)
	}
	return sig, nil
}

// Candidate combines the first partial signatures of a threshold of members, and verifies nothing. If they are valid, the
// result is the group's signature. The caller must verify it, for example in a batch.
func (g *Group) Candidate(partials []Partial) (Signature, error) {
	t, distinct := Threshold(len(g.Shares)), distinctMembers(partials, len(g.Shares))
	if len(distinct) < t {
		return Signature{}, fmt.Errorf("%w: %d members have signed, but %d are needed", ErrTooFew, len(distinct), t)
	}
	return interpolate(distinct[:t])
}

// distinctMembers returns the first partial signature of each member of the group, in the given order.
func distinctMembers(partials []Partial, members int) []Partial {
	var out []Partial
	seen := make(map[uint32]bool)
	for _, p := range partials {
		if p.Index >= 1 && int(p.Index) <= members && !seen[p.Index] {
			seen[p.Index] = true
			out = append(out, p)
		}
	}
	return out
}

// interpolate combines partial signatures into Σ λᵢ·sigᵢ, where λᵢ are the Lagrange coefficients at zero
// (Boldyreva, "Threshold signatures based on the gap Diffie-Hellman group", PKC 2003). The members' indexes must be
// distinct and not zero.
func interpolate(partials []Partial) (Signature, error) {
	var sum bls.G1Jac
	for i, p := range partials {
		point, err := decodeG1(p.Sig[:])
		if err != nil {
			return Signature{}, fmt.Errorf("reading partial signature of member %d: %w", p.Index, err)
		}
		lambda := lagrangeAtZero(partials, i)
		term := mulG1(&point, &lambda)
		sum.AddMixed(&term)
	}
	var out bls.G1Affine
	out.FromJacobian(&sum)
	return Signature(out.Bytes()), nil
}

// lagrangeAtZero returns the Lagrange coefficient at zero for partials[i]: Π xⱼ/(xⱼ−xᵢ) over j ≠ i, where
// xⱼ is the index of member j.
func lagrangeAtZero(partials []Partial, i int) fr.Element {
	var numerator, denominator, xi fr.Element
	numerator.SetOne()
	denominator.SetOne()
	xi.SetUint64(uint64(partials[i].Index))
	for j := range partials {
		if j == i {
			continue
		}
		var xj, difference fr.Element
		xj.SetUint64(uint64(partials[j].Index))
		difference.Sub(&xj, &xi)
		numerator.Mul(&numerator, &xj)
		denominator.Mul(&denominator, &difference)
	}
	denominator.Inverse(&denominator)
	return *numerator.Mul(&numerator, &denominator)
}
