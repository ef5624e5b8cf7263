//go:build linux

package audit

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/internal/testkit/audittest"
	"gavel/internal/testkit/longtest"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/logleaves"
	"gavel/verify/tlog"
)

func TestMembersChange(t *testing.T) {
	longtest.Slow(t)
	w := must(audittest.NewChanging())
	s, dir := must(w.Serve()), t.TempDir()
	check(t, s.Write(dir))
	founder, heir := w.Coordinators[0], w.Coordinators[3]

	t.Run("the log is clean, also for an audit that resumes", func(t *testing.T) {
		o := Options{Cluster: &w.Cluster, Resume: ResumeFile(filepath.Join(t.TempDir(), "state"))}
		for turn := range 2 {
			if r := auditDir(t, dir, o); !r.Clean() || r.Rosters != 4 || r.Builds != 12 || len(r.Cosigners) != 3 || (r.Resumed > 0) != (turn > 0) {
				t.Fatalf("audit %d: %s", turn+1, r)
			}
		}
	})
	t.Run("an audit that is interrupted between two changes goes on there", func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		o := Options{Resume: ResumeFile(filepath.Join(t.TempDir(), "state")), Progress: func(p Progress) {
			if p.Builds > 0 {
				cancel()
			}
		}}
		if _, err := Run(ctx, tlog.DirSource(dir), o); !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}
		if r := must(Run(t.Context(), tlog.DirSource(dir), o)); !r.Clean() || r.Resumed == 0 {
			t.Error(r)
		}
	})
	t.Run("receipts of a member that joined count", func(t *testing.T) {
		var batch build.Batch
		check(t, wire.Decode(w.Entries[0].Data, &batch))
		r := &Receipt{CommandDigest: sha256.Sum256(wire.Encode(&batch.Commands[0])), Index: w.Entries[0].Index, Coordinator: heir.ID}
		r.Signature = must(heir.Sign(r.signed(w.Cluster)))
		if got := auditDir(t, dir, Options{Receipts: []*Receipt{r}}); !got.Clean() || got.Receipts != 1 {
			t.Error(got)
		}
		r.Signature = must(founder.Sign(r.signed(w.Cluster)))
		if _, err := Run(t.Context(), tlog.DirSource(dir), Options{Receipts: []*Receipt{r}}); !errors.Is(err, ErrUnusable) {
			t.Errorf("a forged receipt: %v", err)
		}
	})
	t.Run("a majority of a former roster does not", func(t *testing.T) {
		for version := range uint64(2) {
			c := s.Copy()
			c.Cosigners = w.Members(version)
			if got := fmt.Sprint(audited(t, c, Options{}).Deviations); !strings.Contains(got, "2 of 3 coordinators") || !strings.Contains(got, "status.json signatures") {
				t.Errorf("cosigned by roster %d: %s", version, got)
			}
		}
	})
	t.Run("a forged roster is found without its entries", func(t *testing.T) {
		c := must(s.Forge(founder))
		for n := uint64(2); c.Files[logleaves.EpochPath(n)] != nil; n++ {
			delete(c.Files, logleaves.EpochPath(n))
		}
		if r := audited(t, c, Options{}); len(r.Cosigners) > 0 || !strings.Contains(fmt.Sprint(r.Deviations), "roster 4 in leaf") {
			t.Error(r)
		}
	})
	t.Run("entries may be unpublished from any epoch on", func(t *testing.T) {
		for i := len(s.Items) - 1; s.Items[i].Epoch == nil || s.Items[i].Epoch.Number > 1; i-- {
			e := s.Items[i].Epoch
			if e == nil {
				continue
			}
			check(t, os.Remove(filepath.Join(dir, logleaves.EpochPath(e.Number))))
			if s.Items[i-1].Epoch != nil {
				continue // it left no leaf but its own
			}
			if r := must(Run(t.Context(), tlog.DirSource(dir), Options{})); !r.Clean() || r.Rosters != 4 {
				t.Errorf("from epoch %d on: %s", e.Number, r)
			}
		}
	})
}
