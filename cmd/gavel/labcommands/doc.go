// Package labcommands has the commands of gavel lab, which compute and simulate markets without a farm. It defines their
// flags, tables and charts; the mathematics is in package lab. It writes only the files that the user names.
//
// The files:
//
//	lab.go                    gavel lab, and the output that its commands share
//	lab_attack.go             gavel lab attack
//	lab_attack_deviations.go  its --deviations
//	lab_attack_json.go        its JSON
//	lab_candle.go             gavel lab candle
//	lab_clear.go              gavel lab clear
//	lab_compare.go            gavel lab compare
//	lab_mechanisms.go         gavel lab mechanisms
//	lab_odds.go               gavel lab odds
//	lab_simulate.go           gavel lab simulate
//	lab_stake.go              gavel lab stake
package labcommands
