package audit

import (
	"context"
	"errors"
	"time"

	"gavel/internal/base/retry"
)

const (
	// firstEpochTimeout is how long an audit waits for a new farm to publish its first epoch. It is several times the
	// length of an epoch.
	firstEpochTimeout = 10 * time.Second
	firstEpochPause   = 500 * time.Millisecond
)

var errNoEpoch = errors.New("no epoch could be replayed")

// growing is implemented by log sources that read from a running farm, whose log may still grow.
type growing interface{ Grows() }

// awaitFirstEpoch calls audit, and retries for up to firstEpochTimeout while the log has no epoch yet. It retries only
// if grows is true. The wait is needed because a new farm finishes its first build before it publishes its first epoch.
func awaitFirstEpoch(ctx context.Context, grows bool, audit func() (*Report, error)) (*Report, error) {
	for deadline := time.Now().Add(firstEpochTimeout); ; {
		report, err := audit()
		if !grows || !errors.Is(err, errNoEpoch) || !time.Now().Before(deadline) || !retry.Pause(ctx, firstEpochPause) {
			return report, err
		}
	}
}
