package beacon

import (
	"fmt"

	"gavel/raftfsm/wire"
)

// Complaint is a member's claim that the share it was dealt is wrong. It proves
// nothing. The dealer must post a Justification before the deadline, or it is
// disqualified.
type Complaint struct {
	Accuser uint32
	Dealer  uint32
}

// Code is the canonical encoding.
func (k *Complaint) Code(c *wire.Coder) {
	c.U32(&k.Accuser)
	c.U32(&k.Dealer)
}

// Justification is a dealer's answer to a complaint: it publishes the accuser's share.
// An honest dealer loses no secrecy by that: an accuser that lied knew its share
// already, and fewer than t members lie.
type Justification struct {
	Dealer  uint32
	Accuser uint32
	Value   [32]byte // f(accuser), big-endian
}

// Code is the canonical encoding.
func (j *Justification) Code(c *wire.Coder) {
	c.U32(&j.Dealer)
	c.U32(&j.Accuser)
	c.Bytes32(&j.Value)
}

// Open checks the justification against the deal's commitments, as Apply does, and
// returns the value. The accuser uses it as its share from then on.
func (j *Justification) Open(c Ceremony, d *Deal) (Secret, error) {
	if err := c.member("accuser", j.Accuser); err != nil {
		return Secret{}, err
	}
	if j.Dealer != d.Dealer {
		return Secret{}, fmt.Errorf("dealer %d's justification cannot be checked against the deal of dealer %d", j.Dealer, d.Dealer)
	}
	value, err := decodeScalar(j.Value[:])
	if err != nil {
		return Secret{}, fmt.Errorf("justification of dealer %d: %w", j.Dealer, err)
	}
	if err := d.check(j.Accuser, value); err != nil {
		return Secret{}, fmt.Errorf("justification: %w", err)
	}
	return Secret{value}, nil
}
