package lineageindex

import (
	"bytes"
	"context"
	"encoding/binary"
	"time"

	"go.etcd.io/bbolt"

	"gavel/raftfsm/wire"
)

// Expire removes the steps of builds that settled more than a day before a time, and the directories that only they had. It
// keeps each build's item, which tells an expired step from one that is not indexed yet. It reads the whole index, so it
// waits until one part in expireShare of the indexed items may go. After a crash the next call goes on.
func (x *Index) Expire(ctx context.Context, before time.Time) error {
	day := dayOf(before.UnixMilli())
	end, err := x.beginExpiry(day)
	if end == nil || err != nil {
		return err
	}
	old := func(k []byte) bool { return bytes.Compare(k, end[:]) < 0 }
	oldRun := func(_ reading, k, _ []byte) bool { return old(k) }
	// Whatever leads to a run goes before the run. A directory's mark goes before its entries, because it says that they are there.
	for _, step := range []struct {
		in   bucket
		goes func(r reading, k, v []byte) bool
	}{
		{bucketMade, func(_ reading, k, _ []byte) bool {
			run := runKey(k[len(k)-len(end):]).inverted()
			return old(run[:])
		}},
		{bucketBlobs, func(_ reading, _, v []byte) bool {
			m := readMark(v) // a list of packages has no day if an earlier release has indexed it
			return m.day > 0 && m.day < day
		}},
		{bucketUses, func(r reading, k, _ []byte) bool {
			to := k[len(node{})+1:]
			if k[len(node{})] == toRun {
				return old(to)
			}
			holder, _ := r.in(bucketBlobs).Cursor().Seek(to)
			return !bytes.HasPrefix(holder, to)
		}},
		{bucketWorkers, func(_ reading, _, v []byte) bool {
			var w known
			return wire.Decode(v, &w) == nil && dayOf(w.WallMillis) < day
		}},
		{bucketGone, oldRun}, {bucketResults, oldRun}, {bucketRuns, oldRun},
	} {
		if err := x.remove(ctx, step.in, step.goes); err != nil {
			return err
		}
	}
	return nil
}

// beginExpiry returns the key of the first run that stays, or nil if too few may go. It records the day first, so that a recall
// never claims more than the index has. The day is the sequence of bucketGone, and the item is that of bucketBuilds.
func (x *Index) beginExpiry(day uint32) (end *runKey, err error) {
	err = x.read(func(r reading) error {
		c, next := r.in(bucketRuns).Cursor(), r.in(bucketLayout).Sequence()
		k, _ := c.First()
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
		return builds.SetSequence(max(builds.Sequence(), binary.BigEndian.Uint64(end[:])))
	})
}

// remove deletes keys of a bucket in short transactions, between which follow goes on.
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
				if n++; goes(r, k, v) {
					keys = append(keys, bytes.Clone(k))
				}
			}
			from = bytes.Clone(k)
			for _, k := range keys {
				if err := r.in(in).Delete(k); err != nil {
					return err
				}
			}
			return nil
		})
		x.writing.Unlock()
	}
	return err
}

// expired reports whether the steps of a build have left the index.
func (x *Index) expired(id [32]byte) (is bool, err error) {
	err = x.read(func(r reading) error {
		item := r.in(bucketBuilds).Get(id[:])
		is = item != nil && binary.BigEndian.Uint64(item) < r.in(bucketBuilds).Sequence()
		return nil
	})
	return is, err
}

// since returns the wall time before which steps have left the index, or 0.
func (x *Index) since() (wallMillis int64, err error) {
	err = x.read(func(r reading) error {
		wallMillis = max(0, int64(r.in(bucketGone).Sequence())-1) * dayMillis
		return nil
	})
	return wallMillis, err
}
