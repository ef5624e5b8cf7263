package up

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kballard/go-shellquote"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator"
	"gavel/internal/display"
	"gavel/internal/display/words"
	"gavel/internal/farmdir"
	"gavel/internal/farmdir/newfarm"
	"gavel/internal/money/payments"
	"gavel/raftfsm/escrow"
)

// sayKeys prints the commands that save the keys which only this machine has. A backup lacks those of the admin and the
// treasurer, and a restore needs both.
func (n *newcomers) sayKeys() {
	names := []string{farmdir.KeyAdmin, farmdir.KeyRequester}
	if exists(n.dir.Key(payments.TreasurerName)) {
		names = append(names, payments.TreasurerName)
		n.term.Say("only this machine has the keys of the admin, the requester and the treasurer. Save all three on another machine now:")
	} else {
		n.term.Say("only this machine has the keys of the admin and the requester. Save both on another machine now:")
	}
	for _, name := range names {
		n.term.Say("  (umask 077; gavel keys export %s --farm %s >%s.key)", shellquote.Join(n.dir.Key(name)), shellquote.Join(string(n.dir)), name)
	}
}

// sayMarketSteps prints the lines of the buyers and the treasurer, if the farm has prices.
func (n *newcomers) sayMarketSteps(ctx context.Context) error {
	if n.Private {
		return nil
	}
	addresses, err := n.admin.Addresses(ctx)
	if err != nil {
		return err
	}
	ledger, err := n.admin.Farm().Accounts(ctx, &gavelv1.AccountsRequest{})
	if err != nil {
		return err
	}
	login := fmt.Sprintf("gavel login %s --cluster %x", shellquote.Join(strings.Join(addresses, ",")), n.admin.Cluster())
	steps := "# each buyer, with a name of her choice. This line is no secret:\n" + login + " --open NAME\n"
	switch {
	case exists(n.dir.Key(payments.TreasurerName)):
		steps += "# you, in a second terminal. It books deposits and orders payouts:\n"
		steps += "gavel treasurer run --folder bank --farm " + shellquote.Join(string(n.dir)) + "\n"
	case ledger.Treasurer != "":
		steps += "# the treasurer, with the file of her key. It books deposits and orders payouts:\n"
		steps += login + " --key FILE && gavel treasurer run --folder bank\n"
	}
	steps += "# you, to invite a further seller, with her name:\n"
	steps += "gavel cluster invite --worker --operator NAME --farm " + shellquote.Join(string(n.dir)) + "\n"
	_, err = fmt.Fprint(n.term.Out, steps) // the terminal's own functions would wrap the lines
	return err
}

// canBuild gives the answer of gavel cluster status for the farm's first pool.
func (c *census) canBuild() bool { return c.takesBuilds && c.ability.CanBuild == display.AbilityYes }

// asksTooMuch reports whether a pool leaves a worker out because of its rate.
func asksTooMuch(w *gavelv1.Worker, pool string) bool {
	return slices.ContainsFunc(w.LeftOut, func(why string) bool { return display.IsRateTooHigh(why, pool) })
}

// lackingSellers returns how many more sellers the first pool of a market needs for a build. An operator counts if one
// of its workers has a stake and takes work there.
func lackingSellers(workers []*gavelv1.Worker) int {
	operators := map[string]bool{}
	for _, w := range workers {
		if w.Pool == newfarm.PoolName && w.Stake > 0 && !w.Absent && !w.Draining && !asksTooMuch(w, w.Pool) {
			operators[w.Operator] = true
		}
	}
	return max(0, new(newfarm.Settings).WorkersNeeded()-len(operators))
}

// lacks says why the farm cannot build. It counts the missing workers or sellers, and names the sellers who have too
// little stake or ask too much. Otherwise it gives the farm's own reason.
func (n *newcomers) lacks(c *census) string {
	var unstaked, tooDear, reasons []string
	for _, w := range c.workers {
		if w.Stake < w.StakeNeeded {
			unstaked = append(unstaked, w.Name)
		}
		if asksTooMuch(w, newfarm.PoolName) {
			tooDear = append(tooDear, w.Name)
		}
	}
	slices.Sort(tooDear)
	slices.Sort(unstaked)
	if missing := (&newfarm.Settings{Private: true}).WorkersNeeded() - len(c.workers); n.Private && missing > 0 {
		reasons = append(reasons, "it needs "+words.Count(missing, "more worker"))
	}
	if missing := lackingSellers(c.workers); !n.Private && missing > 0 {
		reasons = append(reasons, "it lacks "+words.Count(missing, "seller"))
	}
	if len(unstaked) > 0 {
		reasons = append(reasons, "it waits for the deposit and the stake of "+strings.Join(unstaked, ", "))
	}
	if len(tooDear) > 0 {
		reasons = append(reasons, fmt.Sprintf("it waits for %s to start again with --rate %s or less, which is the validators' rate. The admin can instead raise that rate with gavel pool set %s --validator-rate",
			strings.Join(tooDear, ", "), escrow.Credits(c.pool.GetSpotRate()), newfarm.PoolName))
	}
	return cmp.Or(strings.Join(reasons, ", and "), c.ability.Why, "its coordinators are not ready")
}

func (n *newcomers) sayReady(c *census) {
	n.term.Say("%s", display.DecidesOf(c.pool).Says)
	if config, err := coordinator.LoadConfig(coordinatorConfig(n.dir)); err == nil {
		n.term.Say("watch the farm at %s (gavel login --web logs you in)", cmp.Or(config.LogURL, "http://"+config.LogListen))
	}
	if slices.Contains(c.ability.Needs, display.NeedsImage) {
		n.term.Say("the farm can build, but only with an image (--image)")
	} else {
		n.term.Say("the farm can build")
	}
}
