package diskbudget

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"gavel/internal/base/userinput"
)

// Unlimited is the size of a store that has no budget.
const Unlimited = "unlimited"

// Size is a store's size limit, either in bytes or as a percentage of its disk. The zero value means no limit.
type Size struct{ bytes, percent int64 }

// ParseSize reads bytes such as "200GB", a share of the disk such as "25%", or Unlimited. Empty is Unlimited.
func ParseSize(text string) (Size, error) {
	word := strings.ToLower(strings.TrimSpace(text))
	if word == "" || word == Unlimited {
		return Size{}, nil
	}
	if number, share := strings.CutSuffix(word, "%"); share {
		if n, err := strconv.ParseInt(strings.TrimSpace(number), 10, 64); err == nil && n >= 1 && n <= 100 {
			return Size{percent: n}, nil
		}
	} else if n, err := userinput.Bytes(word, 1); err == nil && n >= leastBytes && n < 1<<56 { // percents of it fit 63 bits
		return Size{bytes: n}, nil
	}
	return Size{}, fmt.Errorf("%.40q is not a valid store size; want at least %dMiB, such as 200GB, a share of the disk from 1%% to 100%%, or %s", text, leastBytes>>20, Unlimited)
}

// Bytes returns the size on the disk of dir, or 0 if there is no budget.
func (s Size) Bytes(dir string) (int64, error) {
	if s.percent == 0 {
		return s.bytes, nil
	}
	d, err := diskOf(dir)
	if err == nil && d.total == 0 {
		err = fmt.Errorf("the disk that holds %s does not report its size: give the store's size in bytes", dir)
	}
	return d.total / 100 * s.percent, err
}

// ParseLease reads how long a blob stays at least after its last use. Empty is DefaultLease.
func ParseLease(text string) (time.Duration, error) {
	if strings.TrimSpace(text) == "" {
		return DefaultLease, nil
	}
	d, err := userinput.Duration(text)
	if err != nil || d < leastLease {
		return 0, fmt.Errorf("%.40q is not a valid duration; want a time such as 3h or 10m, at least %v", text, leastLease)
	}
	return d, nil
}

// UseEvery returns the interval at which a store must record that a blob is still in use. lease is the period for which
// a use protects a blob from eviction.
func UseEvery(lease time.Duration) time.Duration { return min(time.Hour, lease/usesPerLease) }
