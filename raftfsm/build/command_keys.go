package build

import (
	"unicode"
	"unicode/utf8"

	"gavel/raftfsm/wire"
)

// Deal carries an encoded beacon.Deal, which the state machine decodes.
type Deal struct{ Deal []byte }

// Code is the canonical encoding.
func (m *Deal) Code(c *wire.Coder) { c.Blob(&m.Deal, MaxPayloadBytes-8) }

// Complain lists the dealers (share indices from 1, ascending) whose share for
// the sender was missing or wrong. An empty list confirms all deals.
type Complain struct {
	Round   uint64 // of the key generation
	Dealers []uint32
}

// Code is the canonical encoding.
func (m *Complain) Code(c *wire.Coder) {
	c.U64(&m.Round)
	wire.List(c, &m.Dealers, 64, func(c *wire.Coder, v *uint32) { c.U32(v) })
}

// Justify carries a beacon.Justification.
type Justify struct{ Justification []byte }

// Code is the canonical encoding.
func (m *Justify) Code(c *wire.Coder) { c.Blob(&m.Justification, 4096) }

// MaxReasonBytes bounds the reason given for a change of keys or a challenge.
const MaxReasonBytes = 256

// ValidReason says whether a reason is safe to log and to print: at most MaxReasonBytes
// of UTF-8 without control characters.
func ValidReason(text string) bool {
	if len(text) > MaxReasonBytes || !utf8.ValidString(text) {
		return false
	}
	for _, r := range text {
		if unicode.IsControl(r) {
			return false
		}
	}
	return true
}

// Revoke makes a key invalid from the entry on that carries it. Sender is the key's
// owner or the admin.
type Revoke struct {
	Account ID // the key's account; for the cluster's own key its ClusterKeyID
	Key     ID // AccountID of the present key; if the key was replaced meanwhile, the command is refused
	Reason  string
}

// Code is the canonical encoding.
func (m *Revoke) Code(c *wire.Coder) {
	c.Bytes32(&m.Account)
	c.Bytes32(&m.Key)
	c.String(&m.Reason, MaxReasonBytes)
}

// Rotate replaces an account's key. The account keeps its id, its money and its roles.
// The state machine decides whose signatures are needed beside that of the new key.
type Rotate struct {
	Account ID
	OldKey  ID     // AccountID of the key that is replaced
	NewKey  []byte // PKIX DER
	// Possession is the new key's signature over RotationBytes.
	Possession []byte
	// Old is the old key's signature. Only the cluster's key needs it, because the
	// account's old key signs the command itself.
	Old []byte
	// Vouches are coordinators' signatures over the same bytes, ascending, where
	// coordinators must agree.
	Vouches []Vouch
	Reason  string
}

// Code is the canonical encoding.
func (m *Rotate) Code(c *wire.Coder) {
	c.Bytes32(&m.Account)
	c.Bytes32(&m.OldKey)
	c.Blob(&m.NewKey, 512)
	c.Blob(&m.Possession, MaxSignatureBytes)
	c.Blob(&m.Old, MaxSignatureBytes)
	wire.Records(c, &m.Vouches, 64)
	c.String(&m.Reason, MaxReasonBytes)
}

// RotationBytes is what the parties to a rotation sign: the 32 bytes of
// H("rotate" ‖ cluster ‖ account ‖ old key ‖ new key), keys as their AccountID.
func RotationBytes(cluster, account, oldKey, newKey ID) []byte {
	h := wire.NewHasher("rotate").Fixed(cluster).Fixed(account).Fixed(oldKey).Fixed(newKey).Sum()
	return h[:]
}

// Handover starts the making of a new group key by the coordinators. Sender is the
// admin.
type Handover struct {
	GiveUp bool // gives up the one in progress instead
	Reason string
}

// Code is the canonical encoding.
func (m *Handover) Code(c *wire.Coder) {
	c.Bool(&m.GiveUp)
	c.String(&m.Reason, MaxReasonBytes)
}

// PurposeHandover is the purpose for which the old group signs a new group key.
const PurposeHandover = "handover"

// ClusterKeyID names the cluster's own key, also after it was replaced:
// H("cluster-key" ‖ cluster).
func ClusterKeyID(cluster ID) ID { return wire.NewHasher("cluster-key").Fixed(cluster).Sum() }
