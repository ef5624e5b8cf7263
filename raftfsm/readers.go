package raftfsm

import (
	"slices"

	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// Cluster is the cluster's id: the genesis digest.
func (s *State) Cluster() ID { return s.cluster }

// Genesis is what the cluster started from. It must not be changed.
func (s *State) Genesis() *Genesis { return s.genesis }

// Now is farm time in milliseconds.
func (s *State) Now() int64 { return s.now }

// Rules are the rules of the market that builds are submitted under now.
func (s *State) Rules() build.Rules { return max(s.rules.stored(), build.RulesFirst) }

// Evidence says how much all entries have left for the log.
func (s *State) Evidence() Extent { return s.evidence.extent() }

// Treasury is the treasury's account.
func (s *State) Treasury() ID { return s.treasury }

// Ledger is the money. Readers must not change it.
func (s *State) Ledger() *escrow.Ledger { return s.ledger }

// Threshold is t: how many of the present roster make a signature or vouch together.
func (s *State) Threshold() int { return s.membership.threshold() }

// ShareIndex is a coordinator's number in the present group, from 1; 0 for others.
func (s *State) ShareIndex(coordinator ID) uint32 {
	return shareIndex(s.membership.present(), coordinator)
}

// Account returns a participant.
func (s *State) Account(id ID) (*Account, bool) { return s.participants.account(id) }

// Accounts returns all participants, sorted by id.
func (s *State) Accounts() []*Account { return s.participants.all() }

// Name is an account's name for a person.
func (s *State) Name(id ID) string { return s.participants.name(id) }

// Worker returns a registered worker.
func (s *State) Worker(id ID) (*build.Worker, bool) { return s.participants.worker(id) }

// Workers returns all registered workers, sorted by id.
func (s *State) Workers() []*build.Worker { return slices.Clone(s.participants.everyWorker()) }

// ClusterKey is the key that signs for the cluster as a whole now, PKIX DER.
func (s *State) ClusterKey() []byte { return s.keyrings.clusterKey() }

// KeyRevoked says whether an account's key, or the cluster's, may not be used.
func (s *State) KeyRevoked(account ID) bool { return s.keyrings.revoked(account) }

// KeyEvents are the changes of a key that the state remembers, oldest first.
func (s *State) KeyEvents(account ID) []KeyEvent { return s.keyrings.events(account) }

// KeyOwner is the account to which a key belongs or belonged, by the key's AccountID.
// current says that it is the account's present key and not revoked.
func (s *State) KeyOwner(key ID) (account ID, current, known bool) { return s.keyrings.inUse(key) }

// KeysAt returns the keys that an account had at a farm time, newest first. There are
// several if the key was replaced in that millisecond.
func (s *State) KeysAt(account ID, farmMillis int64) [][]byte {
	return s.keyrings.keysAt(account, farmMillis)
}

// Ready says that key generation is done, so that draws can be made.
func (s *State) Ready() bool { return s.groupKeys.ready() }

// Keys is the key generation, done or under way. It must not be changed.
func (s *State) Keys() *KeyGeneration { return s.groupKeys.inUse() }

// NextKeys is the key generation of a handover under way, nil if there is none. It
// must not be changed.
func (s *State) NextKeys() *KeyGeneration { return s.groupKeys.next() }

// FormerKeys are the group keys that are no longer in use, oldest first.
func (s *State) FormerKeys() []FormerKey { return s.groupKeys.former() }

// HandoverUnderWay returns the stage of the present handover, or 0, and how the last
// one ended.
func (s *State) HandoverUnderWay() (stage HandoverStage, note string) { return s.groupKeys.underWay() }

// Ceremony names the key generation that made, or makes, the key in use.
func (s *State) Ceremony() beacon.Ceremony { return s.groupKeys.ceremony(s.groupKeys.inUse()) }

// NextCeremony names the key generation of the present handover.
func (s *State) NextCeremony() beacon.Ceremony { return s.groupKeys.ceremony(s.groupKeys.generating()) }

// KeyDuty returns what the generation of the key in use asks of a coordinator.
func (s *State) KeyDuty(coordinator ID) KeyDuty {
	return s.groupKeys.duty(s.groupKeys.inUse(), coordinator)
}

// NextKeyDuty is what a coordinator must do now for the present handover.
func (s *State) NextKeyDuty(coordinator ID) KeyDuty {
	return s.groupKeys.duty(s.groupKeys.generating(), coordinator)
}

// Pool returns a pool of the genesis, or one made since.
func (s *State) Pool(name string) (*build.Pool, bool) { return s.markets.pool(name) }

// Pools returns all pools, sorted by name.
func (s *State) Pools() []*build.Pool { return s.markets.all() }

// Market returns a pool's market. It must not be changed.
func (s *State) Market(pool string) (*build.Market, bool) { return s.markets.market(pool) }

// Build returns a live or retained build.
func (s *State) Build(id ID) (*build.Build, bool) { return s.builds.build(id) }

// Builds returns all live and retained builds, newest first.
func (s *State) Builds() []*build.Build { return s.builds.newestFirst() }

// Live returns the builds that have not settled, oldest first.
func (s *State) Live() []*build.Build { return s.builds.liveInOrder() }

// Withdrawals lists the newest withdrawals, oldest first. count is the number of all
// there ever were, and chain covers all of them:
// H("withdrawal" ‖ chain before ‖ withdrawal).
func (s *State) Withdrawals() (list []Withdrawal, count uint64, chain ID) {
	return s.withdrawals.list()
}

// Withdrawn says whether a build's result was withdrawn, as far as the state lists it.
func (s *State) Withdrawn(id ID) (Withdrawal, bool) { return s.withdrawals.of(id) }
