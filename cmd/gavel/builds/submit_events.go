package builds

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/market"
	"gavel/internal/display"
	"gavel/internal/display/words"
	"gavel/internal/protocol/buildsize"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// narrator turns successive snapshots of one build into progress lines, and reports each event once. It derives the
// events from each snapshot's content, because the farm may skip states between two snapshots.
type narrator struct {
	told map[string]bool
	news []string
}

func newNarrator() *narrator { return &narrator{told: make(map[string]bool)} }

// once reports the event with this key, unless it was reported before.
func (n *narrator) once(key, format string, args ...any) {
	if !n.told[key] {
		n.told[key] = true
		n.news = append(n.news, fmt.Sprintf(format, args...))
	}
}

// newEvents describes the changes in b since the last call, in the order of a build's life.
func (n *narrator) newEvents(b *gavelv1.Build) []string {
	n.news = nil
	if b.State == build.Queued.String() {
		n.once("queued", "waiting for its turn")
		if b.Epoch > 0 {
			n.once(fmt.Sprintf("allotted %d", b.Epoch), "got a worker in epoch %d, and waits for it", b.Epoch)
		}
	}
	n.auction(b)
	for _, name := range b.Defaulted {
		successor := "another worker"
		if b.Bids > 0 {
			successor = "the next best bid"
		}
		n.once("defaulted "+name, "%s did not deliver: %s takes its place", name, successor)
	}
	if b.Winner != "" {
		if b.StartedMillis > 0 {
			n.once("started "+b.Winner, "%s builds", b.Winner)
		}
		if b.CommittedMillis > 0 {
			n.once("committed", "%s has a result, which stays secret until the others have theirs", b.Winner)
		}
	}
	n.rounds(b)
	if b.Verdict != "" {
		failed := b.Status != "" && client.Failure(b.Status, b.ExitCode) != ""
		if failed && b.Status != buildsize.Stopped {
			n.once("verdict", "verdict: %s, the command FAILED", b.Verdict)
		}
		n.once("verdict", "verdict: %s", b.Verdict)
		for _, name := range b.Slashed {
			n.once("slashed "+name, "%s is slashed", name)
		}
		if b.Delivered && !failed {
			n.once("delivered", "the outputs are stored")
		}
	}
	if b.State == build.Pricing.String() {
		n.once("pricing", "the price is fixed when epoch %d of pool %s ends: `%s` shows the outcome", b.Epoch, b.Pool, outcomeCommand(b.Pool))
	}
	if b.State == build.Settled.String() {
		n.payments(b)
		n.once("settled", "settled")
	}
	return n.news
}

// auction reports the progress and the winner of the build's auction. For a build without an auction it reports how the
// builder was chosen.
func (n *narrator) auction(b *gavelv1.Build) {
	if b.House || b.Lane == build.LaneRate.String() || b.Winner != "" && b.Bids == 0 {
		if b.Winner != "" {
			n.once("winner "+b.Winner, "%s", appointment(b))
			n.builderRate(b)
		}
		return
	}
	if b.State == build.Bidding.String() && b.Auctioneer != "" {
		n.once("bidding", "sealed bids are taken by %s", b.Auctioneer)
	}
	if b.State == build.Revealing.String() {
		n.once("revealing", "opening %s", words.Count(b.Bids, "sealed bid"))
	}
	if b.Passes > 0 && (b.Winner != "" || b.Verdict != "") {
		n.once("passes", "%s", declined(b.Passes))
	}
	if b.Winner == "" {
		return
	}
	n.once("winner "+b.Winner, "%s", describeWin(b))
	switch { // the farm shows the ceiling only after the verdict, so the award may have been told without it
	case capped(b) && display.PaidByTime(b):
		n.once("ceiling", "few workers were free, so the auction has a ceiling: the price of the expected time is at most %s", escrow.Credits(b.Ceiling))
	case capped(b):
		n.once("ceiling", "few workers were free, so the auction has a ceiling: %s is paid at most %s", b.Winner, escrow.Credits(b.Ceiling))
	}
	n.builderRate(b)
}

// builderRate reports the builder's rate and its terms, in a pool that pays by time. In a score auction the rate is known
// only after the verdict.
func (n *narrator) builderRate(b *gavelv1.Build) {
	if rate := display.BuilderRateOf(b); rate != nil && (b.Verdict != "" || !b.GetScoring().GetFalls()) {
		n.once("rate "+b.Winner, "%s", rate)
	}
}

// declined returns a message with the number of invited workers that declined to bid.
func declined(passes uint32) string {
	return words.Count(passes, "invited worker") + " declined to bid"
}

// capped reports whether the auction's price ceiling is known and is below the price that the bids would give.
func capped(b *gavelv1.Build) bool {
	worth := b.MaximumPrice
	if f := b.GetScoring().GetFinish(); f != nil {
		worth = f.Value
	}
	return b.Ceiling > 0 && b.Ceiling < worth-b.Reference
}

// appointment returns a message that explains how the builder was chosen, for a build without an auction of its own.
func appointment(b *gavelv1.Build) string {
	switch b.Lane {
	case build.LaneBatch.String():
		return fmt.Sprintf("%s builds it: in epoch %d it had the lowest ask that could take it", b.Winner, b.Epoch)
	case build.LaneRate.String():
		return fmt.Sprintf("%s builds it: it asked for %s", b.Winner, display.BidText(b.Price, display.BidRate(b, b.Price)))
	case build.LaneLease.String():
		return fmt.Sprintf("%s builds it, without an auction, because it is leased", b.Winner)
	case build.LaneLottery.String():
		return fmt.Sprintf("your ticket got slot %d; %s was drawn to build", b.Slot, b.Winner)
	}
	if len(b.Attempts) > 0 && b.Attempts[0].Undrawn && b.Attempts[0].Worker == b.Winner {
		return b.Winner + " is the builder without a draw, because it gave the direct answers"
	}
	return b.Winner + " was drawn to build"
}

