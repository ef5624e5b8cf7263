package worker

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"testing"
	"time"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/internal/store/du"
	"gavel/internal/testkit/samplebuilds"
	"gavel/raftfsm/build"
	"gavel/sandbox"
)

// recorder is a stream of direct answers that keeps the last one.
type recorder struct {
	directStream
	last *gavelv1.DirectAnswer
}

func (r *recorder) Send(a *gavelv1.DirectAnswer) error { r.last = a; return nil }

// answering is a worker whose every run has another result, and the rows of a shift.
type answering struct {
	*bench
	rows  []*action.Action
	shift *action.Action
}

func newAnswering(t *testing.T) *answering {
	b := &answering{bench: stampedBench(t, func(c *Config) { c.Slots = 1 })}
	b.runner.run = func(_ context.Context, s sandbox.Spec) (sandbox.Result, error) {
		fmt.Fprintln(s.Log, "printed by", s.Argv[1])
		time.Sleep(2 * time.Millisecond) // so that times differ
		return writeOutputs(s, fmt.Sprint("run ", s.OutputDir))
	}
	for i := range 3 {
		row := *b.action
		row.Argv = []string{"make", fmt.Sprint("row", i)}
		rawAction, rawCommand, err := row.Encode()
		b.put(err, rawAction, rawCommand)
		b.rows = append(b.rows, &row)
	}
	shift, blobs, err := action.NewShift(b.rows, int64(len(b.rows))*action.RowMillis)
	for _, raw := range blobs {
		b.put(err, raw)
	}
	b.shift = shift
	return b
}

func (b *answering) put(err error, blobs ...[]byte) {
	b.t.Helper()
	for _, raw := range blobs {
		if err == nil {
			err = b.store.Put(b.t.Context(), cas.Of(raw), bytes.NewReader(raw))
		}
	}
	if err != nil {
		b.t.Fatal(err)
	}
}

// answer has the worker answer rows for an account, and returns the manifests that it signs.
func (b *answering) answer(account string, rows ...int) map[int][]byte {
	b.t.Helper()
	signed := map[int][]byte{}
	for _, i := range rows {
		sum, stream := b.rows[i].Digest.Sum(), new(recorder)
		call := &gavelv1.DirectCall{ActionDigest: sum[:], ActionBytes: uint64(b.rows[i].Digest.Size), Platform: "host", Account: []byte(account)}
		if err := (&answerer{executor: b.w.executor}).answer(b.t.Context(), stream, nil, call, nil); err != nil || stream.last.Declined != "" {
			b.t.Fatal(err, stream.last)
		}
		signed[i] = stream.last.Manifest
	}
	return signed
}

// build has the worker build the shift for the account "a". It returns the assignment and the manifests of the rows.
func (b *answering) build(name string, answered bool) (assignment, []*build.Manifest) {
	b.t.Helper()
	l := b.parsed(b.assignment(name, true))
	l.action, l.account, l.answered = b.shift.Digest, "a", answered
	ctx, cancel := context.WithTimeout(b.t.Context(), 20*time.Second)
	defer cancel()
	b.put(b.w.executor.serve(ctx, l))
	kept, err := b.w.kept.readResult(l.id)
	b.put(err)
	b.put(kept.upload(ctx, b.w.executor.blobs)) // which compares each file with its digest
	rows, err := action.Split(kept.manifest, len(b.rows), func(d cas.Digest) ([]byte, error) { return b.w.executor.blobs.Read(ctx, d) })
	b.put(err)
	return l, rows
}

func (b *answering) workDirs() int {
	entries, err := os.ReadDir(filepath.Join(b.dir, "work"))
	b.put(err)
	return len(entries)
}

func TestAnsweredShiftRunsNothingAndNeedsNoSlot(t *testing.T) {
	b := newAnswering(t)
	before := time.Now().UnixMilli()
	signed := b.answer("a", 0)
	first := time.Now().UnixMilli()
	maps.Copy(signed, b.answer("a", 1, 2))
	after := time.Now().UnixMilli()
	release, err := b.w.executor.slots.take(t.Context())
	b.put(err)
	defer release()
	time.Sleep(2 * time.Millisecond)
	l, rows := b.build("shift", true)
	if b.runner.count() != 3 || b.workDirs() != 0 {
		t.Errorf("%d runs, and %d work directories are left", b.runner.count(), b.workDirs())
	}
	logs, _ := samplebuilds.ReadRowLogs([]byte(b.printed(l)))
	for i, m := range rows {
		if !bytes.Equal(m.Bytes(), signed[i]) || !bytes.HasPrefix(logs[i].Text, fmt.Append(nil, "printed by row", i)) || logs[i].Took < 2*time.Millisecond {
			t.Errorf("row %d is %+v, with the log %+v", i, m, logs[i])
		}
	}
	if o := b.opening(b.commits()[0]); o.StartedWallMillis < before || o.StartedWallMillis >= first || o.FinishedWallMillis <= first || o.FinishedWallMillis > after {
		t.Errorf("the statement says %d to %d; the rows ran from %d to %d", o.StartedWallMillis, o.FinishedWallMillis, before, after)
	}
}

