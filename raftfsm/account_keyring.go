package raftfsm

import (
	"bytes"
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// maxKeyEvents is how many of a key's newest changes the state remembers. The log records every change.
const maxKeyEvents = 32

// RoleCluster is the role of the cluster's own key, which belongs to no account.
const RoleCluster = "cluster"

// keyrings holds the history of revoked and replaced keys, for accounts and for the cluster. A key that
// never changed has no Keyring, and is found in its account or in the genesis.
type keyrings struct {
	*basis
	membership   *membership
	participants *participants
	builds       *builds
	evidence     *evidence

	rings map[ID]*Keyring // by account; the cluster's ring is under clusterKeyID

	// The fields below are derived from the stored records, and are rebuilt when a snapshot is restored.
	owners map[ID]ID // maps every key in rings to its account
}

// KeyEvent is the revocation or the replacement of a key.
type KeyEvent struct {
	OldKey     []byte // PKIX DER; the key that was revoked or replaced
	NewKey     []byte // the new key of a rotation; empty if the old one was revoked
	Revoked    bool
	Reason     string
	By         ID // who signed the command
	FarmMillis int64
	WallMillis int64
	Index      uint64 // index of the Raft entry
}

// Code encodes or decodes the value in its canonical form.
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

// KeyItem is a key change, as the log records it.
type KeyItem struct {
	Account ID
	Role    string // requester, worker, admin, coordinator or cluster
	KeyEvent
}

// Code encodes or decodes the value in its canonical form.
func (i *KeyItem) Code(c *wire.Coder) {
	c.Bytes32(&i.Account)
	c.String(&i.Role, 32)
	i.KeyEvent.Code(c)
}

// Keyring is the history of a key that was revoked or replaced at least once.
type Keyring struct {
	Account ID
	Key     []byte // the current key
	Revoked bool   // whether Key is revoked
	Events  []KeyEvent
}

// Code encodes or decodes the value in its canonical form.
func (k *Keyring) Code(c *wire.Coder) {
	c.Bytes32(&k.Account)
	c.Blob(&k.Key, 512)
	c.Bool(&k.Revoked)
	wire.Records(c, &k.Events, maxKeyEvents)
}

// clusterKey returns the key that currently signs for the whole cluster, in PKIX DER form.
func (ks *keyrings) clusterKey() []byte {
	if k := ks.rings[ks.clusterKeyID()]; k != nil {
		return k.Key
	}
	return ks.genesis.ClusterKey
}

// revoked reports whether an account's key, or the cluster's key, is revoked.
func (ks *keyrings) revoked(account ID) bool {
	k := ks.rings[account]
	return k != nil && k.Revoked
}

// events returns an account's key changes that the state remembers, oldest first.
func (ks *keyrings) events(account ID) []KeyEvent {
	if k := ks.rings[account]; k != nil {
		return slices.Clone(k.Events)
	}
	return nil
}

// owner returns the account whose keyring contains a key. The key is given by its AccountID.
func (ks *keyrings) owner(key ID) (account ID, ok bool) {
	account, ok = ks.owners[key]
	return account, ok
}

// lookUpKey returns the account to which a key belongs or belonged. The argument is build.AccountID of the
// key. The result `current` is true if the account still uses the key and the key is not revoked.
func (ks *keyrings) lookUpKey(key ID) (account ID, current, known bool) {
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

// keyOf returns the current key and the role of an account or of the cluster.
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

// freshKey reports whether a key has never been used, as far as the state remembers.
func (ks *keyrings) freshKey(key []byte) bool {
	id := build.AccountID(key)
	_, _, known := ks.lookUpKey(id)
	return !known && id != build.AccountID(ks.genesis.ClusterKey)
}

func (ks *keyrings) record(k recordKey) wire.Record { return recordIn(ks.rings, k.id) }

func (ks *keyrings) codeAll(c *wire.Coder) {
	codeByID(c, &ks.rings, MaxAccounts+1, func(k *Keyring) ID { return k.Account })
}

func (ks *keyrings) rebuild() {
	ks.owners = map[ID]ID{}
	for account, k := range ks.rings { // the order does not matter, because no key is in two rings
		ks.indexRing(k)
		ks.touch(kindKeyring, account)
	}
}

// indexRing records the owner of each key in a ring.
func (ks *keyrings) indexRing(k *Keyring) {
	ks.owners[build.AccountID(k.Key)] = k.Account
	for i := range k.Events {
		ks.owners[build.AccountID(k.Events[i].OldKey)] = k.Account
	}
}
