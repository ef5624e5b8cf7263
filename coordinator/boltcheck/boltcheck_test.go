package boltcheck

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"go.etcd.io/bbolt"

	"gavel/internal/testkit/faults"
	"gavel/internal/testkit/longtest"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// sample returns a file with branches, overflows, small buckets and free pages. It passes after each transaction.
func sample(t testing.TB, r *rand.Rand, noFreelist bool, rounds int) []byte {
	path := filepath.Join(t.TempDir(), "db")
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{NoSync: true, NoFreelistSync: noFreelist})
	must(t, err)
	defer db.Close()
	var raw []byte
	for range rounds {
		must(t, db.Update(func(tx *bbolt.Tx) error {
			for _, n := range []int{0, 2, 150} {
				b, err := tx.CreateBucketIfNotExists(fmt.Append(nil, n))
				for range n {
					key := func() []byte { return fmt.Append(nil, r.IntN(2*n)) }
					err = errors.Join(err, b.Put(key(), make([]byte, 9000/(1+r.IntN(100)))), b.Delete(key()))
				}
				must(t, err)
			}
			return nil
		}))
		raw, err = os.ReadFile(path)
		must(t, errors.Join(err, check(bytes.NewReader(raw), uint64(len(raw)))))
	}
	return raw
}

// use returns how many keys bbolt finds in a file, after its own check and a write.
func use(t *testing.T, path string) (keys int) {
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{NoSync: true, NoGrowSync: true})
	must(t, err)
	defer db.Close()
	must(t, db.Update(func(tx *bbolt.Tx) error {
		return tx.ForEach(func(_ []byte, b *bbolt.Bucket) error {
			if b == nil {
				return nil
			}
			return errors.Join(b.ForEach(func(k, _ []byte) error {
				if b.Get(k) != nil {
					keys++
				}
				return nil
			}), b.Put([]byte("new"), nil))
		})
	}))
	return keys
}

// unreached returns the pages that bbolt takes for free ones.
func unreached(t *testing.T, raw []byte) (free []int) {
	path := filepath.Join(t.TempDir(), "db")
	must(t, os.WriteFile(path, raw, 0o600))
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{NoFreelistSync: true})
	must(t, err)
	defer db.Close()
	must(t, db.View(func(tx *bbolt.Tx) error {
		for id := 0; ; id++ {
			if p, err := tx.Page(id); p == nil {
				return err
			} else if p.Type == "free" {
				free = append(free, id)
			}
		}
	}))
	return free
}

func TestAFileThatPassesHasAllItsKeys(t *testing.T) {
	r, path := rand.New(rand.NewPCG(longtest.Seed(t), 0)), filepath.Join(t.TempDir(), "harmed.db")
	for _, noFreelist := range []bool{false, true} {
		whole := sample(t, r, noFreelist, 4)
		must(t, os.WriteFile(path, whole, 0o600))
		want := use(t, path)
		for _, harm := range faults.Harms[:3] {
			refused := 0
			for range longtest.Runs(1000, 30) {
				harmed := harm.Do(whole, r)
				must(t, os.WriteFile(path, harmed, 0o600))
				if File(path, true) != nil {
					refused++
				} else if got := use(t, path); got != want {
					if noFreelist && !slices.Equal(unreached(t, harmed), unreached(t, whole)) {
						continue // a page number has changed, and such a file does not record which pages are in use
					}
					t.Fatalf("%s: a file with %d of %d keys passes", harm.Name, got, want)
				}
			}
			t.Log(harm.Name, refused, "refused")
		}
	}
	must(t, errors.Join(os.Remove(path), File(path, false)))
	if File(path, true) == nil {
		t.Error("a file that is gone passes")
	}
}

// One flipped bit turns a count of 8 into 0, and no element is then left that could contradict it.
func TestAPageThatHasLostItsCountIsDamaged(t *testing.T) {
	for _, valueBytes := range []int{1, 200} { // a bucket within its parent's page, and one with a page of its own
		path := filepath.Join(t.TempDir(), "db")
		db, err := bbolt.Open(path, 0o600, &bbolt.Options{NoSync: true})
		must(t, err)
		must(t, errors.Join(db.Update(func(tx *bbolt.Tx) error {
			b, err := tx.CreateBucket([]byte("bucket"))
			for i := 0; i < 8 && err == nil; i++ {
				err = b.Put(fmt.Append(nil, "key", i), make([]byte, valueBytes))
			}
			return err
		}), db.Close(), File(path, true)))
		raw, err := os.ReadFile(path)
		must(t, err)
		raw[bytes.Index(raw, []byte("key0"))-8*elementBytes-headerBytes+10] ^= 8
		if check(bytes.NewReader(raw), uint64(len(raw))) == nil {
			t.Errorf("with values of %d bytes the file passes", valueBytes)
		}
	}
}

// One flipped bit turns a bucket into a plain value, and bbolt then no longer finds the bucket's keys.
func TestABucketThatHasLostItsFlagIsDamaged(t *testing.T) {
	path := filepath.Join(t.TempDir(), "db")
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{NoSync: true})
	must(t, err)
	must(t, errors.Join(db.Update(func(tx *bbolt.Tx) error {
		b, err := tx.CreateBucket([]byte("bucket"))
		must(t, err)
		return b.Put([]byte("key"), []byte("value"))
	}), db.Close(), File(path, true)))
	raw, err := os.ReadFile(path)
	must(t, err)
	raw[bytes.Index(raw, []byte("bucket"))-elementBytes] ^= 1
	if check(bytes.NewReader(raw), uint64(len(raw))) == nil {
		t.Error("the file passes")
	}
}

// One flipped bit makes a bucket begin at one of its leaves. All pages that are still reached are well-formed.
func TestABucketThatSkipsItsBranchIsDamaged(t *testing.T) {
	path := filepath.Join(t.TempDir(), "db")
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{NoSync: true})
	must(t, err)
	must(t, errors.Join(db.Update(func(tx *bbolt.Tx) error {
		b, err := tx.CreateBucket([]byte("bucket"))
		for i := 0; i < 20 && err == nil; i++ {
			err = b.Put(fmt.Append(nil, "key", i), make([]byte, 1000))
		}
		return err
	}), db.Close(), File(path, true)))
	raw, err := os.ReadFile(path)
	must(t, err)
	root := raw[bytes.Index(raw, []byte("bucket"))+len("bucket"):][:8]
	copy(root, raw[int(u64(root))*os.Getpagesize()+headerBytes+8:]) // the branch's first child
	if check(bytes.NewReader(raw), uint64(len(raw))) == nil {
		t.Error("the file passes")
	}
}

func FuzzCheck(f *testing.F) {
	f.Add(sample(f, rand.New(rand.NewPCG(1, 0)), false, 1))
	f.Fuzz(func(_ *testing.T, raw []byte) { _ = check(bytes.NewReader(raw), uint64(len(raw))) })
}
