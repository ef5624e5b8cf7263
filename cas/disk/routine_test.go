package disk

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"gavel/cas"
	"gavel/internal/store/kv"
	"gavel/internal/testkit/kvtest"
)

func TestRoutineWorkIsNoUse(t *testing.T) {
	s, err := OpenIn(kvtest.Open(t), kv.Blobs, t.TempDir(), Options{RecordUse: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	source := time.Now().Add(-time.Hour).Truncate(time.Second)
	for _, size := range []int{10, 100 << 10, 1 << 20} {
		data := bytes.Repeat([]byte{1}, size)
		d := cas.Of(data)
		for _, used := range []time.Time{source, source.Add(-time.Hour)} { // the later use stays
			ctx := cas.Routine(t.Context(), cas.LastUses{d.String(): used})
			err := errors.Join(s.Put(ctx, d, bytes.NewReader(data)), s.PutAll(ctx, []cas.Content{{Digest: d, Data: data}})[0])
			r, failed := s.Open(ctx, d)
			if err = errors.Join(err, failed); err != nil {
				t.Fatal(err)
			}
			r.Close()
			s.ReadMany(ctx, []cas.Digest{d})
		}
	}
	listed := 0
	err = s.Each(t.Context(), func(d cas.Digest, used time.Time) error {
		listed++
		if !used.Equal(source) {
			t.Errorf("the blob of %d bytes was last used at %v, want %v", d.Size, used, source)
		}
		return nil
	})
	if err != nil || listed != 3 {
		t.Errorf("%d blobs are listed: %v", listed, err)
	}
}

func TestUsesAreRecordedAsOftenAsLastSet(t *testing.T) {
	s, err := OpenIn(kvtest.Open(t), kv.Blobs, t.TempDir(), Options{RecordUse: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	s.SetRecordUse(time.Second)
	for _, data := range [][]byte{{1}, make([]byte, 100<<10)} {
		d := cas.Of(data)
		err := s.Put(t.Context(), d, bytes.NewReader(data))
		_, unused := s.UsedAt(d, time.Now().Add(2*time.Minute))
		gone, failed := s.Evict(t.Context(), []cas.Digest{d}, time.Now().Add(time.Minute))
		if err := errors.Join(err, unused, failed); err != nil || len(gone) > 0 {
			t.Errorf("%v are evicted in spite of a use: %v", gone, err)
		}
	}
}
