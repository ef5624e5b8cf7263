package raftfsm

import (
	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// State is the replicated state. It is divided into components, one in each field below. Each component
// owns its records and the indexes derived from them, and uses other components only through their
// methods. State belongs to the FSM. Readers get it under the FSM's lock and must copy any data that they
// keep.
type State struct {
	*basis
	participants participants   // accounts, operators, workers and their stake
	attendance   attendance     // workers' presence, and the recorded invitations
	keyrings     keyrings       // keys that were revoked or replaced
	groupKeys    groupKeys      // the coordinators' common keys
	membership   membership     // the current, former and planned coordinators
	oldGroups    oldGroups      // former coordinator groups that still have unfinished builds
	markets      markets        // pools and their markets
	builds       builds         // live and retained builds, with their queues and deadlines
	withdrawals  withdrawals    // results that challenges have refuted
	requests     requests       // commands that must not be carried out twice
	teams        teams          // groups of accounts that share cached results
	invitations  spentPasses    // used invitations that have not expired
	jobs         jobs           // CI jobs and the rules for them
	orders       standingOrders // permissions for coordinators to submit builds on behalf of accounts
	platforms    platforms      // the meaning of the platform properties in clients' actions
	books        treasuryBooks  // the treasurer, deposits, transfers and payouts
	evidence     evidence       // items that have yet to be written to the transparency log
	rules        marketRules    // the rules for builds that are submitted now
	profiles     profiles       // the sandbox profiles of workers and pools
	retention    retention      // how long the stores keep what they have
}

// emptyState returns a state without records. It connects each component to the others
// that it may call.
func emptyState(g *Genesis, v verifier) *State {
	b := newBasis(g, v)
	s := &State{basis: b}
	s.participants = participants{
		basis: b, keyrings: &s.keyrings, markets: &s.markets, jobs: &s.jobs, attendance: &s.attendance, books: &s.books,
		accounts: map[ID]*Account{}, operators: map[string]*build.Admit{}, workers: map[ID]*build.Worker{}, limits: map[ID]*stakeLimit{}, debts: map[ID]*debt{}, loans: map[ID]*loan{}, inDomains: map[build.Domain][]*build.Worker{},
		kinds: map[ID]*machineKind{}, hosts: map[ID]*workerHost{}, rates: map[ID]*statedRate{}, penalties: map[ID]*penalty{},
	}
	s.attendance = attendance{basis: b, participants: &s.participants, keyrings: &s.keyrings, byWorker: map[ID]*Presence{}, invited: map[ID]*build.Reusable{}}
	s.keyrings = keyrings{basis: b, membership: &s.membership, participants: &s.participants, builds: &s.builds, evidence: &s.evidence, rings: map[ID]*Keyring{}}
	s.membership = newMembership(b)
	s.oldGroups = oldGroups{basis: b, builds: &s.builds, evidence: &s.evidence}
	s.groupKeys = groupKeys{basis: b, membership: &s.membership, old: &s.oldGroups, rules: &s.rules, builds: &s.builds, evidence: &s.evidence}
	s.markets = markets{basis: b, rules: &s.rules, pools: map[string]*build.Pool{}, byPool: map[string]*build.Market{}, sales: map[string]*build.Sales{}, changes: map[string]*poolChange{}}
	s.builds = builds{basis: b, withdrawals: &s.withdrawals, byID: map[ID]*build.Build{}}
	s.withdrawals = withdrawals{basis: b}
	s.requests = requests{basis: b, byKey: map[ID]*request{}}
	s.teams = teams{basis: b, participants: &s.participants, jobs: &s.jobs, byID: map[ID]*Team{}}
	s.invitations = newSpent(b, "invitations")
	s.jobs = newJobs(b, &s.participants, &s.keyrings, &s.orders)
	s.orders = standingOrders{basis: b, rules: &s.rules, byID: map[ID]*build.StandingOrder{}}
	s.platforms = platforms{basis: b}
	s.books = treasuryBooks{basis: b, participants: &s.participants, keyrings: &s.keyrings, jobs: &s.jobs, builds: &s.builds, deposits: map[ID]*deposit{}, spenders: map[ID]*spender{}}
	s.evidence = evidence{basis: b}
	s.rules = marketRules{basis: b, inUse: g.Rules}
	s.retention = retention{basis: b}
	s.profiles = profiles{basis: b, stated: map[ID]*build.Sandbox{}, chosen: map[ID]*poolProfile{}}
	return s
}

// initialState returns the state before the first entry. The genesis must be valid.
func initialState(g *Genesis, v verifier) (*State, error) {
	if err := g.checkUnwrapped(); err != nil {
		return nil, err
	}
	s := emptyState(g, v)
	must(s.ledger.Open(s.treasury, escrow.Treasury, "treasury"))
	if err := s.participants.initFromGenesis(); err != nil {
		return nil, err
	}
	s.markets.initFromGenesis()
	s.books.initFromGenesis()
	s.rebuild()
	return s, nil
}

// rebuild recomputes the indexes of every component and the whole state hash.
func (s *State) rebuild() {
	for _, c := range []interface{ rebuild() }{
		&s.participants, &s.attendance, &s.keyrings, &s.groupKeys, &s.membership, &s.oldGroups, &s.markets,
		&s.teams, &s.withdrawals, &s.builds, // builds come after withdrawals, because withdrawn results must stay out of the cache
		&s.requests, &s.invitations, &s.jobs, &s.orders, &s.platforms, &s.books, &s.evidence, &s.rules, &s.retention, &s.profiles,
	} {
		c.rebuild()
	}
	s.rehash()
}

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
	// rehearsed is true if the state belongs to a simulation (see Rehearse). A simulation reads no hashes or log records,
	// so none are computed.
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
