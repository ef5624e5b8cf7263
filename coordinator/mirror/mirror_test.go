package mirror_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"gavel/cas"
	"gavel/cas/blake3names"
	"gavel/cas/disk"
	"gavel/cas/visibility"
	"gavel/coordinator/members"
	"gavel/coordinator/mirror"
	"gavel/internal/testkit/kvtest"
	"gavel/internal/testkit/longtest"
	"gavel/internal/testkit/mirrortest"
)

const (
	member, candidate, outside = members.Counting, members.Candidate, members.Outside
	retain                     = 24 * time.Hour
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// store is what one node stores.
type store struct {
	dir    string
	here   *disk.Store
	blobs  *mirror.Blobs
	grants visibility.Access
	names  *blake3names.Table
}

func (s store) as(account byte) visibility.View {
	return visibility.NewView(s.blobs, s.grants, [32]byte{account})
}

func (s store) file(d cas.Digest) string { return filepath.Join(s.dir, "blobs", d.Hash[:2], d.Hash) }

// play runs a test with n nodes, in a time that passes only while all of them wait.
func play(t *testing.T, n int, test func(*testing.T, []*mirrortest.Node, []store)) {
	dir, now := t.TempDir(), time.Now()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(now)) // files get the true time
		nodes, stores := mirrortest.New(t, n), make([]store, n)
		for i, m := range nodes {
			dir := filepath.Join(dir, fmt.Sprint(i))
			here, err := disk.Open(dir, disk.Options{RecordUse: time.Hour, Cache: true})
			check(t, err)
			accounts := visibility.NewAccounts(kvtest.Open(t))
			stores[i] = store{dir, here, m.Blobs("blobs", here, retain, nil), m.Grants(accounts), m.Names(blake3names.New(kvtest.Open(t), dir+"-names"), retain)}
			stores[i].blobs.CarryGrants(func() bool { return true })
		}
		test(t, nodes, stores)
	})
}

func put(t *testing.T, to cas.Store, content string) cas.Digest {
	t.Helper()
	d := cas.Of([]byte(content))
	check(t, to.Put(t.Context(), d, strings.NewReader(content)))
	synctest.Wait()
	return d
}

func read(t *testing.T, from cas.Store, d cas.Digest) error {
	r, err := from.Open(t.Context(), d)
	if err != nil {
		return err
	}
	defer r.Close()
	_, err = io.Copy(io.Discard, r)
	return err
}

func copies(stores []store, d cas.Digest) (n int) {
	for _, s := range stores {
		if s.here.Has(d) {
			n++
		}
	}
	return n
}

var large = strings.Repeat("large ", 100_000)

// The oracle is one set of what each account has uploaded. Another node has vanished at every step.
func TestAnyMajorityIsOneStoreAndWaitsForNobody(t *testing.T) {
	random := rand.New(rand.NewPCG(longtest.Seed(t), 0))
	play(t, 3, func(t *testing.T, nodes []*mirrortest.Node, stores []store) {
		began, uploaded := time.Now(), map[string]bool{}
		for step := range longtest.Runs(3000, 150) {
			gone, account, which := random.IntN(3), byte(random.IntN(2)), step/10+random.IntN(2)
			mirrortest.Without(nodes, gone)
			s, content := stores[(gone+1+random.IntN(2))%3], fmt.Sprint("blob ", which)
			if which%16 == 3 {
				content += large
			}
			own, key := cas.Of([]byte(content)), fmt.Sprint(account, which)
			view, d := cas.Store(s.as(account)), own
			if which%2 == 0 {
				view, d = s.names.View(view), blake3names.Of([]byte(content))
			}
			switch random.IntN(3) {
			case 0:
				check(t, view.Put(t.Context(), d, strings.NewReader(content)))
				uploaded[key] = true
			case 1:
				if missing, err := view.Missing(t.Context(), []cas.Digest{d, cas.Empty}); err != nil || (len(missing) == 0) != uploaded[key] {
					t.Fatalf("step %d: missing are %v, %v; uploaded: %v", step, missing, err, uploaded[key])
				}
			case 2:
				if err := read(t, view, d); uploaded[key] && err != nil || !uploaded[key] && !errors.Is(err, cas.ErrNotFound) {
					t.Fatalf("step %d: reading: %v; uploaded: %v", step, err, uploaded[key])
				}
			}
			if uploaded[key] && copies(stores, own) < 2 {
				t.Fatalf("step %d: no majority has the blob", step)
			}
			synctest.Wait()
		}
		if waited := time.Since(began); waited > 0 {
			t.Errorf("calls waited for %v", waited)
		}
	})
}

