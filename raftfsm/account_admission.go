package raftfsm

import (
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// This file says who belongs to the farm. Coordinators ask before they serve a call or propose a command. Apply never
// asks, so the answers are no part of the farm's rules.

// Admission says what an account or a key is to the farm.
type Admission uint8

const (
	// AdmissionStranger has no tie to the farm.
	AdmissionStranger Admission = iota
	// AdmissionCustomer may use the pools with prices, or has credits left from them.
	AdmissionCustomer
	// AdmissionMember was let in by the admin, or helps to run the farm.
	AdmissionMember
)

// String returns "stranger", "customer" or "member".
func (a Admission) String() string { return [...]string{"stranger", "customer", "member"}[a] }

// Admission returns what an account is to the farm now. A key without an account is asked for by its AccountID, and is a
// member as soon as an operator lists it. A CI job counts as its payer. Admission does not check whether a key is revoked.
func (s *State) Admission(account ID) Admission {
	account = s.jobs.principal(account)
	switch {
	case s.isMember(account):
		return AdmissionMember
	case s.isCustomer(account):
		return AdmissionCustomer
	}
	return AdmissionStranger
}

func (s *State) isMember(account ID) bool {
	a, opened := s.participants.account(account)
	if !opened {
		return s.insider(account)
	}
	switch a.Role {
	case escrow.Admin:
		return true
	case escrow.Coordinator: // the account outlasts the coordinator's removal
		return s.ShareIndex(account) != 0 || s.membership.find(account) != nil
	}
	_, registered := s.participants.worker(account)
	return registered || account == s.books.treasurer() || s.insider(account)
}

// isCustomer reports whether an account can buy build time, or can still fetch its credits. Credits count only on a farm
// with prices or a treasurer. On any other farm they are worth nothing, and must not keep a dropped user in.
func (s *State) isCustomer(account ID) bool {
	if _, opened := s.participants.account(account); !opened {
		return false
	}
	if s.ServesCustomers() {
		return true
	}
	balance, _ := s.ledger.Account(account)
	holdsCredits := balance.Available+balance.Held+balance.Stake > 0
	return holdsCredits && (s.books.treasurer() != ID{} || s.markets.hasPool(hasPrices))
}

// ServesCustomers reports whether anybody can become a customer by opening an account. That is so while the farm has an
// open pool with prices, and on a farm without any private pool.
func (s *State) ServesCustomers() bool {
	sells := func(p *build.Pool) bool { return hasPrices(p) && !s.markets.change(p.Name).Closed }
	return s.markets.hasPool(sells) || !s.markets.hasPool(isPrivate)
}

// ShutsOut reports whether the farm refuses an account or a key: the farm serves no customers, and the account is a
// stranger's.
func (s *State) ShutsOut(account ID) bool {
	return s.Admission(account) == AdmissionStranger && !s.ServesCustomers()
}

// WaitingAccounts counts the strangers' accounts whose keys are not revoked. It stops counting at limit.
func (s *State) WaitingAccounts(limit int) (waiting int) {
	for id, a := range s.participants.unsorted() { // the loop only counts, so the order does not matter
		if waiting == limit {
			break
		}
		isJob := s.jobs.principal(id) != id
		if a.Role == escrow.Requester && !isJob && !s.keyrings.revoked(id) && s.Admission(id) == AdmissionStranger {
			waiting++
		}
	}
	return waiting
}

// CheckOpen returns the outcome that a command to open a requester's account would have now. It changes nothing.
func (s *State) CheckOpen(sender ID, m *build.Open) build.Outcome {
	return s.participants.checkOpen(sender, m.Key, m.Name, escrow.Requester)
}

func hasPrices(p *build.Pool) bool { return !isPrivate(p) }
