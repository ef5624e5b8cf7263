package disk

import (
	"os"
	"sync"
	"testing"
	"time"

	"gavel/cas"
	"gavel/internal/base/hostos"
	"gavel/internal/store/smallblobs"
)

// If the later use were lost, a sweep could remove a blob that Missing has just called present.
func TestAUseOfThePastNeverReplacesALaterOne(t *testing.T) {
	o, b := Options{RecordUse: time.Hour}, content(1, smallblobs.MaxBytes+1)
	s, beside := withEngine(t, o), withEngine(t, o)
	putContent(t, s, b)
	_, err := beside.LinkFrom(t.Context(), s.dir, b.Digest)
	must(t, err)
	for round := range 3000 {
		grow(t, s, b.Digest, 48*time.Hour)
		user := []*Store{s, beside}[round%2]
		var using sync.WaitGroup
		using.Go(func() { _, _ = user.Missing(t.Context(), []cas.Digest{b.Digest}) })
		using.Go(func() { _, _ = s.UsedAt(b.Digest, time.Now().Add(-24*time.Hour)) })
		using.Wait()
		info, err := os.Stat(s.path(b.Digest))
		must(t, err)
		if age := time.Since(info.ModTime()); age > time.Hour {
			t.Fatalf("round %d: the blob was just used, but its last use is %v old", round, age)
		}
	}
}

func TestAUseIsRecordedWhileAFrozenProcessHoldsTheLock(t *testing.T) {
	s, b := withEngine(t, Options{RecordUse: time.Hour}), content(1, smallblobs.MaxBytes+1)
	putContent(t, s, b)
	grow(t, s, b.Digest, 48*time.Hour)
	held, err := os.Open(s.path(b.Digest))
	must(t, err)
	defer held.Close()
	must(t, hostos.TryLock(held))
	if there, err := s.UsedAt(b.Digest, time.Now()); !there || err != nil {
		t.Fatalf("UsedAt returns %v, %v", there, err)
	}
	info, err := held.Stat()
	must(t, err)
	if age := time.Since(info.ModTime()); age > time.Hour {
		t.Errorf("the last use is %v old", age)
	}
}
