package raftfsm

import (
	"slices"

	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// Cluster returns the cluster's id: the genesis digest.
func (s *State) Cluster() ID { return s.cluster }

// Genesis returns the cluster's genesis. Callers must not change it.
func (s *State) Genesis() *Genesis { return s.genesis }

// Index returns the index of the last applied entry.
func (s *State) Index() uint64 { return s.index }

// Now returns farm time in milliseconds.
func (s *State) Now() int64 { return s.now }

// Rules returns the version of the market rules that applies to new builds.
func (s *State) Rules() build.Rules { return max(s.rules.stored(), build.RulesFirst) }

// Evidence returns how many items and epochs the Raft entries applied so far have produced for the
// transparency log.
func (s *State) Evidence() Extent { return s.evidence.extent() }

// Treasury returns the treasury's account.
func (s *State) Treasury() ID { return s.treasury }

// Ledger returns the ledger of all credits. Callers must not change it.
func (s *State) Ledger() *escrow.Ledger { return s.ledger }

// Threshold returns how many of the current coordinators must sign for a joint signature or statement to
// be valid.
func (s *State) Threshold() int { return s.membership.threshold() }

// ShareIndex returns a coordinator's number in the current group, starting at
// 1. It returns 0 for a non-member.
func (s *State) ShareIndex(coordinator ID) uint32 {
	return shareIndex(s.membership.currentMembers(), coordinator)
}

// Account returns the account with the given id.
func (s *State) Account(id ID) (*Account, bool) { return s.participants.account(id) }

// Accounts returns all accounts, sorted by id.
func (s *State) Accounts() []*Account { return s.participants.all() }

// Name returns an account's display name.
func (s *State) Name(id ID) string { return s.participants.name(id) }

// OperatorOf returns the operator that lists an account now, or "". A CI job has its payer's operator.
// Account.Operator is the operator at the time when the account was opened.
func (s *State) OperatorOf(account ID) string { return s.participants.operatorOf(account) }

// Operators returns each operator's list of keys, sorted by operator. Callers must not change the lists.
func (s *State) Operators() []*build.Admit { return s.withoutKeyHolds(s.participants.allOperators()) }

// Worker returns a registered worker.
func (s *State) Worker(id ID) (*build.Worker, bool) { return s.participants.worker(id) }

// Workers returns all registered workers, sorted by id.
func (s *State) Workers() []*build.Worker { return slices.Clone(s.participants.everyWorker()) }

// ClusterKey returns the key that currently signs for the whole cluster, in PKIX DER form.
func (s *State) ClusterKey() []byte { return s.keyrings.clusterKey() }

// KeyRevoked reports whether an account's key, or the cluster's key, is revoked.
func (s *State) KeyRevoked(account ID) bool { return s.keyrings.revoked(account) }

// KeyEvents returns the recorded changes to an account's key, oldest first.
func (s *State) KeyEvents(account ID) []KeyEvent { return s.keyrings.events(account) }

// KeyOwner returns the account to which a key belongs or belonged. The key is given by its AccountID.
// current reports whether the key is the account's current key and is not revoked.
func (s *State) KeyOwner(key ID) (account ID, current, known bool) { return s.keyrings.lookUpKey(key) }

// KeysAt returns the keys that an account had at a farm time, newest first. There are
// several if the key was replaced in that millisecond.
func (s *State) KeysAt(account ID, farmMillis int64) [][]byte {
	return s.keyrings.keysAt(account, farmMillis)
}

// Ready reports whether the coordinators have generated their group key. Random draws need that key.
func (s *State) Ready() bool { return s.groupKeys.ready() }

// Keys returns the state of the distributed key generation for the current group key. The generation may
// still be in progress. Callers must not change the result.
func (s *State) Keys() *KeyGeneration { return s.groupKeys.inUse() }

// NextKeys returns the state of the key generation for the new group key that a handover is creating. It returns nil if
// no handover is in progress. Callers must not change the result.
func (s *State) NextKeys() *KeyGeneration { return s.groupKeys.next() }

// FormerKeys returns the group keys that are no longer in use, oldest first.
func (s *State) FormerKeys() []FormerKey { return s.groupKeys.former() }

// HandoverUnderWay returns the stage of the handover to a new group key, or 0 if none is in progress. note
// says how the last handover ended.
func (s *State) HandoverUnderWay() (stage HandoverStage, note string) { return s.groupKeys.underWay() }

// Ceremony identifies the run of the key generation protocol that creates the current group key. The run
// may still be in progress.
func (s *State) Ceremony() beacon.Ceremony { return s.groupKeys.ceremony(s.groupKeys.inUse()) }

// NextCeremony identifies the run of the key generation protocol that creates the new group key of the current
// handover. Without a handover it equals Ceremony.
func (s *State) NextCeremony() beacon.Ceremony { return s.groupKeys.ceremony(s.groupKeys.generating()) }

// KeyDuty returns the steps that a coordinator must take to help generate the current group key.
func (s *State) KeyDuty(coordinator ID) KeyDuty {
	return s.groupKeys.duty(s.groupKeys.inUse(), coordinator)
}

// NextKeyDuty returns the steps that a coordinator must take to help generate the new group key of the current
// handover. Without a handover it equals KeyDuty.
func (s *State) NextKeyDuty(coordinator ID) KeyDuty {
	return s.groupKeys.duty(s.groupKeys.generating(), coordinator)
}

// Pool returns the named pool, whether it is from the genesis or was created later.
func (s *State) Pool(name string) (*build.Pool, bool) { return s.markets.pool(name) }

// Pools returns all pools, sorted by name.
func (s *State) Pools() []*build.Pool { return s.markets.all() }

// Market returns a pool's market. It must not be changed.
func (s *State) Market(pool string) (*build.Market, bool) { return s.markets.market(pool) }

// Build returns a build that is in progress, or a settled build that the state still keeps.
func (s *State) Build(id ID) (*build.Build, bool) { return s.builds.build(id) }

// Builds returns the builds in progress and the settled builds that the state still keeps, newest first.
func (s *State) Builds() []*build.Build { return s.builds.newestFirst() }

// Live returns the builds that have not settled, oldest first.
func (s *State) Live() []*build.Build { return s.builds.liveInOrder() }

// Withdrawals lists the most recent withdrawals of refuted results, oldest first. count is the total
// number of withdrawals ever made. chain is a hash chain over all withdrawals: H("withdrawal" ‖ previous
// chain ‖ withdrawal).
func (s *State) Withdrawals() (list []Withdrawal, count uint64, chain ID) {
	return s.withdrawals.list()
}

// Withdrawn returns the withdrawal of a build's result, if the state still lists one.
func (s *State) Withdrawn(id ID) (Withdrawal, bool) { return s.withdrawals.withdrawalOf(id) }
