package raftfsm

import (
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// State is the replicated state. It keeps nothing itself: each concern owns its records
// and the indexes derived from them, and reaches another only through its methods.
// State belongs to the FSM; readers get it under its lock and must copy what they keep.
type State struct {
	*basis
	participants participants   // accounts, operators, workers and their stake
	attendance   attendance     // which workers are there, and reusable invitations
	keyrings     keyrings       // keys that were revoked or replaced
	groupKeys    groupKeys      // the coordinators' common keys
	membership   membership     // who the coordinators are
	oldGroups    oldGroups      // that were replaced and still have builds
	markets      markets        // pools and what they sell
	builds       builds         // live and retained, with their queues and deadlines
	withdrawals  withdrawals    // results that challenges have refuted
	requests     requests       // commands that must not be carried out twice
	teams        teams          // of accounts that share cached results
	invitations  spent          // that were used and have not expired
	jobs         jobs           // of CI systems, and the rules for them
	orders       standingOrders // under which coordinators submit for accounts
	platforms    platforms      // what the properties of clients' actions mean
	books        books          // the treasurer, deposits, transfers and payouts
	evidence     evidence       // what the log does not hold yet
	rules        marketRules    // the rules for builds that are submitted now
}

// emptyState is a state without records. It gives each concern those others that it may
// call.
func emptyState(g *Genesis, v verifier) *State {
	b := newBasis(g, v)
	s := &State{basis: b}
	s.participants = participants{
		basis: b, keyrings: &s.keyrings, markets: &s.markets, jobs: &s.jobs, attendance: &s.attendance,
		accounts: map[ID]*Account{}, operators: map[string]*build.Admit{}, workers: map[ID]*build.Worker{}, limits: map[ID]*stakeLimit{}, debts: map[ID]*debt{}, loans: map[ID]*loan{}, inDomains: map[build.Domain][]*build.Worker{},
		kinds: map[ID]*machineKind{}, hosts: map[ID]*workerHost{}, penalties: map[ID]*penalty{},
	}
	s.attendance = attendance{basis: b, participants: &s.participants, keyrings: &s.keyrings, byWorker: map[ID]*Presence{}, reusable: map[ID]*build.Reusable{}}
	s.keyrings = keyrings{basis: b, membership: &s.membership, participants: &s.participants, builds: &s.builds, evidence: &s.evidence, rings: map[ID]*Keyring{}}
	s.membership = newMembership(b)
	s.oldGroups = oldGroups{basis: b, builds: &s.builds, evidence: &s.evidence}
	s.groupKeys = groupKeys{basis: b, membership: &s.membership, old: &s.oldGroups, rules: &s.rules, builds: &s.builds, evidence: &s.evidence}
	s.markets = markets{basis: b, pools: map[string]*build.Pool{}, byPool: map[string]*build.Market{}, sales: map[string]*build.Sales{}}
	s.builds = builds{basis: b, withdrawals: &s.withdrawals, byID: map[ID]*build.Build{}}
	s.withdrawals = withdrawals{basis: b}
	s.requests = requests{basis: b, byKey: map[ID]*request{}}
	s.teams = teams{basis: b, participants: &s.participants, jobs: &s.jobs, byID: map[ID]*Team{}}
	s.invitations = newSpent(b, "invitations")
	s.jobs = newJobs(b, &s.participants, &s.keyrings, &s.orders)
	s.orders = standingOrders{basis: b, byID: map[ID]*build.StandingOrder{}}
	s.platforms = platforms{basis: b}
	s.books = books{basis: b, participants: &s.participants, keyrings: &s.keyrings, jobs: &s.jobs, builds: &s.builds, deposits: map[ID]*deposit{}, spenders: map[ID]*spender{}}
	s.evidence = evidence{basis: b}
	s.rules = marketRules{basis: b, inUse: g.Rules}
	return s
}

// foundState is the state before the first entry of a genesis that is valid.
func foundState(g *Genesis, v verifier) (*State, error) {
	s := emptyState(g, v)
	must(s.ledger.Open(s.treasury, escrow.Treasury, "treasury"))
	if err := s.participants.found(); err != nil {
		return nil, err
	}
	s.markets.found()
	s.books.found()
	s.rebuild()
	return s, nil
}

// rebuild has every concern derive its indexes, and makes the whole state hash.
func (s *State) rebuild() {
	for _, c := range []interface{ rebuild() }{
		&s.participants, &s.attendance, &s.keyrings, &s.groupKeys, &s.membership, &s.oldGroups, &s.markets,
		&s.teams, &s.withdrawals, &s.builds, // builds come after withdrawals, which decide what results answer submissions
		&s.requests, &s.invitations, &s.jobs, &s.orders, &s.platforms, &s.books, &s.evidence, &s.rules,
	} {
		c.rebuild()
	}
	s.rehash()
}
