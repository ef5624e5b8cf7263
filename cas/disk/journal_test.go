package disk

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"gavel/cas"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// journaled opens a store with a journal, both below root.
func journaled(t *testing.T, root string) *Store {
	t.Helper()
	j, err := OpenJournal(root, slog.New(slog.NewTextHandler(t.Output(), nil)))
	must(t, err)
	s, err := Open(filepath.Join(root, "blobs"), Options{Journal: j})
	must(t, err)
	j.Restore()
	t.Cleanup(func() {
		_ = s.Close() // the test may have closed it
		must(t, j.Close())
		j.retiring.Wait()
	})
	return s
}

func segmentsOf(t *testing.T, root string) []string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(root, journalDirectory, "*"+journalSuffix))
	must(t, err)
	return found
}

// A power cut leaves the journal, and of each file that was not synced nothing, a part, or zeros.
func TestAPowerCutLosesNoBlob(t *testing.T) { synctest.Test(t, powerCut) }

func powerCut(t *testing.T) {
	before, after := t.TempDir(), t.TempDir()
	s := journaled(t, before)
	blobs := make([]cas.Content, 60)
	var puts sync.WaitGroup
	for i := range blobs {
		b := randomBytes(uint64(i), 2+i*i*18)
		blobs[i] = cas.Content{Digest: cas.Of(b), Data: b}
		puts.Go(func() {
			err := errors.Join(s.PutAll(t.Context(), blobs[i:i+i%2])...)
			if i%2 == 0 {
				err = s.Put(t.Context(), blobs[i].Digest, bytes.NewReader(b))
			}
			if err != nil {
				t.Error(err)
			}
		})
	}
	puts.Wait()
	must(t, os.CopyFS(after, os.DirFS(before)))
	for i, b := range blobs {
		path := filepath.Join(after, "blobs", "blobs", b.Digest.Hash[:2], b.Digest.Hash)
		must(t, os.Remove(path))
		if left := [][]byte{nil, b.Data, b.Data[:1], make([]byte, len(b.Data))}[i%4]; left != nil {
			must(t, os.WriteFile(path, left, 0o444))
		}
	}
	s = journaled(t, after)
	for _, b := range blobs {
		if got := s.read(b.Digest); !bytes.Equal(got, b.Data) {
			t.Errorf("blob %s is lost", b.Digest)
		}
	}
	must(t, s.options.Journal.Close())
	if left := segmentsOf(t, after); len(left) > 0 {
		t.Errorf("a closed journal leaves %q", left)
	}
}

// Otherwise a power cut could empty a blob that somebody has found, or that was durable before.
func TestFilesAreInTheJournalBeforeTheyArePlaced(t *testing.T) {
	root := t.TempDir()
	j := journaled(t, root).options.Journal
	refused := errors.New("no room")
	err := j.Write([]File{{root + "/a/b", []byte("text")}}, func() error {
		raw, err := os.ReadFile(segmentsOf(t, root)[0])
		if got := fmt.Sprintf("%s", parseRecords(raw)); err != nil || got != "[{a/b text}]" {
			t.Errorf("the journal has %s (%v)", got, err)
		}
		return refused
	})
	if err != refused {
		t.Errorf("the error is %v", err)
	}
	for _, outside := range []string{root + "x/a", root + "/../a", "a"} {
		if err := j.Write([]File{{Path: outside}}, func() error { return nil }); err == nil {
			t.Errorf("%s was taken", outside)
		}
	}
}

func TestSegmentsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		root := t.TempDir()
		j := journaled(t, root).options.Journal
		write := func(bytes int, place func() error) {
			if err := j.Write([]File{{root + "/a", make([]byte, bytes)}}, place); err != nil {
				t.Error(err)
			}
		}
		want := func(n int, when string) {
			t.Helper()
			if synctest.Wait(); len(segmentsOf(t, root)) != n {
				t.Errorf("%s there are the segments %q, want %d", when, segmentsOf(t, root), n)
			}
		}
		placed := make(chan error)
		go write(1, func() error { return <-placed })
		want(1, "after a write")
		journaled(t, root)
		want(1, "after another process has looked")
		time.Sleep(2 * segmentLife)
		want(1, "while a file is not in its place")
		close(placed)
		want(0, "after its life")
		write(segmentBytes, func() error { return nil })
		want(0, "after it was full")
	})
}

