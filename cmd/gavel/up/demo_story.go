package up

import (
	"encoding/hex"
	"fmt"
	"strings"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// story narrates the demo's builds, one at a time. It reports each event once, and explains each kind of event the
// first time that it occurs. It derives the events from the content of each snapshot of a build, because the farm may
// skip states between two snapshots.
type story struct {
	screen    *screen
	explained map[string]bool // for good
	told      map[string]bool // of this build
}

func newStory(s *screen) *story { return &story{screen: s, explained: make(map[string]bool)} }

// begin resets the reported events for the next build.
func (s *story) begin() { s.told = make(map[string]bool) }

// once prints the event with the given key, unless it was already printed for this build. The parameter because is an
// explanation, which is printed only the first time that its text occurs in the demo.
func (s *story) once(key, label, because, format string, args ...any) {
	if s.told[key] {
		return
	}
	s.told[key] = true
	s.screen.step(label, format, args...)
	if because != "" && !s.explained[because] {
		s.explained[because] = true
		s.screen.because(because)
	}
}

// showNewEvents prints the changes in b since the last call, in the order of a build's life.
func (s *story) showNewEvents(b *gavelv1.Build) {
	s.auction(b)
	s.firstBuild(b)
	s.rebuilds(b)
	s.showActivity(b)
	if b.Verdict != "" {
		s.openings(b)
		s.verdict(b)
	}
	if b.State == build.Settled.String() {
		s.payments(b)
	}
}

func (s *story) auction(b *gavelv1.Build) {
	for _, t := range b.Transfers {
		if t.Purpose == "escrow" {
			s.once("escrow", "escrow", "The farm keeps this money until the end, so that everybody is paid. What is left is paid back.",
				"%s sets %s credits aside: at most %s for the winner, the rest for the validators and the auction", t.From, escrow.Credits(t.Amount), escrow.Credits(b.MaximumPrice))
		}
	}
	if b.Auctioneer != "" {
		s.once("auctioneer "+b.Auctioneer, "auction", "The draw follows from a signature that only a majority of the coordinators can make, so nobody can predict or choose it.",
			"%s was drawn to run the Vickrey auction: sealed bids, second price", b.Auctioneer)
	}
	if b.Bids > 0 && (b.State == build.Revealing.String() || b.Winner != "") {
		s.once("bids", "bids", "Bids stay secret until all are in, so nobody can bid just a little less than somebody else.",
			"%d sealed bids arrived, each backed by a stake of %s", b.Bids, escrow.Credits(b.Stake))
	}
	if b.Winner == "" {
		return
	}
	s.once("winner "+b.Winner, "opened", "", "%d of %d bids; %s asked for the least, %s a core-second, and the second price is %s",
		b.Reveals, b.Bids, b.Winner, rateOfBid(b, b.Price), escrow.Credits(b.Rate-b.ForgoneRate))
	s.once("award "+b.Winner, "award", "The winner's pay does not depend on its own bid, and a winner earns at least what a loser can expect. So it is best to bid the true cost.",
		"%s wins, at %s a core-second: the second price, and %s because a winner cannot be a validator", b.Winner, escrow.Credits(b.Rate), escrow.Credits(b.ForgoneRate))
}

// paidWork returns the millionths of a core-second for which a run of a build is paid, if it lasts so long.
func paidWork(b *gavelv1.Build, millis int64) int64 {
	return b.PaidCpuMillis * (b.FixedMillis + millis)
}

// rateOfBid returns the price of a core-second in a bid, which is the price of the build's declared size.
func rateOfBid(b *gavelv1.Build, price int64) escrow.Credits {
	return build.RateOfPrice(escrow.Credits(price), paidWork(b, b.Size.GetMillis()))
}

func (s *story) firstBuild(b *gavelv1.Build) {
	for _, name := range b.Defaulted {
		s.once("defaulted "+name, "default", "", "%s did not deliver: the next best bid takes its place", name)
	}
	if b.StartedMillis > 0 {
		s.once("started "+b.Winner, "build", "In there the build has its inputs and the machine's tools, and no network.", "%s builds it in a sandbox", b.Winner)
	}
	if b.CommittedMillis > 0 {
		s.once("committed "+b.Winner, "commit", "It cannot change its result any more, and nobody knows yet who will check it.", "%s is done and has committed to its result", b.Winner)
	}
}

func (s *story) rebuilds(b *gavelv1.Build) {
	seats, panel := workersOf(b, build.RoundFirst, anyState), workersOf(b, build.RoundPanel, anyState)
	if len(seats) > 0 {
		s.once("draw "+enumerate(seats), "draw", "They are drawn at random, after the builder committed to its result, and no two belong to one operator.",
			"the validators %s, drawn from %d others, build it again", enumerate(seats), int(b.Eligible)-1)
	}
	if done := workersOf(b, build.RoundFirst, committed); len(done) > 0 && len(done) == int(b.Validators) {
		s.once("rebuilt", "reveal", "Results are revealed only now, so nobody could copy one, and nobody can change one any more.", "%s have committed to theirs", enumerate(done))
	}
	if again := workersOf(b, build.RoundRecheck, anyState); len(again) > 0 {
		s.once("recheck", "recheck", "If each of them gets another result than before, the build is the reason and not the builder.", "the results differ: all three build it once more")
	}
	if len(panel) > 0 {
		s.once("panel "+enumerate(panel), "panel", "They cannot tell this from any other build, so they cannot take sides.",
			"the results still differ, so %d more workers build it: %s", len(panel), enumerate(panel))
	}
}

// showActivity shows which step the build is waiting for.
func (s *story) showActivity(b *gavelv1.Build) {
	switch b.State {
	case build.Queued.String():
		s.screen.showActivity("waiting for the auction …")
	case build.Bidding.String():
		s.screen.showActivity(fmt.Sprintf("%s %d sealed bids", strings.Repeat("▪", int(b.Bids)), b.Bids))
	case build.Revealing.String():
		s.screen.showActivity(fmt.Sprintf("%d of %d bids are opened …", b.Reveals, b.Bids))
	case build.Settled.String():
	default:
		var busy []string
		for _, a := range b.Attempts {
			if a.State == build.AttemptStarted.String() {
				busy = append(busy, a.Worker)
			}
		}
		if len(busy) > 0 {
			s.screen.showActivity(enumerate(busy) + " building …")
		} else {
			s.screen.showActivity("waiting for the workers …")
		}
	}
}

// openings shows which worker got which result, with one line for each digest.
func (s *story) openings(b *gavelv1.Build) {
	if s.told["openings"] {
		return
	}
	own := make(map[string]string)     // a worker's first result
	holders := make(map[string]string) // by digest
	var order []string
	for _, a := range b.Attempts {
		digest := hex.EncodeToString(a.Result)
		if digest == "" {
			continue
		}
		name := a.Worker
		if a.Round == build.RoundRecheck.String() {
			if own[a.Worker] == digest {
				continue // the second result is the same as the first
			}
			name += " again"
		} else {
			own[a.Worker] = digest
		}
		if holders[digest] == "" {
			order = append(order, digest)
			holders[digest] = name
		} else {
			holders[digest] += ", " + name
		}
	}
	s.told["openings"] = true
	for i, digest := range order {
		label := ""
		if i == 0 {
			label = "results"
		}
		s.screen.step(label, "%s…  %s", digest[:12], holders[digest])
	}
}

func anyState(*gavelv1.Attempt) bool { return true }

func committed(a *gavelv1.Attempt) bool { return a.CommittedMillis > 0 }

// workersOf returns the workers of a round whose attempts satisfy test, without the builder. It omits a worker that went
// silent, because another worker has replaced it.
func workersOf(b *gavelv1.Build, round build.Round, test func(*gavelv1.Attempt) bool) (names []string) {
	for _, a := range b.Attempts {
		builder := round == build.RoundFirst && a.Seat == 0
		if a.Round == round.String() && !builder && a.State != build.AttemptSilent.String() && test(a) {
			names = append(names, a.Worker)
		}
	}
	return names
}

// enumerate joins names as in "a, b and c".
func enumerate(names []string) string {
	if len(names) < 2 {
		return strings.Join(names, "")
	}
	return strings.Join(names[:len(names)-1], ", ") + " and " + names[len(names)-1]
}
