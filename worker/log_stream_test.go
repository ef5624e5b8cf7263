package worker

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/internal/testkit/longtest"
	"gavel/raftfsm/build"
)

// plainLogs sends logs of one assignment, unencrypted, to a fake farm.
type plainLogs struct {
	t      *testing.T
	farm   *fakeFarm
	path   string
	kept   int64
	sealed map[uint64]string // under its number
}

func newPlainLogs(t *testing.T) *plainLogs {
	return &plainLogs{t: t, farm: newFakeFarm(), path: filepath.Join(t.TempDir(), "logs", "lease"), sealed: make(map[uint64]string)}
}

// open begins a log, or goes on with the file that is there, as a new process does.
func (p *plainLogs) open() *logStream {
	p.t.Helper()
	spool, err := openSpool(p.path)
	if errors.Is(err, os.ErrNotExist) {
		spool, err = createSpool(p.path, logHead{})
	}
	if err != nil {
		p.t.Fatal(err)
	}
	return startLog(p.t.Context(), spool, p.kept, func(n uint64, text []byte) ([]byte, error) {
		if before, ok := p.sealed[n]; ok && before != string(text) {
			p.t.Errorf("under number %d were sealed %.40q and then %.40q", n, before, text)
		}
		p.sealed[n] = string(text)
		return append([]byte{'.'}, text...), nil
	}, func(ctx context.Context, first uint64, chunks [][]byte) (uint64, error) {
		return p.farm.AppendLog(ctx, build.ID{}, build.ID{}, first, chunks)
	})
}

// text joins what the farm has.
func (f *fakeFarm) text() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	var b strings.Builder
	for _, c := range f.chunks[build.ID{}] {
		b.Write(c[1:])
	}
	return b.String()
}

func (f *fakeFarm) setLog(err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.onLog = func() error { return err }
}

func TestLogArrivesWholeAndInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPlainLogs(t)
		l := p.open()
		var want bytes.Buffer
		for i := range 3000 {
			fmt.Fprintf(&want, "line %d %s\n", i, strings.Repeat("x", i%200))
			fmt.Fprintf(l, "line %d %s\n", i, strings.Repeat("x", i%200))
			if i%500 == 0 {
				time.Sleep(300 * time.Millisecond)
			}
		}
		l.finish()
		<-l.ended
		if p.farm.text() != want.String() {
			t.Errorf("%d bytes arrived of %d", len(p.farm.text()), want.Len())
		}
		chunks := p.farm.chunks[build.ID{}]
		for i, c := range chunks {
			if empty := len(c) == 1; len(c) > logChunkBytes+1 || empty != (i == 0 || i == len(chunks)-1) {
				t.Errorf("chunk %d of %d has %d bytes; the first and the last are empty, and only these", i, len(chunks), len(c))
			}
		}
		if _, err := os.Stat(p.path); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("what the farm has is still here: %v", err)
		}
	})
}

// Lines are sent while the command runs, soon after they were printed.
func TestLogIsLive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPlainLogs(t)
		l := p.open()
		var want string
		for i := range 20 {
			want += fmt.Sprintln("line", i)
			fmt.Fprintln(l, "line", i)
			time.Sleep(2 * logGather)
			synctest.Wait()
			if p.farm.text() != want {
				t.Fatalf("after %v the farm has %q", 2*logGather, p.farm.text())
			}
		}
		l.finish()
		<-l.ended
	})
}

// Every build that printed something just before it ended once waited a tenth of a second
// for more lines, which was half of the time from the end of a command to its settlement.
// The end of a build does not wait for an absent farm either.
func TestLogEndsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPlainLogs(t)
		l := p.open()
		fmt.Fprintln(l, "first")
		synctest.Wait() // it is waiting for others
		fmt.Fprintln(l, "last")
		end := time.Now()
		l.finish()
		<-l.ended
		if waited := time.Since(end); waited != 0 || p.farm.text() != "first\nlast\n" {
			t.Errorf("after waiting %v the farm has %q", waited, p.farm.text())
		}
		p = newPlainLogs(t)
		p.farm.setLog(errors.New("no cluster"))
		l = p.open()
		fmt.Fprintln(l, "x")
		end = time.Now()
		l.finish()
		if waited := time.Since(end); waited != 0 {
			t.Errorf("waited %v for an absent cluster", waited)
		}
		time.Sleep(time.Hour)
		p.farm.setLog(nil)
		<-l.ended
		if p.farm.text() != "x\n" {
			t.Errorf("the farm came back and got %q", p.farm.text())
		}
	})
}

