// Package lab is the market's laboratory. It computes the equilibria of the mechanisms from which
// gavel's lanes were chosen, with their revenue, efficiency and fairness. It simulates what rings,
// sybils, shills and shaded bids gain under the farm's rules. It never decides anything about a
// farm and never moves money. It does not implement the farm's rules again: simulations call
// raftfsm/auction, in micro-credits. Its own results are floats. Each returned equilibrium is
// exact up to the documented residual, and if none is known, it says so. A simulation's result
// depends only on its experiment, not on the machine. Input that it cannot answer correctly is
// refused with an error that wraps ErrInput.
//
// Equilibria are those of complete information: every bidder knows all values. In simulations only
// the owner of a value knows it, except in contests and lotteries, which are played as if all
// knew.
package lab
