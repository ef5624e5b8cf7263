package escrow

import (
	"fmt"

	"gavel/raftfsm/wire"
)

// Kind is the type of a movement. The numeric values are stored, so add new kinds only at the end.
type Kind uint8

const (
	Minted Kind = iota + 1
	BurnedUp
	Moved     // from one available balance to another
	Deposited // from the available balance to stake
	Withdrawn // from stake to the available balance
	HeldBack  // into the held balance, as a pending transfer
	Posted    // one payment (Part) out of a pending transfer
	Returned  // the part of a pending transfer that was not posted; the whole amount after Void
	PaidIn    // a deposit at the bank
	PaidOut   // a withdrawal: the bank has paid the whole amount of a pending transfer
)

var kindNames = [...]string{Minted: "mint", BurnedUp: "burn", Moved: "transfer", Deposited: "deposit", Withdrawn: "withdraw", HeldBack: "hold", Posted: "post", Returned: "return", PaidIn: "pay in", PaidOut: "pay out"}

// String returns the kind's lower-case name.
func (k Kind) String() string {
	if int(k) < len(kindNames) && kindNames[k] != "" {
		return kindNames[k]
	}
	return fmt.Sprintf("movement-%d", uint8(k))
}

// Movement is one movement of money. The transparency log publishes movements as the ledger's
// journal. From is zero for credits that are minted or paid in. To is zero for credits that are
// burned or paid out.
type Movement struct {
	ID       TransferID
	Kind     Kind
	From, To [32]byte
	Amount   Credits
}

// Code encodes or decodes the value in its canonical form.
func (m *Movement) Code(c *wire.Coder) {
	c.Bytes32(&m.ID)
	c.U8((*uint8)(&m.Kind))
	c.Bytes32(&m.From)
	c.Bytes32(&m.To)
	m.Amount.Code(c)
}
