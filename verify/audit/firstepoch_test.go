package audit

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// When auctions began to close early, a program that audited a new farm after its first build found no epoch.
func TestAnAuditWaitsOnlyForARunningFarmsFirstEpoch(t *testing.T) {
	for name, c := range map[string]struct {
		grows       bool
		comes, took time.Duration
		want        error
	}{
		"a running farm":  {true, 2 * time.Second, 2 * time.Second, nil},
		"no epoch at all": {true, time.Hour, firstEpochTimeout, errNoEpoch},
		"a copy":          {false, 2 * time.Second, 0, errNoEpoch},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			_, err := awaitFirstEpoch(t.Context(), c.grows, func() (*Report, error) {
				if time.Since(began) < c.comes {
					return nil, errNoEpoch
				}
				return new(Report), nil
			})
			if took := time.Since(began); !errors.Is(err, c.want) || took != c.took {
				t.Errorf("%s: %v after %v, want %v after %v", name, err, took, c.want, c.took)
			}
		})
	}
}
