package raftfsm

import (
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// offerTerms holds the parts of a worker's offer that the worker must not reduce while it is leased.
type offerTerms struct {
	platforms []string
	maximum   escrow.Credits // the most stake at risk for one build
	leaving   escrow.Credits // stake that is being withdrawn
	tools     string         // its class of tools
	profiles  []build.Profile
	room      build.Room
}

func (s *State) offered(w *build.Worker) offerTerms {
	return offerTerms{w.Platforms, s.participants.stakeLimitOf(w.ID), s.participants.unbondingStake(w.ID), build.ToolClass(w.Class), s.Sandbox(w.ID).Profiles, s.Sandbox(w.ID).Room}
}

// changeOffer applies a command that may reduce a worker's offer. If a leased worker reduces its offer,
// the lease ends for this period and the holder gets the period's payment back. Under rules older than
// RulesSecured, the offer is checked only at the end of the period. A worker can then reduce its offer to
// avoid work, restore it before the check, and still be paid.
func (s *State) changeOffer(w *build.Worker, command func() build.Outcome) build.Outcome {
	before := s.offered(w)
	out := command()
	if out.Code != build.Done || w.LeasedTo == (ID{}) || !s.Rules().Has(build.RuleLeaseNeedsService) {
		return out
	}
	now := s.offered(w)
	dropped := slices.ContainsFunc(before.platforms, func(p string) bool { return !slices.Contains(now.platforms, p) })
	dropped = dropped || slices.ContainsFunc(before.profiles, func(p build.Profile) bool { return !slices.Contains(now.profiles, p) })
	shrunk := len(before.profiles) > 0 && now.room.Below(before.room) // the first statement takes nothing back
	if dropped || shrunk || now.tools != before.tools || w.Draining || w.MinFee > s.leaseFee(w) || now.maximum < before.maximum || now.leaving > before.leaving {
		w.LeasedTo = ID{}
		s.participants.touch(kindWorker, w.ID)
	}
	return out
}

// leaseFee returns the validator fee of the pool in which a worker is currently leased.
func (s *State) leaseFee(w *build.Worker) escrow.Credits {
	for _, pool := range s.markets.all() {
		k, _ := s.markets.market(pool.Name)
		if slices.ContainsFunc(k.Leases, func(r build.Reservation) bool { return r.Worker == w.ID && r.Begun > 0 }) {
			return s.genesis.Params.In(pool).ValidatorFee
		}
	}
	return s.genesis.Params.ValidatorFee
}

// registerOrChangeOffer registers a worker. If a known worker changes its tools or its sandbox profiles, or reduces its resources,
// that counts as a change of its offer, which may end its lease (see changeOffer).
func (s *State) registerOrChangeOffer(id ID, m *build.Register) build.Outcome {
	command := func() build.Outcome { return s.register(id, m) }
	if w, ok := s.participants.worker(id); ok && (s.Rules().Has(build.RuleOneClass) && build.ToolClass(w.Class) != build.ToolClass(m.Class) ||
		!slices.Equal(s.Sandbox(id).Profiles, m.Sandbox.Profiles) || m.Sandbox.Room.Below(s.Sandbox(id).Room)) {
		return s.changeOffer(w, command)
	}
	return command()
}

// stake applies an account's command to deposit or withdraw stake. A lease that a withdrawal has ended stays ended if
// the withdrawal is taken back.
func (s *State) stake(request, account ID, amount escrow.Credits) build.Outcome {
	if amount > 0 && amount.Valid() && s.Rules().Has(build.RuleUnstakeTakenBack) && s.participants.unbondingStake(account) > 0 {
		return s.participants.restake(request, account, amount)
	}
	command := func() build.Outcome { return s.participants.stake(request, account, amount) }
	if w, ok := s.participants.worker(account); ok {
		return s.changeOffer(w, command)
	}
	return command()
}
