package tlog

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// journaled returns a log whose first 250 entries are synced. Its journal has appends up to 530 entries, each with a
// file and all but the last with a checkpoint.
func journaled(t testing.TB) (l *Log, dir string, all [][]byte) {
	dir, all = filepath.Join(t.TempDir(), "log"), someEntries(0, 530)
	l = open(t, dir)
	k := newLogKey(t)
	must(l.Append(all[:250]))
	l.UseJournal()
	for _, size := range []int{251, 254, 260, 270, 520, 530} {
		first := l.Size()
		must(0, l.AppendWithFiles(first, all[first:size], []File{{fmt.Sprint("epoch/", size), all[size-1]}}))
		if size < len(all) {
			must(0, l.Publish(k.sign(t, Checkpoint{k.origin, uint64(size), naive(all[:size])})))
		}
	}
	return l, dir, all
}

func filesIn(t testing.TB, dir string) map[string]string {
	all := map[string]string{}
	must(0, fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			all[name] = string(must(os.ReadFile(filepath.Join(dir, name))))
		}
		return err
	}))
	return all
}

func wantNoJournal(t *testing.T, dir string) {
	t.Helper()
	if _, err := os.Stat(JournalPath(dir)); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the journal is still there: %v", err)
	}
}

func TestTheJournalBringsBackWhatWasNotSynced(t *testing.T) {
	for name, harm := range map[string]func(path string) error{
		"kept":    func(string) error { return nil },
		"empty":   func(path string) error { return os.Truncate(path, 0) },
		"missing": os.Remove,
	} {
		t.Run(name, func(t *testing.T) {
			l, dir, all := journaled(t)
			want := filesIn(t, dir)
			for path := range l.dir.journal.unsynced {
				if _, there := want[path]; there {
					must(0, harm(l.dir.at(path)))
				}
			}
			if name == "missing" {
				delete(want, "tile/1/000.p/1") // Dir serves it from the wider one
			}
			again := open(t, dir)
			checkLog(t, again, all)
			if got := filesIn(t, dir); !maps.Equal(got, want) || again.Published() != l.Published() {
				t.Errorf("the log has the files %v, want %v with their contents", slices.Sorted(maps.Keys(got)), slices.Sorted(maps.Keys(want)))
			}
			wantNoJournal(t, dir)
		})
	}
}

func TestOnlyTheLastRecordMayBeTorn(t *testing.T) {
	l, dir, all := journaled(t)
	whole := must(os.ReadFile(JournalPath(dir)))
	next := must(l.dir.journal.encode([]stored{{sealedPath, []byte("never synced")}}))
	holed := slices.Concat(next[:headerBytes], make([]byte, len(next)-headerBytes))
	for _, tail := range [][]byte{next[:3], next[:len(next)-1], holed, make([]byte, len(next))} {
		must(0, os.WriteFile(JournalPath(dir), slices.Concat(whole, tail), 0o600))
		checkLog(t, open(t, dir), all)
	}
	before := filesIn(t, dir)
	whole[headerBytes+20] ^= 1
	must(0, os.WriteFile(JournalPath(dir), whole, 0o600))
	if _, err := OpenLog(dir); !errors.Is(err, ErrDamaged) || !maps.Equal(filesIn(t, dir), before) {
		t.Errorf("with a damaged first record: %v, want %v and no change", err, ErrDamaged)
	}
}

func TestALogGoesOnAfterAFlushAndAfterAFailedWrite(t *testing.T) {
	l, dir, all := journaled(t)
	must(0, l.Flush())
	wantNoJournal(t, dir)
	all = append(all, someEntries(len(all), 3)...)
	must(0, l.AppendAt(530, all[530:531]))
	obstacle := l.dir.at(lastTile(0, 532).path())
	must(0, os.Mkdir(obstacle, 0o755))
	if err := l.AppendAt(531, all[531:532]); !errors.Is(err, ErrReopen) {
		t.Fatalf("a tile cannot be written: %v, want %v", err, ErrReopen)
	}
	if l.Reopen() == nil || l.Flush() == nil {
		t.Error("the journal was given up, although one of its files cannot be written")
	}
	must(0, os.Remove(obstacle))
	must(0, l.Reopen())
	must(0, l.AppendAt(531, all[531:]))
	must(0, os.Truncate(l.dir.at(sealedPath), 0))
	checkLog(t, open(t, dir), all)
	checkFiles(t, dir, all)
}

func TestAFullJournalIsFlushed(t *testing.T) {
	l, dir, _ := journaled(t)
	must(0, l.PutFile("epoch/1", make([]byte, maxJournalBytes)))
	must(0, l.PutFile("epoch/2", []byte("small")))
	if files := must(readJournal(must(os.ReadFile(JournalPath(dir))))); len(files) != 1 {
		t.Errorf("the journal has %d files, want only the last", len(files))
	}
}

func FuzzReadJournal(f *testing.F) {
	var j journal
	first := must(j.encode([]stored{{"tile/entries/000.p/1", []byte("a")}, {sealedPath, []byte("1")}}))
	f.Add(first, must(j.encode([]stored{{"tile/entries/000.p/2", []byte("ab")}}))[headerBytes:])
	f.Fuzz(func(t *testing.T, raw, body []byte) {
		files, _ := readJournal(slices.Concat(raw, fillHeader(append(make([]byte, headerBytes), body...))))
		for path, content := range files {
			if checkPath(path) != nil || !isBundle(path) && !bytes.Contains(slices.Concat(raw, fillHeader(append(make([]byte, headerBytes), body...))), content) {
				t.Errorf("the journal gives %q the content %q", path, content)
			}
		}
	})
}

// An audit once passed the shorter log that a power cut had left in the directory.
func TestAJournalIsAheadOfALostCheckpoint(t *testing.T) {
	_, dir, all := journaled(t)
	if must(JournalIsAhead(dir)) {
		t.Error("the journal is ahead of a whole log")
	}
	k := newLogKey(t)
	for name, note := range map[string][]byte{"an older": k.sign(t, Checkpoint{k.origin, 251, naive(all[:251])}), "an empty": nil} {
		must(0, os.WriteFile(filepath.Join(dir, CheckpointPath), note, 0o644))
		if !must(JournalIsAhead(dir)) {
			t.Errorf("the journal is not ahead of %s checkpoint", name)
		}
	}
	open(t, dir)
	if must(JournalIsAhead(dir)) {
		t.Error("the journal is ahead after its replay")
	}
}