func TestWhichAnswersAreUsed(t *testing.T) {
	for name, c := range map[string]struct {
		account  string
		rows     []int
		then     func(*answering)
		answered bool
		used     int
	}{
		"some":                   {"a", []int{0, 2}, func(*answering) {}, true, 2},
		"of another account":     {"b", []int{0, 1, 2}, func(*answering) {}, true, 0},
		"in another shift":       {"a", []int{0, 1, 2}, func(*answering) {}, false, 0},
		"a second time":          {"a", []int{0, 1, 2}, func(b *answering) { b.build("first", true) }, true, 0},
		"after a newer one":      {"a", []int{0, 1, 2}, func(b *answering) { b.answer("a", 1) }, true, 2},
		"after an upgrade":       {"a", []int{0, 1, 2}, func(b *answering) { b.tools.Store(&newTools) }, true, 0},
		"after a restart":        {"a", []int{0, 1, 2}, func(b *answering) { b.restartStamped() }, true, 0},
		"after an hour":          {"a", []int{0, 1, 2}, func(b *answering) { b.w.executor.answers.tidy(time.Now().Add(answerAge)) }, true, 0},
		"whose files were taken": {"a", []int{0, 1, 2}, func(b *answering) { b.put(os.RemoveAll(filepath.Join(b.dir, "work"))) }, true, 0},
	} {
		t.Run(name, func(t *testing.T) {
			b := newAnswering(t)
			signed := b.answer(c.account, c.rows...)
			c.then(b)
			_, rows := b.build("shift", c.answered)
			used := 0
			for i, m := range rows {
				if bytes.Equal(m.Bytes(), signed[i]) {
					used++
				}
			}
			if kept := b.w.executor.answers.byKey.Len(); used != c.used || b.workDirs() != kept {
				t.Errorf("%d answers were used, want %d; %d are kept, in %d directories", used, c.used, kept, b.workDirs())
			}
		})
	}
}

func TestShiftWithARowToRunWaitsForASlot(t *testing.T) {
	b := newAnswering(t)
	b.answer("a", 0, 1)
	l := assignment{action: b.shift.Digest, account: "a", answered: true}
	if b.w.executor.slotsFor(t.Context(), l) != b.w.executor.slots {
		t.Error("a row runs beside the slots")
	}
}

func TestKeptAnswersAreBounded(t *testing.T) {
	const limit = 1 << 20
	for name, c := range map[string]struct{ given, kept, files, inMemory, limit int }{
		"in count":              {maxAnswers + 2, maxAnswers, 0, 1, maxAnswerBytes},
		"in memory":             {5, 2, 0, limit / memoryWeight / 3, limit},
		"in tiny files":         {5, 2, limit / du.BlockBytes / 3, 0, limit},
		"one that is too large": {1, 0, 0, limit / memoryWeight, limit},
	} {
		k, dir := newAnswers(int64(c.limit)), t.TempDir()
		p := &Product{Manifest: new(build.Manifest), Finished: time.Now(), small: &contents{{}: make([]byte, c.inMemory)}}
		for i := range c.given {
			j := &Job{Account: fmt.Sprint(i), Dir: filepath.Join(dir, fmt.Sprint(i))}
			for n := 0; n < c.files || i+n == 0; n++ {
				err := errors.Join(os.MkdirAll(j.Dir, 0o700), os.WriteFile(filepath.Join(j.Dir, fmt.Sprint(n)), []byte("x"), 0o600))
				if err != nil {
					t.Fatal(err)
				}
			}
			k.keep(j, p, nil)
		}
		_, err := os.Stat(filepath.Join(dir, "0"))
		if k.byKey.Len() != c.kept || k.byKey.Contains(answerKey{account: "0"}) || err == nil {
			t.Errorf("%s: %d are kept, want the newest %d; the files of the oldest: %v", name, k.byKey.Len(), c.kept, err)
		}
	}
}
