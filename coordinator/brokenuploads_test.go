package coordinator

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"gavel/cas/remote"
)

// refusingBucket notes how old the uploads must be that it is asked to remove.
type refusingBucket struct {
	remote.Service
	ages []time.Duration
}

func (b *refusingBucket) RemoveBroken(_ context.Context, before time.Time) (int, error) {
	b.ages = append(b.ages, time.Since(before))
	return 0, errors.New("access denied")
}

func TestBrokenUploadsAreLookedForAgainAfterAFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 90*time.Minute)
		defer cancel()
		b := new(refusingBucket)
		new(stores).removeBrokenUploads(ctx, b, slog.New(slog.DiscardHandler))
		if len(b.ages) != 2 || b.ages[1] != 24*time.Hour {
			t.Errorf("in 90 minutes it asked for uploads of the ages %v", b.ages)
		}
	})
}
