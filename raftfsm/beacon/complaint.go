package beacon

import (
	"fmt"

	"gavel/raftfsm/wire"
)

// Complaint is a member's claim that a dealer sent it a wrong key share. The claim contains no proof. The dealer must
// post a Justification before the deadline, or it is disqualified.
type Complaint struct {
	Accuser uint32
	Dealer  uint32
}

// Code encodes or decodes the value in its canonical form.
func (k *Complaint) Code(c *wire.Coder) {
	c.U32(&k.Accuser)
	c.U32(&k.Dealer)
}

// Justification is a dealer's answer to a complaint, in which it publishes the accuser's share. This does not endanger
// an honest dealer's secret: a lying accuser already knew its share, and fewer members lie than the signing threshold.
type Justification struct {
	Dealer  uint32
	Accuser uint32
	Value   [32]byte // f(accuser), big-endian
}

// Code encodes or decodes the value in its canonical form.
func (j *Justification) Code(c *wire.Coder) {
	c.U32(&j.Dealer)
	c.U32(&j.Accuser)
	c.Bytes32(&j.Value)
}

// Open returns the key share that an accused dealer has published in j. It first checks the share against the
// commitments in that dealer's deal d, as the state machine does. The member that complained must use the result in
// place of the share that it first received.
func (j *Justification) Open(c Ceremony, d *Deal) (Secret, error) {
	if err := c.checkMember("accuser", j.Accuser); err != nil {
		return Secret{}, err
	}
	if j.Dealer != d.Dealer {
		return Secret{}, fmt.Errorf("dealer %d's justification cannot be checked against the deal of dealer %d", j.Dealer, d.Dealer)
	}
	value, err := decodeScalar(j.Value[:])
	if err != nil {
		return Secret{}, fmt.Errorf("justification of dealer %d: %w", j.Dealer, err)
	}
	if err := d.checkShare(j.Accuser, value); err != nil {
		return Secret{}, fmt.Errorf("justification: %w", err)
	}
	return Secret{value}, nil
}