// When 48 MB were printed quickly, the end with the error was once missing, because
// everything beyond 4 MiB that the farm had not accepted was dropped.
func TestSlowFarmCostsNothingOfALog(t *testing.T) {
	longtest.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		p := newPlainLogs(t)
		l := p.open()
		p.farm.setLog(errors.New("no cluster"))
		begun := time.Now()
		flood := strings.Repeat(strings.Repeat("y", 1023)+"\n", 1024)
		for range 48 {
			fmt.Fprint(l, flood)
		}
		fmt.Fprintln(l, "disk.c:7: no such member")
		l.finish()
		if time.Since(begun) != 0 {
			t.Error("writing waited for the cluster")
		}
		time.Sleep(5 * time.Minute)
		p.farm.setLog(nil)
		<-l.ended
		if got := p.farm.text(); len(got) != 48<<20+25 || !strings.HasSuffix(got, "yyy\ndisk.c:7: no such member\n") {
			t.Errorf("%d bytes arrived, at the end %q", len(got), got[max(0, len(got)-100):])
		}
	})
}

// The output of a restarted command comes after that of the first try, whether or not the
// farm already has the latter.
func TestLogResumes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPlainLogs(t)
		for _, away := range []error{nil, errors.New("no cluster"), nil} {
			l := p.open()
			p.farm.setLog(away)
			fmt.Fprintln(l, "one", away)
			time.Sleep(time.Second)
			fmt.Fprintln(l, "two", away)
			l.suspend()
		}
		p.farm.setLog(nil)
		l := p.open()
		fmt.Fprintln(l, "three")
		l.finish()
		<-l.ended
		if want := "one <nil>\ntwo <nil>\none no cluster\ntwo no cluster\none <nil>\ntwo <nil>\nthree\n"; p.farm.text() != want {
			t.Errorf("got %q, want %q", p.farm.text(), want)
		}
	})
}

// After a power cut the file is missing or unreliable. The log then continues with numbers
// that were never used.
func TestLogGoesOnWithoutItsFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPlainLogs(t)
		for i := range 3 {
			l := p.open()
			fmt.Fprintln(l, "line", i)
			time.Sleep(time.Second)
			l.suspend()
			if i == 1 {
				continue // and this one goes on with the file of the second
			}
			if err := os.Remove(p.path); err != nil {
				t.Fatal(err)
			}
		}
		if p.farm.text() != "line 0\nline 1\nline 2\n" {
			t.Errorf("got %q", p.farm.text())
		}
		l := p.open()
		l.suspend()
		raw, err := os.ReadFile(p.path)
		if err != nil {
			t.Fatal(err)
		}
		raw[0]++ // another boot's
		if err := os.WriteFile(p.path, raw, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := openSpool(p.path); !errors.Is(err, errOtherBoot) {
			t.Errorf("a file from before the machine's start: %v", err)
		}
	})
}

// A kill in the middle of a write leaves half a chunk, which is no part of the log.
func TestLogFileIsCutAtItsLastWholeChunk(t *testing.T) {
	s, err := createSpool(filepath.Join(t.TempDir(), "l"), logHead{})
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{"one", "two"} {
		if err := s.add([]byte(text)); err != nil {
			t.Fatal(err)
		}
	}
	whole := s.size
	for cut := whole - 6; cut <= whole; cut++ {
		if err := errors.Join(s.file.Truncate(cut)); err != nil {
			t.Fatal(err)
		}
		again, err := openSpool(s.path)
		if err != nil {
			t.Fatal(err)
		}
		want := whole - 7
		if cut == whole {
			want = whole
		}
		if info, err := again.file.Stat(); err != nil || again.size != want || info.Size() != want {
			t.Errorf("cut to %d of %d bytes: %d are taken for whole chunks, %d stay", cut, whole, again.size, info.Size())
		}
		if err := errors.Join(again.add([]byte("two")), again.close()); err != nil {
			t.Fatal(err)
		}
	}
}

