package lineageindex

import (
	"bytes"
	"context"
	"encoding/binary"
	"time"

	"go.etcd.io/bbolt"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// Expire stores its state in the bbolt sequence numbers of four buckets:
//   - bucketGone: the first day to keep
//   - bucketBuilds: the first log item to keep
//   - bucketResults: the same item, written once the removal is complete
//   - bucketRuns: the number of removed runs

// Expire removes old steps from the index: those of builds that settled on an earlier day than the time given. It also
// removes the directories that only those steps used.
//
// It keeps the runs that Server.runsToKeep returns. It also keeps each build's position in the transparency log, so
// that an expired step can be told from one that is not indexed yet.
//
// Expire has to read the whole index. So it does nothing until at least the fraction 1/expireShare of the indexed log
// items has expired. After a crash, the next call resumes the work.
func (s *Server) Expire(ctx context.Context, before time.Time) error {
	x, day := s.Index, dayOf(before.UnixMilli())
	end, err := x.beginExpiry(day)
	if end == nil || err != nil {
		return err
	}
	stays, err := s.runsToKeep(ctx, *end, day)
	if err != nil {
		return err
	}
	old := func(k runKey) bool { return k.item() < end.item() && !stays[k] && !x.revived[k.item()] }
	oldRun := func(_ reading, k, _ []byte) bool { return old(runKey(k)) }
	// The order matters. References to a run are deleted before the run. A directory's mark in bucketBlobs is deleted before
	// its entries in bucketUses, because the mark says that those entries exist.
	for _, step := range []struct {
		in   bucket
		goes func(r reading, k, v []byte) bool
	}{
		{bucketMade, func(_ reading, k, _ []byte) bool { return old(makerKey(k)) }},
		{bucketBlobs, func(_ reading, _, v []byte) bool {
			m := readMark(v) // a package list that an earlier release indexed has day 0
			return m.day > 0 && m.day < day
		}},
		{bucketUses, func(r reading, k, _ []byte) bool {
			to := k[len(node{})+1:]
			if k[len(node{})] == toRun {
				return old(runKey(to))
			}
			holder, _ := r.in(bucketBlobs).Cursor().Seek(to)
			return !bytes.HasPrefix(holder, to)
		}},
		{bucketWorkers, func(_ reading, _, v []byte) bool {
			var w knownWorker
			return wire.Decode(v, &w) == nil && dayOf(w.WallMillis) < day
		}},
		{bucketGone, oldRun}, {bucketRuns, oldRun}, {bucketResults, oldRun},
	} {
		if err := x.remove(ctx, step.in, step.goes); err != nil {
			return err
		}
	}
	return x.db.Update(func(tx *bbolt.Tx) error { return reading{tx}.in(bucketResults).SetSequence(end.item()) })
}

// makerKey takes a key of bucketMade, which records that a run made a file, and returns the key of that run.
func makerKey(k []byte) runKey { return runKey(k[len(k)-len(runKey{}):]).inverted() }

// beginExpiry returns the key of the first run to keep, or nil if too few runs have expired. It records the first day
// to keep before anything is removed, so that a recall never claims to cover more than the index has.
func (x *Index) beginExpiry(day uint32) (end *runKey, err error) {
	err = x.read(func(r reading) error {
		c, next := r.in(bucketRuns).Cursor(), r.in(bucketLayout).Sequence()
		done := keyOf(r.in(bucketResults).Sequence(), -1, 0)
		k, _ := c.Seek(done[:])
		if k == nil {
			return nil
		}
		first, stays := binary.BigEndian.Uint64(k), next
		for ; k != nil && stays == next; k, _ = c.Next() {
			if one, err := r.run(runKey(k)); err != nil {
				return err
			} else if dayOf(one.WallMillis) >= day {
				stays = binary.BigEndian.Uint64(k)
			}
		}
		if (stays-first)*expireShare >= next-first {
			end = new(keyOf(stays, -1, 0))
		}
		return nil
	})
	if end == nil || err != nil {
		return nil, err
	}
	return end, x.db.Update(func(tx *bbolt.Tx) error {
		gone, builds := reading{tx}.in(bucketGone), reading{tx}.in(bucketBuilds)
		if err := gone.SetSequence(max(gone.Sequence(), uint64(day))); err != nil {
			return err
		}
		return builds.SetSequence(max(builds.Sequence(), end.item()))
	})
}

// remove deletes the keys of a bucket for which `goes` returns true. It uses short transactions, so that indexing can continue between them.
func (x *Index) remove(ctx context.Context, in bucket, goes func(r reading, k, v []byte) bool) (err error) {
	for from := []byte{}; from != nil && err == nil; {
		if err := ctx.Err(); err != nil {
			return err
		}
		x.writing.Lock()
		err = x.db.Update(func(tx *bbolt.Tx) error {
			r, keys := reading{tx}, [][]byte{}
			c := r.in(in).Cursor()
			k, v := c.Seek(from)
			for n := 0; k != nil && n < batchWrites; k, v = c.Next() {
				n++
				if goes(r, k, v) {
					keys = append(keys, bytes.Clone(k))
				}
			}
			from = bytes.Clone(k)
			for _, k := range keys {
				if err := r.in(in).Delete(k); err != nil {
					return err
				}
			}
			if in == bucketRuns {
				return r.in(in).SetSequence(r.in(in).Sequence() + uint64(len(keys)))
			}
			return nil
		})
		x.writing.Unlock()
	}
	return err
}

// expired reports whether a build is so old that its steps may have been removed from the index.
func (x *Index) expired(id [32]byte) (is bool, err error) {
	_, is, err = x.expiredItem(id)
	return is, err
}

func (x *Index) expiredItem(id [32]byte) (item uint64, is bool, err error) {
	err = x.read(func(r reading) error {
		if raw := r.in(bucketBuilds).Get(id[:]); raw != nil {
			item = binary.BigEndian.Uint64(raw)
			is = item < r.in(bucketBuilds).Sequence()
		}
		return nil
	})
	return item, is, err
}

// revive indexes an expired build again, because a challenge has withdrawn its result. It does nothing if the build has not expired.
func (b *batch) revive(ctx context.Context, log Log, id build.ID) error {
	item, expired, err := b.expiredItem(id)
	if !expired {
		return err
	}
	b.revived[item] = true
	_, err = b.addFromLog(ctx, log, item, id)
	return err
}

// unsearched reports how many steps a recall cannot search because they have expired from the index. All of them
// settled before sinceMillis. Both results are 0 if no expired step can have used the recalled thing, which is the
// argument `of`.
//
// Set `noted` if that thing is a worker or an image. For those, bucketExpired still says whether an expired step used
// them.
func (x *Index) unsearched(of node, noted bool) (sinceMillis int64, steps uint64, err error) {
	err = x.read(func(r reading) error {
		k, _ := r.in(bucketExpired).Cursor().Seek(of[:])
		if day := r.in(bucketGone).Sequence(); day > 1 && (!noted || bytes.Equal(k, of[:])) {
			sinceMillis, steps = int64(day-1)*dayMillis, max(1, r.in(bucketRuns).Sequence())
		}
		return nil
	})
	return sinceMillis, steps, err
}