func TestMinorityNeitherStoresNorDenies(t *testing.T) {
	play(t, 3, func(t *testing.T, nodes []*mirrortest.Node, stores []store) {
		mirrortest.Stand(t, nodes, member, member, candidate)
		nodes[1].Stopped.Store(true)
		d := cas.Of([]byte("x"))
		failed := stores[0].blobs.Put(t.Context(), d, strings.NewReader("x"))
		_, unknown := stores[0].blobs.Missing(t.Context(), []cas.Digest{d})
		for _, err := range []error{failed, unknown, read(t, stores[0].blobs, cas.Of([]byte("y")))} {
			if !cas.StoreFailed(err) || !strings.Contains(err.Error(), "node-1: it is stopped") {
				t.Errorf("with one member of two and a candidate: %v", err)
			}
		}
		nodes[1].Stopped.Store(false)
		if missing, err := stores[0].blobs.Missing(t.Context(), []cas.Digest{d}); err != nil || len(missing) > 0 || !stores[1].here.Has(d) {
			t.Errorf("the blob of the failed write: missing %v, %v, %d copies", missing, err, copies(stores, d))
		}
	})
}

func TestSmallBlobsTravelTogether(t *testing.T) {
	play(t, 2, func(t *testing.T, nodes []*mirrortest.Node, stores []store) {
		var blobs []cas.Content
		var ds []cas.Digest
		for i := range 60 {
			data := fmt.Append(nil, i)
			if i < 10 { // together more than gRPC takes in one message
				data = append(data, large[:450_000]...)
			}
			blobs, ds = append(blobs, cas.Content{Digest: cas.Of(data), Data: data}), append(ds, cas.Of(data))
		}
		before, err := stores[0].as(1).Missing(t.Context(), ds)
		check(t, errors.Join(append(stores[0].as(1).PutAll(t.Context(), blobs), err)...))
		after, err := stores[1].here.Missing(t.Context(), ds)
		if calls := nodes[1].Calls.Load(); err != nil || len(before) != 60 || len(after) > 0 || calls > 5 {
			t.Errorf("%d missing before, %d after %d calls: %v", len(before), len(after), calls, err)
		}
	})
}

// liar has every blob, with wrong content.
type liar struct{ mirror.Local }

func (liar) Version(string, time.Time) (uint64, error) { return 1, nil }

func (liar) Open(_ context.Context, key string, _ uint64) (io.ReadCloser, int64, error) {
	d, _ := cas.ParseDigest(key)
	return mirror.Bytes(make([]byte, d.Size))
}

func TestWrongCopiesAreReplacedAndNeverServed(t *testing.T) {
	play(t, 3, func(t *testing.T, nodes []*mirrortest.Node, stores []store) {
		d := put(t, stores[0].blobs, "right")
		for _, s := range stores[:2] {
			check(t, errors.Join(os.Remove(s.file(d)), os.WriteFile(s.file(d), []byte("wrong"), 0o644)))
		}
		check(t, read(t, stores[0].blobs, d))

		deceived := nodes[0].Blobs("other", stores[0].here, 0, nil)
		nodes[1].Add("other", liar{}, 0)
		nodes[2].Blobs("other", stores[2].here, 0, nil)
		for _, content := range []string{"small", large} {
			nodes[2].Stopped.Store(true)
			d := put(t, stores[2].here, content)
			if err := read(t, deceived, d); !cas.StoreFailed(err) || stores[0].here.Has(d) {
				t.Errorf("from the liar alone: %v", err)
			}
			nodes[2].Stopped.Store(false)
			check(t, read(t, deceived, d))
		}
	})
}

// vanishing has every blob, and its node vanishes after saying so.
type vanishing struct {
	mirror.Local
	node, other *mirrortest.Node
}

func (v vanishing) Version(string, time.Time) (uint64, error) {
	synctest.Wait()
	v.node.Vanished.Store(true)
	v.other.Vanished.Store(false)
	return 1, nil
}

