package audit

import (
	"context"
	"errors"
	"time"

	"gavel/internal/base/retry"
)

const (
	// firstEpochPatience is several times the length of an epoch.
	firstEpochPatience = 10 * time.Second
	firstEpochPause    = 500 * time.Millisecond
)

var errNoEpoch = errors.New("no epoch could be replayed")

// growing is a source that reads from a running farm.
type growing interface{ Grows() }

// awaitFirstEpoch repeats an audit while a log that may grow has no epoch. A new farm's first build ends before its first epoch.
func awaitFirstEpoch(ctx context.Context, grows bool, audit func() (*Report, error)) (*Report, error) {
	for deadline := time.Now().Add(firstEpochPatience); ; {
		report, err := audit()
		if !grows || !errors.Is(err, errNoEpoch) || !time.Now().Before(deadline) || !retry.Pause(ctx, firstEpochPause) {
			return report, err
		}
	}
}
