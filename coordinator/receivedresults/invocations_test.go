package receivedresults

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/bbolt"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

var run = invocationKey(account, "run")

func partWith(k build.ID, row int) *gavelv1.InvocationRecord {
	return &gavelv1.InvocationRecord{Key: k[:], Answers: []*gavelv1.InvocationAnswer{{Step: &gavelv1.Step{Row: int32(row)}}}}
}

func rowsOf(r *gavelv1.InvocationRecord) (rows []int) {
	for _, a := range r.Answers {
		rows = append(rows, int(a.Step.Row))
	}
	return slices.Compact(slices.Sorted(slices.Values(rows)))
}

func recordOf(t *testing.T, b *Book, k build.ID) *gavelv1.InvocationRecord {
	t.Helper()
	r, err := b.invocations.read(k)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// crashed returns the book that a crash would leave now.
func crashed(t *testing.T, b *Book) *Book {
	t.Helper()
	synctest.Wait()
	left, err := os.ReadFile(b.db.Path())
	copied := filepath.Join(t.TempDir(), "answers.db")
	if err := errors.Join(err, os.WriteFile(copied, left, 0o600)); err != nil {
		t.Fatal(err)
	}
	return open(t, copied)
}

// After a crash at any moment a record has all its answers, or says that it is torn. After a pause it is whole.
func TestACrashTearsARecordOrLeavesItWhole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rng, b := rand.New(rand.NewPCG(7, 8)), open(t, filepath.Join(t.TempDir(), "answers.db"))
		keys, given, lost := []build.ID{run, invocationKey(other, "run")}, map[build.ID][]int{}, 0
		for row := range 40 {
			k := keys[rng.IntN(2)]
			if err := b.invocations.add(partWith(k, row)); err != nil {
				t.Fatal(err)
			}
			given[k] = append(given[k], row)
			pause := time.Duration(rng.IntN(7)) * writeAfter / 2
			time.Sleep(pause)
			left := crashed(t, b)
			for _, k := range keys {
				if got := rowsOf(recordOf(t, b, k)); !slices.Equal(got, given[k]) {
					t.Fatalf("the book has %v, want %v", got, given[k])
				}
				r := recordOf(t, left, k)
				if !slices.Equal(rowsOf(r), given[k]) {
					lost++
				}
				if !r.Torn && !slices.Equal(rowsOf(r), given[k]) || r.Torn && pause > 2*writeAfter {
					t.Fatalf("%v after answer %d a crash leaves %v, torn %v; given were %v", pause, row, rowsOf(r), r.Torn, given[k])
				}
			}
		}
		if lost == 0 {
			t.Error("no crash has lost an answer")
		}
	})
}

func TestRecordsOutlastARestartButNoBackupAndNoWeek(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path, backup := filepath.Join(t.TempDir(), "answers.db"), filepath.Join(t.TempDir(), "answers.db")
		b := open(t, path)
		if err := errors.Join(b.invocations.add(partWith(run, 1)), b.invocations.add(partWith(run, 2)), b.CopyTo(backup), b.Close()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(invocationsKept)
		b, newer := open(t, path), invocationKey(account, "newer")
		if err := b.invocations.forget(invocationsKept); err != nil {
			t.Fatal(err)
		}
		if r := recordOf(t, b, run); r.Torn || !slices.Equal(rowsOf(r), []int{1, 2}) || r.AgeMillis != invocationsKept.Milliseconds() {
			t.Errorf("after a restart the record is %v", r)
		}
		if r := recordOf(t, open(t, backup), run); len(r.Answers) > 0 || r.CoversMillis != 0 {
			t.Errorf("a backup has the record %v", r)
		}
		time.Sleep(time.Hour)
		if err := errors.Join(b.invocations.add(partWith(newer, 3)), b.invocations.forget(invocationsKept)); err != nil {
			t.Fatal(err)
		}
		if old, kept := recordOf(t, b, run), recordOf(t, b, newer); len(old.Answers) > 0 || old.AgeMillis > 0 || len(kept.Answers) != 1 {
			t.Errorf("the old record is %v, and the new one %v", old, kept)
		}
	})
}

