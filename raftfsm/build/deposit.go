package build

import (
	"gavel/raftfsm/auction"
	"gavel/raftfsm/escrow"
)

// Under RuleLeaseDeposits a pool may rank bids that return. The holder still pays the worker a rent, which is
// the least bid of the auction. If the treasury paid it, a worker's operator could lease it under another name and
// live on the farm's money. If nobody paid it, whoever has credits could hold workers for ever at no cost.

// flagDeposit is the bit of a pool's lane byte that says that bids for its leases are deposits.
const flagDeposit = 0x40

// LeastBid is the least bid for a period in the auction that takes bids now. In a pool with deposits it is the
// rent too. The first bid fixes it there, so that all bidders know what they will pay.
func (m *Market) LeastBid(e *Env) escrow.Credits {
	if m.Candle.Rent > 0 {
		return m.Candle.Rent
	}
	return e.leastLease()
}

// reservedFor is what a valid bid reserves: its total, and the rent of a pool with deposits.
func reservedFor(bid auction.CandleBid, rent escrow.Credits) (escrow.Credits, error) {
	total, err := bid.Total()
	if err != nil {
		return 0, err
	}
	return total.Add(rent * escrow.Credits(bid.Last-bid.First+1)) // in range: the rent is at most the bid
}

// lockDeposit holds a lease's deposit, if it has one. The caller has checked that the holder has it.
func (r *Reservation) lockDeposit(e *Env, id escrow.TransferID) {
	if r.Deposit > 0 {
		r.DepositHold = id
		must(e.Ledger.Hold(id, r.Holder, escrow.FromAvailable, r.Deposit))
	}
}

// returnDeposit gives the holder its deposit back, if the lease has one.
func (r *Reservation) returnDeposit(e *Env) {
	if r.Deposit > 0 {
		e.giveBack(r.DepositHold)
	}
}

// giveBack voids holds of a market and forgets them.
func (e *Env) giveBack(holds ...escrow.TransferID) {
	for _, id := range holds {
		must(e.Ledger.Void(id))
		must(e.Ledger.Retire(id))
	}
}
