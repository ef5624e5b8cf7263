package build

import (
	"cmp"
	"errors"
	"fmt"

	"gavel/raftfsm/wire"
)

// Rules is the number of a version of the market's rules. Rules never change in place,
// because an old log must always give the same state. A change gets a new number, and
// the admin switches a farm to it. A build keeps the rules under which it was
// submitted.
type Rules uint32

// These are the versions of the rules. Numbers are append-only.
const (
	RulesFirst        Rules = 1  // of farms that were founded before rules had numbers
	RulesRepeat       Rules = 2  // bad luck costs an honest worker no stake
	RulesStated       Rules = 3  // statements say more
	RulesDependencies Rules = 4  // actions list their packages
	RulesGrowth       Rules = 5  // a build costs hardly more on a large farm
	RulesSecured      Rules = 6  // a coalition cannot buy the market
	RulesOperated     Rules = 7  // what the admin of many machines needs
	RulesGuarded      Rules = 8  // decoys, delays and disputes cost those who cause them
	RulesAssured      Rules = 9  // no result is delivered against a majority
	RulesTolerant     Rules = 10 // a worker that was silent is tried again
	RulesShared       Rules = 11 // the members of a team read each other's logs
	RulesFair         Rules = 12 // nobody chooses validators by what they claim
	RulesSized        Rules = 13 // the machines of a pool may differ in size
	RulesPaid         Rules = 14 // validators are paid for their time, and a request is paid once
	RulesTimed        Rules = 15 // a spot pool pays every run for its time, and winning an auction pays
	// NewestRules are the newest rules that this binary knows. New farms begin with them.
	NewestRules = RulesTimed
)

// assuredDraft is the number of the draft (the development revision) of RulesAssured that was released. It never
// changes.
const assuredDraft = 11

// tolerantDraft is the number of the draft (the development revision) of RulesTolerant that was released. It never
// changes.
const tolerantDraft = 3

// sharedDraft is the number of the draft (the development revision) of RulesShared that was released. It never changes.
const sharedDraft = 3

// fairDraft is the number of the draft (the development revision) of RulesFair that was released. It never changes.
const fairDraft = 3

// sizedDraft is the number of the draft (the development revision) of RulesSized that was released. It never changes.
const sizedDraft = 3

// paidDraft is the number of the draft (the development revision) of RulesPaid that was released. It never changes.
const paidDraft = 3

// timedDraft is the number of the draft (the development revision) of RulesTimed. Raise it whenever these rules change
// before their release.
const timedDraft = 1

// Rule is one rule of the market. Its value is the version of the rules that introduced it. Code tests for a rule by
// name with [Rules.Has]; only this file compares versions.
type Rule Rules