// A write that fails may leave half a record, behind which no other would be found.
func TestAFailedWriteEndsItsSegment(t *testing.T) {
	root := t.TempDir()
	s := journaled(t, root)
	put := func(text string) error { return s.Put(t.Context(), cas.Of([]byte(text)), bytes.NewBufferString(text)) }
	must(t, put("first"))
	full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
	must(t, err)
	defer full.Close()
	failed := s.options.Journal.segment
	must(t, syscall.Dup3(int(full.Fd()), int(failed.file.Fd()), syscall.O_CLOEXEC))
	if err := put("second"); !errors.Is(err, syscall.ENOSPC) || s.Has(cas.Of([]byte("second"))) {
		t.Errorf("on a full disk: %v", err)
	}
	if must(t, put("third")); s.options.Journal.segment == failed {
		t.Error("the segment goes on")
	}
}

// A store must open on a full disk, so that it can be swept. What cannot be restored then is not forgotten.
func TestWhatCannotBeRestoredIsTriedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		root := t.TempDir()
		must(t, os.Mkdir(filepath.Join(root, journalDirectory), 0o755))
		must(t, os.WriteFile(filepath.Join(root, journalDirectory, "A"+journalSuffix), appendRecord(nil, File{"a/b", []byte("text")}), 0o644))
		obstacle := filepath.Join(root, "a")
		must(t, os.WriteFile(obstacle, nil, 0o644))
		s := journaled(t, root)
		must(t, s.Put(t.Context(), cas.Of([]byte("new")), bytes.NewBufferString("new")))
		must(t, os.Remove(obstacle))
		time.Sleep(segmentLife)
		synctest.Wait()
		if got, err := os.ReadFile(filepath.Join(root, "a", "b")); err != nil || string(got) != "text" || len(segmentsOf(t, root)) > 0 {
			t.Errorf("the file has %q (%v), and the segments are %q", got, err, segmentsOf(t, root))
		}
	})
}

// A blob that is stored again replaces a damaged copy, and the old file is removed after the answer.
func TestABlobIsStoredAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, d := journaled(t, t.TempDir()), cas.Of([]byte("text"))
		must(t, os.WriteFile(s.path(d), []byte("test"), 0o444))
		must(t, s.Put(t.Context(), d, bytes.NewBufferString("text")))
		time.Sleep(replacedStays)
		synctest.Wait()
		if left, err := os.ReadDir(s.staging.dir); err != nil || len(left) != 1 || string(s.read(d)) != "text" {
			t.Errorf("the blob is %q, and beside the lock there are %v (%v)", s.read(d), left, err)
		}
	})
}

// A sync of the journal's file system would not reach the blobs.
func TestAnotherFileSystemHasNoJournal(t *testing.T) {
	root := t.TempDir()
	j := journaled(t, root).options.Journal
	if j == nil || j.Of(root) != j || j.Of("/proc") != nil {
		t.Errorf("the journal %v serves %v and %v", j, j.Of(root), j.Of("/proc"))
	}
}

// Later releases must restore what this one leaves in a crash.
func TestJournalFormat(t *testing.T) {
	const stored = "1ad789cc030004000000612f627465787426f2c81d050000000000656d707479"
	raw, err := hex.DecodeString(stored)
	must(t, err)
	root := t.TempDir()
	must(t, os.Mkdir(filepath.Join(root, "journal"), 0o755))
	must(t, os.WriteFile(filepath.Join(root, "journal", "A.1"), append(raw, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0), 0o644))
	journaled(t, root)
	for path, want := range map[string]string{"a/b": "text", "empty": ""} {
		if got, err := fs.ReadFile(os.DirFS(root), path); err != nil || string(got) != want {
			t.Errorf("%s has %q (%v)", path, got, err)
		}
	}
}

// What is read of any bytes is a beginning of them, and stays below the root.
func FuzzRecords(f *testing.F) {
	whole := appendRecord(appendRecord(nil, File{"a/b", []byte("text")}), File{Path: "empty"})
	for cut := range len(whole) + 1 {
		f.Add(whole[:cut])
		f.Add(slices.Concat(whole[:cut], make([]byte, 20)))
	}
	f.Add(appendRecord(nil, File{Path: "../outside"}))
	f.Fuzz(func(t *testing.T, raw []byte) {
		var again []byte
		for _, file := range parseRecords(raw) {
			if again = appendRecord(again, file); !filepath.IsLocal(file.Path) {
				t.Errorf("it names %q", file.Path)
			}
		}
		if !bytes.HasPrefix(raw, again) {
			t.Errorf("%x is read as %x", raw, again)
		}
	})
}
