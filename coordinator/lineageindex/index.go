// Package lineageindex records which steps made and used each file, and implements the gRPC service Lineage. The index is
// derived from the log and the store in the background, so it is safe to delete the index file. Commands and directories are
// not copied into the index. They stay in the store, where the index protects them from sweeps.
package lineageindex

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

type bucket string

const (
	// bucketLayout has no keys. Its sequence number is the first log item that is not indexed. A release that changes the
	// buckets must rename this one, so that the index is rebuilt.
	bucketLayout  bucket = "layout 4"
	bucketBuilds  bucket = "builds"  // build id → the build's item number in the log
	bucketRuns    bucket = "runs"    // runKey → run
	bucketResults bucket = "results" // runKey → manifest
	bucketMade    bucket = "made"    // file's SHA-256 or output's name (outputs.go) ‖ first 8 bytes of the account ‖ rank ‖ inverted runKey → the file's output path
	bucketUses    bucket = "uses"    // keys only: node ‖ 'n' ‖ a directory or package list that contains it, or node ‖ 'r' ‖ a run that used it
	bucketBlobs   bucket = "blobs"   // SHA-256 of a blob that proofs need → the day of its last use, which protects it from sweeps
	bucketGone    bucket = "gone"    // runKey → owner, for steps whose inputs or results could not be read
	bucketWorkers bucket = "workers" // worker → its name and the time of its last build
	bucketExpired bucket = "expired" // keys only: the nodes of the workers and images that expired steps used
)

var buckets = []bucket{bucketLayout, bucketBuilds, bucketRuns, bucketResults, bucketMade, bucketUses, bucketBlobs, bucketGone, bucketWorkers, bucketExpired}

// Index records which steps made and used each file. It is safe for concurrent use.
type Index struct {
	db *bbolt.DB
	// writing is locked from a batch's first read to its commit, so that Expire cannot delete entries that the batch relies on.
	writing sync.Mutex
	// revived holds the log items of expired builds that were indexed again. A running Expire must keep them. The lock `writing` guards it.
	revived map[uint64]bool
}

// Open opens the index file at path. It replaces a missing or unusable file with an empty index.
func Open(path string) (*Index, error) {
	x, err := open(path)
	if err != nil && !errors.Is(err, bolterrors.ErrTimeout) && os.Remove(path) == nil {
		x, err = open(path)
	}
	if err != nil {
		return nil, fmt.Errorf("opening the file index %s: %w", path, err)
	}
	return x, nil
}