// These are all rules, grouped by the version that introduced them. A version includes its own rules and those of all
// earlier versions. The appendix of docs/spec/PROTOCOL.md lists the same rules, each with its section and with the
// earlier behaviour.
const (
	RuleNumberStored        = Rule(RulesRepeat) // genesis, builds and farm state store the number of their rules
	RuleLimitsDoNotVote     = Rule(RulesRepeat) // runs that hit a limit agree with each other, and have no vote on a panel
	RuleGuiltNeedsRepeat    = Rule(RulesRepeat) // a recheck builds up to three times, and only a worker that repeats a wrong result is slashed
	RuleOddResultFined      = Rule(RulesRepeat) // a worker with another result than the judged one is fined, unless it is slashed
	RuleConfirmedResultPaid = Rule(RulesRepeat) // a confirmed result is paid even if nobody could store it, and a run that hit a limit owes nothing

	RuleSecondStatementForm = Rule(RulesStated) // the summary of a command that failed says FAILED
	RuleLaterInputs         = Rule(RulesStated) // an action may give its inputs a later date

	RulePackagesListed = Rule(RulesDependencies) // an action may list packages among its inputs, and provenance names them

	RuleInvitedBidders = Rule(RulesGrowth) // at most MaxInvited workers, drawn at random, may bid for a build
	RuleBuildInParts   = Rule(RulesGrowth) // the lists of a build's workers are records of their own in the state hash

	RuleHeldStakeCounts         = Rule(RulesSecured) // a worker is eligible, and takes its seat, while its stake is held elsewhere
	RuleStakeWidelyHeld         = Rule(RulesSecured) // a build with a value at risk is refused if too many domains lack its stake
	RuleLimitedRunsSetAside     = Rule(RulesSecured) // further validators make up for runs that hit a limit
	RuleRequesterAlwaysPays     = Rule(RulesSecured) // the requester pays an ordinary build, and slashes and fines pay only the dispute
	RuleFineGrowsWithValidators = Rule(RulesSecured) // the fine for an odd result grows with the number of validators
	RuleUploadIsWork            = Rule(RulesSecured) // escrow pays no upload, and a worker that leaves it to another pays
	RuleSupplements             = Rule(RulesSecured) // long builds and held stake earn more
	RuleEmptyAuctionCosts       = Rule(RulesSecured) // an auction without an award costs the auctioneer's fee
	RuleStakeLimit              = Rule(RulesSecured) // a worker may limit the stake that it puts at risk for one build
	RuleLeasedValidateForAll    = Rule(RulesSecured) // a leased worker builds for its holder alone, and validates for everybody
	RuleLeasesLeaveWorkers      = Rule(RulesSecured) // leases leave six domains to everybody else
	RuleGoingPrice              = Rule(RulesSecured) // a pool keeps the last day's prices, and a lease costs at least the going price
	RuleLeaseNeedsService       = Rule(RulesSecured) // a leased worker that offers less during a period is not paid for it
	RuleAskBondKept             = Rule(RulesSecured) // an ask's bond is held until the epoch ends, and pays for a build that its worker leaves

	RuleKinds                = Rule(RulesOperated) // machines have kinds, and a worker's kind is asked before it loses stake
	RuleLeastStake           = Rule(RulesOperated) // the stake is at least what rechecks and a full panel cost
	RuleLotteryPaysBuilder   = Rule(RulesOperated) // a lottery's builder earns a price
	RuleLimitAlwaysValidated = Rule(RulesOperated) // an unsampled run that hit a limit is validated after all
	RuleLateAsks             = Rule(RulesOperated) // an epoch goes on without a few asks that stay shut
	RuleDefaulterLeftOut     = Rule(RulesOperated) // a build is not allotted again to a domain that has defaulted on it
	RuleCancelRunning        = Rule(RulesOperated) // a build can be cancelled while it runs, also by the admin
	RuleNewcomers            = Rule(RulesOperated) // workers join by invitation, and CI jobs by token
	RuleMembersChange        = Rule(RulesOperated) // coordinators join and leave
	RuleOldGroupsGoOn        = Rule(RulesOperated) // a handover does not wait for the builds of the old group key

	RuleBidHoldsNothing        = Rule(RulesGuarded) // a bid holds no stake, and the winner's is held at the award
	RuleAskBondsFreeStake      = Rule(RulesGuarded) // an ask bonds as much of the reserve as is free
	RuleSeatsLeaveHalf         = Rule(RulesGuarded) // seats leave half of a worker's stake free
	RuleDebtEndsWithdrawal     = Rule(RulesGuarded) // stake that is being withdrawn pays a worker's debt
	RuleCeiling                = Rule(RulesGuarded) // an auction in a crowded pool has a highest price
	RuleOverdueMoves           = Rule(RulesGuarded) // an overdue build of a batch pool goes to a worker that is free
	RuleCancelPaysValidators   = Rule(RulesGuarded) // a build that is cancelled after its award pays what its validators would have cost
	RuleHalfStake              = Rule(RulesGuarded) // a build goes on with half of the stake if too few workers have all of it
	RuleLateBidFined           = Rule(RulesGuarded) // a worker that opens its bid late is fined
	RuleKeptBackValidated      = Rule(RulesGuarded) // an unsampled build whose builder does not deliver is validated after all
	RuleFinesPayDispute        = Rule(RulesGuarded) // the fines of a build together pay for rechecks and a full panel
	RuleLeasedLimitFined       = Rule(RulesGuarded) // a leased builder is fined for a limit that others did not hit
	RuleLeasedDefaulterLeftOut = Rule(RulesGuarded) // a leased worker does not get a build again that it has given up

	RuleToolsStamped      = Rule(RulesAssured) // a class ends with a stamp of the machine's tools, and challenges compare classes without it
	RuleCacheKnowsTools   = Rule(RulesAssured) // an earlier result answers a submission only while some worker has its tools, and not if it is contradicted
	RuleHostsNamed        = Rule(RulesAssured) // a worker says on which machine it runs, and transcript and summary have that
	RuleFailedRowsLeftOut = Rule(RulesAssured) // the files of a shift's failed rows are no subjects of its summary
	RuleNeverContradicted = Rule(RulesAssured) // no result is delivered that more machines contradict than confirm
	RuleMajorityDecides   = Rule(RulesAssured) // a majority decides in a private pool that has no panel left
	RuleSuspension        = Rule(RulesAssured) // a private pool suspends a worker that is found guilty, or outvoted again and again
	RuleMeteredByFarmTime = Rule(RulesAssured) // a metered pool pays a claimed time only as far as the farm's clock saw it

	RuleIdleRebuilds = Rule(RulesAssured) // the rebuilds of a provisional build wait for idle time

	RuleDirectBuilder = Rule(RulesAssured) // the worker that gave direct answers is the builder of their shift

	RuleRowsCompared = Rule(RulesAssured) // a shift's results are compared row by row

	RuleStandingOrders = Rule(RulesAssured) // coordinators submit under an account's standing order

	RuleAnnex     = Rule(RulesAssured) // a run leaves its streams and reports in an annex, which decides no verdict
	RuleTestsOnce = Rule(RulesAssured) // an order may leave tests without rebuilds
	RulePlatforms = Rule(RulesAssured) // the admin says what platform properties mean, and terms may name a kind of machines
	RuleTeams     = Rule(RulesAssured) // the admin says which accounts share cached results

	RuleJobsProven = Rule(RulesAssured) // a CI rule may demand more claims, and a job's builds name the digest of its token's claims

	RuleDeclaredSize = Rule(RulesAssured) // terms may declare a build's size, and openings say how long a run took
	RulePoolSettings = Rule(RulesAssured) // a pool may have fees and a time for bids of its own
	RuleRates        = Rule(RulesAssured) // a rate pool pays builder and validators by rate and time

	RuleSeatsBeside = Rule(RulesAssured) // an assignment gets more time while its worker has more assignments than slots

	RuleBiddingWaits    = Rule(RulesAssured) // bidding stays open longer while fewer than two workers have bid
	RuleEqualChance     = Rule(RulesAssured) // a pool may draw the builder among the lowest bids
	RuleNegativePrices  = Rule(RulesAssured) // a bid may be below 0
	RuleFreeWorkerFirst = Rule(RulesAssured) // a build of a batch pool does not wait for a busy worker while another is free
	RuleSpareCapacity   = Rule(RulesAssured) // the workers of a private pool may serve a priced one

	RuleSaltedOutputs = Rule(RulesAssured) // a commitment covers the outputs' bytes, salted for each seat

	RuleTreasurer = Rule(RulesAssured) // a treasurer books deposits and payouts, and accounts transfer credits

	RuleLeaseDeposits = Rule(RulesAssured) // a lease may be paid by a deposit that returns
	RuleResale        = Rule(RulesAssured) // leases and tickets can be sold on

	RuleAttendance         = Rule(RulesAssured) // workers say goodbye or miss a roll call, their records expire, and an invitation may be reusable
	RuleBuildsAwaitWorkers = Rule(RulesAssured) // a pool with too few workers takes a build if enough may come
	RuleNewcomersValidate  = Rule(RulesAssured) // in a private pool a worker that came later validates if no drawn name is left
	RuleRecovery           = Rule(RulesAssured) // the admin may let one coordinator go on without the others

	RuleHigherBounds   = Rule(RulesAssured) // the farm state remembers more requests, and takes more builds at once
	RuleSettledListsGo = Rule(RulesAssured) // only its transcript lists all workers that a settled build could have had

	RuleWarmBuilds = Rule(RulesAssured) // terms may name directories that workers keep, and only a cold run convicts
	RuleBuildsOnce = Rule(RulesAssured) // a private pool builds any action without rebuilds if the terms say so

	RuleGenesisEnvelope   = Rule(RulesTolerant) // a genesis is encoded inside one of rules 1, so that released clients recognise the farm
	RuleSilentTriedAgain  = Rule(RulesTolerant) // a worker that was silent gets the build, or a seat, again if no other worker is left
	RuleLastUploaderWaits = Rule(RulesTolerant) // the last worker that holds a result may be silent until its upload's bound
	RuleWorkerTimeout     = Rule(RulesTolerant) // the admin can change how long a worker may be silent
	RuleRetention         = Rule(RulesTolerant) // the farm state says how long blobs, evidence and logs stay

	RuleOneClass    = Rule(RulesTolerant) // a build without an image stays within one class of tools
	RulePoolsChange = Rule(RulesTolerant) // the admin can change a pool's prices, close it, or make it the default

	RuleFinesFollowPay = Rule(RulesTolerant) // a fine follows from what the build pays, and not from what its requester declares
	RuleSpeedPromised  = Rule(RulesTolerant) // only a bid that promises its finish is paid by its finish, and lateness makes no builder pay

	RuleTeamLogs        = Rule(RulesShared) // the members of a team may read each other's logs in private pools
	RuleAnswersRecorded = Rule(RulesShared) // coordinators record the answers of each invocation, which changes no farm state
	RuleJumpsEndNothing = Rule(RulesShared) // a jump of the leader's clock removes no token, invitation or CI job
	RuleBranchesStored  = Rule(RulesShared) // coordinators store the branch of each invocation, which changes no farm state

	RuleRoom       = Rule(RulesShared) // a worker states its room, and a pool with prices gives it no build that is too large
	RuleOverpaid   = Rule(RulesShared) // a lost payout that its account cannot cover becomes a debt of that account
	RuleOneProfile = Rule(RulesShared) // a pool has one sandbox profile, and only workers that give it get its builds
	RuleQuietTime  = Rule(RulesShared) // a far deadline gets a tick only every two hours, so a command may expire three hours ahead
	RuleShortlist  = Rule(RulesShared) // a large private pool draws a build's machines from a shortlist

	RuleOddsKept         = Rule(RulesFair) // a build records how far claims have narrowed its draw, and a private pool makes up for that
	RuleRequestsRecorded = Rule(RulesFair) // coordinators also record answers under Bazel's build request id, which changes no farm state
	RuleHealth           = Rule(RulesFair) // a worker says that it is sick, and then counts as draining
	RuleGaveUpLast       = Rule(RulesFair) // a builder that gave a build up is the last to be drawn as its validator
	RuleEarlyClose       = Rule(RulesFair) // bidding ends when every invited worker has bid or passed
	RuleLotsOnlyIfNeeded = Rule(RulesFair) // an auction needs the beacon's second signature only for a tie or for equal chances
	RuleJointAnswers     = Rule(RulesFair) // one command may have a worker's answers to several auctions

	RuleThirdTranscript     = Rule(RulesSized) // a transcript has version 3, and its claim ends with that number
	RuleMachineSizes        = Rule(RulesSized) // a worker states its processors, and a build goes to machines that have room for its size
	RuleEarlierRunsAwaited  = Rule(RulesSized) // an assignment that has not started does not run out while its worker runs an earlier one
	RuleRemainingAsked      = Rule(RulesSized) // a private pool without a panel asks its remaining machines before it outvotes a repeated result
	RuleSharedDissent       = Rule(RulesSized) // without a panel, an outvoted result that two machines share gives no penalty points
	RuleSizedCeiling        = Rule(RulesSized) // a ceiling is at least the build's size times the admin's rate, and a build records the bid that it keeps out
	RuleDearBidsInform      = Rule(RulesSized) // bids above the maximum price in the fourth auction do not end the wait for a busy worker
	RuleLimitsNotCached     = Rule(RulesSized) // a result that a time or memory limit ended answers no later submission
	RuleQueueFollowsProfile = Rule(RulesSized) // every build that waits in the queue follows its pool's open profile
	RuleSecondProfile       = Rule(RulesSized) // a new pool with prices starts with the sandbox profile 2, and a tie keeps an open profile's number
	RuleAccountsTakeTurns   = Rule(RulesSized) // the accounts with waiting builds take turns in a private pool
	RuleDrainedAwaited      = Rule(RulesSized) // a build waits for a drained worker as for a stopped one
	RuleArchitectures       = Rule(RulesSized) // a pool has one architecture, which its images run on, and terms may name an architecture
	RuleJobsShareCache      = Rule(RulesSized) // in a private pool, a CI job's success answers the later jobs of its rule

	RuleFourthTranscript = Rule(RulesPaid) // a transcript has version 4
	RuleSpotRate         = Rule(RulesPaid) // a spot pool pays validators a rate for their time, and leaves out workers that ask more
	RuleTries            = Rule(RulesPaid) // terms may name the build that they try again, and a build is tried again only once
	RuleJoins            = Rule(RulesPaid) // a submission that may use the cache joins an equal build that is under way

	RuleGrantsWithBlobs   = Rule(RulesPaid) // coordinators send each other a blob and its grant in one call
	RuleInvitationsListed = Rule(RulesPaid) // the farm state also has the unused invitations for one machine
	RuleFlakyWithoutPanel = Rule(RulesPaid) // the reason of a build without a panel says "flaky" if a recheck differs
	RuleJoinKeepsRecord   = Rule(RulesPaid) // a gone worker that joins again has time to register before its record expires

	RuleFifthTranscript  = Rule(RulesTimed) // a transcript has version 5
	RuleSpotPaysByTime   = Rule(RulesTimed) // a spot pool pays every run for its time, and has the fees and fines of a rate pool
	RuleForgoneSeatsPaid = Rule(RulesTimed) // a builder that is paid by time also gets what it would have earned as a validator
	RuleLateBidsAwaited  = Rule(RulesTimed) // an auction whose answers are late is repeated, and does not end its build
	RuleSellersCounted   = Rule(RulesTimed) // the refusal of a market that is too small says how many sellers it lacks
	RuleUnstakeTakenBack = Rule(RulesTimed) // new stake first takes back the account's withdrawals that are not paid out yet
)

