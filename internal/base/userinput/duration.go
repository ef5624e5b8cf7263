package userinput

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"gavel/internal/base/lazyregexp"
)

// ErrTooLong says that a duration is longer than time.Duration can hold, some 292 years.
var ErrTooLong = errors.New("the duration is longer than 290 years")

// units lists the units of time that people write, with Go's name for each. For a unit that Go lacks, the field times
// is its length in hours.
var units = map[string]struct {
	name  string
	times time.Duration
}{
	"ns": {"ns", 1}, "us": {"us", 1}, "µs": {"us", 1}, "μs": {"us", 1}, "ms": {"ms", 1},
	"s": {"s", 1}, "sec": {"s", 1}, "secs": {"s", 1}, "second": {"s", 1}, "seconds": {"s", 1},
	"m": {"m", 1}, "min": {"m", 1}, "mins": {"m", 1}, "minute": {"m", 1}, "minutes": {"m", 1},
	"h": {"h", 1}, "hr": {"h", 1}, "hrs": {"h", 1}, "hour": {"h", 1}, "hours": {"h", 1},
	"d": {"h", 24}, "day": {"h", 24}, "days": {"h", 24},
	"w": {"h", 7 * 24}, "week": {"h", 7 * 24}, "weeks": {"h", 7 * 24},
}

var (
	durationPart = lazyregexp.New(`^([0-9]+\.?[0-9]*|\.[0-9]+)(\pL*)`)
	errDuration  = errors.New("want a number and its unit, such as 90s, 10m, 1h30m or 1d")
)

// Duration reads a duration as Go does, and also in whole days of 24 hours and weeks, and with
// longer units, such as 10min.
func Duration(text string) (time.Duration, error) {
	rest := strings.TrimSpace(text)
	rest, negative := strings.CutPrefix(rest, "-")
	if !negative {
		rest = strings.TrimPrefix(rest, "+")
	}
	if rest == "0" {
		return 0, nil
	}
	var sum time.Duration
	for first := true; first || rest != ""; first = false {
		part := durationPart.FindStringSubmatch(rest)
		if part == nil {
			return 0, errDuration
		}
		rest = rest[len(part[0]):]
		if part[2] == "" {
			return 0, fmt.Errorf("%s has no unit: %w", part[1], errDuration)
		}
		unit, ok := units[part[2]]
		if !ok && part[2] != "M" { // M may mean minutes or months
			unit, ok = units[strings.ToLower(part[2])]
		}
		if !ok {
			return 0, fmt.Errorf("%q is not a unit: %w", part[2], errDuration)
		}
		if unit.times > 1 && strings.Contains(part[1], ".") {
			return 0, fmt.Errorf("%s is not a whole number of days or weeks: write it in hours, such as 36h", part[0])
		}
		d, err := time.ParseDuration(part[1] + unit.name)
		if err != nil || d > (1<<63-1-sum)/unit.times {
			return 0, ErrTooLong
		}
		sum += d * unit.times
	}
	if negative {
		sum = -sum
	}
	return sum, nil
}
