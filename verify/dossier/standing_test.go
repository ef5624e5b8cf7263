package dossier_test

import (
	"encoding/binary"
	"testing"
	"time"

	"gavel/internal/testkit/audittest"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/longtest"
	"gavel/internal/testkit/prooftest"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/verify/dossier"
	"gavel/verify/logleaves"
	"gavel/verify/tlog"
)

// A minority that signs an old status list again, with any time, cannot make it look newer.
func TestAStatusListIsAsOldAsItsMajority(t *testing.T) {
	l := books(t)
	for _, times := range [][]int64{{signedUnix, signedUnix + 1e8}, {signedUnix + 1e8, signedUnix}, {signedUnix - 5, signedUnix + 1e8, signedUnix}} {
		f := l.dossier(t, l.agreed(t))
		var err error
		f.Status, err = l.statusListAt(times)
		check(t, err)
		r, err := dossier.Check(f, l.trust())
		check(t, err)
		if !r.Verified() || !said(r.Proven, "no withdrawal is known as of 2027-01-15T08:00:00Z") {
			t.Errorf("%v: %v\n%v", times, r.Failures, r.Proven)
		}
	}
}

// A forged transcript can name any keys, so without a summary a provenance by one of them proves
// nothing.
func TestATranscriptAloneSpeaksForNoKey(t *testing.T) {
	l := books(t)
	f := l.dossier(t, l.agreed(t))
	f.Bundle, f.Summary, f.Provenances = f.Provenances[0], nil, nil
	r, err := dossier.Check(f, l.trust())
	check(t, err)
	if r.Verified() || !said(r.Failures, "the owner of the bundle's signing key") {
		t.Errorf("verified by the keys of a transcript that nobody certified: %v", r.Failures)
	}
}

// statusList signs a list with events as coordinators do.
func (l *library) statusList(events ...logleaves.Event) ([]byte, error) {
	return l.statusListAt([]int64{signedUnix, signedUnix}, events...)
}

// statusListAt is statusList, signed by the first coordinators at these times.
func (l *library) statusListAt(times []int64, events ...logleaves.Event) ([]byte, error) {
	w, origin := l.world, tlog.Origin(l.world.Cluster)
	s := logleaves.Status{Type: logleaves.TypeStatus, Origin: origin, Size: l.log.Size(), Root: logleaves.Hex(l.log.Root()), Events: append([]logleaves.Event{}, events...)}
	list, err := s.Bytes()
	if err != nil {
		return nil, err
	}
	note, err := tlog.SignCheckpoint(logleaves.StatusCheckpoint(origin, s.Size, list), w.ClusterKey.Sign, w.ClusterKey.PKIX)
	if err != nil {
		return nil, err
	}
	trust := logleaves.StatusTrust(logleaves.Trust(w.Genesis))
	for i, c := range w.Coordinators[:len(times)] {
		line, err := tlog.Cosign(note, tlog.CosignerName(trust.Origin, c.Name), times[i], c.Sign, c.PKIX)
		if err != nil {
			return nil, err
		}
		if note, err = tlog.AddSignatures(note, line); err != nil {
			return nil, err
		}
	}
	return logleaves.SignedStatus(list, note)
}

// An unsigned list may name thousands of keys as the cluster's. The list was once read again for
// each, for minutes.
func TestListOfManyKeysIsReadOnce(t *testing.T) {
	longtest.Slow(t)
	l := books(t)
	s := logleaves.Status{Type: logleaves.TypeStatus, Origin: tlog.Origin(l.world.Cluster), Size: 1 << 20}
	for i := range uint64(5000) {
		item := raftfsm.KeyItem{Account: build.ClusterKeyID(l.world.Cluster), Role: raftfsm.RoleCluster}
		item.NewKey = binary.BigEndian.AppendUint64(l.world.ClusterKey.PKIX[:len(l.world.ClusterKey.PKIX)-8:len(l.world.ClusterKey.PKIX)-8], i)
		raw, err := logleaves.KeyLeaf(&item)
		check(t, err)
		s.Events = append(s.Events, logleaves.Event{Leaf: i, Entry: raw})
	}
	list, err := s.Bytes()
	check(t, err)
	f := l.dossier(t, l.agreed(t))
	f.Status, err = logleaves.SignedStatus(list, l.note)
	check(t, err)
	begun := time.Now()
	r, err := dossier.Check(f, l.trust())
	check(t, err)
	if took := time.Since(begun); r.Verified() || took > longtest.Timeout(time.Minute) {
		t.Errorf("after %v: %v", took, r.Failures)
	}
}

// Of two --status flags the first was dropped in silence, and with it a withdrawal.
func TestEachStatusListOfARequestCounts(t *testing.T) {
	f, dir := prooftest.New(t), t.TempDir()
	id := f.Alone(audittest.Script{Validators: 2, Priced: true}, prooftest.Task{Out: prooftest.Files{"app": "app"}})
	p := f.All()
	_, err := f.World.Challenge(id, audittest.FindsOther)
	check(t, err)
	files.Write(t, dir, map[string]string{
		"app": "app", dossier.FileSummary: string(p.Builds[0].Summary), dossier.FileGenesis: string(p.Genesis), "old": string(p.Status), "new": string(f.All().Status),
	})
	t.Chdir(dir)
	for lists, want := range map[[2]string]string{{"old", "old"}: "", {"old", "new"}: "withdrawn", {"new", "old"}: "withdrawn", {"app", "old"}: "status list", {"old", "app"}: "status list"} {
		r, err := (&dossier.Request{Bundle: dossier.FileSummary, File: "app", Status: lists[0], MoreStatus: lists[1:], Lax: true}).Check(t.Context())
		check(t, err)
		if r.Verified() != (want == "") || want != "" && !said(r.Failures, want) {
			t.Errorf("%s: want %q, got %q", lists, want, r.Failures)
		}
	}
}
