package dossier_test

import (
	"strings"
	"testing"

	"gavel/internal/testkit/audittest"
	"gavel/internal/testkit/longtest"
	"gavel/verify/dossier"
	"gavel/verify/tlog"
)

func TestMembersChange(t *testing.T) {
	longtest.Slow(t)
	w, err := audittest.NewChanging()
	check(t, err)
	l, err := libraryOf(w)
	check(t, err)
	size, root := l.log.Size(), l.log.Root()
	// verify checks a build under the checkpoint of one log and the status list of another.
	verify := func(b *built, checkpoint, status *audittest.Served) *dossier.Report {
		t.Helper()
		l.note, err = checkpoint.Checkpoint(l.log.Size(), l.log.Root())
		check(t, err)
		l.status, err = status.Status(size, root)
		check(t, err)
		r, err := dossier.Check(l.dossier(t, b), &dossier.Trust{Genesis: w.Genesis, Pinned: true})
		check(t, err)
		return r
	}
	if len(l.built) != 12 {
		t.Fatalf("%d builds have a result", len(l.built))
	}
	for i, b := range l.built {
		if r := verify(b, l.served, l.served); !r.Verified() || r.Log == nil || r.Validators != 2 {
			t.Errorf("build %d: %s", i, r)
		}
	}

	alone, removed := l.served.Copy(), l.served.Copy()
	alone.Cosigners, removed.Cosigners = w.Members(0), w.Members(1)
	forged, err := l.served.Forge(w.Coordinators[0])
	check(t, err)
	for what, c := range map[string]struct {
		checkpoint, status *audittest.Served
		want               string
	}{
		"a checkpoint by the founder alone":  {alone, l.served, "0 of 3 cosigners"},
		"a checkpoint with a removed member": {removed, l.served, "1 of 3 cosigners"},
		"a status list by the founder alone": {alone, alone, "the status list"},
		"a forged roster":                    {forged, forged, "roster 4 in leaf"},
	} {
		if r := verify(l.built[0], c.checkpoint, c.status); r.Verified() || !strings.Contains(r.Failures[0], c.want) {
			t.Errorf("%s: %s", what, r)
		}
	}

	// A bundle that was saved before later changes stays good beside a new status list.
	first := l.built[0]
	l.log, err = tlog.OpenLog(t.TempDir())
	check(t, err)
	_, err = l.log.Append(l.served.Leaves[:int(first.first)+first.leaves])
	check(t, err)
	if r := verify(first, l.served, l.served); !r.Verified() || !strings.Contains(r.String(), "roster 1 signed its checkpoint") {
		t.Errorf("an old bundle: %s", r)
	}
}
