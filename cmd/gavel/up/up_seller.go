package up

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/kballard/go-shellquote"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/account"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/cluster"
	"gavel/internal/base/retry"
	"gavel/internal/display/words"
	"gavel/internal/farmdir"
	"gavel/internal/farmdir/newfarm"
	"gavel/internal/money/payments"
	"gavel/internal/project/buildoptions"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/worker"
)

const (
	defaultStake = cluster.DefaultStake
	// sellerPause is the interval at which a seller's machine asks whether its worker has a stake.
	sellerPause = 2 * time.Second
)

// offer has the values of --rate and --stake. An amount is 0 if its flag was not given.
type offer struct{ rate, stake escrow.Credits }

func (f *machineFlags) checkOffer() error {
	for name, amount := range map[string]cli.Credits{"rate": f.rate, "stake": f.stake} {
		if amount.Given && (amount.Value <= 0 || amount.Value > client.MaxAmount) {
			return cli.Usage("--%s %s: want more than 0 and at most %s credits", name, amount.Value, client.MaxAmount)
		}
	}
	return nil
}

func (r *machineRecord) offer() (o offer) {
	o.rate, _ = buildoptions.ParseAmount(r.Flags["rate"]) // 0 without the flag
	o.stake, _ = buildoptions.ParseAmount(r.Flags["stake"])
	return o
}

// takeOffer gives a new worker the record's offer, and notes what differs from the offer of earlier starts. A flag that is
// only repeated changes nothing, so it does not undo an edit of the worker's configuration. It refuses a stake
// that would have no effect.
func (m *machine) takeOffer(earlier offer) error {
	now := m.record.offer()
	m.worker.Rate = now.rate
	m.worker.Stake = cmp.Or(now.stake, defaultStake)
	if now.rate != earlier.rate {
		m.changed.rate = now.rate
	}
	if now.stake != earlier.stake {
		m.changed.stake = now.stake
	}
	if c, err := worker.ReadConfig(workerConfig(m.Dir)); err == nil && m.changed.stake > 0 && c.Stake == 0 {
		return cli.Usage("--stake has no effect, because %s has joined a private pool or with a loan: leave it out. gavel worker stake raises a stake", c.Name)
	}
	return nil
}

// saveOffer writes a changed offer into the configuration of a worker that has joined before.
func (m *machine) saveOffer() error {
	if _, err := worker.ReadConfig(workerConfig(m.Dir)); err != nil || m.changed == (offer{}) { // the start of the worker reports a damaged file
		return nil
	}
	return m.worker.SaveOffer(m.changed.rate, m.changed.stake)
}

// guideSeller tells the owner of a worker with a price what she must do next. It returns when the worker has a stake, or
// when she must raise the stake herself.
func (m *machine) guideSeller(ctx context.Context) {
	c, err := worker.ReadConfig(workerConfig(m.Dir))
	if err != nil || c.Rate == nil && c.Stake == 0 {
		return
	}
	if dir, err := filepath.Abs(string(m.Dir)); err == nil && m.asWorker != nil {
		m.term.Say("keep the directory %s, which has the key of %s. Commands in another directory need --farm %[1]s", shellquote.Join(dir), c.Name)
	}
	f, err := client.ConnectKey(ctx, m.worker.Dir, "")
	for err != nil { // the worker reports a farm that does not answer
		if !retry.Pause(ctx, sellerPause) {
			return
		}
		f, err = client.ConnectKey(ctx, m.worker.Dir, "")
	}
	defer f.Close()
	var said []string
	for {
		if s, err := readSellerState(ctx, f, &c); err == nil {
			s.stakesItself = c.Stake > 0 && !m.record.Staked
			if farmdir.Named("") != string(m.Dir) {
				s.farmFlag = " --farm " + shellquote.Join(string(m.Dir))
			}
			lines := s.advice()
			for _, line := range lines {
				if !slices.Contains(said, line) {
					m.term.Say("%s", cli.Visible(line))
				}
			}
			said = lines
			if s.books.Stake > 0 || !s.stakesItself {
				break
			}
		}
		if !retry.Pause(ctx, sellerPause) {
			return
		}
	}
	if !m.record.Staked {
		m.record.Staked = true
		if err := m.record.write(m.Dir); err != nil {
			m.Say("%v", err)
		}
	}
}

