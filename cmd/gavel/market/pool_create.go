package market

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/cmd/gavel/account"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/internal/base/userinput"
	"gavel/internal/display/words"
	"gavel/internal/protocol/buildsize"
	"gavel/internal/protocol/buildterms"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// poolFlags are the flags of pool create, grouped by lane.
type poolFlags struct {
	lane, domain, class, shares string
	operators                   []string
	own                         bool
	epoch                       time.Duration
	reserve, ticket             cli.Credits
	pricing                     string
	metered, deposit            bool
	period, opening, ending     time.Duration
	samples, slots, lookahead   uint32
	rule                        string
	slot                        time.Duration
	rate                        rateFlags
	settings                    settingFlags
}

// laneFlags maps each flag of gavel pool create to the lanes (kinds of pool) in which it has an effect.
var laneFlags = map[string][]build.Lane{
	"epoch": {build.LaneBatch, build.LaneRate}, "pricing": {build.LaneBatch}, "metered": {build.LaneBatch}, "reserve": {build.LaneBatch, build.LaneLease},
	"period": {build.LaneLease}, "opening": {build.LaneLease}, "ending": {build.LaneLease}, "samples": {build.LaneLease}, "slots": {build.LaneLease}, "deposit": {build.LaneLease},
	"ticket": {build.LaneLottery}, "rule": {build.LaneLottery}, "lookahead": {build.LaneLottery}, "slot": {build.LaneLottery},
	"validator-rate": {build.LaneRate}, "fixed": {build.LaneRate}, "multiple": {build.LaneRate}, "floor": {build.LaneRate}, "core-memory": {build.LaneRate},
	"auctioneer-fee": feeLanes, "validator-fee": feeLanes, "upload-fee": feeLanes, "ceiling-rate": {build.LaneSpot},
	"bidding": {build.LaneSpot, build.LaneLease, build.LaneBatch, build.LaneRate}, "chance": {build.LaneSpot, build.LaneLease, build.LaneRate},
}

func checkLane(flag string, lane build.Lane) error {
	if flag == "validator-rate" && lane == build.LaneSpot {
		return cli.Usage("a new spot pool pays validators %s credits a core-second: leave --validator-rate out, and change the rate afterwards with gavel pool set", build.DefaultSpotRate)
	}
	if !slices.Contains(laneFlags[flag], lane) {
		return cli.Usage("--%s has no effect with --lane %s: leave it out", flag, lane)
	}
	return nil
}

func poolCreateCommand() *cobra.Command {
	f := defaultPoolFlags()
	c := connect.Command(&cobra.Command{
		Use:   "create NAME --lane LANE",
		Short: "make a pool",
		Long: `Makes a pool. Only its fees can change later (gavel pool set). This needs the
admin's key, keys/admin in the farm's directory.

  gavel pool create fast --lane rate --validator-rate 0.05 --chance 3
  gavel pool create far --lane spot --auctioneer-fee 0.02 --bidding 2s
  gavel pool create burst --lane batch --pricing uniform --reserve 2 --epoch 10s
  gavel pool create metered --lane batch --metered --reserve 2
  gavel pool create ahead --lane lease --period 1h --opening 10m --ending 10m \
      --slots 5 --reserve 1
  gavel pool create free --lane lottery --ticket 0.5 --rule winner-pays

The workers of another pool serve the new pool too: name that pool with
--shares, or the default pool is taken. With --own the new pool has no
workers until some join it (gavel worker --pool).

In a batch pool, workers that ask for more than --reserve get no work, and
builds wait until a worker asks for less. In a spot or a rate pool, workers that
ask for more than the validators' rate get no work. The workers of a trial farm
ask 0.010 to 0.018 credits for a core-second. For an action of a batch pool they
ask the price of a minute, 0.6 credits or more.

Every lane but house has prices. A pool with prices opens a private farm to
customers: everybody who reaches its port can then open an account and use it,
and read the whole log.

Fees and the time for bids are the farm's unless you set them. A spot pool pays
validators and uploads by time. Its --validator-fee is only the fine for a bid
that is opened late, and its --upload-fee has no effect.`,
		Args: cli.Wants("NAME"),
	}, connect.Admin, "print the pool as JSON", func(ctx context.Context, call *connect.Call) error {
		p, err := f.pool(call.Args[0], call.Command.Flags().Changed)
		if err != nil {
			return err
		}
		farm, err := call.Connect(ctx)
		if err != nil {
			return err
		}
		info, err := farm.Info(ctx)
		if err != nil {
			return err
		}
		if !f.own && f.shares == "" {
			p.Shares = buildsize.WorkersPool(info.Pools)
		}
		if err := f.settings.complete(p, info); err != nil {
			return err
		}
		if _, err := farm.Do(ctx, build.TypePool, &build.MakePool{Pool: *p}); err != nil {
			return cli.NotDone("no pool was made", err)
		}
		account.OpenedToCustomers(call.Term, info, p)
		views, err := ReadPools(ctx, farm, p.Name)
		if err != nil {
			return err
		}
		sayUnusedFees(call.Term, &views[0].rules, call.Command.Flags().Changed)
		views[0].justMade = true
		return views[0].show(call.Term, call.JSON)
	})
	f.add(c)
	return c
}

