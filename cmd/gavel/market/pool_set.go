package market

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/account"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/internal/protocol/buildsize"
	"gavel/internal/protocol/buildterms"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/verify/dossier"
)

// The limits of build.RateRules and build.Settings. A test checks that they match.
const (
	maxRate      = escrow.Credits(1) << 36
	maxFixed     = time.Minute
	maxMultiple  = 100
	maxFloor     = build.MaxTimeoutMillis * time.Millisecond
	minCoreBytes = 1 << 24
	maxFee       = escrow.Credits(1) << 50
	maxBidding   = 10 * time.Minute
)

// rateFlags are the flags for the rules of a rate pool.
type rateFlags struct {
	validators   cli.Credits
	fixed, floor time.Duration
	multiple     uint32
	coreMemory   string
}

func defaultRateFlags() rateFlags {
	r := build.DefaultRateRules()
	return rateFlags{
		validators: cli.Credits{Value: r.ValidatorRate}, fixed: time.Duration(r.FixedMillis) * time.Millisecond,
		floor: time.Duration(r.FloorMillis) * time.Millisecond, multiple: r.Multiple, coreMemory: fmt.Sprintf("%dGiB", r.CoreBytes>>30),
	}
}

func (f *rateFlags) add(c *cobra.Command) {
	flags := c.Flags()
	flags.Var(&f.validators, "validator-rate", "rate: what validators earn for a core-second; a worker that asks more gets no work")
	flags.DurationVar(&f.fixed, "fixed", f.fixed, "rate: the time that each run is paid for beside its own, for fetching and storing")
	flags.Var(cli.NumberOf(&f.multiple, 1, maxMultiple), "multiple", "rate: a run is stopped after this many times its declared time")
	flags.DurationVar(&f.floor, "floor", f.floor, "rate: for --multiple, a shorter declared time counts as this")
	flags.StringVar(&f.coreMemory, "core-memory", f.coreMemory, "rate: this `SIZE` of declared memory is paid like a core")
}

func (f *rateFlags) set(r *build.RateRules, epoch time.Duration) error {
	bytes, err := cli.ParseBytes(f.coreMemory)
	if err != nil {
		return cli.Usage("--core-memory: %v", err)
	}
	*r = build.RateRules{
		EpochMillis: epoch.Milliseconds(), ValidatorRate: f.validators.Value, FixedMillis: f.fixed.Milliseconds(), Multiple: f.multiple,
		FloorMillis: f.floor.Milliseconds(), CoreBytes: uint64(bytes),
	}
	if bytes < minCoreBytes || bytes > build.MaxMemoryBytes {
		return cli.Usage("--core-memory %s: want %dMiB to %dGiB", f.coreMemory, minCoreBytes>>20, build.MaxMemoryBytes>>30)
	}
	return firstOf(lasts("epoch", epoch, minWait, maxWait), buildterms.CheckAmount("validator-rate", r.ValidatorRate, 1, maxRate),
		lasts("fixed", f.fixed, 0, maxFixed), lasts("floor", f.floor, 0, maxFloor))
}

// feeLanes are the kinds of pool (lanes) that have fees of their own.
var feeLanes = []build.Lane{build.LaneSpot, build.LaneBatch, build.LaneLease, build.LaneLottery}

// settingFlags are the flags with which a pool overrides the farm's defaults, such as fees and bidding time.
type settingFlags struct {
	auctioneer, validator, upload cli.Credits
	bidding                       time.Duration
	chance                        uint32
}

func (f *settingFlags) add(c *cobra.Command) {
	flags := c.Flags()
	flags.Var(&f.auctioneer, "auctioneer-fee", "what a build pays its auctioneer (default: as in the farm); not in rate pools")
	flags.Var(&f.validator, "validator-fee", "batch, lease, lottery: what a build pays each validator; spot: the fine for a bid that is opened late (default: as in the farm)")
	flags.Var(&f.upload, "upload-fee", "batch, lease, lottery: what a validator earns that uploads in place of the builder (default: as in the farm)")
	flags.DurationVar(&f.bidding, "bidding", 0, "how long workers have for their bids or asks (default: as in the farm)")
	f.chance = 1
	flags.Var(cli.NumberOf(&f.chance, 1, build.MaxInvited-1), "chance", "spot, lease, rate: draw the builder among this many lowest bids, and pay it the next")
	for _, name := range []string{"auctioneer-fee", "validator-fee", "upload-fee", "bidding"} {
		flags.Lookup(name).DefValue = "0"
	}
}

// set writes the given flags into s. Settings at their defaults stay zero, so that a farm with older rules still
// accepts the pool.
func (f *settingFlags) set(s *build.Settings, given func(string) bool) error {
	*s = build.Settings{
		OwnFees:       f.auctioneer.Given || f.validator.Given || f.upload.Given,
		AuctioneerFee: f.auctioneer.Value, ValidatorFee: f.validator.Value, UploadFee: f.upload.Value, BiddingMillis: f.bidding.Milliseconds(),
	}
	if f.chance > 1 {
		s.Chance = f.chance
	}
	if err := lasts("bidding", f.bidding, time.Millisecond, maxBidding); err != nil && given("bidding") {
		return err
	}
	return firstOf(buildterms.CheckAmount("auctioneer-fee", s.AuctioneerFee, 0, maxFee), buildterms.CheckAmount("validator-fee", s.ValidatorFee, 0, maxFee),
		buildterms.CheckAmount("upload-fee", s.UploadFee, 0, maxFee))
}

