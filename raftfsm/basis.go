package raftfsm

import (
	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// basis holds the data that all parts of State share: the genesis, the clock, the ledger and the set of
// changed records. The package doc calls these parts concerns. A concern moves money through the ledger
// and calls touch for each record that it changes, but never assigns to a field of basis. Only State sets
// the clock and the index.
type basis struct {
	genesis  *Genesis
	cluster  ID // the genesis digest
	treasury ID // the treasury's account
	verify   verifier
	retained int // how many settled builds are kept; MaxSettled except in tests
	// rehearsed is true in a simulated farm (see Rehearse). A simulation reads no hashes or log records, so
	// none are computed.
	rehearsed bool

	now, wall int64  // farm time and wall time in milliseconds
	index     uint64 // index of the last applied entry
	before    uint64 // index of the previous entry; valid only while an entry is applied
	ledger    *escrow.Ledger
	concerned *concernedSet // the parties that the last entry affects
	*stateHash
}

func newBasis(g *Genesis, v verifier) *basis {
	b := &basis{genesis: g, cluster: g.Digest(), verify: v, retained: MaxSettled, concerned: newConcerned(), stateHash: newStateHash()}
	_, b.rehearsed = v.(rehearsing)
	b.treasury = wire.NewHasher("treasury").Fixed(b.cluster).Sum()
	b.ledger = escrow.New(b.cluster)
	return b
}

// ceremonyOf returns the values that identify key generation k: the cluster, the round and the number of
// members.
func (b *basis) ceremonyOf(k *KeyGeneration, members []build.Coordinator) beacon.Ceremony {
	return beacon.Ceremony{Cluster: b.cluster, Round: k.Round, Members: uint32(len(members))}
}

// adminID returns the admin's account.
func (b *basis) adminID() ID { return build.AccountID(b.genesis.AdminKey) }

// clusterKeyID returns the id by which commands refer to the cluster's key.
func (b *basis) clusterKeyID() ID { return build.ClusterKeyID(b.cluster) }

// transferID returns the id of a transfer that belongs to no build. subject is the request's id. For a
// founder's initial credits, subject is the founder's account.
func (b *basis) transferID(subject ID, purpose string, from, to ID) escrow.TransferID {
	return escrow.TransferIDOf(b.cluster, subject, 0, purpose, from, to)
}
