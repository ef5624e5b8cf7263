// Package statement computes the monthly statements of a farm's accounts, as CSV and as a signed invoice. It only
// replays the farm's log and never asks a coordinator, so anybody who has the log computes the same lines. Only the
// project, job and commit of a build come from the caller. An account's opening balance plus its lines
// equals its closing balance exactly.
package statement

import (
	"fmt"
	"time"

	"gavel/internal/base/userinput"
)

// Month is a calendar month in UTC.
type Month struct{ start time.Time }

const monthLayout = "2006-01"

// ParseMonth reads a month such as 2026-12.
func ParseMonth(text string) (Month, error) {
	start, err := time.Parse(monthLayout, userinput.Word(text))
	if err != nil {
		return Month{}, fmt.Errorf("%q is not a month: write year and month as in 2026-12", text)
	}
	return Month{start}, nil
}

// MonthOf is the month in which a time lies.
func MonthOf(t time.Time) Month {
	year, month, _ := t.UTC().Date()
	return Month{time.Date(year, month, 1, 0, 0, 0, 0, time.UTC)}
}

func (m Month) String() string { return m.start.Format(monthLayout) }

// Compare is −1 for a time before the month, 0 for one in it, and 1 for a later one.
func (m Month) Compare(t time.Time) int {
	switch {
	case t.Before(m.start):
		return -1
	case t.Before(m.start.AddDate(0, 1, 0)):
		return 0
	}
	return 1
}
