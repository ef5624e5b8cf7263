package raftfsm

import (
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// This file says who belongs to the farm. Coordinators ask before they serve a call or propose a command. Apply never
// asks, so the answers are no part of the farm's rules.

// Admission is the level of access that an account or a key has to the farm: stranger, customer or member.
type Admission uint8

const (
	// AdmissionStranger is the level of an account or key that is neither a member nor a customer of the farm.
	AdmissionStranger Admission = iota
	// AdmissionCustomer is the level of an account that is not a member, but may use the pools with prices or still has
	// credits.
	AdmissionCustomer
	// AdmissionMember is the level of an account that the admin has admitted, or that helps to run the farm.
	AdmissionMember
)

// String returns "stranger", "customer" or "member".
func (a Admission) String() string { return [...]string{"stranger", "customer", "member"}[a] }

// Admission returns whether an account is currently a member, a customer or a stranger. A CI job has the level of the
// account that pays for it. Admission does not check whether a key is revoked.
//
// To ask about a key that has no account, pass the key's AccountID. Such a key is a member if it is listed under an
// operator that may use private pools.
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
		return s.mayUsePrivatePools(account)
	}
	switch a.Role {
	case escrow.Admin:
		return true
	case escrow.Coordinator: // the account outlasts the coordinator's removal
		return s.ShareIndex(account) != 0 || s.membership.find(account) != nil
	}
	_, registered := s.participants.worker(account)
	return registered || account == s.books.treasurer() || s.mayUsePrivatePools(account)
}

// isCustomer reports whether an account can buy build time, or still has credits. Credits count only on a farm with
// prices or a treasurer. On any other farm they are worthless, so they must not preserve the access of a user whom the
// admin has removed.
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
	sells := func(p *build.Pool) bool { return hasPrices(p) && !s.markets.changesOf(p.Name).Closed }
	return s.markets.hasPool(sells) || !s.markets.hasPool(isPrivate)
}

// ShutsOut reports whether the farm denies access to an account or a key. It does so if the account is neither a member
// nor a customer, and the farm accepts no new customers.
func (s *State) ShutsOut(account ID) bool {
	return s.Admission(account) == AdmissionStranger && !s.ServesCustomers()
}

// WaitingAccounts counts the requester accounts that wait to be admitted: they are neither members nor customers, and
// their keys are not revoked. CI jobs are not counted. It stops counting at limit.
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
