// Package market has the commands about credits and about how a farm assigns work: account, treasurer, pool, lease and
// ticket. It defines their flags and their output. It never computes a binding price: the farm does that, with the
// rules in raftfsm/auction.
//
// The files:
//
//	account.go           gavel account: balances and the ledger; grant, mint and burn
//	account_open.go      gavel account open
//	account_payout.go    gavel account payout
//	account_transfer.go  gavel account transfer and deposit
//	lease.go             gavel lease: the candle auction
//	lease_report.go      the report of a lease pool
//	lease_resale.go      the resale of leases and tickets
//	lease_rebid.go       gavel lease bid --value and --up-to: the next bid
//	pool.go              gavel pool list and show
//	pool_create.go       gavel pool create
//	pool_set.go          gavel pool set
//	pool_report.go       the report of a pool
//	pool_outcome.go      waiting for a pool's next outcome, and the commands that lead to it
//	pool_verify.go       gavel pool verify
//	ticket.go            gavel ticket: the lottery
//	treasurer.go         gavel treasurer
//	admission*.go        the operators' lists of keys
//	overpaid.go          payouts that a recovery has forgotten
package market
