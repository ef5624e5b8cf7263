package build

import (
	"encoding/hex"
	"fmt"

	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// These are the commands that RuleTreasurer adds. All are signed by their sender.
const (
	TypeTreasurer  Type = 64 // admin: names the treasurer, or another one
	TypeDeposit    Type = 65 // treasurer: the bank has received money for an account
	TypeTransfer   Type = 66 // any account: gives credits to another
	TypePayout     Type = 67 // any account: asks for its credits as money
	TypePayoutStep Type = 68 // its owner or the treasurer: a payout goes on, or ends
)

// SetTreasurer is the payload of TypeTreasurer, which makes the owner of Key the treasurer. If the key has no account,
// an account called Name is opened for it.
type SetTreasurer struct {
	Key  []byte // PKIX DER
	Name string
}

// Code encodes or decodes the value in its canonical form.
func (m *SetTreasurer) Code(c *wire.Coder) {
	c.Blob(&m.Key, 512)
	c.String(&m.Name, MaxNameBytes)
}

// maxReferenceBytes is the maximum length of a payment's reference. It is enough for the ids that banks and payment
// services use.
const maxReferenceBytes = 128

// Deposit is the payload of TypeDeposit: the treasurer's receipt for a payment.
type Deposit struct {
	Reference string // the bank's name for the payment; the farm books each once
	Account   ID
	Amount    escrow.Credits
}

// Code encodes or decodes the value in its canonical form.
func (m *Deposit) Code(c *wire.Coder) {
	c.String(&m.Reference, maxReferenceBytes)
	c.Bytes32(&m.Account)
	m.Amount.Code(c)
}

// ID returns the deposit's id: H("deposit" ‖ reference).
func (m *Deposit) ID() ID { return wire.NewHasher("deposit").Text(m.Reference).Sum() }

// Movement returns the transfer id of the deposit's movement in the ledger. That movement has the kind escrow.PaidIn.
func (m *Deposit) Movement(cluster ID) escrow.TransferID {
	return escrow.TransferIDOf(cluster, m.ID(), 0, "deposit", ID{}, m.Account)
}

// CheckReference returns an error if text is not a valid payment reference for a deposit. References must be ASCII, so
// that the same reference cannot appear as two different ones in files with different encodings.
func CheckReference(text string) error {
	ok := len(text) > 0 && len(text) <= maxReferenceBytes && text[0] != ' ' && text[len(text)-1] != ' '
	for i := range len(text) {
		ok = ok && text[i] >= ' ' && text[i] <= '~'
	}
	if !ok {
		return fmt.Errorf("the payment reference %.40q is invalid: want 1 to %d printable ASCII characters, without a space at either end", text, maxReferenceBytes)
	}
	return nil
}

// Spend is the payload of TypeTransfer and TypePayout: an amount that the sender gives to another account or withdraws
// as money.
type Spend struct {
	// Number is the sender's sequence number, which counts its transfers and payouts together, from 1. The farm applies
	// each number only once.
	Number uint64
	To     ID // zero in a payout
	Amount escrow.Credits
}

// Code encodes or decodes the value in its canonical form.
func (m *Spend) Code(c *wire.Coder) {
	c.U64(&m.Number)
	c.Bytes32(&m.To)
	m.Amount.Code(c)
}

// Movement returns the transfer id of the ledger movements of a sender's transfer or payout. A transfer has one
// movement, of the kind escrow.Moved. A payout first has escrow.HeldBack, and later escrow.PaidOut or escrow.Returned.
func (m *Spend) Movement(cluster, sender ID) escrow.TransferID {
	purpose := "transfer"
	if m.To == (ID{}) {
		purpose = "payout"
	}
	return escrow.TransferIDOf(cluster, sender, m.Number, purpose, sender, m.To)
}

// PayoutReference returns the reference by which people and the bank identify a payout. It is derived from the payout's
// transfer id. Its 34 characters fit into the reference field of a bank transfer, and no spreadsheet mistakes them for
// a number.
func PayoutReference(movement escrow.TransferID) string {
	return "gv" + hex.EncodeToString(movement[:16])
}

// PayoutState is the stage that a payout has reached. The values are encoded, so they must never change.
type PayoutState uint8

// These are the states of a payout. The last three are final.
const (
	PayoutHeld      PayoutState = 1 // the bank cannot have it
	PayoutSent      PayoutState = 2 // the bank may have it
	PayoutPaid      PayoutState = 3
	PayoutReturned  PayoutState = 4 // by the treasurer
	PayoutCancelled PayoutState = 5 // by its owner
)

func (s PayoutState) String() string {
	if s < PayoutHeld || s > PayoutCancelled {
		return fmt.Sprintf("state-%d", uint8(s))
	}
	return [...]string{"", "held", "sent", "paid", "returned", "cancelled"}[s]
}

// Open reports whether the payout has not ended, so that its amount is still on hold.
func (s PayoutState) Open() bool { return s == PayoutHeld || s == PayoutSent }

// PayoutStep is the payload of TypePayoutStep, which moves a payout to a new state.
type PayoutStep struct {
	Account ID
	Number  uint64
	State   PayoutState
}

// Code encodes or decodes the value in its canonical form.
func (m *PayoutStep) Code(c *wire.Coder) {
	c.Bytes32(&m.Account)
	c.U64(&m.Number)
	c.U8((*uint8)(&m.State))
}
