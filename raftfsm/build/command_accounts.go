package build

import (
	"slices"
	"strings"

	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// Admit is the admin's command that admits an operator with the listed accounts. Only the keys of these accounts can
// act for the operator. A second Admit for the same operator replaces the list.
type Admit struct {
	Operator string
	Members  []Member // sorted by account
	// Outside is true if the operator is an outsider, whose keys may not use private pools. It can be set only under
	// RuleSpareCapacity.
	Outside bool
}

// Member is an account of an operator: a worker on one machine, or a requester.
type Member struct {
	Account ID
	Machine string // empty for a requester
}

// Code encodes or decodes the value in its canonical form.
func (m *Member) Code(c *wire.Coder) {
	c.Bytes32(&m.Account)
	c.String(&m.Machine, MaxNameBytes)
}

// Code encodes or decodes the value in its canonical form.
func (m *Admit) Code(c *wire.Coder) {
	m.codeOperator(c)
	wire.Records(c, &m.Members, maxMembers)
}

// maxMembers is the maximum number of accounts of one operator. It keeps an Admit command within MaxPayloadBytes.
const maxMembers = 512

// Member returns the operator's member with the given account, if there is one.
func (m *Admit) Member(account ID) (Member, bool) {
	i, ok := slices.BinarySearchFunc(m.Members, account, func(x Member, id ID) int { return wire.Compare32(x.Account, id) })
	if !ok {
		return Member{}, false
	}
	return m.Members[i], true
}

// SortMembers sorts Members as the encoding requires.
func (m *Admit) SortMembers() {
	slices.SortFunc(m.Members, func(a, b Member) int { return wire.Compare32(a.Account, b.Account) })
}

// outsidePrefix is put before an operator's name in the encoding, if the operator is an outsider (see Admit.Outside).
// It cannot be mistaken for part of a name, because no valid name has a colon.
const outsidePrefix = "outside:"

func (m *Admit) codeOperator(c *wire.Coder) {
	name := m.Operator
	if m.Outside {
		name = outsidePrefix + name
	}
	c.String(&name, MaxNameBytes)
	if c.Decoding() {
		m.Operator, m.Outside = strings.CutPrefix(name, outsidePrefix)
	}
}

// Money is the payload of TypeMint, TypeBurn and TypeGrant: the account and the amount.
type Money struct {
	Account ID
	Amount  escrow.Credits
}

// Code encodes or decodes the value in its canonical form.
func (m *Money) Code(c *wire.Coder) { c.Bytes32(&m.Account); c.I64((*int64)(&m.Amount)) }

// Open is the command that opens a requester's account.
type Open struct {
	Key  []byte // PKIX DER; Sender is its hash
	Name string
}

// Code encodes or decodes the value in its canonical form.
func (m *Open) Code(c *wire.Coder) { c.Blob(&m.Key, 512); c.String(&m.Name, MaxNameBytes) }
