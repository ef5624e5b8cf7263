package worker

import (
	"crypto/sha256"
	"maps"
	"slices"
	"sync"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// estimator predicts the duration of a build from past builds. The worker uses it for the finish time in a bid, and for
// the number of builds that it offers to take from a pool.
//
// The estimate is the median of the action's past durations. Without those it is the median of all builds on the
// platform, or else defaultEstimateMillis. It never exceeds the build's timeout. If the action has no past durations
// but the requester declared a time, a bid states that time instead.
//
// The estimator knows an action only by its digest, because a worker may not read an action before it is assigned.
type estimator struct {
	rs records

	mu      sync.Mutex
	unsaved map[build.ID]*durationRecord // newer than those in rs; a record never changes, and a crash loses it
}

func newEstimator(rs records) *estimator {
	return &estimator{rs: rs, unsaved: map[build.ID]*durationRecord{}}
}

// durations returns the newest durations of an action or a platform. The caller must not change them.
func (e *estimator) durations(key build.ID) ([]int64, error) {
	e.mu.Lock()
	r := e.unsaved[key]
	e.mu.Unlock()
	if r != nil {
		return r.Millis, nil
	}
	r = new(durationRecord)
	_, err := e.rs.Get(bucketDurations, key, r)
	return r.Millis, err
}

// save writes the durations that are only in memory, in one transaction.
func (e *estimator) save() error {
	all := map[build.ID]wire.Record{}
	e.mu.Lock()
	for key, r := range e.unsaved {
		all[key] = r
	}
	e.mu.Unlock()
	if err := e.rs.PutAll(bucketDurations, all); err != nil {
		return err
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	maps.DeleteFunc(e.unsaved, func(key build.ID, r *durationRecord) bool { return all[key] == r })
	return nil
}

func platformKey(platform string) build.ID {
	return sha256.Sum256([]byte("platform/" + platform))
}

// estimate returns the expected time in milliseconds from getting a slot to committing.
func (e *estimator) estimate(action build.ID, platform string, timeoutMillis int64) (int64, error) {
	guess := int64(defaultEstimateMillis)
	for _, key := range []build.ID{action, platformKey(platform)} {
		past, err := e.durations(key)
		if err != nil {
			return 0, err
		}
		if len(past) > 0 {
			guess = median(past)
			break
		}
	}
	return min(guess, timeoutMillis), nil
}

// bidMillis returns the build time to state in a bid. If the worker has built the action before, this
// is the measured time, not the time that the requester declared. The declared time is the same for all
// bidders, so it would never let a faster machine win.
func (e *estimator) bidMillis(c call) (int64, error) {
	past, err := e.durations(c.action)
	if err != nil || len(past) == 0 && c.declaredMillis > 0 {
		return c.declaredMillis, err
	}
	return e.estimate(c.action, c.platform, c.timeoutMillis)
}

// medianMillis returns the median build time on the slowest of the given platforms, in milliseconds.
// Without past builds it returns defaultUnitMillis.
func (e *estimator) medianMillis(platforms []string) (int64, error) {
	slowest := int64(0)
	for _, p := range platforms {
		past, err := e.durations(platformKey(p))
		if err != nil {
			return 0, err
		}
		if len(past) > 0 {
			slowest = max(slowest, median(past))
		}
	}
	if slowest == 0 {
		return defaultUnitMillis, nil
	}
	return slowest, nil
}

// recordDuration records in memory how long a build took. It does not write to disk, because that would delay the commitment.
func (e *estimator) recordDuration(action build.ID, platform string, millis int64) error {
	for _, key := range []build.ID{action, platformKey(platform)} {
		past, err := e.durations(key)
		if err != nil {
			return err
		}
		e.mu.Lock()
		if r := e.unsaved[key]; r != nil { // another build may have ended meanwhile
			past = r.Millis
		}
		e.unsaved[key] = &durationRecord{append(slices.Clone(past[max(0, len(past)+1-estimateSamples):]), millis)}
		e.mu.Unlock()
	}
	return nil
}

// prune limits the number of duration records to estimateActions, by deleting the last ones. Records are sorted by
// digest, so the deleted ones are effectively random.
func (e *estimator) prune() error {
	var keys []build.ID
	err := e.rs.Each(bucketDurations, func(key build.ID, _ []byte) error {
		keys = append(keys, key)
		return nil
	})
	if err != nil || len(keys) <= estimateActions {
		return err
	}
	return e.rs.Delete(bucketDurations, keys[estimateActions:]...)
}

// median returns the lower median.
func median(v []int64) int64 {
	s := slices.Sorted(slices.Values(v))
	return s[(len(s)-1)/2]
}
