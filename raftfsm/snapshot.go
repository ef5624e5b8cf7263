package raftfsm

import (
	"cmp"
	"fmt"
	"io"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// head is the record of everything that exists once: the clock, the number of builds,
// and how much money was minted and burned.
type head struct{ s *State }

// Code is the canonical encoding.
func (h head) Code(c *wire.Coder) {
	s := h.s
	c.I64(&s.now)
	c.I64(&s.wall)
	s.builds.codeCounts(c)
	minted, burned := s.ledger.Minted(), s.ledger.Burned()
	minted.Code(c) // only for the hash; the ledger has its own copies
	burned.Code(c)
}

// The versions of the snapshot's encoding. A farm under the first rules has none, so
// that an earlier release reads its snapshots.
const (
	snapshotVersion         = 7
	snapshotVersionRules    = 8  // ends with the rules
	snapshotVersionGrowth   = 9  // and has builds that say who may bid
	snapshotVersionSecure   = 10 // and ends with workers' limits and debts, and pools' sales
	snapshotVersionOperated = 11 // and ends with what build.RulesOperated add
	snapshotVersionGuarded  = 12 // and has builds with a ceiling
)

// snapshot is the whole state as one record. Its parts stay in this order, because
// stored snapshots have it. New parts come last.
type snapshot struct{ s *State }

// Code is the canonical encoding.
func (n snapshot) Code(c *wire.Coder) {
	s := n.s
	version := uint8(snapshotVersion)
	switch {
	case s.Rules().Has(build.RuleCeiling):
		version = snapshotVersionGuarded
	case s.Rules().Has(build.RuleNewcomers):
		version = snapshotVersionOperated
	case s.Rules().Has(build.RuleStakeLimit):
		version = snapshotVersionSecure
	case s.Rules().Has(build.RuleInvitedBidders):
		version = snapshotVersionGrowth
	case s.rules.newer():
		version = snapshotVersionRules
	}
	c.U8(&version)
	if c.Decoding() && c.Err() == nil && (version < snapshotVersion || version > snapshotVersionGuarded) {
		c.Refuse("snapshot version %d, this binary reads %d to %d", version, snapshotVersion, snapshotVersionGuarded)
		return
	}
	cluster := s.cluster
	c.Bytes32(&cluster)
	if c.Decoding() && c.Err() == nil && cluster != s.cluster {
		c.Refuse("a snapshot of cluster %x, this is %x", cluster[:8], s.cluster[:8])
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
	if s.Rules().Has(build.RuleSuspension) { // the rules stand before, so no version of the snapshot need say it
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
	if s.Rules().Has(build.RuleAttendance) {
		s.attendance.codeAll(c)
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

// codeByID codes a map of records under their own ids as a sorted list.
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
			c.Refuse("a record filed under another's id")
			return
		}
	}
}

// codeByName codes a map of records by pool or operator as a sorted list.
func codeByName[T any, P interface {
	*T
	wire.Record
}](c *wire.Coder, m *map[string]P, limit int) {
	wire.SortedMap(c, m, limit, cmp.Compare[string], func(c *wire.Coder, k *string) { c.String(k, build.MaxNameBytes) }, codePointer[T, P])
}

// maxSnapshotBytes bounds what Restore reads. A farm of 500 workers stays below half of it at all its bounds.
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
