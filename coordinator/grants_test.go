package coordinator

import (
	"errors"
	"strings"
	"testing"
	"time"

	"gavel/cas"
	"gavel/cas/disk"
	"gavel/cas/visibility"
	"gavel/internal/testkit/kvtest"
	"gavel/raftfsm/build"
)

func TestGrantsOfClosedAccountsAreSwept(t *testing.T) {
	ctx, s, retain := t.Context(), &stores{}, 8*time.Hour
	must := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	var err error
	s.here.kept, err = disk.Open(t.TempDir(), disk.Options{})
	must(err)
	defer s.here.kept.Close()
	s.here.accounts = visibility.NewAccounts(kvtest.Open(t))
	grants, open, closed, blobs := s.here.accounts, build.ID{1}, build.ID{2}, []cas.Digest{cas.Of([]byte("input")), cas.Of([]byte("action"))}
	must(s.here.kept.Put(ctx, blobs[1], strings.NewReader("action")), grants.Grant(ctx, open, blobs), grants.Grant(ctx, closed, blobs))
	user := new(visibility.Users).Add(open, "machine", 1000) // its grant stays with the account
	must(grants.Grant(ctx, user, blobs[:1]))
	for _, want := range []struct {
		age    time.Duration
		listed int
		reads  bool
	}{{time.Hour, 5, true}, {6 * time.Hour, 4, true}, {9 * time.Hour, 4, false}} {
		listed := 0
		must(s.sweepGrants(ctx, map[build.ID]bool{open: true}, func(cas.Digest) bool { return false }, time.Now().Add(want.age-retain), retain))
		must(grants.Each(ctx, func([32]byte, cas.Digest) error { listed++; return nil }))
		if reads, err := grants.MayRead(ctx, closed, blobs[0]); err != nil || reads != want.reads || listed != want.listed {
			t.Errorf("%d grants are listed, and the closed account reads its input: %v, %v; want %+v", listed, reads, err, want)
		}
	}
	must(s.sweepGrants(ctx, map[build.ID]bool{open: true}, func(cas.Digest) bool { return true }, time.Now().Add(time.Hour), retain))
	if lacks, err := grants.Unreadable(ctx, open, blobs); err != nil || len(lacks) != 1 || lacks[0] != blobs[0] {
		t.Errorf("an open account has lost the grants of %v (%v), want that of the lost blob that the log does not need", lacks, err)
	}
}