// rounds reports which workers were drawn to check the build, and which of them have a result.
func (n *narrator) rounds(b *gavelv1.Build) {
	var seats, panel, kin []string
	rechecked := false
	for _, a := range b.Attempts {
		switch {
		case a.KindPanel:
			kin = n.appendIfNew(kin, a.Worker)
		case a.Round == build.RoundPanel.String():
			panel = n.appendIfNew(panel, a.Worker)
		case a.Round == build.RoundRecheck.String():
			rechecked = true
		case a.Seat > 0:
			seats = n.appendIfNew(seats, a.Worker)
		}
	}
	if len(seats) > 0 {
		n.once("seats "+strings.Join(seats, " "), "drawn to build it again: %s", strings.Join(seats, ", "))
	}
	for _, a := range b.Attempts {
		if a.Round != build.RoundFirst.String() || a.Seat == 0 {
			continue
		}
		if a.State == build.AttemptSilent.String() {
			n.once("seat silent "+a.Worker, "%s does not answer: the next worker of the draw takes its place", a.Worker)
		}
		if a.CommittedMillis > 0 {
			n.once("seat committed "+a.Worker, "%s has a result too", a.Worker)
		}
	}
	if rechecked {
		n.once("recheck", "the results differ: all workers build once more")
	}
	if len(panel) > 0 {
		n.once("panel "+strings.Join(panel, " "), "the results still differ, and a panel decides: %s", strings.Join(panel, ", "))
	}
	if len(kin) > 0 {
		n.once("kind "+strings.Join(kin, " "), "machines of the same kind check the odd result: %s", strings.Join(kin, ", "))
	}
}

// appendIfNew appends a worker's name to list, unless the narrator has already announced that this worker was drawn for
// the build. It records the name as announced.
func (n *narrator) appendIfNew(list []string, name string) []string {
	if key := "drawn " + name; !n.told[key] {
		n.told[key] = true
		return append(list, name)
	}
	return list
}

// payments reports each transfer of credits for the build. A private pool has none.
func (n *narrator) payments(b *gavelv1.Build) {
	if b.House {
		return
	}
	for _, t := range b.Transfers {
		n.once("transfer "+string(t.Id), "  %-14s %s → %s (%s)", escrow.Credits(t.Amount), orUnnamed(t.From), orUnnamed(t.To), t.Purpose)
	}
}

func orUnnamed(name string) string {
	if name == "" {
		return "?"
	}
	return name
}

// remind prints a hint if a new build cannot start until somebody acts, for example by buying a ticket. Without the
// hint the build would wait silently until its deadline.
func remind(ctx context.Context, f *client.Farm, term *cli.Terminal, pool *gavelv1.Pool) {
	if pool.Lane != build.LaneLottery.String() && pool.Lane != build.LaneBatch.String() {
		return
	}
	views, err := market.ReadPools(ctx, f, pool.Name)
	if err != nil {
		return // the build was accepted all the same
	}
	me, err := f.Account(ctx)
	if err != nil {
		return
	}
	if text := views[0].Reminder(me); text != "" {
		term.Say("%s", text)
	}
}

// describeWin returns a message with an auction's winner and its bid. If the pay does not depend on the time of the run,
// the message also has the amount that the winner will be paid.
func describeWin(b *gavelv1.Build) string {
	falls, bid := b.GetScoring().GetFalls(), display.BidText(b.Price, display.BidRate(b, b.Price))
	switch {
	case len(b.Defaulted) == 0 || falls:
	case display.PaidByTime(b):
		return fmt.Sprintf("%s takes over: it asked for %s", b.Winner, bid)
	default: // a default raises the price only as far as the rules say
		return fmt.Sprintf("%s takes over: it asked for %s and will be paid at most %s", b.Winner, bid, escrow.Credits(b.MaximumPrice-b.Reference))
	}
	how, price, rival := "won", "second", "other "+cmp.Or(b.DomainKind, "operator")
	if chance := b.GetScoring().GetChance(); chance > 1 && b.Bids > 2 { // one bid stays out of the draw, and sets the price
		how, price, rival = fmt.Sprintf("was drawn among at most %d best bids", min(chance, b.Bids-1)), "next", "bid outside the draw"
	}
	won := fmt.Sprintf("%s %s, out of %s: it asked for %s", b.Winner, how, words.Count(b.Bids, "sealed bid"), bid)
	head := won + " and will be paid"
	switch {
	case display.PaidByTime(b) && falls:
		return won + ", and its pay depends on when it finishes"
	case display.PaidByTime(b):
		return won
	case capped(b):
		return fmt.Sprintf("%s the ceiling, %s", head, escrow.Credits(b.Ceiling))
	case falls && b.Reference == 0:
		return fmt.Sprintf("%s at most what its finish is worth, because no %s competed with a score above 0", head, rival)
	case falls:
		return fmt.Sprintf("%s what its finish is worth, less the %s score, %s", head, price, escrow.Credits(b.Reference))
	case b.Reference == 0:
		return fmt.Sprintf("%s at most the maximum price, %s, because no %s competed below it", head, escrow.Credits(b.MaximumPrice), rival)
	}
	return fmt.Sprintf("%s the %s price, %s", head, price, escrow.Credits(b.MaximumPrice-b.Reference))
}
