package build

import (
	"unicode"
	"unicode/utf8"

	"gavel/raftfsm/wire"
)

// Deal is the command in which a coordinator sends its key shares during a key generation. It carries an encoded
// beacon.Deal, which the state machine decodes.
type Deal struct{ Deal []byte }

// Code encodes or decodes the value in its canonical form.
func (m *Deal) Code(c *wire.Coder) { c.Blob(&m.Deal, MaxPayloadBytes-8) }

// Complain is a coordinator's answer to the deals of a key generation. It lists the dealers whose share for the sender
// was missing or wrong, by ascending share index from 1. An empty list confirms all deals.
type Complain struct {
	Round   uint64 // of the key generation
	Dealers []uint32
}

// Code encodes or decodes the value in its canonical form.
func (m *Complain) Code(c *wire.Coder) {
	c.U64(&m.Round)
	wire.List(c, &m.Dealers, 64, func(c *wire.Coder, v *uint32) { c.U32(v) })
}

// Justify is the command in which a dealer answers a complaint during a key generation. It carries an encoded
// beacon.Justification.
type Justify struct{ Justification []byte }

// Code encodes or decodes the value in its canonical form.
func (m *Justify) Code(c *wire.Coder) { c.Blob(&m.Justification, 4096) }

// MaxReasonBytes is the maximum length of the reason that a command gives, such as for a key change or a challenge.
const MaxReasonBytes = 256

// ValidReason reports whether a reason is safe to log and to print: at most MaxReasonBytes of UTF-8 without control
// characters.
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

// Revoke is the command that makes a key invalid, starting with the Raft entry that contains the command. Its sender
// must be the key's owner or the admin.
type Revoke struct {
	Account ID // the key's account; for the cluster's own key its ClusterKeyID
	Key     ID // AccountID of the present key; if the key was replaced meanwhile, the command is refused
	Reason  string
}

// Code encodes or decodes the value in its canonical form.
func (m *Revoke) Code(c *wire.Coder) {
	c.Bytes32(&m.Account)
	c.Bytes32(&m.Key)
	c.String(&m.Reason, MaxReasonBytes)
}

// Rotate is the command that replaces an account's key. The account keeps its id, its money and its roles. The new key
// must always sign; the state machine decides which other signatures are needed.
type Rotate struct {
	Account ID
	OldKey  ID     // AccountID of the key that is replaced
	NewKey  []byte // PKIX DER
	// Possession is the new key's signature over RotationBytes. It proves that the sender has the new private key.
	Possession []byte
	// Old is the old key's signature over RotationBytes. It is needed only to replace the cluster's key. An account's old
	// key signs the command itself.
	Old []byte
	// Vouches are the coordinators' signatures over RotationBytes, sorted by coordinator id. They are needed only for a
	// rotation that the coordinators must approve.
	Vouches []Vouch
	Reason  string
}

// Code encodes or decodes the value in its canonical form.
func (m *Rotate) Code(c *wire.Coder) {
	c.Bytes32(&m.Account)
	c.Bytes32(&m.OldKey)
	c.Blob(&m.NewKey, 512)
	c.Blob(&m.Possession, MaxSignatureBytes)
	c.Blob(&m.Old, MaxSignatureBytes)
	wire.Records(c, &m.Vouches, 64)
	c.String(&m.Reason, MaxReasonBytes)
}

// RotationBytes returns the 32 bytes that all parties to a key rotation sign: H("rotate" ‖ cluster ‖ account ‖
// old key ‖ new key). Each key is given by its AccountID.
func RotationBytes(cluster, account, oldKey, newKey ID) []byte {
	h := wire.NewHasher("rotate").Fixed(cluster).Fixed(account).Fixed(oldKey).Fixed(newKey).Sum()
	return h[:]
}

// Handover is the admin's command that makes the coordinators generate a new group key.
type Handover struct {
	GiveUp bool // gives up the one in progress instead
	Reason string
}

// Code encodes or decodes the value in its canonical form.
func (m *Handover) Code(c *wire.Coder) {
	c.Bool(&m.GiveUp)
	c.String(&m.Reason, MaxReasonBytes)
}

// PurposeHandover is the beacon purpose of the signature with which the old coordinator group approves a new group key.
const PurposeHandover = "handover"

// ClusterKeyID returns the id by which commands refer to the cluster's own key: H("cluster-key" ‖ cluster). The id
// stays the same when the key is replaced.
func ClusterKeyID(cluster ID) ID { return wire.NewHasher("cluster-key").Fixed(cluster).Sum() }
