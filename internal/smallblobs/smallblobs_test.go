package smallblobs

import (
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"gavel/cas"
	"gavel/internal/kv"
)

// A peer reports an earlier use while a client is told that the blobs are there. The client's lease holds.
func TestAnEarlierUseReplacesNoLaterOne(t *testing.T) {
	db, err := kv.Open(t.TempDir(), kv.Options{FS: vfs.NewMem()})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	s, now := New(db, kv.Blobs, time.Minute), time.Now()
	for round := range 50 {
		var blobs []cas.Content
		var ds []cas.Digest
		var old []time.Time
		for i := range 200 {
			data := fmt.Append(nil, round, i)
			blobs, ds, old = append(blobs, cas.Content{Digest: cas.Of(data), Data: data}), append(ds, cas.Of(data)), append(old, now.Add(-2*time.Hour))
		}
		var both sync.WaitGroup
		errs := []error{s.Restore(blobs, old), nil, nil}
		both.Go(func() { _, errs[1] = s.Missing(ds, now.Add(-time.Hour)) })
		both.Go(func() { _, errs[2] = s.Missing(ds, now) })
		both.Wait()
		last, err := s.lastUses(ds)
		if err := errors.Join(append(errs, err)...); err != nil {
			t.Fatal(err)
		}
		if !last[0].Equal(now) {
			t.Fatalf("round %d: the last use was %v ago", round, now.Sub(last[0]))
		}
	}
}
