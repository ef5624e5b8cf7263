package worker

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// estimator guesses how long a build that declares no size will take, for a bid's finish and an ask's capacity. The guess is the median of the same
// action's past durations, or else of the platform's, or else defaultEstimateMillis, and
// never more than the build's timeout. It can use nothing but the action's digest, because
// a worker may not read an action before it is assigned.
type estimator struct{ rs records }

func platformKey(platform string) build.ID {
	return sha256.Sum256([]byte("platform/" + platform))
}

// estimate returns the expected milliseconds from a free slot to a commitment.
func (e estimator) estimate(action build.ID, platform string, timeoutMillis int64) (int64, error) {
	guess := int64(defaultEstimateMillis)
	for _, key := range []build.ID{action, platformKey(platform)} {
		var r durationRecord
		found, err := e.rs.Get(shelfDurations, key, &r)
		if err != nil {
			return 0, err
		}
		if found && len(r.Millis) > 0 {
			guess = median(r.Millis)
			break
		}
	}
	return min(guess, timeoutMillis), nil
}

// promise returns the time that a bid promises. The worker's own time for the same action comes before the declared
// one, which is the same for all bidders. Otherwise a faster machine could never win by its speed.
func (e estimator) promise(c call) (int64, error) {
	known, err := e.rs.Get(shelfDurations, c.action, new(durationRecord))
	if err != nil || !known && c.declaredMillis > 0 {
		return c.declaredMillis, err
	}
	return e.estimate(c.action, c.platform, c.timeoutMillis)
}

// usual returns how many milliseconds a build takes on the slowest of some platforms: the
// median of past builds, or defaultUnitMillis if there are none.
func (e estimator) usual(platforms []string) (int64, error) {
	slowest := int64(0)
	for _, p := range platforms {
		var r durationRecord
		found, err := e.rs.Get(shelfDurations, platformKey(p), &r)
		if err != nil {
			return 0, err
		}
		if found && len(r.Millis) > 0 {
			slowest = max(slowest, median(r.Millis))
		}
	}
	if slowest == 0 {
		return defaultUnitMillis, nil
	}
	return slowest, nil
}

// learn remembers how long a build took.
func (e estimator) learn(action build.ID, platform string, millis int64) error {
	for _, key := range []build.ID{action, platformKey(platform)} {
		var r durationRecord
		if _, err := e.rs.Get(shelfDurations, key, &r); err != nil {
			return err
		}
		r.Millis = append(r.Millis, millis)
		r.Millis = r.Millis[max(0, len(r.Millis)-estimateSamples):]
		if err := e.rs.Put(shelfDurations, key, &r); err != nil {
			return err
		}
	}
	return nil
}

// forget deletes durations beyond estimateActions. The records are in order of their
// digests, so the deleted ones are as good as random.
func (e estimator) forget() error {
	var keys []build.ID
	err := e.rs.Each(shelfDurations, func(key build.ID, _ []byte) error {
		keys = append(keys, key)
		return nil
	})
	if err != nil || len(keys) <= estimateActions {
		return err
	}
	return e.rs.Delete(shelfDurations, keys[estimateActions:]...)
}

// median returns the lower median.
func median(v []int64) int64 {
	s := slices.Sorted(slices.Values(v))
	return s[(len(s)-1)/2]
}

// pricer sets the price of a bid.
type pricer interface {
	Price(millis int64) (escrow.Credits, error)
}

// flatPrice is the same for every build.
type flatPrice escrow.Credits

// Price implements pricer.
func (p flatPrice) Price(int64) (escrow.Credits, error) { return escrow.Credits(p), nil }

// secondPrice is a rate for a second.
type secondPrice escrow.Credits

// Price implements pricer; it rounds up, so that a bid covers its cost.
func (p secondPrice) Price(millis int64) (escrow.Credits, error) {
	c, err := escrow.Credits(p).MulDivCeil(millis, 1000)
	if err != nil {
		return 0, fmt.Errorf("pricing %d ms at %s credits a second: %w", millis, escrow.Credits(p), err)
	}
	return c, nil
}
