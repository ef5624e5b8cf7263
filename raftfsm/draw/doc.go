// Package draw turns a beacon seed into uniform choices: numbers below a bound, permutations, and the
// ordered list of names from which validators and auctioneers are taken. It does not know where a seed
// came from. It never repeats a draw: a missing worker is replaced by the next name in the list. The same
// seed and the same candidates, in any order, give the same result. Every domain is equally likely to get
// each seat.
//
// validators.go has the whole rule, with an example.
package draw
