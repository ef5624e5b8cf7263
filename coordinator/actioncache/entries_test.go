package actioncache

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/cas"
	"gavel/internal/protocol/assurancepb"
	"gavel/internal/store/oldstore/oldrows"
	"gavel/internal/store/rows"
	"gavel/internal/testkit/kvtest"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// Results and uploads go with their outputs. A withdrawal stays, or its false upload could be made again.
func TestEntriesGoWithTheirOutputs(t *testing.T) {
	w := newTeam(t, build.Agreed, true)
	w.declares("out") // only a result with all its outputs is public
	w.must(w.offer(mate, assurancepb.Client, "", w.made("poison")))
	w.built()
	w.must(w.offer(mate, assurancepb.Client, "other", w.made("unjudged")))
	left := func(there bool) int {
		w.must(w.server.SweepLost(t.Context(), time.Now().Add(time.Hour), func(cas.Digest) bool { return there }))
		return w.change(func(*rows.Row) {})
	}
	if n := left(true); n != 6 {
		t.Errorf("%d rows are left, want three results, two lists and the withdrawal", n)
	}
	if n := left(false); n != 1 {
		t.Errorf("%d rows are left, want the withdrawal", n)
	}
	if err := w.offer(mate, assurancepb.Client, "", w.made("poison")); status.Code(err) != codes.FailedPrecondition {
		t.Errorf("the withdrawn result is uploaded again: %v", err)
	}
}

func (w *team) writeFile(dir, key string, content []byte) {
	w.must(os.MkdirAll(filepath.Join(dir, key[:2]), 0o755))
	w.must(os.WriteFile(filepath.Join(dir, key[:2], key), content, 0o600))
}

// The cache finds the results that an earlier release has left in files.
func TestResultsInFilesAnswer(t *testing.T) {
	w := newTeam(t, build.Agreed, true)
	w.built()
	c, db, dir := w.server.config, kvtest.Open(t), t.TempDir()
	w.change(func(r *rows.Row) {
		key, _ := rows.ActionKeys.Text(r.Key)
		w.writeFile(filepath.Join(dir, "actions"), key, r.Content)
	})
	w.must(oldrows.Move(t.Context(), dir, db, nil))
	c.Entries = OpenEntries(db, nil)
	w.server = New(c)
	if _, err := w.server.Find(t.Context(), Query{Caller: owner, Action: w.digest(w.action)}, w.order); err != nil {
		t.Error(err)
	}
}

func TestListsInFilesReplaceOnlyOlderOnes(t *testing.T) {
	w, db, dir := newTeam(t, build.Agreed, true), kvtest.Open(t), t.TempDir()
	key := w.server.lists(name{Digest: cas.Empty}, "", owner)[0]
	for _, c := range []struct{ file, want uint64 }{{5, 5}, {3, 5}, {7, 7}} {
		w.writeFile(filepath.Join(dir, "actions"), key, wire.Encode(&entry{Result: wrapped(&list{Version: c.file})}))
		w.must(oldrows.Move(t.Context(), dir, db, nil))
		if got, err := OpenEntries(db, nil).Version(key, time.Time{}); got != c.want || err != nil {
			t.Errorf("%+v: version %d, %v", c, got, err)
		}
	}
}
