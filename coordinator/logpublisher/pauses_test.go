package logpublisher

import (
	"errors"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/bbolt"

	"gavel/raftfsm"
)

// The outbox was committed for each entry with an item, and once a second for the others.
func TestTheOutboxIsCommittedOnlyWhenSomebodyNeedsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, err := openOutbox(filepath.Join(t.TempDir(), "evidence.db"), nil)
		check(t, err)
		defer o.close()
		want := func(seen, saved uint64, when string) {
			t.Helper()
			time.Sleep(time.Minute)
			var disk position
			check(t, o.db.file.View(func(tx *bbolt.Tx) (err error) { disk, err = readPosition(tx, position{}); return err }))
			if o.position().Index != seen || disk.Index != saved {
				t.Errorf("%s readers see entry %d and the disk has %d, want %d and %d", when, o.position().Index, disk.Index, seen, saved)
			}
		}
		o.take(raftfsm.Applied{Index: 1, Record: []byte{1}})
		want(0, 0, "after a record")
		o.take(raftfsm.Applied{Index: 2, Record: []byte{2}, Transcripts: []raftfsm.TranscriptOf{{Bytes: []byte{2}}}})
		want(2, 0, "after a transcript")
		check(t, o.setCosigned(&cosigned{Size: 1}))
		want(2, 2, "before a signature")
		o.take(raftfsm.Applied{Index: 3, Record: []byte{3}})
		began := time.Now()
		if err := o.durable(3); err != nil || time.Since(began) > outboxPause {
			t.Errorf("a snapshot waits %v: %v", time.Since(began), err)
		}
		want(3, 3, "before a snapshot")
		o.take(raftfsm.Applied{Index: 4, Record: make([]byte, maxQueuedBytes/2+1)})
		want(4, 4, "when much waits")
	})
}

// A signature must not leave because an earlier try has left its record in memory.
func TestAFailedCommitKeepsTheChangesButNotWhatWasCosigned(t *testing.T) {
	o, err := openOutbox(filepath.Join(t.TempDir(), "evidence.db"), nil)
	check(t, err)
	defer o.close()
	check(t, o.recordLogged(position{Logged: 3, Leaves: 7}, 0, nil, nil))
	o.db.write = func(*bbolt.Tx) error { return syscall.ENOSPC }
	if err := o.setCosigned(&cosigned{Size: 7}); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("on a full disk: %v", err)
	}
	if c, err := o.lastCosigned(); err != nil || c.Size != 0 {
		t.Errorf("cosigned is %+v, %v, but not on the disk", c, err)
	}
	o.db.write = (*bbolt.Tx).Commit
	check(t, o.commit(nil))
	var disk position
	check(t, o.db.file.View(func(tx *bbolt.Tx) (err error) { disk, err = readPosition(tx, position{}); return err }))
	if disk.Leaves != 7 || o.savedItems() != 3 {
		t.Errorf("the disk has %+v, and %d items count as saved", disk, o.savedItems())
	}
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