// Each answer is on some majority, and coordinators then die, crash or are replaced. A merge fails or has all answers.
func TestAMergeHasEveryAnswerOrFails(t *testing.T) {
	rng, merged, refused := rand.New(rand.NewPCG(9, 10)), 0, 0
	for range 2000 {
		n := 1 + rng.IntN(5)
		reports, majority, whole := make([]report, n), n/2+1, n
		for i := range reports {
			reports[i] = report{counts: true, at: time.Now(), record: &gavelv1.InvocationRecord{AgeMillis: 60_000, CoversMillis: 120_000}}
		}
		given := []int{0, 1, 2, 3}
		for _, row := range given {
			for _, i := range rng.Perm(n)[:majority] {
				reports[i].record.Answers = append(reports[i].record.Answers, partWith(run, row).Answers...)
			}
		}
		for i := range reports[1:] {
			r := &reports[i]
			whole--
			switch rng.IntN(6) {
			case 0:
				r.record, r.err = nil, errors.New("dead")
			case 1:
				r.record.Answers, r.record.Torn = nil, true
			case 2:
				r.record = &gavelv1.InvocationRecord{CoversMillis: 1000}
			default:
				whole++
			}
		}
		all, err := merge(reports, majority)
		if (err == nil) != (whole >= majority) || err == nil && !slices.Equal(rowsOf(all), given) {
			t.Fatalf("%d of %d records are whole, and the merge is %v, %v", whole, n, all, err)
		} else if err == nil {
			merged++
		} else {
			refused++
		}
	}
	if merged == 0 || refused == 0 {
		t.Errorf("%d merges succeeded and %d failed", merged, refused)
	}
	for want, r := range map[string]*gavelv1.InvocationRecord{
		"since rules 11":         {Unshared: true},
		"more than 72 hours ago": {AgeMillis: invocationsFor.Milliseconds() + 1, CoversMillis: invocationsKept.Milliseconds()},
	} {
		if _, err := merge([]report{{counts: true, at: time.Now(), record: r}}, 1); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v gives %v, want %q", r, err, want)
		}
	}
}

func TestRecordsAreBounded(t *testing.T) {
	var q quota
	noon := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	if !q.take(account, dailyBytes-partBytes, noon) || q.take(account, 0, noon) || !q.take(other, 0, noon) || !q.take(account, 0, noon.Add(12*time.Hour)) {
		t.Error("the quota is not one of each account and day")
	}
	b := open(t, filepath.Join(t.TempDir(), "answers.db"))
	err := b.db.Update(func(tx *bbolt.Tx) error {
		return errors.Join(tx.Bucket(bucketInvocations).Put(run[:], wire.Encode(&head{sizeBytes: invocationBytes})), putPart(tx, run, partWith(run, 1), false))
	})
	if r := recordOf(t, b, run); err != nil || !r.Torn || len(r.Answers) > 0 {
		t.Errorf("a full record is %v (%v)", r, err)
	}
}

// Bazel 8.2 tries a build again under a new invocation id, and keeps its build request id. The gate once saw only the first attempt.
func TestABuildRequestHasTheAnswersOfAllAttempts(t *testing.T) {
	for _, recorded := range []bool{true, false} {
		b := open(t, filepath.Join(t.TempDir(), "answers.db"))
		for row, attempt := range []string{"RUN", "retry"} { // the first attempt has the request's id too
			if err := b.invocations.add(withRequest(partWith(invocationKey(account, attempt), row), account, "run", recorded)...); err != nil {
				t.Fatal(err)
			}
		}
		all, retry := recordOf(t, b, run), recordOf(t, b, invocationKey(account, "retry"))
		if whole := len(all.Answers) == 2 && !all.Unshared; whole != recorded || all.Unshared == recorded || !slices.Equal(rowsOf(retry), []int{1}) {
			t.Errorf("with the rule: %t, the request has %v and the retry %v", recorded, all, retry)
		}
	}
}
