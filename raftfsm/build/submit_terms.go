package build

import (
	"errors"
	"fmt"

	"gavel/raftfsm/auction"
	"gavel/raftfsm/draw"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// Terms are the part of a submission that the requester signs: the action to build, how it is checked, and the price.
// Amounts are in micro-credits, and times in milliseconds.
type Terms struct {
	Pool string
	// ActionDigest and ActionBytes identify the Action of the Remote Execution API in the content-addressed store. The
	// fields below repeat the parts of that action that the state machine needs. The coordinator that receives the
	// submission checks them against the action.
	ActionDigest  ID
	ActionBytes   uint64
	Platform      string // "host" or an image's config digest
	TimeoutMillis int64
	InputBytes    uint64 // of the input tree, and of an image in the farm's store; assignments get more time for large inputs
	Reserve       escrow.Credits
	Value         auction.ValueFunction
	Budget        escrow.Credits
	Priority      escrow.Credits
	Validators    uint32
	SamplePPM     uint32 // probability that validators are drawn at all; 10⁶ is always
	ValueAtRisk   escrow.Credits
	// DeadlineMillis is the farm time until which the build may wait for an award.
	DeadlineMillis int64
	// LogKey is the X25519 public key to which the builder encrypts its log.
	LogKey ID
	// Vary lists the properties of the environment that each validator changes in an extra run. Zero means no extra run.
	Vary Dimensions
	// Cached allows the farm to answer the submission with an earlier verified result of the same requester.
	Cached bool
	// Expect lists digests of outputs that somebody else has published, sorted by path. They do not affect the verdict. The
	// build's evidence shows whether the farm's result matches them.
	Expect []Expected
	// Provisional is true if the requester uses the builder's result before the verdict, so that rebuilds may wait until
	// workers are idle. It is allowed only in private pools, under RuleIdleRebuilds.
	Provisional bool
	// Builder, unless zero, is the worker that has already run the build's actions to give direct answers. That worker
	// becomes the builder without a draw. It is allowed only with Provisional, under RuleDirectBuilder.
	Builder ID
	// Kind, unless empty, is the machine kind that the builder, the validators and all panel members must have. It is
	// allowed under RulePlatforms. Under RuleArchitectures it may be or begin with an architecture (see SplitKind).
	Kind string
	// Size is the time and resources that the requester expects the build to need. A pool that pays by time requires it. It is
	// allowed under RuleDeclaredSize.
	Size Size
	// Warm lists cache directories that the builder and the validators may keep from the requester's earlier builds. The
	// paths are sorted, and relative to the command's home directory. They are not part of the action. They are allowed
	// under RuleWarmBuilds.
	Warm []string
	// Once confirms that the requester wants no rebuild (a SamplePPM of 0) although the action is not a test. It is allowed
	// only in private pools, under RuleBuildsOnce.
	Once bool
	// Replaces, unless zero, is an earlier try of the same request, such as a build that its pool has stopped. It is
	// allowed under RuleTries.
	Replaces ID
}

// Expected is an output's published digest.
type Expected struct {
	Path   string
	Digest ID // SHA-256 of the file
}

// Code encodes or decodes the value in its canonical form.
func (x *Expected) Code(c *wire.Coder) {
	c.String(&x.Path, MaxPathBytes)
	c.Bytes32(&x.Digest)
}

// Code encodes or decodes the value in its canonical form.
func (t *Terms) Code(c *wire.Coder) {
	c.String(&t.Pool, MaxNameBytes)
	c.Bytes32(&t.ActionDigest)
	c.U64(&t.ActionBytes)
	c.String(&t.Platform, MaxPlatformBytes)
	c.I64(&t.TimeoutMillis)
	c.U64(&t.InputBytes)
	c.I64((*int64)(&t.Reserve))
	t.codeOptions(c)
	c.I64((*int64)(&t.Budget))
	c.I64((*int64)(&t.Priority))
	c.U32(&t.Validators)
	c.U32(&t.SamplePPM)
	c.I64((*int64)(&t.ValueAtRisk))
	c.I64(&t.DeadlineMillis)
	c.Bytes32(&t.LogKey)
	c.U32((*uint32)(&t.Vary))
	c.Bool(&t.Cached)
	wire.Records(c, &t.Expect, MaxExpected)
}

// These are the bits of the byte that says which optional fields the encoded Terms have. Releases before RulesAssured
// know only the first bit.
const (
	termsValued = 1 << iota // a private pool's terms have no value function; every other has one
	termsProvisional
	termsBuilder
	termsKind
	termsSize
	termsWarm
	termsOnce
	termsReplaces
)

func (t *Terms) codeOptions(c *wire.Coder) {
	var has uint8
	for i, set := range []bool{len(t.Value.Steps) > 0, t.Provisional, t.Builder != ID{}, t.Kind != "", t.Size.Declared(), len(t.Warm) > 0, t.Once, t.Replaces != ID{}} {
		if set {
			has |= 1 << i
		}
	}
	c.U8(&has)
	if has&termsValued != 0 {
		t.Value.Code(c)
	}
	if has&termsBuilder != 0 {
		c.Bytes32(&t.Builder)
		if c.Err() == nil && t.Builder == (ID{}) {
			c.Refuse("an empty builder id must be omitted")
		}
	}
	if has&termsKind != 0 {
		codeKind(c, &t.Kind)
	}
	if has&termsSize != 0 {
		t.Size.Code(c)
	}
	if has&termsWarm != 0 {
		c.Strings(&t.Warm, maxWarm, maxWarmBytes)
		if c.Err() == nil && len(t.Warm) == 0 {
			c.Refuse("an empty list of warm directories must be omitted")
		}
	}
	if has&termsReplaces != 0 {
		c.Bytes32(&t.Replaces)
		if c.Err() == nil && t.Replaces == (ID{}) {
			c.Refuse("an empty id of an earlier try must be omitted")
		}
	}
	if c.Decoding() {
		t.Provisional, t.Once = has&termsProvisional != 0, has&termsOnce != 0
	}
}

// MaxTimeoutMillis is the longest timeout that a build may have: one day.
const MaxTimeoutMillis = 24 * 3_600_000

// maxAmount is the largest amount in a build's terms or bids. It keeps sums of a build's amounts from overflowing.
const maxAmount = escrow.Credits(1) << 55

// Validate checks everything about terms that depends only on the farm's constants and
// the pool.
func (t *Terms) Validate(p *Params, pool *Pool) error {
	switch {
	case t.TimeoutMillis <= 0 || t.TimeoutMillis > MaxTimeoutMillis:
		return fmt.Errorf("the timeout is %d ms, want 1 to %d", t.TimeoutMillis, MaxTimeoutMillis)
	case t.Validators < 1 || t.Validators > MaxSeats:
		return fmt.Errorf("%d validators were requested, want 1 to %d", t.Validators, MaxSeats)
	case t.SamplePPM < 1 || t.SamplePPM > 1_000_000:
		return fmt.Errorf("the sampling rate is %d ppm, want 1 to 1000000", t.SamplePPM)
	case t.Vary&^VaryAll != 0:
		return fmt.Errorf("the build terms vary parts of the environment that this version does not know (%#x)", uint32(t.Vary&^VaryAll))
	case t.Vary != 0 && t.TimeoutMillis > MaxTimeoutMillis/VariedBuilds:
		return fmt.Errorf("a varied build may take %d times its timeout, so the timeout must be at most %d ms, not %d", VariedBuilds, int64(MaxTimeoutMillis/VariedBuilds), t.TimeoutMillis)
	case t.Platform == PlatformImages:
		return fmt.Errorf("%q does not identify a single image: specify an image by its digest", PlatformImages)
	case t.Platform == "":
		return fmt.Errorf("the platform is empty: want \"host\" or an image digest")
	case !expectedInOrder(t.Expect):
		return fmt.Errorf("the expected outputs are not clean relative paths in ascending order")
	case t.InputBytes > 1<<50:
		return fmt.Errorf("inputs of %d bytes are too large", t.InputBytes)
	case t.Provisional && pool.Lane != LaneHouse:
		return fmt.Errorf("only a private pool gives results before the verdict, and pool %q has prices", pool.Name)
	case t.Builder != (ID{}) && !t.Provisional:
		return fmt.Errorf("only a build with provisional results may name its builder")
	}
	if err := t.Size.validate(t.TimeoutMillis); err != nil {
		return err
	}
	if pool.Lane == LaneHouse {
		if t.Reserve != 0 || t.Budget != 0 || t.Priority != 0 || t.ValueAtRisk != 0 || len(t.Value.Steps) != 0 {
			return fmt.Errorf("a private pool has no prices: omit the price, budget, value at risk and priority")
		}
		return nil
	}
	for _, v := range []struct {
		name   string
		amount escrow.Credits
	}{{"maximum price", t.Reserve}, {"budget", t.Budget}, {"priority extra", t.Priority}, {"value at risk", t.ValueAtRisk}} {
		if v.amount < 0 || v.amount > maxAmount {
			return fmt.Errorf("the %s of %s credits is out of range", v.name, v.amount)
		}
	}
	if err := t.Value.Validate(t.Reserve); err != nil {
		return fmt.Errorf("value function: %w", err)
	}
	if err := pool.checkPrices(t); err != nil {
		return err
	}
	switch need := pool.LeastBudget(p, t); {
	case t.Budget >= need:
	case pool.Lane == LaneRate:
		return fmt.Errorf("the budget of %s credits is below %s, the most that the builder, the validators and a dispute can cost in pool %q", t.Budget, need, pool.Name)
	case pool.PaysByTime():
		return fmt.Errorf("the budget of %s credits is below %s, the most that the builder, the validators and the auction can cost in pool %q", t.Budget, need, pool.Name)
	default:
		p = p.In(pool)
		return fmt.Errorf("the budget of %s credits is below the required %s: maximum price %s + auctioneer's fee %s + %d validator's fees of %s + upload fee %s",
			t.Budget, need, t.Reserve, p.AuctioneerFee, t.maxValidatorFees(), p.ValidatorFee, p.UploadFee)
	}
	return nil
}

func expectedInOrder(list []Expected) bool {
	for i := range list {
		if !CleanPath(list[i].Path) || i > 0 && list[i-1].Path >= list[i].Path {
			return false
		}
	}
	return true
}

// checkPrices checks the maximum price and the value function against the rules of the
// pool's lane.
func (p *Pool) checkPrices(t *Terms) error {
	if p.PaysByTime() {
		return p.checkTimedTerms(t)
	}
	switch p.Lane {
	case LaneLottery:
		if t.Reserve != 0 {
			return fmt.Errorf("pool %q allocates its slots by lottery ticket: omit the maximum price", p.Name)
		}
	case LaneBatch:
		if len(t.Value.Steps) != 1 {
			return fmt.Errorf("pool %q prices many builds together: the value function must have one step", p.Name)
		}
		if maximum := p.Batch.Most(t.TimeoutMillis); t.Reserve < maximum {
			return fmt.Errorf("the maximum price of %s credits is below %s, the most a build may cost in pool %q", t.Reserve, maximum, p.Name)
		}
	}
	return nil
}

// Most returns the highest possible price of a build in a batch pool. That is the reserve, or in a metered pool the
// reserve for the whole timeout, rounded up. On overflow it returns an amount that is larger than anybody can pay.
func (r *BatchRules) Most(timeoutMillis int64) escrow.Credits {
	if !r.Metered {
		return r.Reserve
	}
	cost, err := r.Reserve.MulDivCeil(timeoutMillis, 1000)
	if err != nil {
		return maxAmount + 1
	}
	return cost
}

// MinBudget returns the smallest allowed budget, which covers the price and the fees even if there is a dispute. That
// is the maximum price, plus the auctioneer's fee, the upload fee, and 4k+2 validator's fees for k validators. In a
// build with a varied environment, validators and panel run twice, so it needs 7k+3 validator's fees.
func (t *Terms) MinBudget(p *Params) escrow.Credits {
	return t.Reserve + p.AuctioneerFee + escrow.Credits(t.maxValidatorFees())*p.ValidatorFee + p.UploadFee
}

// ValidatorRuns returns how many runs the validators make in a build without a dispute.
func (t *Terms) ValidatorRuns() int64 {
	if t.Vary != 0 {
		return 2 * int64(t.Validators)
	}
	return int64(t.Validators)
}

// maxValidatorFees returns how many times a build may have to pay the validator's fee. With k validators that is 4k+2:
// k first runs, k+1 repeated runs (rechecks), and 2k+1 runs by the panel that judges a dispute. If the terms ask for an
// extra run in a varied environment, validators and panel members earn two fees each, which makes 7k+3.
func (t *Terms) maxValidatorFees() int64 {
	k := int64(t.Validators)
	if t.Vary != 0 {
		return 7*k + 3
	}
	return 4*k + 2
}

// BuildID returns the id of a build: H("build" ‖ cluster ‖ requester ‖ request id ‖ terms). A repeated
// submission has the same id.
func BuildID(cluster, requester ID, request [16]byte, t *Terms) ID {
	return wire.NewHasher("build").Fixed(cluster).Fixed(requester).Var(request[:]).Var(wire.Encode(t)).Sum()
}

// AuctionID is H("auction" ‖ build ‖ number).
func AuctionID(build ID, number uint32) ID {
	return wire.NewHasher("auction").Fixed(build).U64(uint64(number)).Sum()
}

// BidCommitment returns the commitment that seals a bid: H("bid" ‖ cluster ‖ auction ‖ worker key ‖ price ‖
// finish ‖ result commitment or zeros ‖ nonce).
func BidCommitment(cluster, auctionID, worker ID, price escrow.Credits, finishMillis int64, result, nonce ID) ID {
	return wire.NewHasher("bid").Fixed(cluster).Fixed(auctionID).Fixed(worker).I64(int64(price)).I64(finishMillis).Fixed(result).Fixed(nonce).Sum()
}

// Terms with a sampling rate of 0 ask for no rebuild (RuleTestsOnce, RuleBuildsOnce). docs/spec/PROTOCOL.md, 7.10, has the reasons.

// once reports whether the terms ask for a single run, which no validator repeats whatever its result is.
func (t *Terms) once() bool { return t.SamplePPM == 0 }

// stakedPPM returns the chance of validation from which the build's required stake is computed, in parts per million.
// Normally that is t.SamplePPM. If the build is never validated, no stake would be high enough to deter a forger. The
// result is then 100%, as if the build were always validated.
func (t *Terms) stakedPPM() uint64 {
	if t.once() {
		return draw.PPM
	}
	return uint64(t.SamplePPM)
}

// validateUnder checks the terms like Validate, and also the options whose validity depends on the farm's rules.
func (t *Terms) validateUnder(rules Rules, p *Params, pool *Pool) error {
	if err := t.validateWarm(pool); err != nil {
		return err
	}
	if t.Once && (!t.once() || pool.Lane != LaneHouse) {
		return errors.New("a build that is not a test may skip rebuilds only in a private pool, and only with a sampling rate of 0")
	}
	if !t.once() || !rules.Has(RuleTestsOnce) {
		return t.Validate(p, pool)
	}
	if t.ValueAtRisk != 0 || t.Vary != 0 {
		return errors.New("a build that skips rebuilds cannot have a value at risk or a varied environment")
	}
	checked := *t
	checked.SamplePPM = draw.PPM
	return checked.Validate(p, pool)
}
