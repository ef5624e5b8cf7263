package publish

import (
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"gavel/raftfsm"
)

// A record waits for others to be written with it, unless somebody needs it or an item follows.
func TestRecordsAreWrittenTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, err := openOutbox(filepath.Join(t.TempDir(), "evidence.db"), nil)
		if err != nil {
			t.Fatal(err)
		}
		defer o.close()
		want := func(index uint64, after time.Duration, when string) {
			t.Helper()
			time.Sleep(after)
			synctest.Wait()
			if o.position().Index != index {
				t.Errorf("%s entry %d is on disk, want %d", when, o.position().Index, index)
			}
		}
		o.take(raftfsm.Applied{Index: 1, Record: []byte{1}})
		want(0, recordsPause/2, "at first")
		want(1, recordsPause/2, "after the pause")
		o.take(raftfsm.Applied{Index: 2, Record: []byte{2}})
		o.take(raftfsm.Applied{Index: 3, Record: []byte{3}, Transcripts: []raftfsm.TranscriptOf{{Bytes: []byte{3}}}})
		want(3, outboxPause, "with a transcript")
		o.take(raftfsm.Applied{Index: 4, Record: []byte{4}})
		began := time.Now()
		if err := o.durable(4); err != nil || time.Since(began) > outboxPause {
			t.Errorf("a snapshot waits %v: %v", time.Since(began), err)
		}
	})
}

func TestWhoWaitsForTheLogEndsItsPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &Publisher{wanted: make(chan struct{})}
		p.hurry() // it does not count for a later pause
		for _, c := range []struct{ asked, want time.Duration }{{briefPause / 4, briefPause / 4}, {time.Hour, briefPause}} {
			began, asks := time.Now(), time.AfterFunc(c.asked, p.hurry)
			p.linger(t.Context())
			asks.Stop()
			if time.Since(began) != c.want {
				t.Errorf("asked after %v, the log pauses for %v", c.asked, time.Since(began))
			}
		}
	})
}