// Has reports whether a version has a rule.
func (r Rules) Has(rule Rule) bool { return r >= rule.Since() }

// Since is the first version that has the rule.
func (r Rule) Since() Rules { return Rules(r) }

// Known reports whether this binary knows a version.
func (r Rules) Known() bool { return r >= RulesFirst && r <= NewestRules }

// Draft returns the draft (the development revision) of version r that this binary implements, or 0 for a version
// without drafts.
func (r Rules) Draft() uint32 {
	switch r {
	case RulesAssured:
		return assuredDraft
	case RulesTolerant:
		return tolerantDraft
	case RulesShared:
		return sharedDraft
	case RulesFair:
		return fairDraft
	case RulesSized:
		return sizedDraft
	case RulesPaid:
		return paidDraft
	case RulesTimed:
		return timedDraft
	}
	return 0
}

// checkDraft returns an error if draft differs from the draft of version r that this binary implements.
func (r Rules) checkDraft(draft uint32) error {
	if draft != r.Draft() {
		return fmt.Errorf("this gavel has draft %d of rules %d, but the farm has draft %d: use the gavel binary that created the farm, or create a new farm", r.Draft(), r, draft)
	}
	return nil
}

// Code encodes or decodes the version number, followed by the draft number if the version has drafts. It refuses a
// draft that differs from this binary's.
func (r *Rules) Code(c *wire.Coder) {
	c.U32((*uint32)(r))
	if draft := r.Draft(); draft > 0 {
		c.U32(&draft)
		if err := r.checkDraft(draft); c.Err() == nil && err != nil {
			c.Refuse("%v", err)
		}
	}
}