// complete checks that the farm's rules version supports the pool. If the pool has its own fees, it fills in the farm's
// value for each fee that was not given.
func (f *settingFlags) complete(p *build.Pool, info *gavelv1.InfoResponse) error {
	if !p.KnownTo(build.Rules(info.Rules)) {
		return cli.Refused(fmt.Errorf("no pool was made: rate pools and per-pool settings need rules version %d, but the farm uses version %d. The admin can switch with gavel cluster rules newest",
			build.RuleRates.Since(), info.Rules))
	}
	if !p.Settings.OwnFees {
		return nil
	}
	g, err := dossier.ReadGenesis(info.Genesis)
	if err != nil {
		return err
	}
	if !f.auctioneer.Given {
		p.Settings.AuctioneerFee = g.Params.AuctioneerFee
	}
	if !f.validator.Given {
		p.Settings.ValidatorFee = g.Params.ValidatorFee
	}
	if !f.upload.Given {
		p.Settings.UploadFee = g.Params.UploadFee
	}
	return nil
}

// sayUnusedFees tells the admin of a pool that pays by time what the given flags for flat prices still do there.
func sayUnusedFees(term *cli.Terminal, p *build.Pool, given func(flag string) bool) {
	if !p.PaysByTime() {
		return
	}
	if given("validator-fee") {
		term.Say("pool %s pays validators for their time, so --validator-fee is only the fine for a bid that is opened late. gavel pool set %[1]s --validator-rate changes their pay", p.Name)
	}
	if given("upload-fee") {
		term.Say("--upload-fee has no effect in pool %s, which pays for an upload as for a run of the declared size", p.Name)
	}
	if given("ceiling-rate") {
		term.Say("in pool %s only a build with --worth-per-minute has a ceiling. The validators' rate limits the price of every other build", p.Name)
	}
}

// settingsReport returns a pool's settings for JSON.
func settingsReport(s *build.Settings) map[string]any {
	out := map[string]any{}
	if s.OwnFees {
		out["auctioneer_fee"], out["validator_fee"], out["upload_fee"] = s.AuctioneerFee, s.ValidatorFee, s.UploadFee
	}
	if s.BiddingMillis > 0 {
		out["bidding_millis"] = s.BiddingMillis
	}
	if s.Chance > 1 {
		out["chance"] = s.Chance
	}
	return out
}

