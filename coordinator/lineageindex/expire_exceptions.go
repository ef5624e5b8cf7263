package lineageindex

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"

	"go.etcd.io/bbolt"

	"gavel/cas"
	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
)

// runsToKeep returns the runs that Expire must keep, because without them a bad file would pass verification:
//
//   - a run that is refuted or withdrawn;
//   - a run whose result differs from a reproduced run of the same action, and all reproduced runs of that action;
//   - each account's best run that made an input of a newer step, so that the input is not mistaken for a source file.
//
// day is the first day to keep, and end is the key of the first run to keep. runsToKeep also fills bucketExpired.
func (s *Server) runsToKeep(ctx context.Context, end runKey, day uint32) (map[runKey]bool, error) {
	x, q := s.Index, s.ask(ctx, build.ID{})
	stays, used := map[runKey]bool{}, map[node]bool{}
	err := x.eachKey(ctx, bucketRuns, func(k []byte) error {
		runs, err := x.runs([]runKey{runKey(k)})
		if err != nil {
			return err
		}
		r := runs[0]
		if r.key.item() < end.item() {
			used[imageNode(r.Assurance.Image)] = true
			if q.withStatus(r).Refuted {
				stays[r.key] = true
			}
		}
		disputing, err := x.dispute(r)
		for _, r := range disputing {
			stays[r.key] = true
		}
		return err
	})
	if err != nil || q.failed != nil {
		return nil, errors.Join(err, q.failed)
	}
	var last []byte // the key prefix (file and account) of the previous old run; only an account's first, best run counts
	err = x.eachKey(ctx, bucketMade, func(k []byte) error {
		file, of := lineage.Sum(k), k[:len(lineage.Sum{})+8]
		if makerKey(k).item() >= end.item() || bytes.Equal(of, last) || file == cas.Empty.Sum() {
			return nil
		}
		last = of
		return x.read(func(r reading) error {
			if r.readSince(file, day) {
				stays[makerKey(k)] = true
			}
			return nil
		})
	})
	if err != nil {
		return nil, err
	}
	return stays, x.db.Update(func(tx *bbolt.Tx) error {
		r := reading{tx}
		err := r.in(bucketWorkers).ForEach(func(id, _ []byte) error {
			n := workerNode(build.ID(id))
			if k, _ := r.in(bucketUses).Cursor().Seek(n[:]); bytes.HasPrefix(k, n[:]) && bytes.Compare(k[len(n)+1:], end[:]) < 0 {
				used[n] = true
			}
			return nil
		})
		for n := range used {
			err = cmp.Or(err, r.in(bucketExpired).Put(n[:], nil))
		}
		return err
	})
}

// dispute checks whether the result of run r is in dispute. That is so if another run of the same action was reproduced
// by validators, has a different result, and could refute r. dispute then returns all reproduced runs of the action,
// followed by r. Otherwise it returns nil.
func (x *Index) dispute(r *run) ([]*run, error) {
	if r.Refuted || !r.refutable() {
		return nil, nil
	}
	others, err := x.reproduced(r.Action.SHA256)
	if len(others) == 0 {
		return nil, err
	}
	var differs bool
	err = x.read(func(in reading) error {
		results := in.in(bucketResults)
		differs = slices.ContainsFunc(others, func(other *run) bool {
			return other.canRefute(r) && !bytes.Equal(results.Get(other.key[:]), results.Get(r.key[:]))
		})
		return nil
	})
	if !differs {
		return nil, err
	}
	return append(others, r), nil
}

// readSince reports whether any step on or after the given day has the file among its inputs.
func (r reading) readSince(file lineage.Sum, day uint32) bool {
	n := blobNode(file)
	prefix, c := append(n[:], toNode), r.in(bucketUses).Cursor()
	for k, _ := c.Seek(prefix); bytes.HasPrefix(k, prefix); k, _ = c.Next() {
		if holder, m := r.in(bucketBlobs).Cursor().Seek(k[len(prefix):]); bytes.HasPrefix(holder, k[len(prefix):]) && readMark(m).day >= day {
			return true
		}
	}
	return false
}

// eachKey calls visit with the keys of a bucket, outside of any transaction.
func (x *Index) eachKey(ctx context.Context, in bucket, visit func(k []byte) error) (err error) {
	for from := []byte{}; from != nil && err == nil; {
		var keys [][]byte
		err = x.read(func(r reading) error {
			c := r.in(in).Cursor()
			k, _ := c.Seek(from)
			for ; k != nil && len(keys) < batchWrites; k, _ = c.Next() {
				keys = append(keys, bytes.Clone(k))
			}
			from = bytes.Clone(k)
			return ctx.Err()
		})
		for i := 0; err == nil && i < len(keys); i++ {
			err = visit(keys[i])
		}
	}
	return err
}
