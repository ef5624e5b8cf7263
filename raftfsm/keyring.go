package raftfsm

import (
	"bytes"
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// maxKeyEvents is how many changes of one key the state remembers, the newest;
// the log has all.
const maxKeyEvents = 32

// RoleCluster is the role of the cluster's own key, which is no account's.
const RoleCluster = "cluster"

// keyrings are the keys of accounts, and the cluster's, that were revoked or replaced.
// A key that never changed has no ring: its account has it, or the genesis.
type keyrings struct {
	*basis
	membership   *membership
	participants *participants
	builds       *builds
	evidence     *evidence

	rings map[ID]*Keyring // by account; the cluster's key by its own id

	// Derived from the above; rebuilt at restore.
	owners map[ID]ID // account by every key in rings
}

// KeyEvent is a change of somebody's key: it was revoked, or another took its place.
type KeyEvent struct {
	OldKey     []byte // PKIX DER; the key that was revoked or replaced
	NewKey     []byte // the new key of a rotation; empty if the old one was revoked
	Revoked    bool
	Reason     string
	By         ID // who signed the command
	FarmMillis int64
	WallMillis int64
	Index      uint64 // of the Raft entry
}

// Code is the canonical encoding.
func (e *KeyEvent) Code(c *wire.Coder) {
	c.Blob(&e.OldKey, 512)
	c.Blob(&e.NewKey, 512)
	c.Bool(&e.Revoked)
	c.String(&e.Reason, build.MaxReasonBytes)
	c.Bytes32(&e.By)
	c.I64(&e.FarmMillis)
	c.I64(&e.WallMillis)
	c.U64(&e.Index)
}

// KeyItem is a change of a key, as the log records it.
type KeyItem struct {
	Account ID
	Role    string // requester, worker, admin, coordinator or cluster
	KeyEvent
}

// Code is the canonical encoding.
func (i *KeyItem) Code(c *wire.Coder) {
	c.Bytes32(&i.Account)
	c.String(&i.Role, 32)
	i.KeyEvent.Code(c)
}

// Keyring is the history of a key that was revoked or replaced at least once.
type Keyring struct {
	Account ID
	Key     []byte // the present one
	Revoked bool   // whether Key is revoked
	Events  []KeyEvent
}

// Code is the canonical encoding.
func (k *Keyring) Code(c *wire.Coder) {
	c.Bytes32(&k.Account)
	c.Blob(&k.Key, 512)
	c.Bool(&k.Revoked)
	wire.Records(c, &k.Events, maxKeyEvents)
}

// clusterKey is the key that signs for the cluster as a whole now, PKIX DER.
func (ks *keyrings) clusterKey() []byte {
	if k := ks.rings[ks.clusterKeyID()]; k != nil {
		return k.Key
	}
	return ks.genesis.ClusterKey
}

// revoked says whether an account's key, or the cluster's, may not be used.
func (ks *keyrings) revoked(account ID) bool {
	k := ks.rings[account]
	return k != nil && k.Revoked
}

// events are the changes of a key that the state remembers, oldest first.
func (ks *keyrings) events(account ID) []KeyEvent {
	if k := ks.rings[account]; k != nil {
		return slices.Clone(k.Events)
	}
	return nil
}

// owner is the account in whose keyring a key is, by the key's AccountID.
func (ks *keyrings) owner(key ID) (account ID, ok bool) {
	account, ok = ks.owners[key]
	return account, ok
}

// inUse is the account to which a key belongs or belonged, by the key's AccountID.
// current says that it is the account's present key and not revoked.
func (ks *keyrings) inUse(key ID) (account ID, current, known bool) {
	account = key
	if _, known = ks.participants.account(key); !known {
		account, known = ks.owners[key]
	}
	k := ks.rings[account]
	return account, known && (k == nil || !k.Revoked && build.AccountID(k.Key) == key), known
}

// keysAt returns the keys that an account had at a farm time, newest first. There are
// several if the key was replaced in that millisecond.
func (ks *keyrings) keysAt(account ID, farmMillis int64) [][]byte {
	a, ok := ks.participants.account(account)
	if !ok {
		return nil
	}
	out := [][]byte{a.Key}
	if k := ks.rings[account]; k != nil {
		for _, e := range slices.Backward(k.Events) {
			switch {
			case farmMillis > e.FarmMillis:
				return out
			case farmMillis < e.FarmMillis:
				out = nil
			}
			if len(out) == 0 || !bytes.Equal(out[len(out)-1], e.OldKey) {
				out = append(out, e.OldKey)
			}
		}
	}
	return out
}

// keyOf is the key as it is now of an account, or the cluster's, and its role.
func (ks *keyrings) keyOf(account ID) (key []byte, role string, ok bool) {
	if account == ks.clusterKeyID() {
		return ks.clusterKey(), RoleCluster, true
	}
	a, ok := ks.participants.account(account)
	if !ok {
		return nil, "", false
	}
	return a.Key, a.Role.String(), true
}

// freshKey says whether a key was never anybody's, as far as the state remembers.
func (ks *keyrings) freshKey(key []byte) bool {
	id := build.AccountID(key)
	_, _, known := ks.inUse(id)
	return !known && id != build.AccountID(ks.genesis.ClusterKey)
}

func (ks *keyrings) record(k recordKey) wire.Record { return recordIn(ks.rings, k.id) }

func (ks *keyrings) codeAll(c *wire.Coder) {
	codeByID(c, &ks.rings, MaxAccounts+1, func(k *Keyring) ID { return k.Account })
}

func (ks *keyrings) rebuild() {
	ks.owners = map[ID]ID{}
	for account, k := range ks.rings { // order does not matter: no key is in two
		ks.indexRing(k)
		ks.touch(kindKeyring, account)
	}
}

// indexRing remembers whose a ring's keys are.
func (ks *keyrings) indexRing(k *Keyring) {
	ks.owners[build.AccountID(k.Key)] = k.Account
	for i := range k.Events {
		ks.owners[build.AccountID(k.Events[i].OldKey)] = k.Account
	}
}
