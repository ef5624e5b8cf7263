package raftfsm

import (
	"cmp"
	"fmt"
	"io"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// head is the record of the state's global values: the clock, the number of builds,
// and the minted and burned totals.
type head struct{ s *State }

// Code encodes or decodes the value in its canonical form.
func (h head) Code(c *wire.Coder) {
	s := h.s
	c.I64(&s.now)
	c.I64(&s.wall)
	s.builds.codeCounts(c)
	minted, burned := s.ledger.Minted(), s.ledger.Burned()
	minted.Code(c) // encoded only for the state hash; the ledger stores its own totals
	burned.Code(c)
	if minted != s.ledger.Minted() || burned != s.ledger.Burned() {
		c.Refuse("the totals of minted and burned credits differ from the ledger's")
	}
}

// These are the versions of the snapshot's encoding. A farm under the first rules uses the oldest version,
// so that an earlier release can read its snapshots.
const (
	snapshotVersion         = 7
	snapshotVersionRules    = 8  // adds the rules at the end
	snapshotVersionGrowth   = 9  // adds each build's invited bidders
	snapshotVersionSecure   = 10 // adds workers' limits and debts, and pools' sales
	snapshotVersionOperated = 11 // adds the records of build.RulesOperated
	snapshotVersionGuarded  = 12 // adds each build's price ceiling
)

// snapshot is the whole state as one record. Its parts must stay in this order, because existing snapshots
// depend on the order. New parts come last.
type snapshot struct{ s *State }

// version returns the version of the encoding that the state's rules need.
func (n snapshot) version() uint8 {
	switch s := n.s; {
	case s.Rules().Has(build.RuleCeiling):
		return snapshotVersionGuarded
	case s.Rules().Has(build.RuleNewcomers):
		return snapshotVersionOperated
	case s.Rules().Has(build.RuleStakeLimit):
		return snapshotVersionSecure
	case s.Rules().Has(build.RuleInvitedBidders):
		return snapshotVersionGrowth
	case s.rules.laterThanFirst():
		return snapshotVersionRules
	}
	return snapshotVersion
}

// Code encodes or decodes the value in its canonical form.
func (n snapshot) Code(c *wire.Coder) {
	s, version := n.s, n.version()
	c.U8(&version)
	if c.Decoding() && c.Err() == nil && (version < snapshotVersion || version > snapshotVersionGuarded) {
		c.Refuse("the snapshot has version %d, but this binary reads only versions %d to %d", version, snapshotVersion, snapshotVersionGuarded)
		return
	}
	cluster := s.cluster
	c.Bytes32(&cluster)
	if c.Decoding() && c.Err() == nil && cluster != s.cluster {
		c.Refuse("the snapshot belongs to cluster %x, but this is cluster %x", cluster[:8], s.cluster[:8])
		return
	}
	c.U64(&s.index)
	s.ledger.Code(c)
	head{s}.Code(c)
	s.participants.codeAccounts(c)
	s.participants.codeWorkers(c)
	s.builds.codeBuilds(c)
	s.participants.codeOperators(c)
	s.requests.codeAll(c)
	s.groupKeys.codeKeys(c)
	s.participants.codeUnbonds(c)
	s.markets.codeAll(c)
	s.evidence.Code(c)
	s.keyrings.codeAll(c)
	s.withdrawals.Code(c)
	s.groupKeys.codeSuccession(c)
	s.rules.codeIn(c, version >= snapshotVersionRules)
	if version != n.version() {
		c.Refuse("the snapshot has version %d, but rules %d need version %d", version, s.Rules(), n.version())
	}
	if version >= snapshotVersionSecure {
		s.participants.codeLimits(c)
		s.participants.codeDebts(c)
		s.markets.codeSales(c)
	}
	if version >= snapshotVersionOperated {
		s.invitations.codeAll(c)
		s.participants.codeLoans(c)
		s.jobs.codeAll(c)
		s.participants.codeKinds(c)
		s.membership.Code(c)
		s.oldGroups.Code(c)
	}
	if s.Rules().Has(build.RuleHostsNamed) {
		s.participants.codeHosts(c)
	}
	if s.Rules().Has(build.RuleSuspension) { // the decoder has read the rules by now, so it needs no new snapshot version to expect this part
		s.participants.codePenalties(c)
	}
	if s.Rules().Has(build.RuleTeams) {
		s.teams.codeAll(c)
	}
	if s.Rules().Has(build.RuleStandingOrders) {
		s.orders.codeAll(c)
	}
	if s.Rules().Has(build.RulePlatforms) {
		s.platforms.codeAll(c)
	}
	if s.Rules().Has(build.RuleTreasurer) {
		s.books.codeAll(c)
	}
	if s.Rules().Has(build.RuleOverpaid) {
		s.books.codeOverpaid(c)
	}
	if s.Rules().Has(build.RuleAttendance) {
		s.attendance.codeAll(c)
	}
	if s.Rules().Has(build.RulePoolsChange) {
		s.markets.codeChanges(c)
	}
	if s.Rules().Has(build.RuleOneProfile) {
		s.profiles.codeAll(c)
	}
	if s.Rules().Has(build.RuleSpotRate) {
		s.participants.codeRates(c)
	}
	if s.Rules().Has(build.RuleRetention) { // its end is optional, so it stays last
		s.retention.codeAll(c)
	}
}

func codePointer[T any, P interface {
	*T
	wire.Record
}](c *wire.Coder, v *P) {
	if c.Decoding() {
		*v = P(new(T))
	}
	(*v).Code(c)
}

// codeByID encodes or decodes a map of records as a list sorted by id. Each key
// must be its record's id.
func codeByID[T any, P interface {
	*T
	wire.Record
}](c *wire.Coder, m *map[ID]P, limit int, id func(P) ID) {
	wire.SortedMap(c, m, limit, wire.Compare32, (*wire.Coder).Bytes32, codePointer[T, P])
	if !c.Decoding() || c.Err() != nil {
		return
	}
	for k, v := range *m {
		if id(v) != k {
			c.Refuse("a record is stored under the wrong id")
			return
		}
	}
}

// codeByName encodes or decodes a map of records as a list sorted by the name
// of a pool or an operator.
func codeByName[T any, P interface {
	*T
	wire.Record
}](c *wire.Coder, m *map[string]P, limit int) {
	wire.SortedMap(c, m, limit, cmp.Compare[string], func(c *wire.Coder, k *string) { c.String(k, build.MaxNameBytes) }, codePointer[T, P])
}

// maxSnapshotBytes limits the size of a snapshot that Restore reads. A farm of 500 workers needs less than
// half of this size, even if all its tables are full.
const maxSnapshotBytes = 4 << 30

// restore reads a snapshot into a fresh state.
func restore(g *Genesis, v verifier, r io.Reader) (*State, error) {
	raw, err := io.ReadAll(io.LimitReader(r, maxSnapshotBytes))
	if err != nil {
		return nil, fmt.Errorf("reading snapshot: %w", err)
	}
	s := emptyState(g, v)
	if err := wire.Decode(raw, snapshot{s}); err != nil {
		return nil, fmt.Errorf("restoring snapshot: %w", err)
	}
	if err := s.ledger.Check(); err != nil {
		return nil, fmt.Errorf("restoring snapshot: %w", err)
	}
	s.rebuild()
	return s, nil
}
