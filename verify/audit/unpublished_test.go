package audit

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/internal/testkit/audittest"
	"gavel/internal/testkit/longtest"
	"gavel/verify/logleaves"
	"gavel/verify/tlog"
)

// Unpublished entries at the end of a log are not a deviation, whatever is logged after them: also
// certificates by a group key that is not published, or that was handed over since.
func TestWhatIsNotPublishedYetIsNoDeviation(t *testing.T) {
	longtest.Slow(t)
	w := must(audittest.New(audittest.Options{Seed: 6}))
	id, ok := w.Agreed()
	if !ok {
		t.Fatal("nothing was agreed on")
	}
	check(t, w.ChangeKeys())
	must(w.Challenge(id, audittest.FindsOther))
	s := must(w.Serve())
	dir := t.TempDir()
	check(t, s.Write(dir))
	last := uint64(0)
	for _, item := range s.Items {
		if item.Epoch != nil {
			last = item.Epoch.Number
		}
	}
	for from := last; from >= 1; from-- {
		check(t, os.Remove(filepath.Join(dir, filepath.FromSlash(logleaves.EpochPath(from)))))
		if from > 2 && from < last-3 {
			continue
		}
		r, err := Run(t.Context(), tlog.DirSource(dir), Options{Cluster: &w.Cluster})
		if from == 1 {
			// A log without any published entries once passed the audit.
			if says := fmt.Sprintf("the entries of all %d epochs", last); !errors.Is(err, ErrUnusable) || !strings.Contains(err.Error(), says) {
				t.Errorf("no epoch is there: %v", err)
			}
			break
		}
		check(t, err)
		if !r.Clean() || r.Unpublished != last-from+1 {
			t.Errorf("from epoch %d of %d on: %d unpublished, %v", from, last, r.Unpublished, r.Deviations[:min(3, len(r.Deviations))])
		}
		if says := fmt.Sprintf("no violation found in the published entries; the entries of %s are not published yet", epochs(r.Unpublished)); !strings.Contains(r.String(), says) {
			t.Errorf("from epoch %d of %d on: %s", from, last, r)
		}
	}
}

// late is a log in which one file is missing the first so many times that it is read.
type late struct {
	tlog.Source
	path   string
	misses int
}

func (l *late) Read(ctx context.Context, path string, limit int64) ([]byte, error) {
	if path == l.path && l.misses > 0 {
		l.misses--
		return nil, fs.ErrNotExist
	}
	return l.Source.Read(ctx, path, limit)
}

// A farm may publish an epoch and the later ones just after the audit has looked for it. Only an epoch that
// stays missing is a gap.
func TestEpochsPublishedDuringAnAuditAreNoGap(t *testing.T) {
	w := must(audittest.New(audittest.Options{Seed: 6}))
	if _, ok := w.Agreed(); !ok {
		t.Fatal("nothing was agreed on")
	}
	check(t, w.ChangeKeys())
	dir := t.TempDir()
	check(t, must(w.Serve()).Write(dir))
	audit := func(misses int) *Report {
		return must(Run(t.Context(), &late{tlog.DirSource(dir), logleaves.EpochPath(2), misses}, Options{Cluster: &w.Cluster}))
	}
	all := audit(0).Epochs
	if r := audit(1); !r.Clean() || r.Epochs != 1 || r.Unpublished != all-1 {
		t.Errorf("epoch 2 of %d comes during the audit: %s", all, r)
	}
	if r := audit(1000); r.Clean() || !strings.Contains(r.Stopped, "epoch 2") {
		t.Errorf("epoch 2 of %d stays missing: %s", all, r)
	}
}
