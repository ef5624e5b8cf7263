package build

import "gavel/raftfsm/wire"

// Join makes a new coordinator a candidate. Sender is the hash of Key.
type Join struct {
	Key        []byte // PKIX DER
	SealKey    []byte // X25519, 32 bytes
	Name       string
	Addresses  Addresses
	Invitation InvitationProof
}

// Code is the canonical encoding.
func (m *Join) Code(c *wire.Coder) {
	c.Blob(&m.Key, 512)
	c.Blob(&m.SealKey, 32)
	c.String(&m.Name, MaxNameBytes)
	m.Addresses.Code(c)
	m.Invitation.Code(c)
}

// Ready says where a coordinator listens; an empty address changes nothing. From a candidate it
// also says that the candidate has both logs and all blobs.
type Ready struct{ Addresses Addresses }

// Code is the canonical encoding.
func (m *Ready) Code(c *wire.Coder) { m.Addresses.Code(c) }

// Remove takes a coordinator or a candidate out of the cluster. Sender is the admin.
type Remove struct {
	Member ID
	Reason string
}

// Code is the canonical encoding.
func (m *Remove) Code(c *wire.Coder) {
	c.Bytes32(&m.Member)
	c.String(&m.Reason, MaxReasonBytes)
}

// Endorse carries a member's signature over the SigningBytes of the next roster.
type Endorse struct{ Signature []byte }

// Code is the canonical encoding.
func (m *Endorse) Code(c *wire.Coder) { c.Blob(&m.Signature, MaxSignatureBytes) }
