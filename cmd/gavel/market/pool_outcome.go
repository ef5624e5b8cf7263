package market

import (
	"context"
	"fmt"
	"slices"

	"gavel/cmd/gavel/cli"
	"gavel/internal/display"
	"gavel/raftfsm/build"
)

// underWay describes the epoch, auction or draw whose outcome is not known yet, or returns "".
func (v *PoolView) underWay() string {
	switch m := &v.Market; {
	case v.rules.Lane == build.LaneBatch && m.Epoch.State != build.EpochIdle:
		return display.Epoch(&m.Epoch, v.now)
	case m.Candle.State != build.CandleIdle:
		return display.Auction(&v.rules.Lease, &m.Candle, v.now)
	case m.Lottery.Awaiting:
		return fmt.Sprintf("draw %d is under way", m.Lottery.Draws)
	}
	return ""
}

// lastOutcome returns the number of the last epoch, auction or draw that has an outcome, or 0.
func (v *PoolView) lastOutcome() uint64 {
	switch m := &v.Market; {
	case m.Epoch.Last != nil:
		return m.Epoch.Last.Number
	case m.Candle.Last != nil:
		return m.Candle.Last.Number
	case len(m.Lottery.Drawn) > 0:
		return m.Lottery.Drawn[len(m.Lottery.Drawn)-1].Number
	}
	return 0
}

// awaitOutcome waits until the epoch, auction or draw that is under way has ended. It does not wait for the next one.
func awaitOutcome(ctx context.Context, pool poolReader, term *cli.Terminal) error {
	v, err := pool.look(ctx)
	if err != nil || v.underWay() == "" {
		return err
	}
	term.Say("waiting: %s", v.underWay())
	if missing := v.asksMissing(); missing != "" {
		term.Say("%s", missing)
	}
	name, before := v.rules.Name, v.lastOutcome()
	for v.underWay() != "" && v.lastOutcome() <= before {
		if v, err = pollPool(ctx, pool, term); err != nil {
			return fmt.Errorf("stopped waiting for the outcome in pool %s: %w", name, err)
		}
	}
	return nil
}

// writeNext prints the commands that lead to the pool's next outcome and show it.
func (v *PoolView) writeNext(term *cli.Terminal) {
	name := v.rules.Name
	submit := "gavel submit --pool " + name + " DIR -- COMMAND"
	wait := "gavel pool show " + name + " --wait"
	step := func(purpose, command string) { term.Print("%-20s  %s", purpose+":", command) }
	switch lane := v.rules.Lane; {
	case v.underWay() != "":
	case v.Pool.Closed:
		return
	case lane == build.LaneBatch:
		step("to begin an epoch", submit)
	case lane == build.LaneLease:
		if len(v.Market.Leases) > 0 {
			step("to use your lease", submit)
		}
		step("to begin an auction", fmt.Sprintf("gavel lease bid --pool %s --price %s", name, max(1, v.leastAnyBid())))
	case lane == build.LaneLottery:
		if len(v.Market.Lottery.Holders) == 0 {
			step("to buy a ticket", "gavel ticket buy 1 --pool "+name)
		}
		step("to enter a draw", submit)
	default:
		return
	}
	step("to see the outcome", wait)
}

// Reminder says what a new build of an account still needs in the pool, or returns "".
func (v *PoolView) Reminder(me build.ID) string {
	switch v.rules.Lane {
	case build.LaneBatch:
		if text := v.asksMissing(); text != "" {
			return text + ": the build waits until one does, or until its deadline"
		}
	case build.LaneLottery:
		if !v.hasTicket(me) {
			return fmt.Sprintf("you have no ticket of pool %s: the build waits until you buy one (gavel ticket buy 1 --pool %s), or until its deadline", v.rules.Name, v.rules.Name)
		}
	}
	return ""
}

// hasTicket reports whether an account can still get a build run in this lottery pool. That is so if it holds a ticket,
// or if one of its tickets was drawn for a turn that is still to come.
func (v *PoolView) hasTicket(owner build.ID) bool {
	l := &v.Market.Lottery
	return slices.ContainsFunc(l.Holders, func(h build.TicketHolder) bool { return h.Owner == owner }) ||
		slices.ContainsFunc(l.Upcoming, func(s build.Slot) bool { return s.Owner == owner })
}