func poolSetCommand() *cobra.Command {
	var m build.SetPool
	var profile string
	prices := []struct {
		flag, usage string
		low, high   escrow.Credits
		into        *escrow.Credits
		amount      cli.Credits
	}{
		{flag: "auctioneer-fee", usage: "spot, batch: what a build pays its auctioneer", high: maxFee, into: &m.Prices.AuctioneerFee},
		{flag: "validator-fee", usage: "batch: what a build pays each validator; spot: the fine for a bid that is opened late", high: maxFee, into: &m.Prices.ValidatorFee},
		{flag: "upload-fee", usage: "batch: what a validator earns that uploads in place of the builder", high: maxFee, into: &m.Prices.UploadFee},
		{flag: "validator-rate", usage: "spot, rate: what validators earn for a core-second; a worker that asks more gets no work", low: 1, high: maxRate, into: &m.Prices.ValidatorRate},
		{flag: "ceiling-rate", usage: "spot: the price of a core-second that a build with --worth-per-minute may pay while few workers are free (default: 0.02)", low: 1, high: maxRate, into: &m.Prices.ValidatorRate},
	}
	c := connect.Command(&cobra.Command{
		Use:   "set NAME",
		Short: "change a pool's fees or sandbox, close it, or make it the default",
		Long: `Changes a pool for later builds. This needs the admin's key.

  gavel pool set default --auctioneer-fee 0.02
  gavel pool set default --validator-rate 0.03
  gavel pool set rate --validator-rate 0.03 --default
  gavel pool set burst --validator-fee 0.1 --upload-fee 0.1
  gavel pool set burst --close
  gavel pool set default --sandbox-profile 1-one-user

A spot pool pays every run for its time, so --validator-rate decides most of a
bill. Its --validator-fee is only the fine for a bid that is opened late, and
its --upload-fee has no effect. Under rules 14 and older a spot pool pays both.

Builds that are under way keep their fees, and finish in a closed pool too.
A token is refused while a fee is higher than it was when the token was made.
Pools with leases or tickets keep their fees, and cannot be closed.
While a pool with prices is open, a private farm serves customers too.

Only workers that give a pool's sandbox profile get its builds. Under 1, the
files of an image keep their owners, which needs a worker with root. Under
1-one-user they all belong to the command's user. 2 and 2-one-user are the same,
but a command without --cpus gets one processor, so its result does not depend
on the machine's size. A new pool with prices takes number 2. A profile that too
few workers give is refused. Builds that are under way keep theirs.`,
		Args: cli.Wants("NAME"),
	}, connect.Admin, "print the pool as JSON", func(ctx context.Context, call *connect.Call) error {
		m.Name = call.Args[0]
		priced := false
		for _, p := range prices {
			if err := buildterms.CheckAmount(p.flag, p.amount.Value, p.low, p.high); err != nil && p.amount.Given {
				return err
			}
			priced = priced || p.amount.Given
		}
		var err error
		if m.Profile, err = build.ParseProfile(profile); err != nil {
			return cli.Usage("%v", err)
		}
		switch err := cli.CheckName("a pool", m.Name); {
		case err != nil:
			return err
		case m.Close && (m.Open || m.Default):
			return cli.Usage("--close cannot be used with --open or --default")
		case !priced && !m.Close && !m.Open && !m.Default && profile == "":
			return cli.Usage("nothing to change: give a fee, --validator-rate, --ceiling-rate, --sandbox-profile, --close, --open or --default")
		}
		farm, err := call.Connect(ctx)
		if err != nil {
			return err
		}
		info, err := farm.Info(ctx)
		if err != nil {
			return err
		}
		if !build.Rules(info.Rules).Has(build.RulePoolsChange) {
			return cli.Refused(fmt.Errorf("nothing was changed: pools can change since rules %d, but the farm has rules %d. The admin can switch with gavel cluster rules newest", build.RulePoolsChange.Since(), info.Rules))
		}
		if profile != "" && !build.Rules(info.Rules).Has(build.RuleOneProfile) {
			return cli.Refused(fmt.Errorf("nothing was changed: pools have a sandbox profile since rules %d, but the farm has rules %d. The admin can switch with gavel cluster rules newest", build.RuleOneProfile.Since(), info.Rules))
		}
		if m.Profile.Number == 2 && !build.Rules(info.Rules).Has(build.RuleSecondProfile) {
			return cli.Refused(fmt.Errorf("nothing was changed: workers give the sandbox profile %v only since rules %d, but the farm has rules %d. The admin can switch with gavel cluster rules newest", m.Profile, build.RuleSecondProfile.Since(), info.Rules))
		}
		ceiling := prices[len(prices)-1].amount
		if ceiling.Given && !build.Rules(info.Rules).Has(build.RuleSizedCeiling) {
			return cli.Refused(fmt.Errorf("nothing was changed: a ceiling has a rate since rules %d, but the farm has rules %d. The admin can switch with gavel cluster rules newest", build.RuleSizedCeiling.Since(), info.Rules))
		}
		views, err := ReadPools(ctx, farm, m.Name)
		if err != nil {
			return err
		}
		pool := &views[0].rules
		if priced {
			m.Prices = buildsize.Params(info).Prices(pool)
		}
		for _, p := range prices {
			switch spotRate := p.flag == "validator-rate" && pool.Lane == build.LaneSpot; {
			case !p.amount.Given:
			case spotRate && views[0].Pool.SpotRate == 0:
				return cli.Refused(fmt.Errorf("nothing was changed: a spot pool has a validators' rate since rules %d, but the farm has rules %d. The admin can switch with gavel cluster rules newest", build.RuleSpotRate.Since(), info.Rules))
			case spotRate:
				m.Prices.SpotRate = p.amount.Value
			case checkLane(p.flag, pool.Lane) != nil:
				return cli.Usage("--%s has no effect in pool %s, whose lane is %s", p.flag, pool.Name, pool.Lane)
			default:
				*p.into = p.amount.Value
			}
		}
		if _, err := farm.Do(ctx, build.TypeSetPool, &m); err != nil {
			return cli.NotDone("nothing was changed", err)
		}
		if ceiling.Given {
			call.Term.Say("the ceiling of later builds is at least %s credits for each declared core-second", ceiling.Value)
		}
		sayUnusedFees(call.Term, pool, call.Command.Flags().Changed)
		if m.Open {
			account.OpenedToCustomers(call.Term, info, pool)
		}
		if profile != "" {
			workers, _ := farm.Workers(ctx) // the pool has changed, and gavel worker list says the same
			SayLeftOut(call.Term, workers)
		}
		return showPools(ctx, farm, call.Term, m.Name, call.JSON)
	})
	for i := range prices {
		c.Flags().Var(&prices[i].amount, prices[i].flag, prices[i].usage)
		c.Flags().Lookup(prices[i].flag).DefValue = "0"
	}
	c.Flags().StringVar(&profile, "sandbox-profile", "", "the sandbox `PROFILE` of its builds: 1, 2, 1-one-user or 2-one-user")
	c.Flags().BoolVar(&m.Close, "close", false, "take no new builds")
	c.Flags().BoolVar(&m.Open, "open", false, "take builds again")
	c.Flags().BoolVar(&m.Default, "default", false, "send builds here that name no pool")
	return c
}
