package raftfsm

import (
	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// Probe is a state machine for the tests in package scenarios. It shows private parts of the state, and makes
// changes that would take thousands of commands. Only NewProbe makes one, so a farm's state machine cannot be probed.
// A Probe's own methods take no lock.
type Probe struct{ *FSM }

// Signatures checks signatures in place of real cryptography, which is too slow for millions of commands.
type Signatures interface {
	Signature(pkix, msg, sig []byte) error
	Beacon(key beacon.GroupKey, msg []byte, sig beacon.Signature) error
	Beacons(key beacon.GroupKey, msgs [][]byte, sigs []beacon.Signature) error
}

// NewProbe starts a state machine that keeps at most `retained` settled builds. It does not validate the genesis.
func NewProbe(g *Genesis, retained int) (*Probe, error) {
	s, err := initialState(g, cryptography{})
	if err != nil {
		return nil, err
	}
	s.retained = retained
	return &Probe{&FSM{genesis: g, state: s, changed: make(chan struct{})}}, nil
}

// CheckWith replaces the checks of signatures. With trustDeals, the deals of a key generation are not checked at all.
func (p *Probe) CheckWith(s Signatures, trustDeals bool) {
	p.state.verify = standIn{with: s, trustDeals: trustDeals}
}

type standIn struct {
	cryptography
	with       Signatures
	trustDeals bool
}

func (v standIn) signature(pkix, msg, sig []byte) error { return v.with.Signature(pkix, msg, sig) }

func (v standIn) beacon(key beacon.GroupKey, msg []byte, sig beacon.Signature) error {
	return v.with.Beacon(key, msg, sig)
}

func (v standIn) beacons(key beacon.GroupKey, msgs [][]byte, sigs []beacon.Signature) error {
	return v.with.Beacons(key, msgs, sigs)
}

func (v standIn) deal(d *beacon.Deal, c beacon.Ceremony) error {
	if v.trustDeals {
		return nil
	}
	return v.cryptography.deal(d, c)
}

// State returns the state itself. Restore replaces it.
func (p *Probe) State() *State { return p.state }

// Internals holds the values that no reader of State returns.
type Internals struct {
	WallMillis  int64
	Chain       ID          // of the log's records
	StoredRules build.Rules // 0 under the first rules
	Settled     []ID        // the retained settled builds, oldest first
	Settlements uint64      // all that there ever were

	// The parties that the last entry concerns, and whether it concerns everybody.
	Concerned   map[ID]struct{}
	ConcernsAll bool

	RequestsBySender map[ID]int
	HasKinds         bool // a worker has a kind of machine
	OldGroupsFull    bool
	OldGroups        int
	LostKeys         []beacon.GroupKey

	// The sizes of tables that must not grow for ever.
	Jobs, Tokens, Reservations, InvitationUses, OpenPayouts, Sales, AgendaParties, Topics int
}

// Internals returns the current values, which are valid until the next entry.
func (p *Probe) Internals() Internals {
	s := p.state
	return Internals{
		WallMillis: s.wall, Chain: s.evidence.chain(), StoredRules: s.rules.stored(), Settled: s.builds.settled, Settlements: s.builds.settlements,
		Concerned: s.concerned.ids, ConcernsAll: s.concerned.everyone,
		RequestsBySender: s.requests.bySender, HasKinds: s.participants.kindLookup() != nil,
		OldGroupsFull: s.oldGroups.full(), OldGroups: len(s.oldGroups.all()), LostKeys: s.oldGroups.lost,
		Jobs: len(s.jobs.byAccount), Tokens: len(s.jobs.used.uses), Reservations: len(s.jobs.reserved.uses), InvitationUses: len(s.invitations.uses),
		OpenPayouts: s.books.open, Sales: len(s.markets.sales), AgendaParties: len(s.builds.agenda.parties), Topics: len(p.topics),
	}
}

// ParticipantRecords counts each kind of record about accounts and workers.
func (p *Probe) ParticipantRecords() []int {
	ps, invited := &p.state.participants, 0
	for _, worker := range wire.SortedKeys(p.state.attendance.byWorker, wire.Compare32) {
		if p.state.Presence(worker).Invitation != (ID{}) {
			invited++
		}
	}
	members := 0
	for _, o := range ps.allOperators() {
		members += len(o.Members)
	}
	return []int{len(ps.accounts), len(ps.workers), len(ps.roster), len(ps.loans), len(ps.hosts), len(ps.unbonds), members, invited}
}

// Deadlines reports which concerns wait for a time.
func (p *Probe) Deadlines() (jobs, markets, attendance bool) {
	_, jobs = p.state.jobs.nextDeadline()
	_, markets = p.state.markets.nextDeadline()
	_, attendance = p.state.attendance.nextDeadline()
	return jobs, markets, attendance
}

// Hashed reports which of the records that old farms lack are part of the state hash.
func (p *Probe) Hashed() (rules, platforms, retention bool) {
	has := func(kind recordKind) bool { return p.state.record(recordKey{kind: kind}) != nil }
	return has(kindRules), has(kindPlatforms), has(kindRetention)
}

// Secrets lists all that is still secret.
func (p *Probe) Secrets() []Secret { return p.state.secrets() }

// Cached reports whether an earlier result would answer a submission.
func (p *Probe) Cached(requester ID, t *build.Terms) bool {
	_, hit := p.state.cached(requester, t)
	return hit
}

// InTurns returns waiting builds in the order in which their accounts are served.
func (p *Probe) InTurns(pool *build.Pool, waiting []*build.Build) []*build.Build {
	return p.state.inTurns(pool, waiting)
}

// OriginalPool returns a pool as it was founded.
func (p *Probe) OriginalPool(name string) *build.Pool {
	pool, _ := p.state.markets.originalPool(name)
	return pool
}

// Holding counts the workers that hold a place of an invitation.
func (p *Probe) Holding(invitation ID) int {
	_, holding := p.state.attendance.workersOf(invitation)
	return holding
}

// OfOldGroup reports whether a live build began under an earlier group key.
func (p *Probe) OfOldGroup(id ID) bool { return p.state.oldGroups.groupOf(id) != nil }

// ExpireOldGroups lets the time of all earlier groups run out with the next tick.
func (p *Probe) ExpireOldGroups() {
	for _, o := range p.state.oldGroups.all() {
		if !o.Lost {
			o.Deadline = p.state.now + 1
		}
	}
}

// SetRules switches the rules without any of a switch's other effects.
func (p *Probe) SetRules(r build.Rules) { p.state.rules.set(r) }

// SetAbsent marks a worker as absent.
func (p *Probe) SetAbsent(worker ID) {
	p.state.participants.setAbsent(p.state.participants.peek(worker), true)
}

// Suspend gives a worker the penalty points that suspend it, for the build `by`.
func (p *Probe) Suspend(worker, by ID) {
	p.state.participants.addPoints(worker, by, build.SuspensionPoints)
}

// Owe gives a worker an unpaid fine.
func (p *Probe) Owe(worker ID, amount escrow.Credits) { p.state.participants.owe(worker, amount) }

// Overpay records a payout that a recovery has lost.
func (p *Probe) Overpay(lost build.StrangerPayout) { p.state.books.recordOverpayment(ID{}, lost) }

// Withdraw withdraws a build's result.
func (p *Probe) Withdraw(id ID) {
	p.state.withdraw(&build.Build{Contest: &build.Contest{Build: id}}, ID{})
}

// ForgetWithdrawals makes the state lack a withdrawal from before the given farm time.
func (p *Probe) ForgetWithdrawals(farmMillis int64) {
	p.state.withdrawals.List = []Withdrawal{{FarmMillis: farmMillis}}
	p.state.withdrawals.Count = 2
}

// AddUncertified adds n settled builds that wait for their certificate.
func (p *Probe) AddUncertified(n int) { p.state.evidence.add(make([]uncertifiedBuild, n)...) }

// AddRequests makes the state remember n requests of a sender.
func (p *Probe) AddRequests(sender ID, n int) {
	earlier := &request{Sender: sender}
	for i := range n {
		p.state.requests.byKey[ID{byte(i), byte(i >> 8), byte(i >> 16)}] = earlier
	}
	p.state.requests.bySender[sender] += n
}