// sellerState is what the advice for a seller depends on.
type sellerState struct {
	config       *worker.Config
	books        *gavelv1.BooksResponse
	needed       escrow.Credits // the stake for an ordinary build
	withdrawn    escrow.Credits // the unstaked credits that she can still take back
	lacking      int            // how many more sellers her market needs
	highestRate  escrow.Credits // with which a worker gets work in its pool; 0 if the pool has no such limit
	stakesItself bool           // the worker waits for credits, and then stakes them
	farmFlag     string         // what her commands need to find her directory
}

func readSellerState(ctx context.Context, f *client.Farm, c *worker.Config) (*sellerState, error) {
	books, err := payments.Remote{Client: f.Client}.Books(ctx, &gavelv1.BooksRequest{})
	if err != nil {
		return nil, err
	}
	self, err := f.Itself(ctx, c.Name)
	if err != nil {
		return nil, err
	}
	info, err := f.Info(ctx)
	if err != nil {
		return nil, err
	}
	s := &sellerState{config: c, books: books, needed: escrow.Credits(self.StakeNeeded)}
	if build.Rules(info.Rules).Has(build.RuleUnstakeTakenBack) {
		s.withdrawn = escrow.Credits(books.Unbonding)
	}
	if c.Pool == newfarm.PoolName {
		all, err := f.Farm().Workers(ctx, &gavelv1.WorkersRequest{})
		if err != nil {
			return nil, err
		}
		s.lacking = lackingSellers(all.Workers)
	}
	for _, p := range info.Pools {
		if p.Name == c.Pool {
			s.highestRate = escrow.Credits(p.SpotRate)
		}
	}
	return s, nil
}

// advice returns the seller's rate, her stake, and her next step.
func (s *sellerState) advice() (lines []string) {
	add := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	name := s.config.Name
	if s.config.Rate != nil {
		rate := escrow.Credits(*s.config.Rate)
		add("%s asks %s credits for a core-second", name, rate)
		if s.highestRate > 0 && rate > s.highestRate {
			add("warning: it gets no work, because pool %s pays validators only %s. Stop it, and start it with --rate %[2]s or less", s.config.Pool, s.highestRate)
		}
	}
	stake := escrow.Credits(s.books.Stake)
	wanted := escrow.Credits(s.config.Stake)
	available := escrow.Credits(s.books.Available)
	switch {
	case stake == 0 && s.stakesItself:
		if wanted < s.needed {
			add("warning: a stake of %s credits is too small, because an ordinary build needs %s. Stop it, and start it with --stake %s", wanted, s.needed, max(s.needed, defaultStake))
		} else if available < wanted {
			add("it gets work when it has a stake. Next, %s", account.HowToPay(s.books, wanted-available))
			add("leave it running: it stakes %s credits as soon as its account has them", wanted)
		}
	case stake < s.needed:
		enough := max(s.needed, wanted)
		add("%s has a stake of %s credits, and an ordinary build needs %s", name, stake, s.needed)
		if lacking := enough - stake - available - s.withdrawn; lacking > 0 {
			add("first %s", account.HowToPay(s.books, lacking))
		}
		add("to raise the stake: gavel worker stake %s %s%s", name, enough, s.farmFlag)
	case stake > 0:
		add("%s has a stake of %s credits. gavel account%s shows what it earns", name, stake, s.farmFlag)
		if s.lacking > 0 {
			add("the market lacks %s, so it has no builds yet. gavel cluster status%s shows when it can build", words.Count(s.lacking, "seller"), s.farmFlag)
		}
		if len(s.books.Treasurer) > 0 {
			add("tell the treasurer where you want to be paid. Then gavel account payout all%s asks for your earnings", s.farmFlag)
		}
	}
	return lines
}