// flagRules is a bit in a flags byte. If it is set, the version of the rules follows. Records under the first rules
// never set it, so they keep their original encoding.
const flagRules = 2

// CodeFlags encodes or decodes a boolean and a version of the rules. It writes one byte of flags, followed by the
// version unless that is RulesFirst.
func CodeFlags(c *wire.Coder, flag *bool, rules *Rules) {
	var flags uint8
	if *flag {
		flags = 1
	}
	if rules.Has(RuleNumberStored) {
		flags |= flagRules
	}
	c.U8(&flags)
	if flags > 1|flagRules {
		c.Refuse("unknown flags %#x: this binary knows %#x", flags, 1|flagRules)
		return
	}
	if c.Decoding() && c.Err() == nil {
		*flag, *rules = flags&1 != 0, 0
	}
	if flags&flagRules == 0 {
		return
	}
	rules.Code(c)
	if c.Decoding() && c.Err() == nil && !rules.Has(RuleNumberStored) {
		c.Refuse("the rules version must be omitted when it is %d", *rules)
	}
}

// SetRules switches a farm to newer rules, from this entry on. Sender is the admin.
type SetRules struct {
	Rules Rules
	// Known are the signatures of all coordinators over RulesBytes, sorted by coordinator id. They prove that every
	// coordinator supports these rules. A coordinator that does not support them would keep applying the old rules, and its
	// state would diverge.
	Known  []Vouch
	Reason string
	// LeaseMillis is a new worker timeout for future builds: how long a worker may send no heartbeat before it loses its
	// assignment. 0 leaves the timeout unchanged. It may be set only if the farm's current rules already include
	// RuleWorkerTimeout.
	LeaseMillis int64
	// draft is the development revision of the rules that a decoded command names. It is 0 if that is the revision which
	// this binary implements.
	draft uint32
}

