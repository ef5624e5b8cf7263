package beacon

import (
	"fmt"

	"gavel/raftfsm/wire"
)

// Ceremony identifies one run of the distributed key generation. Every deal, proof and encrypted share is bound to it,
// so that none can be replayed in another run.
type Ceremony struct {
	Cluster [32]byte // the cluster's id
	Round   uint64   // 0 when the cluster forms, one more for each handover to a new group key
	Members uint32   // n; members are numbered 1..n
}

// Code encodes or decodes the value in its canonical form.
func (c *Ceremony) Code(w *wire.Coder) {
	w.Bytes32(&c.Cluster)
	w.U64(&c.Round)
	w.U32(&c.Members)
	if w.Decoding() && w.Err() == nil {
		if err := c.validate(); err != nil {
			w.Refuse("%v", err)
		}
	}
}

// Threshold returns how many members of the ceremony's group must sign to make a group signature.
func (c Ceremony) Threshold() int { return Threshold(int(c.Members)) }

func (c Ceremony) validate() error {
	if c.Members < 1 || c.Members > MaxMembers {
		return fmt.Errorf("the group has %d members, want 1 to %d", c.Members, MaxMembers)
	}
	return nil
}

// checkMember checks that index names one of the ceremony's members.
func (c Ceremony) checkMember(role string, index uint32) error {
	if index < 1 || index > c.Members {
		return fmt.Errorf("%s %d is not a member: the group's members are numbered 1 to %d", role, index, c.Members)
	}
	return nil
}

// possessionMessage returns the message that a dealer signs to prove that it knows its polynomial's constant term.
// commitment is the commitment to that term.
func (c Ceremony) possessionMessage(dealer uint32, commitment []byte) []byte {
	m := wire.NewHasher("dkg-possession").Fixed(c.Cluster).U64(c.Round).U64(uint64(c.Members)).
		U64(uint64(dealer)).Var(commitment).Sum()
	return m[:]
}

// sealInfo returns the HPKE info with which a share is encrypted. It binds the share to the ceremony, the dealer and
// the receiver.
func (c Ceremony) sealInfo(dealer, receiver uint32) []byte {
	m := wire.NewHasher("dkg-share").Fixed(c.Cluster).U64(c.Round).U64(uint64(c.Members)).
		U64(uint64(dealer)).U64(uint64(receiver)).Sum()
	return m[:]
}
