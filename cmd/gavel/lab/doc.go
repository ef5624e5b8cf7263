// Package lab has gavel lab, which computes and simulates markets without a farm. It defines the flags, tables and
// charts; the mathematics is in internal/lab. It writes only the files that the user names.
//
// The files:
//
//	lab.go                gavel lab, and the output that its commands share
//	attack.go             gavel lab attack
//	attack_deviations.go  its --deviations
//	attack_json.go        its JSON
//	candle.go             gavel lab candle
//	clear.go              gavel lab clear
//	compare.go            gavel lab compare
//	mechanisms.go         gavel lab mechanisms
//	odds.go               gavel lab odds
//	simulate.go           gavel lab simulate
//	stake.go              gavel lab stake
package lab