// Code encodes or decodes the value in its canonical form.
func (m *SetRules) Code(c *wire.Coder) {
	c.U32((*uint32)(&m.Rules))
	wire.Records(c, &m.Known, 64)
	c.String(&m.Reason, MaxReasonBytes)
	if m.Rules.Has(RuleWorkerTimeout) {
		c.I64(&m.LeaseMillis)
	}
	if own := m.Rules.Draft(); own > 0 {
		draft := cmp.Or(m.draft, own)
		c.U32(&draft)
		if draft == 0 {
			c.Refuse("rules %d have no draft 0", m.Rules)
		} else if c.Decoding() && draft != own {
			m.draft = draft
		}
	}
}

// CheckDraft returns an error if the command names a draft of the rules that differs from the one that this binary
// implements.
func (m *SetRules) CheckDraft() error { return m.Rules.checkDraft(cmp.Or(m.draft, m.Rules.Draft())) }

// KnownBytes returns the bytes that each coordinator has signed to declare that it supports m.Rules. The signatures are
// in m.Known. The function RulesBytes returns such bytes for this binary's development revision (draft) of the rules.
// KnownBytes uses the draft that the command names.
func (m *SetRules) KnownBytes(cluster ID) []byte {
	h := wire.NewHasher("rules").Fixed(cluster).U64(uint64(m.Rules))
	if draft := cmp.Or(m.draft, m.Rules.Draft()); draft > 0 {
		h = h.U64(uint64(draft))
	}
	sum := h.Sum()
	return sum[:]
}

// RulesBytes returns the 32 bytes that a coordinator signs to declare that it supports a version of the rules:
// H("rules" ‖ cluster ‖ rules). For a version that has drafts, the draft number is hashed too.
func RulesBytes(cluster ID, rules Rules) []byte { return (&SetRules{Rules: rules}).KnownBytes(cluster) }

// CheckRules returns an error if this binary does not know the rules. The error matches errors.ErrUnsupported.
func CheckRules(r Rules) error {
	if r > NewestRules {
		return unknownRules(r)
	}
	return nil
}

type unknownRules Rules

func (r unknownRules) Error() string {
	return fmt.Sprintf("this release of gavel knows rules up to %d, but rules %d need a newer release", NewestRules, Rules(r))
}

func (unknownRules) Is(target error) bool { return target == errors.ErrUnsupported }
