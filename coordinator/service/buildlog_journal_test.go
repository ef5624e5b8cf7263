package service

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"gavel/api/seal"
	"gavel/raftfsm/build"
)

// journaled opens the logs in dir with their journal.
func journaled(t *testing.T, dir string) *Logs {
	t.Helper()
	l, err := OpenLogs(filepath.Join(dir, "logs"))
	check(t, err)
	l.Flat = true
	check(t, l.OpenJournal(filepath.Join(dir, "logs.journal")))
	return l
}

// writeLog stores a log as AppendLog does with one chunk in each call, and returns the chunks.
func writeLog(t *testing.T, l *Logs, id build.ID, texts ...string) (chunks [][]byte) {
	t.Helper()
	key, err := seal.GenerateKey()
	check(t, err)
	for i, text := range texts {
		chunk, err := seal.Log(key.Public(), id, id, uint64(i), []byte(text))
		check(t, err)
		w, err := l.writer(id, id)
		check(t, err)
		check(t, w.append(uint64(i), chunk))
		check(t, l.spread(t.Context(), w))
		w.close()
		chunks = append(chunks, chunk)
	}
	return chunks
}

func TestJournalRestoresFinishedLogs(t *testing.T) {
	for name, damage := range map[string]func(path string) error{
		"gone":  os.Remove,
		"empty": func(path string) error { return os.Truncate(path, 0) },
		"zeros": func(path string) error { return os.WriteFile(path, make([]byte, 40), 0o644) },
	} {
		dir, marked, unmarked := t.TempDir(), build.ID{1}, build.ID{2}
		l := journaled(t, dir)
		want := map[build.ID][][]byte{marked: writeLog(t, l, marked, "", "one", "two", ""), unmarked: writeLog(t, l, unmarked, "one", "two")}
		writeLog(t, l, build.ID{3}, "", "still running")
		raw, err := os.ReadFile(l.journal.path)
		check(t, err)
		if records, _ := parseJournal(raw); len(records) != 3 {
			t.Errorf("the journal has %d records, want one for the log with marks and two for the other", len(records))
		}
		check(t, os.WriteFile(l.journal.path, append(raw, raw[:20]...), 0o600)) // a torn record follows
		for id := range want {
			check(t, damage(l.path(id, id)))
		}
		l = journaled(t, dir)
		want[build.ID{4}] = writeLog(t, l, build.ID{4}, "", "after the start", "")
		check(t, damage(l.path(build.ID{4}, build.ID{4})))
		l = journaled(t, dir)
		for id, chunks := range want {
			if got := readAll(t, l, id, id); !slices.EqualFunc(got, chunks, bytes.Equal) {
				t.Errorf("%s: log %d has %d of its %d chunks", name, id[0], len(got), len(chunks))
			}
		}
	}
}

// An operator deletes the log of a build that has printed a secret.
func TestEmptiedJournalBringsNoLogBack(t *testing.T) {
	for _, logs := range []int{2, maxSyncedOneByOne + 1} {
		dir, secret := t.TempDir(), build.ID{0}
		l := journaled(t, dir)
		for i := range logs {
			writeLog(t, l, build.ID{byte(i)}, "", "text", "")
		}
		check(t, os.Remove(l.path(secret, secret)))
		check(t, l.journal.empty())
		l = journaled(t, dir)
		if gone, kept := readAll(t, l, secret, secret), readAll(t, l, build.ID{1}, build.ID{1}); gone != nil || len(kept) != 3 {
			t.Errorf("of %d logs the deleted one has %d chunks, and another %d", logs, len(gone), len(kept))
		}
	}
}

func FuzzLogJournal(f *testing.F) {
	f.Add((&journalRecord{offset: 4, data: []byte("text")}).framed())
	f.Fuzz(func(t *testing.T, raw []byte) {
		records, size := parseJournal(raw)
		var again []byte
		for _, r := range records {
			again = append(again, r.framed()...)
		}
		if !bytes.Equal(again, raw[:size]) {
			t.Errorf("%d records give other bytes than they were read from", len(records))
		}
	})
}