func defaultPoolFlags() *poolFlags {
	return &poolFlags{
		reserve: cli.Credits{Value: client.DefaultMaxPrice}, ticket: cli.Credits{Value: client.DefaultMaxPrice / 20},
		samples: 20, slots: 5, lookahead: 4, rate: defaultRateFlags(),
	}
}

func (f *poolFlags) add(c *cobra.Command) {
	flags := c.Flags()
	flags.StringVar(&f.lane, "lane", "spot", "spot, rate, house, batch, lease or lottery")
	flags.StringVar(&f.domain, "domain", "operator", "what counts as one independent party: operator or machine")
	flags.StringVar(&f.class, "class", "", "take only workers whose fingerprint class begins with this")
	flags.StringSliceVar(&f.operators, "operators", nil, "take only workers of these operators, with commas between them (default: all that are admitted)")
	flags.StringVar(&f.shares, "shares", "", "the workers of `POOL` serve this pool too (default: those of the default pool)")
	flags.BoolVar(&f.own, "own", false, "share no workers with another pool")
	flags.DurationVar(&f.epoch, "epoch", 10*time.Second, "batch: how long builds are collected before they get their prices; rate: how long rates stand before workers can change them")
	flags.Var(&f.reserve, "reserve", fmt.Sprintf("batch: the highest price of an action, or with --metered of a core-second (default %s); lease: the lowest bid for a period (default 0)", f.reserve.Value))
	flags.Lookup("reserve").DefValue = "" // the text has one for each lane
	flags.StringVar(&f.pricing, "pricing", auction.PricingVCG.String(), "batch: how sellers are paid: "+strings.Join(auction.PricingNames(), ", "))
	flags.BoolVar(&f.metered, "metered", false, "batch: prices are for a core-second, not for an action")
	flags.DurationVar(&f.period, "period", time.Hour, "lease: how long a period is")
	flags.DurationVar(&f.opening, "opening", 30*time.Second, "lease: how long all bids count, before the ending period")
	flags.DurationVar(&f.ending, "ending", 30*time.Second, "lease: how long the ending period is; the auction closes at a time within it that is drawn afterwards")
	flags.Var(cli.NumberOf(&f.samples, 1, maxSamples), "samples", "lease: how many possible closing times the ending period has")
	flags.Var(cli.NumberOf(&f.slots, 1, maxSlots), "slots", "lease: how many workers can be leased; a fifth of them is for community projects")
	flags.BoolVar(&f.deposit, "deposit", false, "lease: the winning bid returns when the lease ends, and the holder pays the worker --reserve as rent")
	flags.Var(&f.ticket, "ticket", "lottery: the price of a ticket")
	flags.StringVar(&f.rule, "rule", "all-pay", "lottery: all-pay (tickets are paid when bought) or winner-pays (when drawn)")
	flags.Var(cli.NumberOf(&f.lookahead, 0, maxLookahead), "lookahead", "lottery: how many slots are drawn ahead")
	flags.DurationVar(&f.slot, "slot", 5*time.Second, "lottery: how long a drawn ticket waits for a build of its owner")
	f.rate.add(c)
	f.settings.add(c)
}

// These are the ranges of a pool's rules, as in build.Pool.Validate (a test compares). They
// are checked here first, so that the error names the flag and nothing is sent.
const (
	maxSamples     = 256
	maxSlots       = 1024
	maxLookahead   = 64
	minWait        = 100 * time.Millisecond // of an epoch and a lottery's slot
	maxWait        = 24 * time.Hour
	minPeriod      = time.Second
	maxPeriod      = 1 << 40 * time.Millisecond
	maxUnitReserve = escrow.Credits(1) << 48
)

