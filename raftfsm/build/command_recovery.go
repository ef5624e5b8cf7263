package build

import (
	"errors"
	"fmt"
	"slices"

	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// These are the commands that RuleRecovery adds.
const (
	TypeRecover   Type = 95 // has the admin's signature in its roster: one coordinator takes the place of all
	TypeReconcile Type = 96 // signed, treasurer: books the payouts that a recovery has lost
	// TypeReconcileAll is like TypeReconcile, but also records payouts to accounts that were themselves lost in the
	// recovery. It exists only under RuleOverpaid.
	TypeReconcileAll Type = 99
)

// Recovery describes how a farm was continued from one coordinator or from a backup. It is part of a roster that the
// admin signed, in place of the previous coordinators. It identifies the last Raft entry that is kept. Anything that
// the farm did after that entry may be lost.
type Recovery struct {
	Entry      uint64 // the Raft index of the last entry that is kept
	State      ID     // the state hash after it
	Builds     uint64 // how many had been submitted by then
	KeptMillis int64  // the leader's clock by then
	WallMillis int64  // when the admin signed
	Earlier    ID     // the id of the recovery before this one in the chain, or zero
	AdminKey   []byte // PKIX DER
	Reason     string
}

// Code encodes or decodes the value in its canonical form.
func (v *Recovery) Code(c *wire.Coder) {
	c.U64(&v.Entry)
	c.Bytes32(&v.State)
	c.U64(&v.Builds)
	c.I64(&v.KeptMillis)
	c.I64(&v.WallMillis)
	c.Bytes32(&v.Earlier)
	c.Blob(&v.AdminKey, 512)
	c.String(&v.Reason, MaxReasonBytes)
}

// ID returns the digest of a roster. If the roster is a recovery, clients must be given this id before they accept it.
func (r *Roster) ID(cluster ID) ID { return ID(r.SigningBytes(cluster)) }

// CheckRecovery checks the form of a recovery's roster, and that it is signed by the key in Recovery.AdminKey. Anybody
// can make a roster that passes this check. The caller must therefore also know that the key is the admin's, or know
// the roster's id.
func (r *Roster) CheckRecovery(cluster ID) error {
	v := r.Recovery
	if v == nil || len(r.Members) != 1 || len(r.Endorsements) != 1 || r.Endorsements[0].Coordinator != AccountID(v.AdminKey) || !ValidReason(v.Reason) {
		return errors.New("a recovery must have exactly one member, a one-line reason, and exactly one signature, the admin's")
	}
	if err := wire.VerifySignature(v.AdminKey, r.SigningBytes(cluster), r.Endorsements[0].Signature); err != nil {
		return fmt.Errorf("the admin's signature: %w", err)
	}
	return r.wellFormed()
}

// LastRecovery returns the newest roster that is a recovery, or nil.
func (rs Rosters) LastRecovery() *Roster {
	for i := len(rs) - 1; i >= 0; i-- {
		if rs[i].Recovery != nil {
			return &rs[i]
		}
	}
	return nil
}

// RecoveryID returns the id of the newest recovery in the chain, or zero if there is none. That id also commits to all
// earlier recoveries.
func (rs Rosters) RecoveryID(cluster ID) ID {
	if r := rs.LastRecovery(); r != nil {
		return r.ID(cluster)
	}
	return ID{}
}

// CheckNext checks that r is a valid next roster for the chain. If r is a recovery, the caller must also call Accepted.
func (rs Rosters) CheckNext(r *Roster, cluster ID, founders []Coordinator) error {
	switch {
	case r.Recovery == nil:
		return r.Follows(cluster, rs.Newest(founders))
	case r.Recovery.Earlier != rs.RecoveryID(cluster):
		return errors.New("the recovery does not refer to the farm's previous recovery")
	}
	return r.CheckRecovery(cluster)
}

// Accepted checks that the client has agreed to the farm's latest recovery, in which the admin replaced all
// coordinators. The argument `ids` lists the recoveries that the client accepts. The error is an *UnacceptedError if
// the latest one is missing there. It is nil for a farm that was never recovered.
func (rs Rosters) Accepted(cluster ID, ids []ID) error {
	if r := rs.LastRecovery(); r != nil && !slices.Contains(ids, r.ID(cluster)) {
		return &UnacceptedError{r.ID(cluster), *r.Recovery}
	}
	return nil
}

// UnacceptedError reports that a farm was recovered, and that the client has not been given the recovery's id to accept
// it.
type UnacceptedError struct {
	ID       ID
	Recovery Recovery
}

// Error describes the recovery, but shows only the beginning of its id. The user must get the whole id from the admin,
// because a server that poses as the farm could claim a recovery too.
func (e *UnacceptedError) Error() string {
	return fmt.Sprintf("the farm says that it was recovered, and may have lost what it did after its first %d builds. "+
		"Ask its admin for the recovery's id, which begins with %x. Then run `gavel cluster accept ID`, or set GAVEL_RECOVERY=ID", e.Recovery.Builds, e.ID[:4])
}

// Recover is the payload of TypeRecover, which continues a farm with a single coordinator and a new group key.
type Recover struct {
	Roster Roster
	Deal   []byte // the only member's, from which the roster's group key follows
}

// Code encodes or decodes the value in its canonical form.
func (m *Recover) Code(c *wire.Coder) {
	m.Roster.Code(c)
	c.Blob(&m.Deal, MaxPayloadBytes/2)
}

// MaxLostPayouts is the maximum number of payouts in one Reconcile command.
const MaxLostPayouts = 1024

// Reconcile is the payload of TypeReconcile, in which the treasurer lists the payouts that a recovery of the farm has
// lost.
type Reconcile struct {
	Recovery ID           // the newest
	Paid     []LostPayout // each account's in the order of their numbers
	Done     bool         // there are no more, so payouts and transfers go on
}

// Code encodes or decodes the value in its canonical form.
func (m *Reconcile) Code(c *wire.Coder) {
	c.Bytes32(&m.Recovery)
	wire.Records(c, &m.Paid, MaxLostPayouts)
	c.Bool(&m.Done)
}

// LostPayout is a payout that the bank has paid, but that the farm does not record as paid after a recovery.
type LostPayout struct {
	Account ID
	Number  uint64
	Amount  escrow.Credits
}

// Code encodes or decodes the value in its canonical form.
func (p *LostPayout) Code(c *wire.Coder) {
	c.Bytes32(&p.Account)
	c.U64(&p.Number)
	p.Amount.Code(c)
}

// ReconcileAll is the payload of TypeReconcileAll. It extends Reconcile with payouts to accounts that the recovery has
// lost.
type ReconcileAll struct {
	Reconcile
	Strangers []StrangerPayout
}

// Code encodes or decodes the value in its canonical form.
func (m *ReconcileAll) Code(c *wire.Coder) {
	m.Reconcile.Code(c)
	wire.Records(c, &m.Strangers, MaxLostPayouts)
}

// StrangerPayout is a payout that the bank has paid to an account which no longer exists after a recovery of the farm.
// The bank knows only the account's name.
type StrangerPayout struct {
	Name      string
	Reference string
	Amount    escrow.Credits
}

// Code encodes or decodes the value in its canonical form.
func (p *StrangerPayout) Code(c *wire.Coder) {
	c.String(&p.Name, MaxNameBytes)
	c.String(&p.Reference, maxReferenceBytes)
	p.Amount.Code(c)
}
