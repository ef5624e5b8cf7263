// Package market has the commands about how a farm assigns work: gavel pool, lease and ticket. It defines their flags
// and their output. It never computes a binding price: the farm does that, with the rules in raftfsm/auction.
//
// The files:
//
//	pool.go            gavel pool list and show
//	pool_create.go     gavel pool create
//	pool_set.go        gavel pool set
//	pool_report.go     the report of a pool
//	pool_outcome.go    waiting for a pool's next outcome, and the commands that lead to it
//	pool_verify.go     gavel pool verify
//	pool_leftout.go    the warning about workers that get no builds from their pool
//	pool_departure.go  the warning that a pool would be left with too few workers
//	pool_switch.go     the warning about workers that lose builds under newer rules
//	lease.go           gavel lease: the candle auction
//	lease_report.go    the report of a lease pool
//	lease_resale.go    the resale of leases and tickets
//	lease_rebid.go     gavel lease bid --value and --up-to: the next bid
//	ticket.go          gavel ticket: the lottery
package market
