package worker

import (
	"time"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// reserveForBid reserves the newest stored result of an action for a bid in the given auction, so that the
// result is not deleted before r.UntilMillis. It returns false if there is no such result, or if the reserved
// results would exceed the size or count limit.
func (k *keptResults) reserveForBid(auction, action build.ID, class string, r *finishedRecord, now time.Time, commit func(*build.Opening) (build.ID, error)) (bool, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	assignment, a, found, err := k.newestResult(action, class)
	if err != nil || !found {
		return false, err
	}
	fits, err := k.canReserve(assignment, now)
	if err != nil {
		return false, err
	}
	if !fits {
		k.log.Info("no finished result is bid: those promised already take all the room", "build", full(r.Build), "limit_bytes", k.limit)
		return false, nil
	}
	r.From = assignment
	if r.Commitment, err = commit(&a.Opening); err != nil {
		k.log.Warn("no finished result is bid: it cannot be read", "build", full(r.Build), "why", err)
		return false, nil
	}
	return true, k.stateDB.Put(bucketFinished, auction, r)
}

// newestResult finds an action's most recent stored result in the given class. Results of other classes were
// made with other tools than the validators have now. It skips commands that hit a limit, because they may end
// differently on another machine.
func (k *keptResults) newestResult(action build.ID, class string) (assignment build.ID, r attemptRecord, found bool, err error) {
	err = k.stateDB.Each(bucketAttempts, func(key build.ID, raw []byte) error {
		var a attemptRecord
		if err := wire.Decode(raw, &a); err != nil {
			return err
		}
		if a.Action == action && a.Class == class && action != (build.ID{}) && a.Opening.Summary.Status == build.StatusExited && (!found || a.WallMillis > r.WallMillis) {
			assignment, r, found = key, a, true
		}
		return nil
	})
	return assignment, r, found, err
}

// canReserve reports whether one more result can be reserved for a bid within the size and count limits.
// tidy never deletes reserved results, so only this check limits them. The caller holds k.mu.
func (k *keptResults) canReserve(assignment build.ID, now time.Time) (bool, error) {
	pins, err := k.reservedAssignments(now)
	if err != nil {
		return false, err
	}
	pins[assignment] = true
	var bytes int64
	err = k.stateDB.Each(bucketAttempts, func(key build.ID, raw []byte) error {
		if !pins[key] {
			return nil
		}
		var a attemptRecord
		if err := wire.Decode(raw, &a); err != nil {
			return err
		}
		bytes += a.DiskBytes
		return nil
	})
	return bytes <= k.limit && len(pins) <= keptBuilds, err
}

// reservedAssignments returns the assignments whose results must not be deleted, because they were offered in
// auctions that the worker may still win, or has won. The caller holds k.mu.
func (k *keptResults) reservedAssignments(now time.Time) (map[build.ID]bool, error) {
	out := make(map[build.ID]bool)
	err := eachPromise(k.stateDB, func(auction build.ID, f *finishedRecord) {
		if _, won := k.awarded[auction]; won || now.UnixMilli() < f.UntilMillis {
			out[f.From] = true
		}
	})
	return out, err
}

// release deletes the finishedRecords of builds that are over, so that tidy may delete the results that they
// reserved. A build counts as over if it was assigned to this worker and the farm has not listed it for
// keptAfterSettled. The farm does not list builds that other workers won, so the results offered for those
// builds stay reserved until UntilMillis. The caller holds k.mu.
func (k *keptResults) release(now time.Time, busy map[build.ID]bool) error {
	awarded := make(map[build.ID]time.Time)
	var over []build.ID
	err := eachPromise(k.stateDB, func(auction build.ID, f *finishedRecord) {
		last, had := k.awarded[auction]
		switch {
		case busy[f.Build]:
			awarded[auction] = now
		case had && now.Sub(last) < keptAfterSettled:
			awarded[auction] = last
		case had:
			over = append(over, auction)
		}
	})
	if err != nil {
		return err
	}
	if err := k.stateDB.Delete(bucketFinished, over...); err != nil {
		return err
	}
	k.awarded = awarded
	return nil
}