// pool returns the pool that the flags describe. Its errors have exit status 2.
func (f *poolFlags) pool(name string, given func(string) bool) (*build.Pool, error) {
	for _, word := range []*string{&f.lane, &f.domain, &f.pricing, &f.rule} {
		*word = userinput.Word(*word)
	}
	if err := f.checkNames(name); err != nil {
		return nil, err
	}
	lane, err := build.ParseLane(f.lane)
	if err != nil {
		return nil, cli.Usage("--%v", err)
	}
	for _, flag := range wire.SortedKeys(laneFlags, strings.Compare) {
		if err := checkLane(flag, lane); err != nil && given(flag) {
			return nil, err
		}
	}
	if f.own && f.shares != "" {
		return nil, cli.Usage("--own and --shares cannot be used together")
	}
	p := &build.Pool{Name: name, Lane: lane, Domain: build.DomainOperator, Class: f.class, Shares: f.shares, Operators: slices.Compact(slices.Sorted(slices.Values(f.operators)))}
	switch f.domain {
	case "operator":
	case "machine":
		p.Domain = build.DomainMachine
	default:
		return nil, cli.Usage("--domain %q: want operator or machine", f.domain)
	}
	if err := f.rules(p, given); err != nil {
		return nil, err
	}
	if err := f.settings.set(&p.Settings, given); err != nil {
		return nil, err
	}
	if err := p.Validate(); err != nil {
		return nil, cli.Usage("%v", err)
	}
	return p, nil
}

// checkNames refuses names that do not fit into a pool's record.
func (f *poolFlags) checkNames(name string) error {
	if err := cli.CheckName("a pool", name); err != nil {
		return err
	}
	if f.shares != "" {
		if err := cli.CheckName("--shares: a pool", f.shares); err != nil {
			return err
		}
	}
	if f.shares == name {
		return cli.Usage("--shares %s: a pool cannot share workers with itself", name)
	}
	if len(f.class) > build.MaxClassBytes {
		return cli.Usage("--class is %d bytes long: want at most %d", len(f.class), build.MaxClassBytes)
	}
	if len(f.operators) > build.MaxWorkers {
		return cli.Usage("--operators lists %d operators: want at most %d", len(f.operators), build.MaxWorkers)
	}
	for _, o := range f.operators {
		if err := cli.CheckName("--operators: an operator", o); err != nil {
			return err
		}
	}
	return nil
}

// rules sets the rules of the pool's lane.
func (f *poolFlags) rules(p *build.Pool, given func(string) bool) error {
	switch p.Lane {
	case build.LaneRate:
		return f.rate.set(&p.Rate, f.epoch)
	case build.LaneBatch:
		pricing, err := auction.ParsePricing(f.pricing)
		if err != nil {
			return cli.Usage("--pricing: %v", err)
		}
		p.Batch = build.BatchRules{EpochMillis: f.epoch.Milliseconds(), Reserve: f.reserve.Value, Pricing: pricing, Metered: f.metered}
		return firstOf(lasts("epoch", f.epoch, minWait, maxWait), buildterms.CheckAmount("reserve", f.reserve.Value, 1, maxUnitReserve))
	case build.LaneLease:
		reserve := f.reserve.Value
		if !given("reserve") {
			reserve = 0 // the flag's default is for batch pools
		}
		p.Lease = build.LeaseRules{
			PeriodMillis: f.period.Milliseconds(), OpeningMillis: f.opening.Milliseconds(), EndingMillis: f.ending.Milliseconds(),
			Samples: f.samples, Slots: f.slots, Reserve: reserve, Deposit: f.deposit,
		}
		if f.deposit && reserve == 0 {
			return cli.Usage("--deposit needs --reserve: deposits are refunded, so without a reserve price a worker earns nothing from a lease")
		}
		if least := time.Duration(f.samples) * time.Millisecond; f.ending < least {
			return cli.Usage("--ending %s is too short: with --samples %d it must last at least %s, one millisecond per sample", words.Lasting(f.ending), f.samples, words.Lasting(least))
		}
		return firstOf(lasts("period", f.period, minPeriod, maxPeriod), lasts("opening", f.opening, 0, maxPeriod), lasts("ending", f.ending, 0, maxPeriod), buildterms.CheckAmount("reserve", reserve, 0, client.MaxAmount))
	case build.LaneLottery:
		rule, err := auction.ParseTicketRule(f.rule)
		if err != nil {
			return cli.Usage("--rule: %v", err)
		}
		p.Lottery = build.LotteryRules{Price: f.ticket.Value, Rule: rule, Lookahead: f.lookahead, SlotMillis: f.slot.Milliseconds()}
		return firstOf(buildterms.CheckAmount("ticket", f.ticket.Value, 0, client.MaxAmount), lasts("slot", f.slot, minWait, maxWait))
	}
	return nil
}

func lasts(flag string, d, low, high time.Duration) error {
	if d < low || d > high {
		return cli.Usage("--%s %s: want %s to %s", flag, words.Lasting(d), words.Lasting(low), words.Lasting(high))
	}
	return nil
}

func firstOf(errs ...error) error {
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}
