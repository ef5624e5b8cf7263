package build

import (
	"errors"
	"fmt"
	"slices"

	"gavel/raftfsm/wire"
)

// These constants limit rosters, the signed lists of a farm's coordinators.
const (
	// MaxRosterMembers is the maximum number of coordinators in one roster.
	MaxRosterMembers = 9
	// MaxRosters is the maximum number of changes to the set of coordinators in a farm's lifetime. The limit is needed
	// because every client reads all rosters. It allows one change a week for twenty years.
	MaxRosters = 1024
	// MaxAddressBytes is the maximum length of a coordinator's network address. It has room for the longest host name and a
	// port.
	MaxAddressBytes = 264
)

// Addresses are the network addresses on which a coordinator listens. Each is HOST:PORT, or empty if it is not known.
type Addresses struct {
	API  string // gRPC, for clients, workers and other coordinators
	Raft string
	Log  string // the transparency log
}

// Code encodes or decodes the value in its canonical form.
func (a *Addresses) Code(c *wire.Coder) {
	c.String(&a.API, MaxAddressBytes)
	c.String(&a.Raft, MaxAddressBytes)
	c.String(&a.Log, MaxAddressBytes)
}

// Printable reports whether the addresses consist of visible ASCII characters.
func (a *Addresses) Printable() bool {
	return !slices.ContainsFunc([]byte(a.API+a.Raft+a.Log), func(b byte) bool { return b <= ' ' || b > '~' })
}

// Roster is the signed list of a farm's coordinators after a membership change. Version 0 means the coordinators of the
// genesis, and has no Roster record.
type Roster struct {
	Version   uint64        // from 1, without gaps
	Members   []Coordinator // sorted by id
	Addresses []Addresses   // of Members[i], when the change began
	// OldKey is the last group key of the previous roster. GroupKey is the first group key of this roster.
	OldKey, GroupKey [96]byte
	// Endorsements are signatures over SigningBytes by a majority of the previous roster, sorted by id. The coordinators
	// sign with their own identity keys, because the genesis contains no group key.
	Endorsements []Vouch
	// Recovery is set if the admin has signed this roster in place of the previous coordinators. The admin's signature is
	// then the only endorsement.
	Recovery *Recovery
}

// recoveryBit is set in the encoded Version of a roster that is a recovery. Using a bit leaves the encoding of other
// rosters unchanged.
const recoveryBit = 1 << 63

// Code encodes or decodes the value in its canonical form.
func (r *Roster) Code(c *wire.Coder) {
	unendorsed{r}.Code(c)
	wire.Records(c, &r.Endorsements, MaxRosterMembers)
}

// unendorsed is a wire.Record that encodes a roster without its signatures (Endorsements).
type unendorsed struct{ *Roster }

func (r unendorsed) Code(c *wire.Coder) {
	version := r.Version
	if r.Recovery != nil {
		version |= recoveryBit
	}
	c.U64(&version)
	if c.Decoding() {
		r.Version, r.Recovery = version&^recoveryBit, nil
		if version&recoveryBit != 0 {
			r.Recovery = new(Recovery)
		}
	}
	if r.Recovery != nil {
		r.Recovery.Code(c)
	}
	wire.Records(c, &r.Members, MaxRosterMembers)
	wire.Records(c, &r.Addresses, MaxRosterMembers)
	for _, key := range []*[96]byte{&r.OldKey, &r.GroupKey} {
		wire.Fixed48(c, (*[48]byte)(key[:48]))
		wire.Fixed48(c, (*[48]byte)(key[48:]))
	}
	if c.Decoding() && c.Err() == nil && len(r.Addresses) != len(r.Members) {
		c.Refuse("a roster has %d members but addresses for %d", len(r.Members), len(r.Addresses))
	}
}

// SigningBytes returns the 32 bytes that the members of the previous roster sign: H("roster" ‖ cluster ‖ the
// encoding without endorsements).
func (r *Roster) SigningBytes(cluster ID) []byte {
	h := wire.NewHasher("roster").Fixed(cluster).Var(wire.Encode(unendorsed{r})).Sum()
	return h[:]
}

func (r *Roster) wellFormed() error {
	if n := len(r.Members); n < 1 || n > MaxRosterMembers || len(r.Addresses) != n {
		return fmt.Errorf("the roster has %d members and addresses for %d, want 1 to %d of both", n, len(r.Addresses), MaxRosterMembers)
	}
	for i := range r.Members {
		m := &r.Members[i]
		if m.ID != AccountID(m.Key) || len(m.SealKey) != 32 || !r.Addresses[i].Printable() {
			return fmt.Errorf("member %q has an invalid id, sealing key or address", m.Name)
		}
		if i > 0 && wire.Compare32(r.Members[i-1].ID, m.ID) >= 0 {
			return errors.New("the roster's members are not sorted by id")
		}
	}
	return nil
}

