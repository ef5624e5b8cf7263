package display

import (
	"fmt"

	"gavel/internal/display/words"
	"gavel/raftfsm/build"
)

// Auction returns a line that describes the state of a lease pool's candle auction, and until when it takes bids.
func Auction(rules *build.LeaseRules, a *build.Candle, now int64) string {
	head := fmt.Sprintf("auction %d has %s", a.Number, words.Count(len(a.Bids), "bid"))
	deadline := max(now+1, a.Deadline) // the farm acts on a deadline at its next tick
	switch a.State {
	case build.CandleOpening:
		return fmt.Sprintf("%s, and ends %s. Every bid counts until its ending period begins, %s", head, When(now, deadline+rules.EndingMillis), When(now, deadline))
	case build.CandleEnding:
		return fmt.Sprintf("%s, and ends %s. A new bid may be too late, because the closing time is drawn afterwards", head, When(now, deadline))
	case build.CandleClosing:
		return head + ", and has ended. Its closing time is being drawn"
	}
	return fmt.Sprintf("auction %d begins with its first bid", a.Number+1)
}

// ClosedAt returns the drawn closing time of an auction. Bids from that time on did not count.
func ClosedAt(rules *build.LeaseRules, l *build.CandleClose) int64 {
	return l.EndingAt + int64(l.Step)*(rules.EndingMillis/int64(rules.Samples))
}

// Elapsed formats the time from an auction's first bid to the farm time `at`, such as "34.5 s".
func Elapsed(rules *build.LeaseRules, l *build.CandleClose, at int64) string {
	began := l.EndingAt - rules.OpeningMillis
	return fmt.Sprintf("%.1f s", float64(max(0, at-began))/1000)
}

// Closing says when an auction ended, and which closing time was drawn.
func Closing(rules *build.LeaseRules, l *build.CandleClose, now int64) string {
	return fmt.Sprintf("auction %d ended %s. The drawn closing time is %s after the first bid (number %d of %d possible times)",
		l.Number, When(now, l.EndingAt+rules.EndingMillis), Elapsed(rules, l, ClosedAt(rules, l)), l.Step+1, rules.Samples)
}
