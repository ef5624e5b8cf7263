package service

import (
	"fmt"
	"os"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api/seal"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
)

// logText seals chunks of a build's log as its worker does.
func (f *farm) logText(t *testing.T, id, assignment build.ID, first uint64, texts ...string) (chunks [][]byte) {
	t.Helper()
	for i, text := range texts {
		c, err := seal.Log(f.seal.Public(), id, assignment, first+uint64(i), []byte(text))
		check(t, err)
		chunks = append(chunks, c)
	}
	return chunks
}

// The verdict does not wait for the log. The end of a log, which often has the error, once
// came after the verdict and was refused, and readers were not told. Now it is accepted,
// and readers wait for it.
func TestLogIsCompletedAfterTheVerdict(t *testing.T) {
	f, ctx := newFarm(t), t.Context()
	p := newProject(t, "int main(){}")
	id := f.submit(p, "house")
	f.draw()
	holders, assignments := f.assignments(id)
	builder, assignment := holders[0], assignments[0]
	_, err := builder.AppendLog(ctx, id, assignment, 0, f.logText(t, id, assignment, 0, "", "begin"))
	check(t, err)
	count := func() (n int) {
		for _, err := range f.requester.ReadLog(ctx, id, false) {
			check(t, err)
			n++
		}
		return n
	}
	if n := count(); n != 2 {
		t.Errorf("while the command runs %d chunks are read, want the 2 that there are", n)
	}
	f.commit(p, builder, id, assignment, result("x"), attest.RoleBuilder)
	f.draw()
	validators, seats := f.assignments(id)
	f.commit(p, validators[0], id, seats[0], result("x"), attest.RoleValidator)
	f.openAll()
	for _, follow := range []bool{false, true} {
		t.Run(fmt.Sprint("follow ", follow), func(t *testing.T) {
			came := make(chan int)
			go func() {
				defer close(came)
				for c, err := range f.requester.ReadLog(ctx, id, follow) {
					if err != nil {
						t.Error(err)
						return
					}
					came <- int(c.Offset)
				}
			}()
			for want := range 2 {
				if n, more := <-came; !more || n != want {
					t.Fatalf("chunk %d (%v), want %d", n, more, want)
				}
			}
			if !follow { // the second reader finds it whole
				held, err := builder.AppendLog(ctx, id, assignment, 2, f.logText(t, id, assignment, 2, "the error", ""))
				if err != nil || held != 4 {
					t.Fatalf("after the verdict %d chunks are held: %v", held, err)
				}
			}
			for want := 2; want < 4; want++ {
				if n, more := <-came; !more || n != want {
					t.Fatalf("chunk %d (%v), want %d", n, more, want)
				}
			}
			begun := time.Now()
			if n, more := <-came; more {
				t.Errorf("chunk %d of a log that has ended", n)
			}
			if waited := time.Since(begun); waited > logRest/2 {
				t.Errorf("a log that has ended was waited for, %v", waited)
			}
		})
	}
	_, err = validators[0].AppendLog(ctx, id, seats[0], 0, f.logText(t, id, seats[0], 0, "mine"))
	if status.Code(err) != codes.PermissionDenied {
		t.Errorf("a validator writes a log after the verdict: %v", err)
	}
}

// Readers do not wait for the rest of a log whose worker has been gone for long.
func TestNobodyWaitsForALostWorker(t *testing.T) {
	l, err := OpenLogs(t.TempDir())
	check(t, err)
	b := &build.Build{ID: build.ID{1}, Verdict: build.Agreed, Attempts: []build.Attempt{{Round: build.RoundFirst, State: build.AttemptOpened}}}
	assignment := b.Attempts[0].Lease(b.ID)
	w, err := l.writer(b.ID, assignment)
	check(t, err)
	check(t, w.append(0, make([]byte, 48))) // as an empty chunk is sealed
	check(t, w.append(1, []byte("text")))
	w.close()
	r, err := l.reader(b.ID, assignment)
	check(t, err)
	defer r.close()
	for range 3 {
		if _, _, err := r.next(); err != nil {
			t.Fatal(err)
		}
	}
	f := &follower{server: &Server{now: time.Now}, build: b, readers: map[build.ID]*logReader{assignment: r}, quiet: time.Now()}
	if f.logFinished(false) {
		t.Error("the rest of a log that was written to just now is not waited for")
	}
	long := time.Now().Add(-2 * logGone)
	check(t, os.Chtimes(l.path(b.ID, assignment), long, long))
	if !f.logFinished(false) || !f.logFinished(true) {
		t.Error("the rest of a log is waited for although its worker is gone")
	}
	// For a minute after a build was cancelled, each load of its page once took ten seconds.
	lately := time.Now().Add(-2 * logQuiet)
	check(t, os.Chtimes(l.path(b.ID, assignment), lately, lately))
	b.Verdict = build.Cancelled
	if !f.logFinished(false) {
		t.Error("the rest of a cancelled build's log is waited for")
	}
}

// Each call that added to a log once read the whole log first, so that of 48 MB, sent in
// calls of one MB, every byte was read two dozen times.
func TestWriterGoesOnWhereTheLastEnded(t *testing.T) {
	l, err := OpenLogs(t.TempDir())
	check(t, err)
	id, assignment := build.ID{1}, build.ID{2}
	for i := range uint64(3) {
		w, err := l.writer(id, assignment)
		check(t, err)
		check(t, w.append(i, []byte{byte(i)}))
		w.close()
	}
	// The part before the known end is not read again, even if it is damaged.
	f, err := os.OpenFile(l.path(id, assignment), os.O_WRONLY, 0)
	check(t, err)
	_, err = f.WriteAt([]byte{255, 255, 255, 255}, 0)
	check(t, err)
	check(t, f.Close())
	w, err := l.writer(id, assignment)
	check(t, err)
	check(t, w.append(3, []byte{3}))
	w.close()
	// A log that was removed starts from the beginning.
	check(t, os.Remove(l.path(id, assignment)))
	w, err = l.writer(id, assignment)
	check(t, err)
	defer w.close()
	check(t, w.append(0, []byte{9}))
	if got := readAll(t, l, id, assignment); len(got) != 1 || got[0][0] != 9 {
		t.Errorf("the new log has %v", got)
	}
}
