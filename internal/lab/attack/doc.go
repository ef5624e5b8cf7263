// Package attack searches for what a coalition of dishonest operators can gain by the market's
// rules. It owns made-up farms, the honest players on them, the commands that a coalition may
// send, and the search among those commands. Each play goes through the farm's own state machine
// (raftfsm), entry by entry, so the package has no rule of the market of its own. It never talks
// to a farm. A play follows from farm, draw and strategy alone, money in it is counted in whole
// micro-credits, and no credit appears or disappears.
//
//	file             has
//	farm.go          the made-up farm: accounts and keys
//	workload.go      its pool, and what a build takes and costs there
//	declare.go       the time and the maximum price that a build states
//	sizes.go         the processors and memory that builds declare, machines have, and workers state
//	spotrate.go      a spot pool's pay for time: rates, budgets, and workers that stay away
//	play.go          one play: what happens when, entry by entry
//	coordinators.go  what honest coordinators do
//	workers.go       what workers do: honest ones, and the coalition's by its orders
//	bidding.go       how and when they answer an auction
//	results.go       how an assignment ends: with which result, when, and at what cost
//	requesters.go    what honest requesters do
//	scene.go         the circumstances of a play: who needs which builds
//	moves.go         the commands of a coalition, and how they are written
//	coalition.go     how a coalition carries them out
//	explain.go       moves in words; story.go: what happens in a play
//	books.go         who has what after a play
//	tally.go         what many plays say together
//	invent.go        new strategies
//	search.go        which of them are kept; shrink.go makes them short
//	novelty.go       strategies that are kept because they did something new
//	breach.go        the bounds, and the strategies that break them
//	campaign.go      a search on several farms
//	deviations.go    what one operator gains by each simple deviation, over a grid of work
package attack
