package inputcache

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"
	"time"

	"gavel/cas"
	"gavel/cas/pack"
	"gavel/internal/store/kv"
	"gavel/internal/store/smallblobs"
	"gavel/internal/testkit/kvtest"
)

// BenchmarkEngineInPlaceOfPacks materialises 10,000 files of 2 KiB from a store on the same machine, in processor
// time. It then gives the same blobs to packs and to an engine that does not sync. The ratios say how long the tree would take with
// the engine: a new one, whose blobs are added, and one whose blobs the cache has and reads.
func BenchmarkEngineInPlaceOfPacks(b *testing.B) {
	random, from := rand.NewChaCha8([32]byte{}), newRemote(b)
	took := map[string]time.Duration{}
	timed := func(name string, do func() error) {
		before := processorTime()
		if err := do(); err != nil {
			b.Fatal(err)
		}
		took[name] += processorTime() - before
	}
	for b.Loop() {
		content, ds, blobs := map[string]string{}, []cas.Digest{}, []cas.Content{}
		for i := range 10_000 {
			data := make([]byte, 2<<10)
			_, _ = io.ReadFull(random, data) // it never fails
			content[fmt.Sprintf("%03d/%02d", i/100, i%100)] = string(data)
			ds, blobs = append(ds, cas.Of(data)), append(blobs, cas.Content{Digest: cas.Of(data), Data: data})
		}
		root, cache := from.upload(b, content), openCache(b, b.TempDir(), Config{Volumes: anyVolume{b}})
		for epoch, name := range []string{"new", "known"} {
			timed(name, func() error {
				out, err := cache.Materialise(context.Background(), root, from, Options{UID: -1, GID: -1, Epoch: int64(epoch)})
				if err == nil {
					out.Release()
				}
				return err
			})
		}
		packs, err := pack.Open(b.TempDir())
		if err != nil {
			b.Fatal(err)
		}
		engine := smallblobs.New(kvtest.Open(b), kv.Blobs, time.Minute)
		for some := range slices.Chunk(blobs, packTogether>>11) {
			timed("new packs", func() error { return packs.Add(some) })
			timed("new engine", func() error { err := engine.Add(some); return err })
		}
		timed("known packs", func() error {
			for _, d := range ds {
				if packs.Get(d) == nil {
					return cas.NotFound(d)
				}
			}
			return nil
		})
		timed("known engine", func() error {
			for _, d := range ds {
				if _, err := engine.Get(d); err != nil {
					return err
				}
			}
			return nil
		})
		if err := errors.Join(packs.Close(), cache.Close()); err != nil {
			b.Fatal(err)
		}
	}
	for _, name := range []string{"new", "known"} {
		b.ReportMetric(float64(took[name].Milliseconds())/float64(b.N), "ms/"+name)
		b.ReportMetric(float64(took[name]+took[name+" engine"]-took[name+" packs"])/float64(took[name]), "x-"+name)
	}
}

func processorTime() time.Duration {
	var used syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &used) // it fails only for another process
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}

// anyVolume uses volumes where the machine has them.
type anyVolume struct{ log testing.TB }

func (anyVolume) TryVolume(string) error { return nil }
func (v anyVolume) NoVolumes(why error)  { v.log.Log("the trees are directories:", why) }
