package build

import (
	"encoding/hex"
	"fmt"

	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// The commands of RuleTreasurer. All are signed.
const (
	TypeTreasurer  Type = 64 // admin: names the treasurer, or another one
	TypeDeposit    Type = 65 // treasurer: the bank has received money for an account
	TypeTransfer   Type = 66 // any account: gives credits to another
	TypePayout     Type = 67 // any account: asks for its credits as money
	TypePayoutStep Type = 68 // its owner or the treasurer: a payout goes on, or ends
)

// SetTreasurer is the payload of TypeTreasurer. A key without an account gets one of that Name.
type SetTreasurer struct {
	Key  []byte // PKIX DER
	Name string
}

// Code is the canonical encoding.
func (m *SetTreasurer) Code(c *wire.Coder) {
	c.Blob(&m.Key, 512)
	c.String(&m.Name, MaxNameBytes)
}

// maxReferenceBytes has room for the ids of banks and payment services.
const maxReferenceBytes = 128

// Deposit is the payload of TypeDeposit: the treasurer's receipt for a payment.
type Deposit struct {
	Reference string // the bank's name for the payment; the farm books each once
	Account   ID
	Amount    escrow.Credits
}

// Code is the canonical encoding.
func (m *Deposit) Code(c *wire.Coder) {
	c.String(&m.Reference, maxReferenceBytes)
	c.Bytes32(&m.Account)
	m.Amount.Code(c)
}

// ID is H("deposit" ‖ reference).
func (m *Deposit) ID() ID { return wire.NewHasher("deposit").Text(m.Reference).Sum() }

// Movement names the deposit's movement, whose kind is escrow.PaidIn.
func (m *Deposit) Movement(cluster ID) escrow.TransferID {
	return escrow.TransferIDOf(cluster, m.ID(), 0, "deposit", ID{}, m.Account)
}

// CheckReference returns an error for a text that is no reference of a deposit. References are ASCII, so
// that no other encoding of a file makes two of one.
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

// Spend is the payload of TypeTransfer and TypePayout.
type Spend struct {
	// Number counts the sender's transfers and payouts together, from 1. The farm carries out each
	// number once.
	Number uint64
	To     ID // zero in a payout
	Amount escrow.Credits
}

// Code is the canonical encoding.
func (m *Spend) Code(c *wire.Coder) {
	c.U64(&m.Number)
	c.Bytes32(&m.To)
	m.Amount.Code(c)
}

// Movement names the movements of a sender's transfer or payout. A transfer has one, of the kind escrow.Moved.
// A payout has escrow.HeldBack, and later escrow.PaidOut or escrow.Returned.
func (m *Spend) Movement(cluster, sender ID) escrow.TransferID {
	purpose := "transfer"
	if m.To == (ID{}) {
		purpose = "payout"
	}
	return escrow.TransferIDOf(cluster, sender, m.Number, purpose, sender, m.To)
}

// PayoutReference is what people and the bank call a payout, by the id of its movements. Its 34 characters
// fit into the reference of a bank transfer, and no spreadsheet takes them for a number.
func PayoutReference(movement escrow.TransferID) string {
	return "gv" + hex.EncodeToString(movement[:16])
}

// PayoutState says how far a payout is. Values are append-only: they are encoded.
type PayoutState uint8

// The states of a payout. The last three end it.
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

// Open says that the payout's amount is still held.
func (s PayoutState) Open() bool { return s == PayoutHeld || s == PayoutSent }

// PayoutStep is the payload of TypePayoutStep: it brings a payout into a state.
type PayoutStep struct {
	Account ID
	Number  uint64
	State   PayoutState
}

// Code is the canonical encoding.
func (m *PayoutStep) Code(c *wire.Coder) {
	c.Bytes32(&m.Account)
	c.U64(&m.Number)
	c.U8((*uint8)(&m.State))
}
