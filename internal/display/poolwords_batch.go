package display

import (
	"fmt"
	"strings"

	"gavel/internal/display/words"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// maxNamed bounds the accounts that one line names.
const maxNamed = 4

// Epoch returns a line that describes the current round (epoch) of a pool that auctions many builds at once. While the
// round takes builds, the line also says when their prices will be fixed.
func Epoch(e *build.Epoch, now int64) string {
	switch e.State {
	case build.EpochIdle:
		return fmt.Sprintf("epoch %d begins when a build is submitted", e.Number+1)
	case build.EpochGathering:
		return fmt.Sprintf("builds wait for epoch %d to begin", e.Number+1)
	case build.EpochRunning:
		return fmt.Sprintf("epoch %d takes builds, and fixes their prices %s", e.Number, When(now, max(now+1, e.Deadline)))
	}
	return fmt.Sprintf("epoch %d is beginning, and the workers open their sealed asks", e.Number)
}

// Payment returns a line that says how much one worker is paid in an auction for many builds at once (a lot). The
// auction must be decided. The worker is the one that made the offer lot.Asks[i]. Under VCG pricing, the line also
// lists the other workers' offers that make up this amount.
func Payment(rules *build.BatchRules, lot *build.LotCase, i int, name func(build.ID) string) string {
	a := &lot.Asks[i]
	builds := words.Count(a.Given, "build")
	text := fmt.Sprintf("%s is paid %s for %s", name(a.Worker), lot.Paid[i], builds)
	if rules.Metered { // a build is paid this price times its core-seconds, so the sum means nothing
		text = fmt.Sprintf("%s is paid %s a core-second for %s", name(a.Worker), lot.Paid[i]/escrow.Credits(max(1, a.Given)), builds)
	}
	if rules.Pricing != auction.PricingVCG {
		return text
	}
	parts, cost := replacements(rules.Reserve, lot, i, name)
	if cost != lot.Paid[i] { // gavel pool verify reports a wrong payment
		return text
	}
	return fmt.Sprintf("%s. Without %s, %s", text, name(a.Worker), joinFirst(parts))
}

// replacements describes who would have got the builds that the offer lot.Asks[i] won, had that offer not been made. It
// returns a phrase for each such worker, and the total price of these builds. Builds that nobody else would take count
// at the reserve price. The offers in lot.Asks are sorted by price.
func replacements(reserve escrow.Credits, lot *build.LotCase, i int, name func(build.ID) string) (parts []string, cost escrow.Credits) {
	left := lot.Asks[i].Given
	for j := range lot.Asks {
		other := &lot.Asks[j]
		n := min(left, other.Capacity-other.Given)
		if j == i || n == 0 || other.Price > reserve {
			continue
		}
		parts = append(parts, fmt.Sprintf("%s would build %d more at %s", name(other.Worker), n, other.Price))
		cost += other.Price * escrow.Credits(n)
		left -= n
	}
	if left > 0 {
		parts = append(parts, fmt.Sprintf("%s would cost the reserve price of %s", words.Count(left, "build"), reserve))
		cost += reserve * escrow.Credits(left)
	}
	return parts, cost
}

// joinFirst joins the first maxNamed parts with commas, and appends "and N more" for the rest.
func joinFirst(parts []string) string {
	text := strings.Join(parts[:min(len(parts), maxNamed)], ", ")
	if more := len(parts) - maxNamed; more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}
