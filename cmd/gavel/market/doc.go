// Package market has the commands about credits and about how a farm assigns work: account, treasurer, pool, lease and
// ticket. It defines their flags and their output. It never computes a binding price: the farm does that, with the
// rules in raftfsm/auction.
//
// The files:
//
//	account.go           gavel account: balances and the ledger
//	account_open.go      gavel account open
//	account_payout.go    gavel account payout
//	account_transfer.go  gavel account transfer and deposit
//	lease.go             gavel lease: the candle auction
//	lease_report.go      the report of a lease pool
//	lease_resale.go      leased time is sold on
//	lease_rebid.go       gavel lease bid --up-to: the next bid
//	pool.go              gavel pool list and show
//	pool_create.go       gavel pool create
//	pool_set.go          gavel pool set
//	pool_report.go       the report of a pool
//	pool_outcome.go      the last outcome in a pool, and the command that leads to the next
//	pool_verify.go       gavel pool verify
//	ticket.go            gavel ticket: the lottery
//	treasurer.go         gavel treasurer
package market
