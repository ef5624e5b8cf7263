package lab

const (
	// MaxBidders limits values, units and sybil names. The time for a Tullock contest grows
	// slightly faster than their number, and a report lists each of them.
	MaxBidders = 1000

	// MaxBlocks limits the blocks of a candle auction: two months of blocks of 6 seconds.
	MaxBlocks = 1_000_000

	// MinAmount is the smallest value, price or reserve above 0: one micro-credit, the farm's
	// unit. A cost may be 0.
	MinAmount = 1e-6

	// MaxAmount limits values, costs and reserves, in credits. A thousand times this amount fits
	// the farm's limit of 2⁶² micro-credits, so payments for MaxBidders units fit too.
	MaxAmount = 1e9

	// MinAlpha and MaxAlpha limit Tullock's exponent. Below, shares hardly depend on bids; above,
	// the highest bid almost always wins.
	MinAlpha = 0.01
	MaxAlpha = 1000

	// MaxTicketsEach limits how many lottery tickets a bidder can afford: the highest value divided by the ticket price.
	// The limit keeps ticket counts exact in a float, and their sum below auction.MaxTickets.
	MaxTicketsEach = 1e6
)

const (
	// MinRounds is the smallest number of rounds for a confidence interval.
	MinRounds = 2

	// MaxRounds and MaxDraws limit a simulation. With MaxRounds an interval is a thousandth of a
	// standard deviation wide. MaxDraws values (rounds times names) take some minutes.
	MaxRounds = 10_000_000
	MaxDraws  = 100_000_000

	// MaxShade limits the markup that a simulated seller adds to its cost, as a multiple of the cost.
	MaxShade = 100

	// MaxCapacity limits the units of one simulated bidder. With MaxBidders, their sum is small
	// compared with auction.MaxUnits.
	MaxCapacity = 1000
)
