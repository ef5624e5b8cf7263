// Package account has the commands about credits: gavel account and gavel treasurer. It defines their flags and their
// output. It never books an amount itself: the farm does that.
//
// The files:
//
//	account.go         gavel account: balances and the ledger; grant, mint and burn
//	open.go            gavel account open
//	payout.go          gavel account payout
//	transfer.go        gavel account transfer and deposit
//	admit.go           gavel account admit and its flags
//	admit_snapshot.go  the operators' lists of keys, as the farm has them
//	admit_change.go    the list that results from a change
//	admit_apply.go     that list is sent to the farm
//	admit_confirm.go   the admin confirms the keys that have access
//	admit_report.go    what still gives access after a key was dropped, revoked or replaced
//	admit_holdings.go  an account's tokens, CI rules and team, for that report
//	admit_fates.go     which of them still work
//	admit_advice.go    advice about admission that other commands print
//	treasurer.go       gavel treasurer
//	overpaid.go        payouts that a recovery has forgotten
package account