// Follows checks that r is a valid successor of the previous list of coordinators, which is the argument `before`. r
// must be well formed, and a majority of those coordinators must have signed it. The caller must check r.Version.
func (r *Roster) Follows(cluster ID, before []Coordinator) error {
	if r.Recovery != nil {
		return &UnacceptedError{r.ID(cluster), *r.Recovery}
	}
	if err := r.wellFormed(); err != nil {
		return err
	}
	msg, last := r.SigningBytes(cluster), -1
	for _, v := range r.Endorsements {
		at := MemberIndex(before, v.Coordinator)
		if at <= last {
			return errors.New("the roster's signers must be members of the previous roster, sorted by id")
		}
		if err := wire.VerifySignature(before[at].Key, msg, v.Signature); err != nil {
			return fmt.Errorf("the signature of %q: %w", before[at].Name, err)
		}
		last = at
	}
	if 2*len(r.Endorsements) <= len(before) {
		return fmt.Errorf("%d of the %d members of the previous roster have signed, want a majority", len(r.Endorsements), len(before))
	}
	return nil
}

// MemberIndex returns the index of the coordinator with the given id in members, or −1.
func MemberIndex(members []Coordinator, id ID) int {
	return slices.IndexFunc(members, func(m Coordinator) bool { return m.ID == id })
}

// Rosters is the chain of all rosters after the genesis: version i+1 is at index i.
type Rosters []Roster

// Code encodes or decodes the value in its canonical form.
func (rs *Rosters) Code(c *wire.Coder) { wire.Records(c, (*[]Roster)(rs), MaxRosters) }

// Check verifies the chain: each roster must be signed by the previous one, and the first by founders, the coordinators
// of the genesis. It refuses a chain that contains a recovery. It cannot detect that newer rosters exist.
func (rs Rosters) Check(cluster ID, founders []Coordinator) error {
	return rs.CheckAfter(0, cluster, founders)
}

// CheckAfter verifies the chain like Check, but skips the first `known` rosters, which the caller has verified before.
func (rs Rosters) CheckAfter(known int, cluster ID, founders []Coordinator) error {
	return rs.CheckAccepting(known, cluster, founders, rs[:min(known, len(rs))].RecoveryID(cluster))
}

// CheckAccepting verifies the chain after its first `known` rosters, like CheckAfter. It accepts a recovered farm if
// the id of the newest recovery is among recoveries.
func (rs Rosters) CheckAccepting(known int, cluster ID, founders []Coordinator, recoveries ...ID) error {
	for i := known; i < len(rs); i++ {
		if rs[i].Version != uint64(i)+1 {
			return fmt.Errorf("found roster %d, want roster %d", rs[i].Version, i+1)
		}
		if err := rs[:i].CheckNext(&rs[i], cluster, founders); err != nil {
			return fmt.Errorf("roster %d: %w", i+1, err)
		}
	}
	return rs.Accepted(cluster, recoveries)
}

// At returns the members of the roster with the given version. It returns founders for version 0, and nil for a version
// beyond the chain.
func (rs Rosters) At(version uint64, founders []Coordinator) []Coordinator {
	switch {
	case version == 0:
		return founders
	case version > uint64(len(rs)):
		return nil
	}
	return rs[version-1].Members
}

// Newest returns the members of the last roster, or founders if the chain is empty.
func (rs Rosters) Newest(founders []Coordinator) []Coordinator {
	return rs.At(uint64(len(rs)), founders)
}

// Names reports whether the coordinator with the given id has ever been a member of the cluster. It searches every
// roster in rs, and the argument `founders`, which lists the farm's first coordinators.
func (rs Rosters) Names(id ID, founders []Coordinator) bool {
	return MemberIndex(founders, id) >= 0 || slices.ContainsFunc(rs, func(r Roster) bool { return MemberIndex(r.Members, id) >= 0 })
}

// Join is the command with which a new coordinator becomes a candidate. The command's Sender must be the hash of Key.
type Join struct {
	Key        []byte // PKIX DER
	SealKey    []byte // X25519, 32 bytes
	Name       string
	Addresses  Addresses
	Invitation InvitationProof
}

// Code encodes or decodes the value in its canonical form.
func (m *Join) Code(c *wire.Coder) {
	c.Blob(&m.Key, 512)
	c.Blob(&m.SealKey, 32)
	c.String(&m.Name, MaxNameBytes)
	m.Addresses.Code(c)
	m.Invitation.Code(c)
}

// Ready is the command in which a coordinator reports its addresses. An empty address keeps the old value. A candidate
// also declares with it that it has copied both logs and all blobs.
type Ready struct{ Addresses Addresses }

// Code encodes or decodes the value in its canonical form.
func (m *Ready) Code(c *wire.Coder) { m.Addresses.Code(c) }

// Remove is the admin's command that takes a coordinator or a candidate out of the cluster.
type Remove struct {
	Member ID
	Reason string
}

// Code encodes or decodes the value in its canonical form.
func (m *Remove) Code(c *wire.Coder) {
	c.Bytes32(&m.Member)
	c.String(&m.Reason, MaxReasonBytes)
}

// Endorse is the command in which a coordinator signs the next roster. It carries the signature over that roster's
// SigningBytes.
type Endorse struct{ Signature []byte }

// Code encodes or decodes the value in its canonical form.
func (m *Endorse) Code(c *wire.Coder) { c.Blob(&m.Signature, MaxSignatureBytes) }
