package audit

import (
	"context"
	"errors"
	"time"

	"gavel/internal/base/retry"
	"gavel/verify/tlog"
)

const (
	// firstEpochPatience is several times the length of an epoch.
	firstEpochPatience = 10 * time.Second
	firstEpochPause    = 500 * time.Millisecond
)

var errNoEpoch = errors.New("no epoch could be replayed")

// growing is a source that reads from a running farm.
type growing interface{ Grows() }

// awaitFirstEpoch repeats an audit while a running farm has published no epoch. A new farm's first build ends before its first epoch.
func awaitFirstEpoch(ctx context.Context, src tlog.Source, audit func() (*Report, error)) (*Report, error) {
	_, grows := src.(growing)
	for deadline := time.Now().Add(firstEpochPatience); ; {
		report, err := audit()
		if !grows || !errors.Is(err, errNoEpoch) || !time.Now().Before(deadline) || !retry.Pause(ctx, firstEpochPause) {
			return report, err
		}
	}
}
