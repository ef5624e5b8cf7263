// Package words formats numbers, sizes, durations and paths for messages. It never chooses a message's content, and
// never writes output. The same value always gives the same text, so that tests and scripts can rely on it.
package words

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"gavel/internal/base/plural"
	"gavel/verify/diff"
)

// ShownPaths is how many paths a message names.
const ShownPaths = 4

// Paths returns the first paths of a list, in a form that a terminal can show.
func Paths(list []string) string {
	var shown []string
	for _, p := range list[:min(len(list), ShownPaths)] {
		shown = append(shown, diff.QuoteWhole(p))
	}
	text := strings.Join(shown, ", ")
	if more := len(list) - len(shown); more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}

// First returns the first words of a command or a list, in a form that a terminal can show.
func First(list []string) string {
	const maximum = 3
	out := make([]string, 0, maximum+1)
	for _, w := range list[:min(len(list), maximum)] {
		out = append(out, diff.Quote(w))
	}
	if len(list) > maximum {
		out = append(out, "…")
	}
	return strings.Join(out, " ")
}

// Count returns a number of things with the singular or plural of the word: "1 bid", "2 bids".
func Count[N ~int | ~int64 | ~uint8 | ~uint32 | ~uint64](n N, thing string) string {
	return plural.Count(n, thing)
}

// PeriodRange names the periods of a lease: "period 4", "periods 1 to 4".
func PeriodRange(first, last uint8) string {
	if first == last {
		return fmt.Sprintf("period %d", first)
	}
	return fmt.Sprintf("periods %d to %d", first, last)
}

// Lasting formats a duration without trailing zero units, such as "2h" for 2h0m0s. A very long duration is given in
// days.
func Lasting(d time.Duration) string {
	const day = 24 * time.Hour
	if d > 100*day {
		return Count(int64(d/day), "day")
	}
	text := d.String()
	if strings.HasSuffix(text, "m0s") {
		text = strings.TrimSuffix(text, "0s")
	}
	if strings.HasSuffix(text, "h0m") {
		text = strings.TrimSuffix(text, "0m")
	}
	return text
}

func LastingMillis(n int64) string { return Lasting(time.Duration(n) * time.Millisecond) }

// Size formats a number of bytes for people, such as "1.5 MB".
func Size(n int64) string {
	if n < 100_000 {
		return strconv.FormatInt(n, 10) + " bytes"
	}
	if n >= 10e9 {
		return fmt.Sprintf("%.1f GB", float64(n)/1e9)
	}
	return fmt.Sprintf("%.1f MB", float64(n)/1e6)
}

// Sentences joins two sentences with a full stop. Either may be empty.
func Sentences(a, b string) string {
	a, b = strings.TrimRight(a, ". "), strings.TrimRight(b, ". ")
	if a == "" || b == "" {
		return a + b
	}
	return a + ". " + strings.ToUpper(b[:1]) + b[1:]
}
