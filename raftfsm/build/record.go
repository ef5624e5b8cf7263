package build

import (
	"slices"

	"gavel/raftfsm/draw"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// Candidate is an eligible worker and its independence domain.
type Candidate = draw.Candidate

func codeCandidate(c *wire.Coder, d *Candidate) {
	c.String(&d.Domain, MaxNameBytes)
	c.Bytes32(&d.Worker)
}

// Bid is a sealed bid, and its content once it is opened.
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

// Code is the canonical encoding.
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

// DrawProof is a beacon signature from which a draw of the build follows. Anyone can
// repeat the draw with it and check it against the group's public key.
type DrawProof struct {
	Subject   ID // the build, or the market for a draw that builds share
	Purpose   string
	Round     uint64
	Signature [48]byte
}

// Code is the canonical encoding.
func (p *DrawProof) Code(c *wire.Coder) {
	c.Bytes32(&p.Subject)
	c.String(&p.Purpose, 32)
	c.U64(&p.Round)
	wire.Fixed48(c, &p.Signature)
}

// proven keeps a signature as evidence, the last of each purpose. Earlier ones, of
// auctioneers that were replaced, are in the transparency log.
func (b *Build) proven(subject ID, d Demand, signature [48]byte) {
	b.Draws = slices.DeleteFunc(b.Draws, func(p DrawProof) bool { return p.Purpose == d.Purpose })
	b.Draws = append(b.Draws, DrawProof{subject, d.Purpose, d.Round, signature})
}

// Draw returns the proof of a purpose.
func (b *Build) Draw(purpose string) (DrawProof, bool) {
	for _, p := range b.Draws {
		if p.Purpose == purpose {
			return p, true
		}
	}
	return DrawProof{}, false
}

// Sampling is the result of sampling a build.
type Sampling uint8

// The results of sampling. 0 means that it was not decided yet.
const (
	Sampled    Sampling = 1 // validators are drawn
	SampledOut Sampling = 2 // nobody rebuilds it
)

// Penalty is the debt of a winner that defaulted. It is paid when the successor is
// known.
type Penalty struct {
	Worker    ID
	Hold      escrow.TransferID
	Reference escrow.Credits // the reference score under which it won
}

// Code is the canonical encoding.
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

// Code is the canonical encoding.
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
	// SettledOrder numbers settlements from 1. It is 0 until the build settles.
	SettledOrder uint64
	Version      uint64 // grows with every change
	State        State
	// Verdict is the state that decided the build, or 0 while there is none. It stays when
	// State becomes Settled.
	Verdict State
	Reason  string // explains Verdict in a sentence

	SubmittedAt, OpenedAt, AwardedAt, FirstAwardedAt, VerdictAt, SettledAt int64
	// Deadline ends the present state. It is 0 if only assignments or coordinators can end
	// it.
	Deadline int64
	// ActDeadline is when the auctioneer must have acted. It is 0 if it has nothing to do.
	ActDeadline int64

	// The queue and the auction.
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

	// Posted says that the lane set the price and nobody bid for this build.
	Posted bool
	// Allotted is the worker whose ask of epoch Epoch the build is allotted to, or zero
	// (batch pools only).
	Allotted ID
	Epoch    uint64
	Priced   bool           // the epoch is cleared
	Share    escrow.Credits // what the epoch's clearing pays for this build, or in a metered pool per core-second
	Slot     uint64         // number of the lottery slot that it took, 0 for none
	Seal     uint64         // number of the shared signature from which its draws follow, 0 until it is assigned one

	// The award.
	Winner    uint32 // index in Bids
	Price     escrow.Credits
	Reference escrow.Credits
	Penalties []Penalty

	// Due says that the rebuilds of a provisional build wait for idle time no longer.
	Due bool

	// The draw.
	Sampling   Sampling
	Names      []Candidate // the permutation
	NextName   uint32      // first unused name
	Panelled   bool        // panel seats are assigned
	PanelSeats uint32
	Attempts   []Attempt
	Draws      []DrawProof // at most one of each purpose

	// Delivery and money.
	Delivers  bool   // whether Delivered is set
	Delivered ID     // the result digest that is delivered
	Uploader  uint32 // index in Attempts
	Payment   escrow.Credits
	Transfers []Transfer
	Used      []escrow.TransferID // transfer ids that the ledger must remember until the build settles

	// Contest is set if the build is a challenge.
	Contest *Contest
	// Rules are the rules under which the build was submitted. 0 means RulesFirst.
	Rules Rules
	// Invitation says who may bid; nil if every eligible worker may. Only under RulesGrowth.
	Invitation *Invitation
	// Present is how many domains could have served the build but for its stake when Eligible was
	// fixed, if it has a value at risk. Unstaked are attempts, by index, whose workers were drawn
	// while their stake was held elsewhere. Both only under RulesSecured.
	Present  uint32
	Unstaked []uint32
	// Kinds are the kinds of machines when Eligible was fixed. Only under RulesOperated.
	Kinds Kinds
	// Isolated says that the result must answer no other account, because a CI job submitted the build
	// that may run code from outside. Only under RulesOperated.
	Isolated bool
	// Job, unless zero, is StartJob.Run of the CI job that ordered the build. Only under RuleJobsProven.
	Job ID
	// Order, unless zero, is the standing order under which a coordinator submitted the build. Only under RuleStandingOrders.
	Order ID
	// Ceiling is the most that the builder is paid, because few workers were free; 0 for none. KeptBack
	// says that validators were drawn because the builder did not deliver. Both only under RulesGuarded.
	Ceiling  escrow.Credits
	KeptBack bool
	// Suspended are the eligible workers that were suspended when Eligible was fixed, in its order. The list
	// never changes in place. Only under RuleSuspension.
	Suspended []ID
	// LeftOut names the rows of a shift that its builder has left out. Only under RuleRowsCompared.
	LeftOut RowPlan
	// AnswerRefuted says that a refutation has counted against Terms.Builder, after the settlement.
	AnswerRefuted bool
	// LeaseMillis, unless 0, is what the admin had set in place of Params.LeaseMillis. Only under RuleWorkerTimeout.
	LeaseMillis int64
	// Classes are the classes of tools when Eligible was fixed. Only under RuleOneClass.
	Classes Classes
	// Prices are those that the admin had set for the pool at the submission. Only under RulePoolsChange.
	Prices Prices
	// Profile is the sandbox profile of all its runs: the pool's at the submission, or for a challenge that of the
	// challenged build. It is zero before RuleOneProfile. A rebuild passes it to sandbox.Spec.Profile.
	Profile Profile
	// Odds says how far the draw of the validators was narrowed. Only under RuleOddsKept.
	Odds Odds
	// Passed are the invited workers that have declined to bid, in order of arrival. If all others have bid or passed, Barred are the
	// invited workers that could not bid. ClosedAt is when bidding ended. All only under RuleEarlyClose.
	Passed, Barred []ID
	ClosedAt       int64
	// NoLots says that the opened bids decide the auction without Sigma. Only under RuleLotsOnlyIfNeeded.
	NoLots bool
}

// Code is the canonical encoding.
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
	if b.Rules.Has(RuleCeiling) {
		b.Ceiling.Code(c)
		c.Bool(&b.KeptBack)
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

// Auction is the id of the present or last auction.
func (b *Build) Auction() ID { return AuctionID(b.ID, b.AuctionNumber) }

// EscrowID is the account of the build's escrow: H("escrow" ‖ build).
func EscrowID(build ID) ID { return wire.NewHasher("escrow").Fixed(build).Sum() }

// Attempt finds an attempt by its lease.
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

// Builder is the winner's first attempt, nil before an award.
func (b *Build) Builder() *Attempt {
	for i := range b.Attempts {
		a := &b.Attempts[i]
		if a.Round == RoundFirst && a.Seat == 0 && a.State != AttemptSilent {
			return a
		}
	}
	return nil
}