// A full disk may store only a part of a chunk. If a shorter chunk is then written in its
// place, the rest of the first could be read as lengths of chunks.
func TestPartOfAChunkIsNeverRead(t *testing.T) {
	s, err := createSpool(filepath.Join(t.TempDir(), "l"), logHead{})
	if err != nil {
		t.Fatal(err)
	}
	disk := s.file
	if s.file, err = os.Open(s.path); err != nil { // which cannot be written to
		t.Fatal(err)
	}
	if s.add([]byte("long text")) == nil {
		t.Fatal("a file that is open for reading was written to")
	}
	s.file.Close()
	s.file = disk
	if _, err := disk.WriteAt([]byte("\x00\x00\x00\x09long te"), s.size); err != nil { // what a full disk would have taken
		t.Fatal(err)
	}
	if err := errors.Join(s.add([]byte("x")), s.close()); err != nil {
		t.Fatal(err)
	}
	again, err := openSpool(s.path)
	if err != nil {
		t.Fatal(err)
	}
	defer again.close()
	if again.size != s.size {
		t.Errorf("%d bytes of whole chunks were written, %d are found", s.size, again.size)
	}
}

// A note in the log says where bytes are missing because the disk was full.
func TestFullDiskIsNotedInTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPlainLogs(t)
		l := p.open()
		fmt.Fprintln(l, "first")
		time.Sleep(time.Second)
		synctest.Wait()
		disk := l.spool.file
		var err error
		if l.spool.file, err = os.Open(p.path); err != nil { // which cannot be written to
			t.Fatal(err)
		}
		fmt.Fprint(l, strings.Repeat("x", 2*logChunkBytes))
		l.spool.file.Close()
		l.spool.file = disk
		fmt.Fprintln(l, "last")
		l.finish()
		<-l.ended
		want := fmt.Sprintf("first\n\ngavel: %d bytes of the log are missing here: the worker could not write them to its disk\nlast\n", 2*logChunkBytes)
		if got := p.farm.text(); got != want {
			t.Errorf("got %.200q", got)
		}
	})
}

func TestLogEndsWhereTheFarmClosesIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPlainLogs(t)
		p.farm.setLog(fmt.Errorf("appending: %w", status.Error(codes.FailedPrecondition, "closed")))
		l := p.open()
		fmt.Fprintln(l, "x")
		<-l.ended
		p.farm.setLog(nil)
		fmt.Fprintln(l, "y")
		l.finish()
		if p.farm.text() != "" {
			t.Errorf("got %q", p.farm.text())
		}
		if _, err := os.Stat(p.path); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("what nobody takes is still here: %v", err)
		}
	})
}

// All tries of an assignment together print no more than the farm accepts, and the end of
// the last one is always there.
func TestLogOfManyTriesIsBounded(t *testing.T) {
	longtest.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		p := newPlainLogs(t)
		flood := strings.Repeat(strings.Repeat("y", 1023)+"\n", 1024)
		for i := range 3 {
			l := p.open()
			for range 50 {
				fmt.Fprint(l, flood)
			}
			fmt.Fprintln(l, "error", i)
			if i < 2 {
				l.suspend()
			} else {
				l.finish()
				<-l.ended
			}
		}
		got := p.farm.text()
		if len(got) > 90<<20 || !strings.Contains(got, "bytes of the log are missing here") || !strings.HasSuffix(got, "y\nerror 2\n") {
			t.Errorf("%d bytes, at the end %q", len(got), got[max(0, len(got)-100):])
		}
	})
}

func TestALogKeepsItsEndsWithinTheFarmsBound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPlainLogs(t)
		p.kept = 64 << 10
		l := p.open()
		fmt.Fprint(l, "first\n", strings.Repeat("again\n", 100_000), "last\n")
		l.finish()
		<-l.ended
		if got := p.farm.text(); len(got) > 80<<10 || !strings.HasPrefix(got, "first\n") || !strings.HasSuffix(got, "last\n") || !strings.Contains(got, "bytes of the log are missing here") {
			t.Errorf("the farm has %d bytes: %.40q", len(got), got)
		}
	})
}
