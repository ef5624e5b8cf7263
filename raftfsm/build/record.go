package build

import (
	"slices"

	"gavel/raftfsm/draw"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// Candidate is an eligible worker, with the independent party (domain) that it belongs to.
type Candidate = draw.Candidate

func codeCandidate(c *wire.Coder, d *Candidate) {
	c.String(&d.Domain, MaxNameBytes)
	c.Bytes32(&d.Worker)
}

// Bid is a sealed bid, together with its content once it is revealed.
type Bid struct {
	Worker     ID
	Domain     string
	Commitment ID
	Bond       escrow.TransferID // zero once it is released or forfeited
	Revealed   bool
	Price      escrow.Credits
	Finish     int64
	Result     ID   // commitment to a finished result; zeros if the worker has yet to build
	Nonce      ID   // from which anyone can recompute Commitment
	Defaulted  bool // won and failed the build
	Skipped    bool // at the last award it had no free slot or stake, or was above the ceiling; if not opened, its worker owes the forfeit
}

// Code encodes or decodes the value in its canonical form.
func (b *Bid) Code(c *wire.Coder) {
	c.Bytes32(&b.Worker)
	c.String(&b.Domain, MaxNameBytes)
	c.Bytes32(&b.Commitment)
	c.Bytes32((*[32]byte)(&b.Bond))
	c.Bool(&b.Revealed)
	c.I64((*int64)(&b.Price))
	c.I64(&b.Finish)
	c.Bytes32(&b.Result)
	c.Bytes32(&b.Nonce)
	c.Bool(&b.Defaulted)
	c.Bool(&b.Skipped)
}

// DrawProof is the beacon signature from which one of the build's draws was derived. Anybody can verify it with the
// coordinators' group key, and repeat the draw.
type DrawProof struct {
	Subject   ID // the build, or the market for a draw that builds share
	Purpose   string
	Round     uint64
	Signature [48]byte
}

// Code encodes or decodes the value in its canonical form.
func (p *DrawProof) Code(c *wire.Coder) {
	c.Bytes32(&p.Subject)
	c.String(&p.Purpose, 32)
	c.U64(&p.Round)
	wire.Fixed48(c, &p.Signature)
}

// recordDraw stores a beacon signature in the build, as proof of a draw. The build keeps only the latest signature for each
// purpose. Earlier ones, such as for auctioneers that were replaced, are in the transparency log.
func (b *Build) recordDraw(subject ID, d Demand, signature [48]byte) {
	b.Draws = slices.DeleteFunc(b.Draws, func(p DrawProof) bool { return p.Purpose == d.Purpose })
	b.Draws = append(b.Draws, DrawProof{subject, d.Purpose, d.Round, signature})
}

// Draw returns the beacon signature of the build's latest draw for the given purpose.
func (b *Build) Draw(purpose string) (DrawProof, bool) {
	for _, p := range b.Draws {
		if p.Purpose == purpose {
			return p, true
		}
	}
	return DrawProof{}, false
}

// Sampling records whether a build was randomly chosen to be checked by validators.
type Sampling uint8

// These are the results of sampling. 0 means that it is not decided yet.
const (
	Sampled    Sampling = 1 // validators are drawn
	SampledOut Sampling = 2 // nobody rebuilds it
)

// Penalty is the debt of an auction's winner that then abandoned the build. It is paid once the next winner is known.
type Penalty struct {
	Worker    ID
	Hold      escrow.TransferID
	Reference escrow.Credits // the reference score under which it won
}

// Code encodes or decodes the value in its canonical form.
func (p *Penalty) Code(c *wire.Coder) {
	c.Bytes32(&p.Worker)
	c.Bytes32((*[32]byte)(&p.Hold))
	c.I64((*int64)(&p.Reference))
}

// Transfer is a transfer of money that the build's record keeps as evidence.
type Transfer struct {
	ID       escrow.TransferID
	Purpose  string
	From, To ID
	Amount   escrow.Credits
}

// Code encodes or decodes the value in its canonical form.
func (t *Transfer) Code(c *wire.Coder) {
	c.Bytes32((*[32]byte)(&t.ID))
	c.String(&t.Purpose, MaxNameBytes)
	c.Bytes32(&t.From)
	c.Bytes32(&t.To)
	c.I64((*int64)(&t.Amount))
}

// Build is a build's record: all that the state machine knows about it.
type Build struct {
	ID        ID
	Requester ID
	Operator  string // the requester's, empty for none
	Request   [16]byte
	Terms     Terms
	Sequence  uint64 // order of submission
	// SettledOrder is the build's position in the order of settlements, counted from 1. It is 0 until the build settles.
	SettledOrder uint64
	Version      uint64 // grows with every change
	State        State
	// Verdict is the state that decided the build, or 0 while there is none. It keeps its value when State becomes Settled.
	Verdict State
	Reason  string // explains Verdict in a sentence

	SubmittedAt, OpenedAt, AwardedAt, FirstAwardedAt, VerdictAt, SettledAt int64
	// Deadline is the farm time at which the current state times out. It is 0 if the state ends only through assignments or
	// the coordinators.
	Deadline int64
	// ActDeadline is the farm time by which the auctioneer must take its next step. It is 0 if no step is due.
	ActDeadline int64

	// The following fields describe the build's time in the queue, and its auction.
	Dispatched      bool
	NotBefore       int64
	AuctionNumber   uint32
	Auctioneer      ID     // zero until one is drawn
	AuctioneerRound uint32 // number of auctioneers replaced in this auction
	Earner          ID     // the auctioneer of the first award, who earns the fee
	Stake           escrow.Credits
	Eligible        []Candidate // from before bidding opened, sorted by domain and worker
	Domains         uint32      // number of domains in Eligible
	Bids            []Bid       // in order of arrival, which decides nothing
	BiddingDone     bool        // the time for bids is over, and the auctioneer must close
	RevealsDone     bool
	Sigma           [48]byte // the signature that breaks ties, zero until it is made
	PriorityCharge  escrow.Credits

	// Posted is true if the build was awarded without an auction of its own: in a batch pool, in a rate pool, or to a
	// leased worker. It is false in private and lottery pools, which draw the builder.
	Posted bool
	// Allotted is the worker to which a batch pool has allotted the build, or zero. Epoch is the epoch of that worker's
	// ask.
	Allotted ID
	Epoch    uint64
	Priced   bool           // the epoch is cleared
	Share    escrow.Credits // what the epoch's clearing pays for this build, or in a metered pool per core-second
	Slot     uint64         // number of the lottery slot that it took, 0 for none
	Seal     uint64         // number of the shared signature from which its draws follow, 0 until it is assigned one

	// The following fields describe the award of the build to its builder.
	Winner    uint32 // index in Bids
	Price     escrow.Credits
	Reference escrow.Credits
	Penalties []Penalty

	// Due is true once the rebuilds of a provisional build must no longer wait for their workers to be idle.
	Due bool

	// The following fields describe the draw of the validators.
	Sampling   Sampling
	Names      []Candidate // the permutation
	NextName   uint32      // first unused name
	Panelled   bool        // panel seats are assigned
	PanelSeats uint32
	Attempts   []Attempt
	Draws      []DrawProof // at most one of each purpose

	// The following fields describe the delivery of the result, and the payments.
	Delivers  bool   // whether Delivered is set
	Delivered ID     // the result digest that is delivered
	Uploader  uint32 // index in Attempts
	Payment   escrow.Credits
	Transfers []Transfer
	Used      []escrow.TransferID // transfer ids that the ledger must remember until the build settles

	// Contest is set if the build is a challenge, in which a new panel checks an old result.
	Contest *Contest
	// Rules are the rules under which the build was submitted. 0 means RulesFirst.
	Rules Rules
	// Invitation lists the workers that may bid. It is nil if every eligible worker may. It is set only under RulesGrowth.
	Invitation *Invitation
	// Present is how many independent parties could have served the build if stake were ignored. It is counted when the
	// list Eligible is fixed, and only if Terms.ValueAtRisk is set.
	//
	// Unstaked lists the indexes of the attempts for which no stake was locked, because other builds had already locked the
	// worker's stake. Both fields are set only under RulesSecured.
	Present  uint32
	Unstaked []uint32
	// Kinds records the machine kinds of the workers at the time when Eligible was fixed. It is set only under
	// RulesOperated.
	Kinds Kinds
	// Isolated is true if no other account may get this result from the cache. That is the case for a build submitted by a
	// CI job that may run untrusted code. It is set only under RulesOperated.
	Isolated bool
	// Job identifies the CI run that submitted the build (see StartJob.Run), or is zero. It is set only under
	// RuleJobsProven.
	Job ID
	// CIRule is the rule that admitted the CI job, whose later jobs may get the result from the cache. It is set only under
	// RuleJobsShareCache, in a private pool, and for a build that has Job and is not Isolated.
	CIRule ID
	// Order is the standing order under which a coordinator submitted the build, or zero. It is set only under
	// RuleStandingOrders.
	Order ID
	// Ceiling is the most that the builder is paid, in an auction with few free workers. 0 means no ceiling. KeptBack is
	// true if validators were drawn because the builder did not upload its outputs. Both are set only under RulesGuarded.
	Ceiling  escrow.Credits
	KeptBack bool
	// PricedOut explains to the requester why the last auction had no winner. It is set only under RuleSizedCeiling, and
	// only until the award or the verdict, so it is no part of a transcript.
	PricedOut PricedOut
	// Suspended lists the eligible workers that were suspended when Eligible was fixed, in the order of Eligible. The list
	// is never modified in place. It is set only under RuleSuspension.
	Suspended []ID
	// LeftOut lists the actions (rows) that the builder has left out of a shift, which is a build of many short actions. It
	// is set only under RuleRowsCompared.
	LeftOut RowPlan
	// AnswerRefuted is true if a direct answer of the worker Terms.Builder was refuted after the build settled, and counted
	// against that worker.
	AnswerRefuted bool
	// LeaseMillis is the worker timeout that the admin had set when the build was submitted. 0 means Params.LeaseMillis. It
	// is set only under RuleWorkerTimeout.
	LeaseMillis int64
	// Classes records the tool classes of the workers at the time when Eligible was fixed. It is set only under
	// RuleOneClass.
	Classes Classes
	// Prices are the prices that the admin had set for the pool when the build was submitted. They are set only under
	// RulePoolsChange.
	Prices Prices
	// Profile is the sandbox profile of all the build's runs. A rebuild passes it to sandbox.Spec.Profile. It is zero
	// before RuleOneProfile.
	//
	// A build gets its pool's profile when it is submitted. While the pool's profile is not fixed, that of a queued build
	// can still change with it. A challenge has the profile of the challenged build, or profile 1 if that build has none.
	Profile Profile
	// Odds records from how many of the pool's parties the validators were drawn. It is set only under RuleOddsKept.
	Odds Odds
	// Passed lists the invited workers that have declined to bid, in order of arrival. Barred lists the invited workers
	// that were not allowed to bid, and is set once all other workers have bid or passed. ClosedAt is the time at which the
	// bidding ended. All three are set only under RuleEarlyClose.
	Passed, Barred []ID
	ClosedAt       int64
	// NoLots is true if the revealed bids alone decide the auction, so that no tie-breaking signature (Sigma) is needed. It
	// is set only under RuleLotsOnlyIfNeeded.
	NoLots bool
	// Joined counts the later requests that wait for this build, or have waited for it. Left has the request ids of the
	// cancellations that have left the build to the other requests. Both are set only under RuleJoins.
	Joined uint32
	Left   [][16]byte
}

// Code encodes or decodes the value in its canonical form.
func (b *Build) Code(c *wire.Coder) {
	c.Bytes32(&b.ID)
	c.Bytes32(&b.Requester)
	c.String(&b.Operator, MaxNameBytes)
	c.Bytes16(&b.Request)
	b.Terms.Code(c)
	if b.Terms.Builder != (ID{}) {
		c.Bool(&b.AnswerRefuted)
	}
	c.U64(&b.Sequence)
	c.U64(&b.SettledOrder)
	c.U64(&b.Version)
	c.U8((*uint8)(&b.State))
	c.U8((*uint8)(&b.Verdict))
	c.String(&b.Reason, 1024)
	for _, v := range []*int64{&b.SubmittedAt, &b.OpenedAt, &b.AwardedAt, &b.FirstAwardedAt, &b.VerdictAt, &b.SettledAt, &b.Deadline, &b.ActDeadline} {
		c.I64(v)
	}
	b.codeAuction(c)
	c.U8((*uint8)(&b.Sampling))
	wire.List(c, &b.Names, MaxWorkers, codeCandidate)
	c.U32(&b.NextName)
	c.Bool(&b.Panelled)
	c.U32(&b.PanelSeats)
	wire.Records(c, &b.Attempts, MaxAttempts)
	b.codeDeferral(c)
	wire.Records(c, &b.Draws, 16)
	c.Bool(&b.Delivers)
	c.Bytes32(&b.Delivered)
	c.U32(&b.Uploader)
	c.I64((*int64)(&b.Payment))
	wire.Records(c, &b.Transfers, MaxTransfers)
	wire.List(c, &b.Used, MaxTransfers, func(c *wire.Coder, id *escrow.TransferID) { c.Bytes32((*[32]byte)(id)) })
	contest := b.Contest != nil
	CodeFlags(c, &contest, &b.Rules)
	if contest {
		if c.Decoding() {
			b.Contest = new(Contest)
		}
		b.Contest.Code(c)
	}
	if b.Rules.Has(RuleInvitedBidders) {
		b.codeInvitation(c)
	}
	if b.Rules.Has(RuleHeldStakeCounts) {
		c.U32(&b.Present)
		wire.List(c, &b.Unstaked, MaxAttempts, (*wire.Coder).U32)
	}
	if b.Rules.Has(RuleKinds) {
		b.Kinds.Code(c)
		if b.Rules.Has(RuleJobsProven) {
			CodeJob(c, &b.Isolated, &b.Job)
		} else {
			c.Bool(&b.Isolated)
		}
	}
	if b.Rules.Has(RuleJobsShareCache) && b.Job != (ID{}) && !b.Isolated {
		c.Bytes32(&b.CIRule)
	}
	if b.Rules.Has(RuleCeiling) {
		b.Ceiling.Code(c)
		c.Bool(&b.KeptBack)
	}
	if b.Rules.Has(RuleSizedCeiling) && b.Verdict == 0 {
		b.PricedOut.code(c)
	}
	if b.Rules.Has(RuleStandingOrders) {
		b.codeOrder(c)
	}
	if b.Rules.Has(RuleSuspension) {
		wire.List(c, &b.Suspended, MaxWorkers, (*wire.Coder).Bytes32)
	}
	if b.Rules.Has(RuleRowsCompared) {
		b.LeftOut.Code(c)
	}
	if b.Rules.Has(RuleWorkerTimeout) {
		c.I64(&b.LeaseMillis)
	}
	if b.Rules.Has(RuleSilentTriedAgain) {
		for i := range b.Attempts {
			c.Bool(&b.Attempts[i].GaveUp)
		}
	}
	if b.Rules.Has(RuleOneClass) {
		b.Classes.Code(c)
	}
	if b.Rules.Has(RulePoolsChange) {
		b.Prices.Code(c)
	}
	if b.Rules.Has(RuleOneProfile) {
		b.Profile.codeFields(c)
	}
	if b.Rules.Has(RuleOddsKept) {
		b.Odds.Code(c)
	}
	if b.Rules.Has(RuleEarlyClose) {
		b.codeAnswers(c)
	}
	if b.Rules.Has(RuleLotsOnlyIfNeeded) {
		c.Bool(&b.NoLots)
	}
	if b.Rules.Has(RuleJoins) {
		c.U32(&b.Joined)
		wire.List(c, &b.Left, maxJoined, (*wire.Coder).Bytes16)
	}
}

func (b *Build) codeAuction(c *wire.Coder) {
	c.Bool(&b.Dispatched)
	c.I64(&b.NotBefore)
	c.U32(&b.AuctionNumber)
	c.Bytes32(&b.Auctioneer)
	c.U32(&b.AuctioneerRound)
	c.Bytes32(&b.Earner)
	b.Stake.Code(c)
	wire.List(c, &b.Eligible, MaxWorkers, codeCandidate)
	c.U32(&b.Domains)
	wire.Records(c, &b.Bids, MaxWorkers)
	c.Bool(&b.BiddingDone)
	c.Bool(&b.RevealsDone)
	wire.Fixed48(c, &b.Sigma)
	c.I64((*int64)(&b.PriorityCharge))
	c.Bool(&b.Posted)
	c.Bytes32(&b.Allotted)
	c.U64(&b.Epoch)
	c.Bool(&b.Priced)
	b.Share.Code(c)
	c.U64(&b.Slot)
	c.U64(&b.Seal)
	c.U32(&b.Winner)
	c.I64((*int64)(&b.Price))
	c.I64((*int64)(&b.Reference))
	wire.Records(c, &b.Penalties, MaxWorkers)
}

// Auction returns the id of the build's current or last auction.
func (b *Build) Auction() ID { return AuctionID(b.ID, b.AuctionNumber) }

// EscrowID returns the id of a build's escrow account: H("escrow" ‖ build).
func EscrowID(build ID) ID { return wire.NewHasher("escrow").Fixed(build).Sum() }

// Attempt returns the attempt with the given assignment id (see LeaseID), or nil.
func (b *Build) Attempt(lease ID) *Attempt {
	for i := range b.Attempts {
		if b.Attempts[i].Lease(b.ID) == lease {
			return &b.Attempts[i]
		}
	}
	return nil
}

// Round returns the attempts of one round, in the order they were assigned.
func (b *Build) Round(r Round) []*Attempt {
	var out []*Attempt
	for i := range b.Attempts {
		if b.Attempts[i].Round == r {
			out = append(out, &b.Attempts[i])
		}
	}
	return out
}

// Builder returns the attempt of the build's current builder in the first round, or nil if the build is not awarded.
func (b *Build) Builder() *Attempt {
	for i := range b.Attempts {
		a := &b.Attempts[i]
		if a.Round == RoundFirst && a.Seat == 0 && a.State != AttemptSilent {
			return a
		}
	}
	return nil
}