func open(path string) (*Index, error) {
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{Timeout: lockTimeout, FreelistType: bbolt.FreelistMapType})
	if err != nil {
		return nil, err
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		if first, _ := tx.Cursor().First(); first != nil && tx.Bucket([]byte(bucketLayout)) == nil {
			return errors.New("the index has an incompatible layout")
		}
		for _, name := range buckets {
			if _, err := tx.CreateBucketIfNotExists([]byte(name)); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return &Index{db: db, revived: map[uint64]bool{}}, nil
}

// Close closes the file.
func (x *Index) Close() error { return x.db.Close() }

// reading wraps one bbolt transaction. Keep it short, because an open transaction blocks the writer when the file grows.
type reading struct{ tx *bbolt.Tx }

func (x *Index) read(f func(reading) error) error {
	return x.db.View(func(tx *bbolt.Tx) error { return f(reading{tx}) })
}

func (r reading) in(b bucket) *bbolt.Bucket { return r.tx.Bucket([]byte(b)) }

func (x *Index) next() (item uint64, err error) {
	err = x.read(func(r reading) error {
		item = r.in(bucketLayout).Sequence()
		return nil
	})
	return item, err
}

func (r reading) run(k runKey) (*run, error) {
	out := &run{key: k}
	if err := wire.Decode(r.in(bucketRuns).Get(k[:]), out); err != nil {
		return nil, fmt.Errorf("run %x of the index is damaged: %w", k, err)
	}
	return out, nil
}

func (x *Index) result(k runKey) (m *build.Manifest, err error) {
	m = new(build.Manifest)
	err = x.read(func(r reading) error { return wire.Decode(r.in(bucketResults).Get(k[:]), m) })
	return m, err
}

// delivered returns the run that has a step's delivered result, or nil.
func (x *Index) delivered(s lineage.Step) (out *run, err error) {
	err = x.read(func(r reading) error {
		item := r.in(bucketBuilds).Get(s.Build[:])
		if item == nil || s.Row >= build.MaxRows {
			return nil
		}
		if k := keyOf(binary.BigEndian.Uint64(item), s.Row, 0); r.in(bucketRuns).Get(k[:]) != nil {
			out, err = r.run(k)
		}
		return err
	})
	return out, err
}

// maker is a run that has a file among its outputs.
type maker struct {
	*run
	path string
}

// makers returns runs that made a file. The runs of the account given as `first` come first.
//
// The callback `near` sorts the other accounts into two groups, such as the caller's team and the rest. Each group
// contributes at most about maxCandidates runs, so that neither can crowd out the other. `near` may call other
// coordinators, so makers calls it outside any transaction.
func (x *Index) makers(file lineage.Sum, first build.ID, near func(owner) bool) (out []maker, err error) {
	prefixOf := func(account build.ID) []byte { return slices.Concat(file[:], account[:8]) }
	owners, err := x.ownersOf(file)
	if err != nil {
		return nil, err
	}
	owners = slices.DeleteFunc(owners, func(o owner) bool { return bytes.Equal(o.Account[:8], first[:8]) })
	kinds := make([]bool, len(owners))
	for i, o := range owners {
		kinds[i] = near(o)
	}
	err = x.read(func(r reading) error {
		if out, err = r.makersOf(prefixOf(first)); err != nil {
			return err
		}
		taken := map[bool]int{}
		for i, kind := range kinds {
			if taken[kind] >= maxCandidates {
				continue
			}
			more, err := r.makersOf(prefixOf(owners[i].Account))
			if err != nil {
				return err
			}
			out, taken[kind] = append(out, more...), taken[kind]+len(more)
		}
		return nil
	})
	return out, err
}

// ownersOf returns one owner for each account that made a file, for at most maxOwners accounts. If an account has
// several runs that made the file, the owner comes from the run that was checked best, and among those from the newest.
func (x *Index) ownersOf(file lineage.Sum) (owners []owner, err error) {
	const prefixBytes = len(file) + 8
	err = x.read(func(r reading) error {
		c := r.in(bucketMade).Cursor()
		for k, _ := c.Seek(file[:]); bytes.HasPrefix(k, file[:]) && len(owners) < maxOwners; k, _ = c.Seek(after(k[:prefixBytes])) {
			best, err := r.run(runKey(k[prefixBytes+1:]).inverted())
			if err != nil {
				return err
			}
			owners = append(owners, best.owner)
		}
		return nil
	})
	return owners, err
}

// after returns a key that sorts behind every key of bucketMade that begins with prefix. The prefix identifies a file
// and an account. Seeking to the returned key skips that account's runs that made the file.
func after(prefix []byte) []byte {
	return append(bytes.Clone(prefix), bytes.Repeat([]byte{255}, 2+len(runKey{}))...)
}

// makersOf returns up to maxOfOwner runs of one account that made one file. The argument `prefix` identifies the file
// and the account.
//
// It prefers the best-checked runs, and among those the newest. But such runs may merely have copied the file. So if it
// must leave runs out, it still includes two that may have created the file: the oldest of the least checked runs, and
// a refuted run.
func (r reading) makersOf(prefix []byte) (out []maker, err error) {
	var keys [][]byte
	made := r.in(bucketMade)
	c := made.Cursor()
	for k, _ := c.Seek(prefix); bytes.HasPrefix(k, prefix) && len(keys) < maxOfOwner-2; k, _ = c.Next() {
		keys = append(keys, k)
	}
	if len(keys) == maxOfOwner-2 {
		var oldest []byte
		refuted, _ := c.Seek(append(bytes.Clone(prefix), rankRefuted))
		if refuted == nil {
			oldest, _ = c.Last()
		} else {
			oldest, _ = c.Prev()
		}
		for _, k := range [][]byte{oldest, refuted} {
			if bytes.HasPrefix(k, prefix) && bytes.Compare(k, keys[len(keys)-1]) > 0 {
				keys = append(keys, k)
			}
		}
	}
	for _, k := range keys {
		one, err := r.run(runKey(k[len(prefix)+1:]).inverted())
		if err != nil {
			return nil, err
		}
		out = append(out, maker{one, string(made.Get(k))})
	}
	return out, nil
}

// hasRefuted reports whether the index lists this result of a step as refuted.
func (x *Index) hasRefuted(s lineage.Step, m *build.Manifest) (found bool, err error) {
	err = x.read(func(r reading) error {
		item := r.in(bucketBuilds).Get(s.Build[:])
		if item == nil {
			return nil
		}
		from, c := keyOf(binary.BigEndian.Uint64(item), s.Row, 1), r.in(bucketResults).Cursor()
		for k, raw := c.Seek(from[:]); bytes.HasPrefix(k, from[:10]) && !found; k, raw = c.Next() {
			found = bytes.Equal(raw, m.Bytes())
		}
		return nil
	})
	return found, err
}
