package beacon

import (
	"fmt"

	bls "github.com/consensys/gnark-crypto/ecc/bls12-381"
	"github.com/consensys/gnark-crypto/ecc/bls12-381/fr"
)

// Assemble derives the group key and the members' public shares from the deals of the qualified dealers. Deal.Verify
// must have accepted each deal, and their order does not matter. The group key is the sum of the deals' constant terms.
// Member j's public share is the sum of their commitments evaluated at j. Assemble refuses fewer deals than the signing
// threshold, because their dealers might all be dishonest and know the key.
func Assemble(c Ceremony, qualified []*Deal) (*Group, error) {
	if err := c.validate(); err != nil {
		return nil, err
	}
	if len(qualified) < c.Threshold() {
		return nil, fmt.Errorf("assembling a key: only %d deals qualified, but %d are needed; start another round", len(qualified), c.Threshold())
	}
	sums := make([]bls.G2Jac, c.Threshold())
	seen := make(map[uint32]bool)
	for _, d := range qualified {
		if seen[d.Dealer] {
			return nil, fmt.Errorf("assembling a key: dealer %d appears twice", d.Dealer)
		}
		seen[d.Dealer] = true
		points, err := d.points()
		if err != nil {
			return nil, fmt.Errorf("assembling a key: %w: %w", ErrBadDeal, err)
		}
		if len(points) != len(sums) {
			return nil, fmt.Errorf("assembling a key: %w: dealer %d: %d commitments, want %d", ErrBadDeal, d.Dealer, len(points), len(sums))
		}
		for k := range points {
			sums[k].AddMixed(&points[k])
		}
	}
	sum := make([]bls.G2Affine, len(sums))
	for k := range sums {
		sum[k].FromJacobian(&sums[k])
	}
	return publicGroup(c, sum)
}

// publicGroup derives the group key and every member's public share by evaluating the summed commitments of the
// dealers.
func publicGroup(c Ceremony, sum []bls.G2Affine) (*Group, error) {
	// The proof of possession keeps a dealer from cancelling another's commitment on
	// purpose. This check stays because no signature could be verified under the identity.
	if sum[0].IsInfinity() {
		return nil, fmt.Errorf("assembling a key: the deals cancel each other; start another round")
	}
	out := &Group{Key: sum[0].Bytes()}
	for j := uint32(1); j <= c.Members; j++ {
		share := evaluate(sum, j)
		if share.IsInfinity() {
			return nil, fmt.Errorf("assembling a key: the deals leave member %d without a share; start another round", j)
		}
		out.Shares = append(out.Shares, share.Bytes())
	}
	return out, nil
}

// CombineShares returns the key share of the member with the given index. It adds up parts, which has one secret from
// each qualified dealer, and checks the sum against the member's public share.
func CombineShares(index uint32, parts []Secret, pub PublicShare) (Share, error) {
	var sum fr.Element
	for i, p := range parts {
		if p.value == nil {
			return Share{}, fmt.Errorf("combining shares of member %d: part %d is empty", index, i)
		}
		sum.Add(&sum, p.value)
	}
	s := Share{Index: index, secret: Secret{&sum}}
	if err := s.Check(pub); err != nil {
		return Share{}, fmt.Errorf("combining %d shares: %w; use one share from each qualified dealer, and no others", len(parts), err)
	}
	return s, nil
}
