package beacon

import (
	"crypto/hpke"
	"fmt"
	"io"

	"github.com/consensys/gnark-crypto/ecc/bls12-381/fr"
)

// Dealing is the secret polynomial from which a dealer makes its Deal. The dealer must write Bytes to disk before it
// posts the deal, and removes the file when the ceremony ends. A dealer that lost the polynomial in a crash could not
// answer a complaint, and would be disqualified.
type Dealing struct {
	ceremony Ceremony
	dealer   uint32
	// polynomial has as many coefficients as the signing threshold, the constant term first. It is a pointer so that fmt
	// prints an address, not the secret, for any value that contains a Dealing.
	polynomial *[]fr.Element
}

// NewDealing returns a dealer's random polynomial, whose degree is one less than the signing threshold. random must be
// a cryptographically secure source.
func NewDealing(random io.Reader, c Ceremony, dealer uint32) (*Dealing, error) {
	if err := c.validate(); err != nil {
		return nil, err
	}
	if err := c.checkMember("dealer", dealer); err != nil {
		return nil, err
	}
	polynomial := make([]fr.Element, c.Threshold())
	for i := range polynomial {
		var err error
		// A zero coefficient would commit to the identity, which decoders refuse.
		for polynomial[i].IsZero() {
			if polynomial[i], err = randomScalar(random); err != nil {
				return nil, fmt.Errorf("drawing a polynomial: %w", err)
			}
		}
	}
	return &Dealing{ceremony: c, dealer: dealer, polynomial: &polynomial}, nil
}

// evaluateAt returns the value of the dealer's polynomial at x.
func (d *Dealing) evaluateAt(x uint32) *fr.Element {
	var sum, at fr.Element
	at.SetUint64(uint64(x))
	coefficients := *d.polynomial
	for i := len(coefficients) - 1; i >= 0; i-- {
		sum.Mul(&sum, &at)
		sum.Add(&sum, &coefficients[i])
	}
	return &sum
}

// Deal returns the Deal that the dealer posts. It encrypts each member's share to that member's X25519 key:
// receivers[j-1] is the key of member j. A second call returns the same commitments, with newly encrypted shares.
func (d *Dealing) Deal(receivers []hpke.PublicKey) (*Deal, error) {
	c := d.ceremony
	if len(receivers) != int(c.Members) {
		return nil, fmt.Errorf("dealing shares: there are %d encryption keys, but the group has %d members", len(receivers), c.Members)
	}
	out := &Deal{Dealer: d.dealer}
	for i := range *d.polynomial {
		point := mulBaseG2(&(*d.polynomial)[i])
		out.Commitments = append(out.Commitments, point.Bytes())
	}
	hash := hashToG1(c.possessionMessage(d.dealer, out.Commitments[0][:]), possessionDST)
	proof := mulG1(&hash, &(*d.polynomial)[0])
	out.Possession = proof.Bytes()
	for j := uint32(1); j <= c.Members; j++ {
		value := d.evaluateAt(j).Bytes()
		sealed, err := seal(receivers[j-1], c.sealInfo(d.dealer, j), value[:])
		clear(value[:])
		if err != nil {
			return nil, fmt.Errorf("sealing the share of member %d: %w; check that member's encryption key in genesis", j, err)
		}
		out.Shares = append(out.Shares, sealed)
	}
	return out, nil
}

// Justify answers the complaint of the member accuser by publishing that member's share.
func (d *Dealing) Justify(accuser uint32) (Justification, error) {
	if err := d.ceremony.checkMember("accuser", accuser); err != nil {
		return Justification{}, err
	}
	return Justification{Dealer: d.dealer, Accuser: accuser, Value: d.evaluateAt(accuser).Bytes()}, nil
}

// Format prints only the dealer's number, so that the secret polynomial never appears in a log.
func (d *Dealing) Format(f fmt.State, _ rune) {
	_, _ = fmt.Fprintf(f, "beacon dealing of member %d (hidden)", d.dealer)
}
