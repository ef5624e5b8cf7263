package farmtasks

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"

	"go.etcd.io/bbolt"

	"gavel/internal/testkit/longtest"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

func emptyArchive(t *testing.T) *Archive {
	t.Helper()
	a, err := OpenArchive(filepath.Join(t.TempDir(), "archive.db"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = a.Close() })
	a.db.NoSync = true
	return a
}

func wordyBuild(n int, version uint64) *build.Build {
	b := settledBuild(n)
	b.Version, b.Reason = version, fmt.Sprint(version, strings.Repeat("x", 100))
	return b
}

// Versions come in any order, over several blocks and over the single records of an earlier format.
func TestArchiveKeepsTheNewestVersions(t *testing.T) {
	const builds = 1200
	a, random, want := emptyArchive(t), rand.New(rand.NewPCG(longtest.Seed(t), 0)), map[int]*build.Build{}
	err := a.db.Update(func(tx *bbolt.Tx) (err error) {
		for n := 0; n < builds && err == nil; n += 7 {
			b := wordyBuild(n, 3)
			want[n], err = b, errors.Join(tx.Bucket(bucketBuilds).Put(b.ID[:], wire.Encode(b)), tx.Bucket(bucketOrder).Put(key(b.Sequence), b.ID[:]))
		}
		return err
	})
	for round := 0; round < 30 && err == nil; round++ {
		var batch []*build.Build
		for range 80 {
			n := random.IntN(builds)
			b := wordyBuild(n, 1+random.Uint64N(5))
			batch = append(batch, b)
			if want[n] == nil || want[n].Version < b.Version {
				want[n] = b
			}
		}
		err = a.Put(batch)
	}
	records, unread := a.Records(0, 1<<30)
	if err = errors.Join(err, unread); err != nil || len(records) != len(want) {
		t.Fatalf("%d records, want %d: %v", len(records), len(want), err)
	}
	plain := 0
	for n := range builds {
		if want[n] == nil {
			continue
		}
		got, err := a.Get(want[n].ID)
		if raw := wire.Encode(want[n]); err != nil || !bytes.Equal(wire.Encode(got), raw) || !bytes.Equal(records[0], raw) {
			t.Fatalf("build %d is %+v, want version %d: %v", n, got, want[n].Version, err)
		}
		plain, records = plain+len(records[0]), records[1:]
	}
	_ = a.db.View(func(tx *bbolt.Tx) error {
		if s := tx.Bucket(bucketBlocks).Stats(); s.KeyN < 3 || s.LeafAlloc > plain/3 {
			t.Errorf("%d bytes of records take %d bytes in %d blocks", plain, s.LeafAlloc, s.KeyN)
		}
		return nil
	})
}

func TestArchiveGoesOnAfterADamagedBlock(t *testing.T) {
	a, lost, next := emptyArchive(t), settledBuild(1), settledBuild(2)
	err := errors.Join(a.Put([]*build.Build{lost}), a.db.Update(func(tx *bbolt.Tx) error {
		stored := bytes.Clone(tx.Bucket(bucketBlocks).Get(key(1)))
		stored[len(stored)-1] ^= 1
		return tx.Bucket(bucketBlocks).Put(key(1), stored)
	}), a.Put([]*build.Build{next}))
	if _, unread := a.Get(next.ID); err != nil || unread != nil {
		t.Fatal(err, unread)
	}
	if _, err := a.Get(lost.ID); err == nil || errors.Is(err, ErrNotArchived) {
		t.Errorf("a build of a damaged block: %v", err)
	}
	err = a.Put([]*build.Build{lost})
	if _, unread := a.Get(lost.ID); err != nil || unread != nil {
		t.Errorf("after it was archived again: %v, %v", err, unread)
	}
}
