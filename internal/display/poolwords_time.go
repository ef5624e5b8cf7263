package display

import "fmt"

// When formats the farm time `at` relative to the time `now`, such as "in about 12 s" or "3 min ago".
func When(now, at int64) string {
	if at > now {
		return "in about " + formatSpan(at-now)
	}
	if now-at < 1000 {
		return "just now"
	}
	return formatSpan(now-at) + " ago"
}

// formatSpan formats a duration in milliseconds, rounded to the largest unit of which it has at least two.
func formatSpan(millis int64) string {
	const second, minute, hour, day = 1000, 60_000, 3_600_000, 86_400_000
	rounded := func(unit int64) int64 { return max(1, (millis+unit/2)/unit) }
	switch {
	case rounded(second) < 120:
		return fmt.Sprintf("%d s", rounded(second))
	case rounded(minute) < 120:
		return fmt.Sprintf("%d min", rounded(minute))
	case rounded(hour) < 48:
		return fmt.Sprintf("%d h", rounded(hour))
	}
	return fmt.Sprintf("%d days", rounded(day))
}
