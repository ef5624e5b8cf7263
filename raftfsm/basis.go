package raftfsm

import (
	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// basis is what every concern reads: what the cluster began with, the clock, the money
// and the marks of changed records. Concerns move money through the ledger and mark the
// records that they change. They set no field: State sets the clock and the index.
type basis struct {
	genesis  *Genesis
	cluster  ID // the genesis digest
	treasury ID // the treasury's account
	verify   verifier
	retained int // settled builds that stay: MaxSettled, but in tests
	// rehearsed says that nobody reads hashes and records (Rehearse), so none are made.
	rehearsed bool

	now, wall int64  // farm time and wall time in milliseconds
	index     uint64 // of the last entry applied
	before    uint64 // of the entry before it; valid only while an entry is applied
	ledger    *escrow.Ledger
	concerned *concerned // by the last entry
	*stateHash
}

func newBasis(g *Genesis, v verifier) *basis {
	b := &basis{genesis: g, cluster: g.Digest(), verify: v, retained: MaxSettled, concerned: newConcerned(), stateHash: newStateHash()}
	_, b.rehearsed = v.(rehearsing)
	b.treasury = wire.NewHasher("treasury").Fixed(b.cluster).Sum()
	b.ledger = escrow.New(b.cluster)
	return b
}

// ceremonyOf names a key generation among members.
func (b *basis) ceremonyOf(k *KeyGeneration, members []build.Coordinator) beacon.Ceremony {
	return beacon.Ceremony{Cluster: b.cluster, Round: k.Round, Members: uint32(len(members))}
}

// adminID is the admin's account.
func (b *basis) adminID() ID { return build.AccountID(b.genesis.AdminKey) }

// clusterKeyID is what the cluster's key is called in commands.
func (b *basis) clusterKeyID() ID { return build.ClusterKeyID(b.cluster) }

// transferID names a transfer outside of builds. Its subject is the request, or the
// account for the credits that founders get.
func (b *basis) transferID(subject ID, purpose string, from, to ID) escrow.TransferID {
	return escrow.TransferIDOf(b.cluster, subject, 0, purpose, from, to)
}
