package storage

import (
	"cmp"
	"fmt"
	"math"
	"strings"
	"time"

	"gavel/internal/base/userinput"
	"gavel/internal/node/diskbudget"
	"gavel/raftfsm/build"
)

const (
	forever   = math.MaxInt64 // in a build.Periods
	keeperDay = 24 * time.Hour
)

// names lists the configuration keys of the retention periods, in the order of build.Periods.
var names = [...]string{"retain", "retain_proofs", "retain_logs", "store_lease"}

// defaults are the retention periods of a farm whose founding coordinators configured none.
var defaults = build.Periods{DefaultRetention.Milliseconds(), (365 * keeperDay).Milliseconds(), forever, diskbudget.DefaultLease.Milliseconds()}

// ParseKeys parses the retention settings of a configuration. An empty string means that the setting is not set.
func ParseKeys(retain, proofs, logs, lease string) (keys build.Periods, _ error) {
	for i, text := range []string{retain, proofs, logs, lease} {
		if strings.TrimSpace(text) == "" {
			continue
		}
		parse := ParseRetention
		if names[i] == "store_lease" {
			parse = diskbudget.ParseLease
		}
		d, err := parse(text)
		if err != nil {
			return keys, userinput.At(names[i], "is invalid: %v", err)
		}
		keys[i] = cmp.Or(d.Milliseconds(), forever)
	}
	return keys, nil
}

// Periods holds the retention periods that a coordinator applies. A period of 0 means forever.
type Periods struct {
	Blobs, Proofs, Logs time.Duration
	Lease               time.Duration // is never 0
	// Known is false until every member has reported its retention settings. Until then, all periods except Lease are
	// forever.
	Known bool
	// Shortened is when Blobs last got shorter, as far as this coordinator knows.
	Shortened time.Time
}

func periodsOf(inForce build.Periods, known bool) Periods {
	of := func(i int) time.Duration {
		if inForce[i] > forever/int64(time.Millisecond) {
			return 0
		}
		return time.Duration(inForce[i]) * time.Millisecond
	}
	p := Periods{Lease: cmp.Or(of(3), diskbudget.DefaultLease), Known: known}
	if known {
		p.Blobs, p.Proofs, p.Logs = of(0), of(1), of(2)
	}
	return p
}

// Texts returns the periods in human-readable form, by their configuration keys.
func (p Periods) Texts() map[string]string {
	texts := map[string]string{}
	for i, d := range []time.Duration{p.Blobs, p.Proofs, p.Logs, p.Lease} {
		texts[names[i]] = text(d)
	}
	return texts
}

func text(d time.Duration) string {
	switch {
	case d == 0:
		return "forever"
	case d%keeperDay == 0:
		return fmt.Sprintf("%dd", d/keeperDay)
	case d%time.Hour == 0:
		return fmt.Sprintf("%dh", d/time.Hour)
	case d%time.Minute == 0:
		return strings.TrimSuffix(d.String(), "0s")
	}
	return d.String()
}
