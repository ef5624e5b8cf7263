package build

import (
	"slices"

	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// JoinInvitation is the admin's signed statement that the holder of a one-time key may join the farm. It can be used
// once, unless a Reusable command allows more. It contains no secret. It exists since RulesOperated.
type JoinInvitation struct {
	Cluster           ID
	Key               []byte      // the public half of the one-time key, PKIX DER
	Role              escrow.Role // Coordinator or Worker
	Operator          string      // may be empty for a coordinator
	Pool              string      // of a worker
	Stake             escrow.Credits
	Sponsor           ID // the account that lends a worker its Stake
	ExpiresWallMillis int64
	Signature         []byte // the admin's, over SigningBytes
}

// Code encodes or decodes the value in its canonical form.
func (v *JoinInvitation) Code(c *wire.Coder) {
	c.Bytes32(&v.Cluster)
	c.Blob(&v.Key, 512)
	c.U8((*uint8)(&v.Role))
	c.String(&v.Operator, MaxNameBytes)
	c.String(&v.Pool, MaxNameBytes)
	c.I64((*int64)(&v.Stake))
	c.Bytes32(&v.Sponsor)
	c.I64(&v.ExpiresWallMillis)
	c.Blob(&v.Signature, MaxSignatureBytes)
}

// ID returns the invitation's id: H("invitation" ‖ the encoding with an empty signature).
func (v *JoinInvitation) ID() ID {
	unsigned := *v
	unsigned.Signature = nil
	return wire.NewHasher("invitation").Var(wire.Encode(&unsigned)).Sum()
}

// SigningBytes returns the bytes that the admin signs, which are the 32 bytes of the invitation's ID.
func (v *JoinInvitation) SigningBytes() []byte {
	id := v.ID()
	return id[:]
}

// AcceptanceBytes returns the 32 bytes that the invitation's one-time key signs: H("accept-invitation" ‖ invitation
// ‖ the newcomer's account).
func (v *JoinInvitation) AcceptanceBytes(newcomer ID) []byte {
	h := wire.NewHasher("accept-invitation").Fixed(v.ID()).Fixed(newcomer).Sum()
	return h[:]
}

// InvitationProof proves that the holder of an invitation has chosen one particular account to join. Somebody who reads
// the proof in the log cannot use it for another account.
type InvitationProof struct {
	Invitation JoinInvitation
	Acceptance []byte // the one-time key's signature over AcceptanceBytes
}

// Code encodes or decodes the value in its canonical form.
func (p *InvitationProof) Code(c *wire.Coder) {
	p.Invitation.Code(c)
	c.Blob(&p.Acceptance, MaxSignatureBytes)
}

// JoinWorker opens a worker's account and admits it under the operator of its invitation. The worker
// registers when it starts.
type JoinWorker struct {
	Key     []byte // PKIX DER; Sender is its hash
	Name    string
	Machine string
	Proof   InvitationProof
}

// Code encodes or decodes the value in its canonical form.
func (m *JoinWorker) Code(c *wire.Coder) {
	c.Blob(&m.Key, 512)
	c.String(&m.Name, MaxNameBytes)
	c.String(&m.Machine, MaxNameBytes)
	m.Proof.Code(c)
}

// Without returns a copy of m whose member list omits the given account.
func (m *Admit) Without(account ID) *Admit {
	others := slices.DeleteFunc(slices.Clone(m.Members), func(x Member) bool { return x.Account == account })
	return &Admit{Operator: m.Operator, Members: others, Outside: m.Outside}
}

// With returns a copy of m with the given member added. ok is false if the operator then has too many members.
func (m *Admit) With(member Member) (more *Admit, ok bool) {
	more = m.Without(member.Account)
	more.Members = append(more.Members, member)
	more.SortMembers()
	return more, len(more.Members) <= maxMembers
}
