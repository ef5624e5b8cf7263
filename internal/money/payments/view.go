// Package payments implements both sides of a farm's transfers, deposits and payouts. It contains the coordinator's view
// of them, the client's way of sending one so that a retry never moves money twice, and the treasurer's loop between
// farm and bank. The farm state, not this package, decides whether credits move. The loop stores only which payments
// named no account, and can be killed at any point.
package payments

import (
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// maxReferences limits the deposit references in one request, so that the request holds the state's lock only briefly.
const maxReferences = 1000

// View returns the caller's balances and payouts from the farm state, and the deposits with the given references.
// Errors are gRPC statuses.
func View(st *raftfsm.State, caller build.ID, references []string) (*gavelv1.BooksResponse, error) {
	own, ok := st.Ledger().Account(caller)
	treasurer := st.Treasurer()
	all := caller == treasurer || caller == build.AccountID(st.Genesis().AdminKey)
	switch {
	case !ok:
		return nil, status.Error(codes.PermissionDenied, "this key has no account: create one with gavel account open. A worker that a restore has lost runs gavel worker join again")
	case len(references) > 0 && !all:
		return nil, status.Error(codes.PermissionDenied, "only the treasurer and the admin may look up deposits")
	case len(references) > maxReferences:
		return nil, status.Errorf(codes.InvalidArgument, "the request has %d references, but at most %d are allowed", len(references), maxReferences)
	}
	unbonding, until := st.Unbonding(caller)
	_, loan := st.Loan(caller)
	out := &gavelv1.BooksResponse{
		Rules: uint32(st.Rules()), Treasurer: bytesOf(treasurer), TreasurerName: st.Name(treasurer),
		Account: caller[:], Name: own.Name, NextNumber: st.NextSpend(caller), Available: int64(own.Available),
		Stake: int64(own.Stake + own.Held - unbonding), FreeStake: int64(own.Stake),
		Debt: int64(st.Owed(caller)), Loan: int64(loan), Unbonding: int64(unbonding), UnbondingMillis: max(0, until-st.Now()),
	}
	st.Payouts(func(p raftfsm.Payout, waits string) {
		if p.Account == caller && p.State.Open() {
			out.Stake -= int64(p.Amount)
		}
		if p.Account == caller || all && p.State.Open() {
			out.Payouts = append(out.Payouts, &gavelv1.Payout{
				Reference: build.PayoutReference(p.Movement(st.Cluster())), Account: p.Account[:], Name: st.Name(p.Account), Number: p.Number,
				Amount: int64(p.Amount), State: p.State.String(), Waits: waits, WallMillis: p.WallMillis, SentBy: bytesOf(p.SentBy),
			})
		}
	})
	for _, o := range st.Overpayments() {
		if all || o.OwedBy(caller, own.Name) {
			out.Overpaid = append(out.Overpaid, &gavelv1.Overpaid{Reference: o.Reference, Name: o.Name, Owed: int64(o.Owed)})
		}
	}
	for _, reference := range references {
		if account, amount := st.Deposited(reference); amount > 0 {
			out.Deposits = append(out.Deposits, &gavelv1.BookedDeposit{Reference: reference, Name: st.Name(account), Amount: int64(amount)})
		}
	}
	return out, nil
}

func bytesOf(id build.ID) []byte {
	if id == (build.ID{}) {
		return nil
	}
	return id[:]
}
