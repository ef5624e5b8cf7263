package auction

const (
	// MaxSteps is the maximum number of steps in a value function. The function is signed, logged, and
	// evaluated for every bid.
	MaxSteps = 64

	// MaxDomainBytes is the maximum length of the key that identifies an independent party (a domain). The key is a hash in
	// hex or a machine's declared id.
	MaxDomainBytes = 128

	// MaxDomains is the maximum number of independent parties (domains) for which the odds of collusion are computed. The
	// odds use exact binomial coefficients. With this limit, they are fast enough to compute while the state machine
	// applies a submission.
	MaxDomains = 1 << 20

	// MaxValidators limits k, the number of validators. More validators would cost much more and barely
	// improve the odds.
	MaxValidators = 64
)

const (
	// MaxAsks is the maximum number of bids in any auction.
	MaxAsks = 1 << 20

	// MaxUnits is the maximum number of units in one ask or one clearing. MaxAsks asks then total at most 2⁶⁰
	// units, which cost at most 2¹²².
	MaxUnits = 1 << 40
)
