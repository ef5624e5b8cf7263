package worker

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"gavel/raftfsm/build"
)

// A farm that accepts no log does not delay commitments. It gets the log when it is back,
// from the same process or the next.
func TestCommitmentDoesNotWaitForTheLog(t *testing.T) {
	for _, restarted := range []bool{false, true} {
		b := newBench(t, nil)
		b.farm.setLog(errors.New("no room"))
		l := b.parsed(b.assignment("l", true))
		if err := b.w.executor.serve(t.Context(), l); err != nil {
			t.Fatal(err)
		}
		if len(b.commits()) != 1 {
			t.Fatal("nothing is committed to")
		}
		if restarted {
			b.restart()
		}
		b.farm.setLog(nil)
		if restarted {
			if err := b.w.executor.logs.resume(); err != nil {
				t.Fatal(err)
			}
		}
		if got := b.printed(l); got != "built 2 outputs\n" {
			t.Errorf("restarted %v: the farm has %q", restarted, got)
		}
		if _, err := os.Stat(b.w.executor.logs.path(l.id)); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("restarted %v: a log that the farm has is still here (%v)", restarted, err)
		}
	}
}

// If a process ends after its result is in the state database and before it commits, the log is
// complete. The next process commits and does not build again.
func TestLogOfAResultIsWhole(t *testing.T) {
	b := newBench(t, nil)
	b.stop()
	ctx, end := context.WithCancel(t.Context())
	b.wrap = func(r records) records {
		return &faulty{records: r, next: func(s bucket) fault {
			if s == bucketAttempts {
				end()
			}
			return fault{stored: true}
		}}
	}
	b.open()
	b.farm.setLog(errors.New("no room"))
	l := b.parsed(b.assignment("l", true))
	if err := b.w.executor.serve(ctx, l); err == nil {
		t.Fatal("the lease was served by a process that has ended")
	}
	b.wrap = nil
	b.restart()
	b.farm.setLog(nil)
	if err := b.w.executor.logs.resume(); err != nil {
		t.Fatal(err)
	}
	if err := b.w.executor.serve(t.Context(), l); err != nil {
		t.Fatal(err)
	}
	if got := b.printed(l); got != "built 2 outputs\n" || b.runner.count() != 1 {
		t.Errorf("after %d builds the farm has %q", b.runner.count(), got)
	}
}

// The log of an interrupted build waits until the assignment is continued, and is deleted
// when the farm no longer names the assignment.
func TestUnfinishedLogsWaitForTheirAssignments(t *testing.T) {
	b := newBench(t, nil)
	l := b.parsed(b.assignment("l", true))
	s, _, err := b.w.executor.logs.open(l)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.Write([]byte("half of it\n")); err != nil {
		t.Fatal(err)
	}
	s.suspend()
	b.restart()
	logs := b.w.executor.logs
	if err := logs.resume(); err != nil {
		t.Fatal(err)
	}
	later := time.Now().Add(2 * keptAfterSettled)
	for _, c := range []struct {
		now   time.Time
		asked bool
		stays bool
	}{{time.Now(), false, true}, {later, true, true}, {later, false, false}} {
		if err := logs.tidy(c.now, map[build.ID]bool{l.id: c.asked}); err != nil {
			t.Fatal(err)
		}
		if _, err := os.Stat(logs.path(l.id)); (err == nil) != c.stays {
			t.Fatalf("%+v: %v", c, err)
		}
		if c.asked { // taken up again
			if err := b.w.executor.serve(t.Context(), l); err != nil {
				t.Fatal(err)
			}
			got := b.printed(l)
			if !strings.HasPrefix(got, "half of it\n") || !strings.Contains(got, "the worker restarted, the command begins again\n") || !strings.HasSuffix(got, "built 2 outputs\n") {
				t.Errorf("the log is %q", got)
			}
			again, _, err := logs.open(l) // another that is left
			if err != nil {
				t.Fatal(err)
			}
			again.suspend()
			logs.close()
		}
	}
}