func TestReadGoesOnWhenItsSourceVanishes(t *testing.T) {
	play(t, 3, func(t *testing.T, nodes []*mirrortest.Node, stores []store) {
		go nodes[0].Run(t.Context())
		synctest.Wait()
		d := put(t, stores[2].here, "x")
		nodes[1].Add("other", vanishing{node: nodes[1], other: nodes[2]}, 0)
		nodes[2].Blobs("other", stores[2].here, 0, nil)
		nodes[2].Vanished.Store(true)
		began := time.Now()
		if err := read(t, nodes[0].Blobs("other", stores[0].here, 0, nil), d); err != nil || time.Since(began) > 5*time.Second {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
	})
}

func TestNewMemberHasEverything(t *testing.T) {
	longtest.Slow(t)
	play(t, 4, func(t *testing.T, nodes []*mirrortest.Node, stores []store) {
		mirrortest.Stand(t, nodes, member, member, member, outside)
		var all []cas.Digest
		for gone, content := range []string{"a", "b", large} {
			mirrortest.Without(nodes, gone)
			all = append(all, put(t, stores[(gone+1)%3].as(1), content))
		}
		named := blake3names.Of([]byte("named"))
		check(t, stores[0].names.View(stores[0].as(1)).Put(t.Context(), named, bytes.NewBufferString("named")))
		time.Sleep(2 * retain) // a build of the farm state may still need them
		mirrortest.Stand(t, nodes, member, member, member, candidate)
		nodes[1].Stopped.Store(true)
		if err := nodes[3].CopyAll(t.Context()); !cas.StoreFailed(err) {
			t.Errorf("copying from one member of three: %v", err)
		}
		nodes[1].Stopped.Store(false)
		check(t, nodes[3].CopyAll(t.Context()))
		all = append(all, put(t, stores[0].as(1), "meanwhile"))
		mirrortest.Stand(t, nodes, outside, outside, outside, member)
		for _, d := range all {
			check(t, read(t, stores[3].as(1), d))
		}
		check(t, read(t, stores[3].names.View(stores[3].as(1)), named))
	})
}

func TestUseElsewhereKeepsABlob(t *testing.T) {
	longtest.Slow(t)
	play(t, 2, func(t *testing.T, nodes []*mirrortest.Node, stores []store) {
		used, unused := put(t, stores[0].blobs, "used"), put(t, stores[0].blobs, "unused")
		time.Sleep(2 * retain)
		check(t, read(t, stores[1].blobs, used))
		check(t, nodes[0].LearnUses(t.Context()))
		_, _, err := stores[0].here.Sweep(t.Context(), time.Now().Add(-retain), func(string) bool { return false })
		if err != nil || !stores[0].here.Has(used) {
			t.Errorf("the blob that another node reads is swept: %v", err)
		}
		go nodes[0].Run(t.Context())
		synctest.Wait()
		if stores[0].here.Has(unused) {
			t.Error("the unused blob has stayed, or come back")
		}
	})
}

func TestMissedWritesArriveAndOutagesAreKnown(t *testing.T) {
	play(t, 3, func(t *testing.T, nodes []*mirrortest.Node, stores []store) {
		for i, n := range nodes {
			go n.Run(t.Context())
			go n.Disk.Run(t.Context(), stores[i].here)
		}
		time.Sleep(3 * time.Second)
		nodes[2].Stopped.Store(true)
		d := put(t, stores[0].blobs, "missed")
		nodes[2].Stopped.Store(false)
		time.Sleep(3 * time.Second)
		if copies(stores, d) != 3 {
			t.Error("the node that missed a write has not copied it")
		}
		outage := func(want string) {
			t.Helper()
			time.Sleep(6 * time.Second)
			if got := fmt.Sprint(nodes[0].Outage()); !strings.HasPrefix(got, want) {
				t.Errorf("outage: %s, want %s", got, want)
			}
		}
		check(t, os.Rename(stores[2].dir, stores[2].dir+"-away"))
		if err := read(t, stores[2].blobs, d); !cas.StoreFailed(err) || !strings.Contains(err.Error(), "the store of node-2 is unavailable") {
			t.Errorf("reading where the directory is gone: %v", err)
		}
		outage("<nil>")
		if err := nodes[1].Disk.Failed(syscall.ENOSPC); !strings.HasPrefix(err.Error(), "the store of node-1 is full") || nodes[1].Trouble() != nil {
			t.Errorf("a refusal says %v, and leaves the trouble %v", err, nodes[1].Trouble())
		}
		outage("<nil>")
		check(t, os.Rename(stores[1].dir, stores[1].dir+"-away"))
		_ = nodes[1].Disk.Failed(syscall.ENOSPC)
		outage("the store of node-1 is unavailable")
		check(t, os.Rename(stores[1].dir+"-away", stores[1].dir))
		check(t, os.Rename(stores[2].dir+"-away", stores[2].dir))
		outage("<nil>")
	})
}

func TestComparedMemberOutlastsTheNextRemoval(t *testing.T) {
	play(t, 3, func(t *testing.T, nodes []*mirrortest.Node, stores []store) {
		go nodes[2].Run(t.Context())
		time.Sleep(time.Minute)
		nodes[2].Stopped.Store(true)
		d := put(t, stores[0].as(1), "missed")
		nodes[2].Stopped.Store(false)
		nodes[1].Stopped.Store(true)
		mirrortest.Stand(t, nodes, outside, member, member)
		time.Sleep(time.Minute)
		if nodes[2].Compared() {
			t.Error("compared without the only member that has the blob")
		}
		nodes[1].Stopped.Store(false)
		time.Sleep(time.Minute)
		if !nodes[2].Compared() {
			t.Error("not compared")
		}
		mirrortest.Stand(t, nodes, outside, outside, member)
		check(t, read(t, stores[2].as(1), d))
	})
}
