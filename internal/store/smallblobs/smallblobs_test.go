package smallblobs

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"gavel/cas"
	"gavel/internal/store/kv"
	"gavel/internal/testkit/kvtest"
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

// After a failed upload the client asked again, and heard that its blob was there. A restart then lost the blob.
func TestABlobThatTheDiskHasRefusedIsMissing(t *testing.T) {
	t.Run("an upload", func(t *testing.T) {
		refuse(t, func(s *Store, blobs []cas.Content) error { err := s.Add(blobs); return err })
	})
	t.Run("a copy", func(t *testing.T) {
		used := []time.Time{time.Now().Add(-time.Hour)}
		refuse(t, func(s *Store, blobs []cas.Content) error { return s.Restore(blobs, used) })
	})
}

func refuse(t *testing.T, write func(*Store, []cas.Content) error) {
	var full atomic.Bool
	db, err := kv.Open(t.TempDir(), kv.Options{FS: errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileWrite && full.Load() {
			return syscall.ENOSPC
		}
		return nil
	}))})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	s := New(db, kv.Blobs, time.Nanosecond)
	add := func(text string) error {
		return write(s, []cas.Content{{Digest: cas.Of([]byte(text)), Data: []byte(text)}})
	}
	ds := []cas.Digest{cas.Of([]byte("durable")), cas.Of([]byte("refused"))}
	if err := add("durable"); err != nil {
		t.Fatal(err)
	}
	full.Store(true)
	for _, text := range []string{"refused", "durable", "refused"} {
		if err := add(text); !errors.Is(err, syscall.ENOSPC) {
			t.Fatalf("adding to a full disk: %v", err)
		}
	}
	if missing, err := s.Missing(ds, time.Now()); err != nil || !slices.Equal(missing, ds[1:]) {
		t.Errorf("on the full disk %v are missing, %v; want only the refused blob", missing, err)
	}
	full.Store(false)
	for add("later") != nil { // a refusal may still be on its way
	}
	if missing, err := s.Missing(ds, time.Now()); err != nil || len(missing) > 0 {
		t.Errorf("after a later sync %v are missing, %v", missing, err)
	}
}

func TestGetManyRenewsLeases(t *testing.T) {
	s, now := New(kvtest.Open(t), kv.Blobs, time.Minute), time.Now()
	read, unread := cas.Content{Digest: cas.Of([]byte("read")), Data: []byte("read")}, cas.Content{Digest: cas.Of([]byte("unread")), Data: []byte("unread")}
	if err := s.Restore([]cas.Content{read, unread}, []time.Time{now.Add(-time.Hour), now.Add(-time.Hour)}); err != nil {
		t.Fatal(err)
	}
	if found := s.GetMany([]cas.Digest{read.Digest, cas.Of([]byte("absent"))}); len(found) != 1 || string(found[read.Digest]) != "read" {
		t.Errorf("it found %q", found)
	}
	if gone, err := s.Remove([]cas.Digest{read.Digest, unread.Digest}, now); err != nil || len(gone) != 1 || gone[0] != unread.Digest {
		t.Errorf("an eviction removes %v, %v", gone, err)
	}
}
