package pack

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"gavel/cas"
	"gavel/internal/testkit/longtest"
)

func openCache(t *testing.T, dir string) *Cache {
	t.Helper()
	c, err := Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func blob(r *rand.Rand, size int) cas.Content {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(r.Uint32()), byte(r.Uint32()), byte(r.Uint32())}).Read(b) // it never fails
	return cas.Content{Digest: cas.Of(b), Data: b}
}

// A cache returns a blob whole or not at all, like a map that may forget, through processes that end,
// and are killed, and files that are damaged. What was added is there until a trim.
func TestCacheIsAMapThatMayForget(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	dir := t.TempDir()
	c := openCache(t, dir)
	there, ever := map[cas.Digest]bool{}, map[cas.Digest][]byte{}
	for range 150 {
		switch r.IntN(12) {
		case 0: // the process ends
			if err := c.Close(); err != nil {
				t.Fatal(err)
			}
			c = openCache(t, dir)
		case 1: // it is killed, perhaps in the middle of a write
			lists, _ := filepath.Glob(filepath.Join(dir, "*.list"))
			if err := c.Close(); err != nil {
				t.Fatal(err)
			}
			for _, l := range lists {
				f, err := os.OpenFile(l, os.O_APPEND|os.O_WRONLY, 0)
				if err != nil {
					t.Fatal(err)
				}
				fmt.Fprint(f, "a part"[:r.IntN(7)])
				f.Close()
			}
			c = openCache(t, dir)
		case 2:
			maximum := r.Int64N(c.Bytes() + 1)
			if err := c.Trim(maximum); err != nil || c.Bytes() > maximum {
				t.Fatalf("trimmed to %d bytes, %d are left: %v", maximum, c.Bytes(), err)
			}
			clear(there)
		case 3: // a disk loses something
			packs, _ := filepath.Glob(filepath.Join(dir, "*.pack"))
			if len(packs) > 0 {
				f, err := os.OpenFile(packs[r.IntN(len(packs))], os.O_WRONLY, 0)
				if err != nil {
					t.Fatal(err)
				}
				_, err = f.WriteAt(make([]byte, 100), r.Int64N(1000))
				f.Close()
				if err != nil {
					t.Fatal(err)
				}
				clear(there)
			}
		default:
			var blobs []cas.Content
			for range r.IntN(20) {
				b := blob(r, 1+r.IntN([]int{10, 1000, MaxBlobBytes}[r.IntN(3)]))
				blobs, ever[b.Digest], there[b.Digest] = append(blobs, b), b.Data, true
			}
			if err := c.Add(blobs); err != nil {
				t.Fatal(err)
			}
		}
		for d, want := range ever {
			got := c.Get(d)
			if got != nil && !bytes.Equal(got, want) || got == nil && there[d] {
				t.Fatalf("%v: %d bytes, want %d", d, len(got), len(want))
			}
			if there[d] && !c.Has(d) {
				t.Fatalf("%v is there and the cache denies it", d)
			}
			if c.Get(cas.Digest{Hash: d.Hash, Size: d.Size + 1}) != nil {
				t.Fatalf("%v has two sizes", d)
			}
		}
		if len(ever) > 100 {
			clear(ever)
			clear(there)
		}
	}
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
}

// Packs have a size, and the least recently used go first, also after the process has ended.
func TestTrimLeavesWhatIsUsed(t *testing.T) {
	longtest.Slow(t)
	r, dir := rand.New(rand.NewPCG(5, 6)), t.TempDir()
	c := openCache(t, dir)
	var first []cas.Digest // of each pack
	for len(first) < 4 {
		var blobs []cas.Content
		for range packBytes / MaxBlobBytes {
			blobs = append(blobs, blob(r, MaxBlobBytes))
		}
		if err := c.Add(blobs); err != nil {
			t.Fatal(err)
		}
		first = append(first, blobs[0].Digest)
	}
	if n := len(c.packs); n != 4 {
		t.Fatalf("%d packs, want 4", n)
	}
	if c.Get(first[0]) == nil {
		t.Fatal("a blob is gone")
	}
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	c = openCache(t, dir)
	defer c.Close()
	if err := c.Trim(2 * (packBytes + packBytes/MaxBlobBytes*entryBytes)); err != nil { // two packs with their lists
		t.Fatal(err)
	}
	for i, want := range []bool{true, false, false, true} {
		if c.Has(first[i]) != want {
			t.Errorf("pack %d is there: %v", i, !want)
		}
	}
	if left, _ := os.ReadDir(dir); len(left) != 4 {
		t.Errorf("%d files for 2 packs", len(left))
	}
}

func TestManyUseACache(t *testing.T) {
	c := openCache(t, t.TempDir())
	defer c.Close()
	var running sync.WaitGroup
	for n := range 8 {
		running.Go(func() {
			r := rand.New(rand.NewPCG(uint64(n%4), 7)) // some add the same
			for i := range 50 {
				b := blob(r, 1+r.IntN(2000))
				if err := c.Add([]cas.Content{b}); err != nil {
					t.Error(err)
				}
				if got := c.Get(b.Digest); got != nil && !bytes.Equal(got, b.Data) {
					t.Errorf("%v came with other content", b.Digest)
				}
				if i%20 == 19 {
					if err := c.Trim(1000); err != nil {
						t.Error(err)
					}
				}
			}
		})
	}
	running.Wait()
}

func FuzzParse(f *testing.F) {
	f.Add(entry{sum: [32]byte{1}, offset: 5, size: 7}.append(nil), int64(12))
	f.Add(entry{sum: [32]byte{1}, offset: 1 << 31, size: 1 << 31}.append([]byte("x")), int64(1)<<33)
	f.Fuzz(func(t *testing.T, list []byte, packBytes int64) {
		var again []byte
		for _, e := range parseList(list, packBytes) {
			if e.size == 0 || e.size > MaxBlobBytes || int64(e.offset)+int64(e.size) > packBytes {
				t.Fatalf("%d bytes from %d on, in a pack of %d", e.size, e.offset, packBytes)
			}
			again = e.append(again)
		}
		if len(again)/entryBytes != len(parseList(again, packBytes)) || len(again) > len(list) {
			t.Fatal("written anew, the list is another")
		}
	})
}
