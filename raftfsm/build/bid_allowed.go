package build

import "slices"

// A worker may bid for a build if it passes three tests. It was eligible when the bidding opened (eligible.go). It was
// invited, if the build has too many eligible workers to ask all (bid_invite.go). And no bar applies to it now.

// bar is a reason why an invited worker may not bid.
type bar int

const (
	notBarred          bar = iota
	barredByLease          // the worker is leased to another account than the requester
	barredAsAuctioneer     // the worker's operator also runs the auctioneer, which could favour it
)

// barOf returns the reason why a worker may not bid now, or notBarred. The reason is not stored with the invitation,
// because leases and auctioneers change.
func (b *Build) barOf(e *Env, w *Worker) bar {
	if b.Rules.Has(RuleLeasedValidateForAll) && !w.Serves(b.Requester) {
		return barredByLease
	}
	for i := range e.Coordinators {
		if c := &e.Coordinators[i]; c.ID == b.Auctioneer && c.Operator == w.Operator {
			return barredAsAuctioneer
		}
	}
	return notBarred
}

// MayBid reports whether a worker is one of Bidders. Its bid is still refused if the worker is leased to another account, or
// belongs to the auctioneer's operator.
func (b *Build) MayBid(worker ID) bool {
	if b.Invitation != nil {
		return slices.Contains(b.Invitation.Workers, worker)
	}
	_, eligible := domainAmong(b.Eligible, worker)
	return eligible
}

// Bidders lists the workers that are asked to bid: the invited workers, or all eligible workers if there was no invitation.
func (b *Build) Bidders() []ID {
	if b.Invitation != nil {
		return b.Invitation.Workers
	}
	out := make([]ID, len(b.Eligible))
	for i := range b.Eligible {
		out[i] = b.Eligible[i].Worker
	}
	return out
}

// domainAmong returns the domain of a worker in a list of eligible workers. ok is false if the list lacks the worker.
func domainAmong(eligible []Candidate, worker ID) (domain string, ok bool) {
	for i := range eligible {
		if eligible[i].Worker == worker {
			return eligible[i].Domain, true
		}
	}
	return "", false
}
