package logleaves_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"gavel/internal/testkit/audittest"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/attest"
	"gavel/verify/logleaves"
	"gavel/verify/tlog"
)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func id(b byte) (out logleaves.ID) {
	for i := range out {
		out[i] = b
	}
	return out
}

// jsonLeaves returns one JSON leaf of each kind.
func jsonLeaves(t testing.TB) map[string][]byte {
	t.Helper()
	out := map[string][]byte{}
	put := func(kind string, leaf []byte, err error) {
		check(t, err)
		out[kind] = leaf
	}
	leaf, err := logleaves.EpochLeaf(&raftfsm.EpochItem{Number: 7, First: 1 << 60, Last: 1<<60 + 9, Entries: 8, Before: id(1), Chain: id(2), State: id(3), FarmMillis: -1, WallMillis: 5})
	put(logleaves.TypeEpoch, leaf, err)
	leaf, err = logleaves.BuildLeaf(&raftfsm.CertifiedItem{Build: id(4), Transcript: id(5), Certificate: build.Certificate{Transcripts: []logleaves.ID{id(5), id(6)}}}, build.NoBids)
	put(logleaves.TypeBuild, leaf, err)
	leaf, err = logleaves.KeyLeaf(&raftfsm.KeyItem{Account: id(7), Role: raftfsm.RoleCluster, KeyEvent: raftfsm.KeyEvent{
		OldKey: []byte{1, 2}, NewKey: []byte{3, 4, 5}, Reason: "a \"quoted\" <reason> ü", By: id(8), FarmMillis: 1, WallMillis: 2, Index: 3,
	}})
	put(logleaves.TypeKey, leaf, err)
	leaf, err = logleaves.WithdrawalLeaf(&raftfsm.WithdrawalItem{
		Withdrawal: raftfsm.Withdrawal{Build: id(9), Transcript: id(10), Result: id(11), Challenge: id(12), Found: id(13), Index: 4},
		Panel:      id(14), Reason: "refuted", Number: 1, Chain: id(15),
	})
	put(logleaves.TypeWithdrawal, leaf, err)
	return out
}

func TestLeavesSayWhatTheyAre(t *testing.T) {
	for kind, raw := range jsonLeaves(t) {
		leaf, err := logleaves.Read(raw)
		check(t, err)
		if !leaf.Ends([]byte{9}) {
			t.Errorf("%s: a JSON leaf ends its item", kind)
		}
		got := map[string]bool{
			logleaves.TypeEpoch: leaf.Epoch != nil, logleaves.TypeBuild: leaf.Build != nil, logleaves.TypeKey: leaf.Key != nil, logleaves.TypeWithdrawal: leaf.Withdrawal != nil,
		}
		for k, is := range got {
			if is != (k == kind) {
				t.Errorf("a leaf of type %s was read as %s: %t", kind, k, is)
			}
		}
		key, err := leaf.ClusterKeyAfter([]byte{9})
		check(t, err)
		if want := map[bool][]byte{true: {3, 4, 5}, false: {9}}[kind == logleaves.TypeKey]; !bytes.Equal(key, want) {
			t.Errorf("after a leaf of type %s the cluster's key is %x, want %x", kind, key, want)
		}
	}
}

// A leaf in any other form is refused, even if it means the same.
func TestReadIsStrict(t *testing.T) {
	for kind, raw := range jsonLeaves(t) {
		for what, other := range map[string]string{
			"a space":          strings.Replace(string(raw), ",", ", ", 1),
			"a field more":     strings.Replace(string(raw), "{", `{"aa":1,`, 1),
			"upper-case hex":   strings.Replace(string(raw), "0e0e", "0E0e", 1) + " ",
			"a bare number":    strings.Replace(strings.Replace(string(raw), `"1152921504606846976"`, `1152921504606846976`, 1), `"number":"1"`, `"number":1`, 1) + " ",
			"something behind": string(raw) + "{}",
			"another type":     strings.Replace(string(raw), kind, "gavel.other/v1", 1),
		} {
			if _, err := logleaves.Read([]byte(other)); !errors.Is(err, logleaves.ErrLeaf) {
				t.Errorf("%s with %s: got %v, want %v", kind, what, err, logleaves.ErrLeaf)
			}
		}
	}
}

// theWorld returns a simulated farm that has run, with certified builds of every kind.
func theWorld(t testing.TB) *audittest.World {
	t.Helper()
	w, err := audittest.New(audittest.Options{Seed: 3})
	check(t, err)
	return w
}

func TestCertifiedBuilds(t *testing.T) {
	w := theWorld(t)
	transcripts := map[logleaves.ID][]byte{}
	delivered, leftOut := 0, map[string]int{}
	for i := range w.Applied {
		for _, tr := range w.Applied[i].Transcripts {
			transcripts[tr.Digest] = tr.Bytes
		}
		for _, item := range w.Applied[i].Items {
			if item.Certified == nil {
				continue
			}
			tr, err := build.ReadTranscript(transcripts[item.Certified.Transcript], item.Certified.Transcript)
			check(t, err)
			content, _, ok := logleaves.DeliveredManifest(&tr.Build)
			if !ok {
				continue
			}
			delivered++
			c, err := logleaves.NewCertified(item.Certified, tr, w.Manifests[content])
			check(t, err)
			statement := func(attempt int, _ func([]byte) bool) ([]byte, error) {
				return w.Provenance(&tr.Build, &tr.Build.Attempts[attempt]).Statement()
			}
			sign := func(statement []byte) ([]byte, error) { return w.ClusterKey.Sign(attest.Payload(statement)) }
			leaves, err := c.Leaves(statement, sign, w.ClusterKey.PKIX)
			check(t, err)
			if n := len(leaves.Provenances) + len(leaves.LeftOut); n != len(tr.Build.Agreeing()) {
				t.Errorf("%d parties agreed, %d are accounted for", len(tr.Build.Agreeing()), n)
			}
			for _, l := range leaves.LeftOut {
				leftOut[l.Why]++
			}
			all := leaves.All()
			for k, raw := range all {
				leaf, err := logleaves.Read(raw)
				check(t, err)
				if last := k == len(all)-1; leaf.Record == nil || leaf.Ends(w.ClusterKey.PKIX) != last {
					t.Errorf("leaf %d of %d of a build: ends it %t", k, len(all), leaf.Ends(w.ClusterKey.PKIX))
				}
			}
			s, err := attest.ParseSummary(leaves.Summary)
			check(t, err)
			if s.Transcript != item.Certified.Transcript || s.Build != tr.Build.ID || len(s.Inputs) != len(leaves.Provenances) {
				t.Error("the summary is of another build")
			}
			wrong := *w.Manifests[content]
			wrong.ExitCode++
			if _, err := logleaves.NewCertified(item.Certified, tr, &wrong); !errors.Is(err, logleaves.ErrManifest) {
				t.Errorf("another result's manifest: got %v, want %v", err, logleaves.ErrManifest)
			}
		}
	}
	if delivered < 10 || leftOut[logleaves.WhyForged] == 0 {
		t.Errorf("%d builds delivered, left out were %v: the world is too small", delivered, leftOut)
	}
}

func TestOnlyRules9SayWhatCanBeGuessed(t *testing.T) {
	stamp := &build.Manifest{Status: build.StatusExited, Outputs: []build.Output{{Path: "stamp", Type: build.OutputFile}}}
	for rules, want := range map[build.Rules]int{build.RulesGuarded: 0, build.RulesAssured: 1} {
		b := build.Build{Rules: rules, Attempts: []build.Attempt{{State: build.AttemptOpened, Opening: build.Opening{Summary: stamp.Summarise()}}}, Delivers: true}
		b.Delivered = b.Attempts[0].Result()
		c := &logleaves.Certified{Item: &raftfsm.CertifiedItem{}, Transcript: &build.Transcript{Build: b}, Manifest: stamp}
		s := c.Summary(nil, nil)
		if len(s.Guessable) != want {
			t.Errorf("rules %d: %v", rules, s.Guessable)
		}
		s.Guessable = make([]uint32, 1-want)
		for _, m := range []*build.Manifest{stamp, nil} {
			if differs, err := logleaves.CompareSummary(s, c.Item, c.Transcript, m); err != nil || len(differs) != 1 {
				t.Errorf("rules %d, a summary that says otherwise: %v, %v", rules, differs, err)
			}
		}
	}
}

func TestCheckEntries(t *testing.T) {
	w := theWorld(t)
	var entries logleaves.EpochEntries
	for i := range w.Applied {
		var e raftfsm.Entry
		check(t, wire.Decode(w.Applied[i].Record, &e))
		entries = append(entries, e)
		for _, item := range w.Applied[i].Items {
			if item.Epoch == nil {
				continue
			}
			e := item.Epoch
			verify := func(entries logleaves.EpochEntries) error {
				return logleaves.CheckEntries(entries, e.First, e.Last, e.Entries, e.Before, e.Chain)
			}
			check(t, verify(entries))
			if len(entries) > 2 {
				swapped := append(logleaves.EpochEntries{}, entries...)
				swapped[0], swapped[1] = swapped[1], swapped[0]
				if verify(swapped) == nil || verify(entries[1:]) == nil || verify(append(entries[:len(entries):len(entries)], entries[len(entries)-1])) == nil {
					t.Fatal("entries that are out of order, missing or repeated pass")
				}
				changed := append(logleaves.EpochEntries{}, entries...)
				changed[1].Codes = append([]uint32{77}, changed[1].Codes...)
				if verify(changed) == nil {
					t.Fatal("an entry that was changed passes")
				}
			}
			entries = nil
		}
	}
}

// statusNote signs a list as coordinators do.
func statusNote(t testing.TB, w *audittest.World, list []byte, size uint64, cosigners int) []byte {
	t.Helper()
	trust := logleaves.StatusTrust(logleaves.Trust(w.Genesis))
	note, err := tlog.SignCheckpoint(logleaves.StatusCheckpoint(tlog.Origin(w.Cluster), size, list), w.ClusterKey.Sign, w.ClusterKey.PKIX)
	check(t, err)
	for i := range cosigners {
		line, err := tlog.Cosign(note, trust.Cosigners[i].Name, int64(1000+i), w.Coordinators[i].Sign, w.Coordinators[i].PKIX)
		check(t, err)
		note, err = tlog.AddSignatures(note, line)
		check(t, err)
	}
	raw, err := logleaves.SignedStatus(list, note)
	check(t, err)
	return raw
}

func TestStatusList(t *testing.T) {
	w := theWorld(t)
	trust := logleaves.Trust(w.Genesis)
	leaves := jsonLeaves(t)
	s := logleaves.Status{Type: logleaves.TypeStatus, Origin: trust.Origin, Size: 30, Root: logleaves.Hex(id(1)), Events: []logleaves.Event{
		{Leaf: 3, Entry: leaves[logleaves.TypeKey]}, {Leaf: 17, Entry: leaves[logleaves.TypeWithdrawal]},
	}}
	list, err := s.Bytes()
	check(t, err)
	good := statusNote(t, w, list, 30, 2)
	got, opened, err := logleaves.OpenStatus(good, trust)
	check(t, err)
	if len(opened.Cosigners) != 2 || len(opened.Times) != 2 {
		t.Errorf("cosigned by %v at %v", opened.Cosigners, opened.Times)
	}
	if _, leaf, ok := got.Withdrawn(id(9)); !ok || leaf != 17 {
		t.Errorf("the withdrawal is at leaf %d, found %t", leaf, ok)
	}
	if _, _, ok := got.Withdrawn(id(4)); ok {
		t.Error("a build that was not withdrawn is")
	}
	if events, at := got.KeyEvents(id(7)); len(events) != 1 || at[0] != 3 {
		t.Errorf("key events %v at %v", events, at)
	}
	reordered := s
	reordered.Events = []logleaves.Event{s.Events[1], s.Events[0]}
	foreign := s
	foreign.Events = []logleaves.Event{{Leaf: 3, Entry: leaves[logleaves.TypeEpoch]}}
	short := s
	short.Size = 17
	bytesOf := func(s logleaves.Status) []byte {
		raw, err := s.Bytes()
		check(t, err)
		return raw
	}
	for what, raw := range map[string][]byte{
		"too few cosigners":     statusNote(t, w, list, 30, 1),
		"another size":          statusNote(t, w, list, 31, 2),
		"events out of order":   statusNote(t, w, bytesOf(reordered), 30, 2),
		"an epoch for an event": statusNote(t, w, bytesOf(foreign), 30, 2),
		"an event too late":     statusNote(t, w, bytesOf(short), 17, 2),
		"a dropped event":       bytes.Replace(good, append(append([]byte(`,{"entry":`), leaves[logleaves.TypeWithdrawal]...), []byte(`,"leaf":"17"}`)...), nil, 1),
		"a byte":                bytes.Replace(good, []byte(`"leaf":"17"`), []byte(`"leaf":"18"`), 1),
		"nothing":               nil,
	} {
		if bytes.Equal(raw, good) {
			t.Fatalf("%s: nothing was changed", what)
		}
		if _, _, err := logleaves.OpenStatus(raw, trust); err == nil {
			t.Errorf("a status list with %s passes", what)
		}
	}
}

// A signature by a coordinator whose key the list revokes does not count towards the majority.
func TestRevokedCosignersDoNotCount(t *testing.T) {
	w := theWorld(t)
	trust := logleaves.Trust(w.Genesis)
	raw, err := logleaves.KeyLeaf(&raftfsm.KeyItem{Account: w.Coordinators[0].ID, Role: "coordinator", KeyEvent: raftfsm.KeyEvent{OldKey: w.Coordinators[0].PKIX, Revoked: true}})
	check(t, err)
	s := logleaves.Status{Type: logleaves.TypeStatus, Origin: trust.Origin, Size: 30, Events: []logleaves.Event{{Leaf: 9, Entry: raw}}}
	list, err := s.Bytes()
	check(t, err)
	if _, _, err := logleaves.OpenStatus(statusNote(t, w, list, 30, 2), trust); !errors.Is(err, tlog.ErrSignature) {
		t.Errorf("a list signed by one coordinator and a revoked key: got %v, want %v", err, tlog.ErrSignature)
	}
	_, opened, err := logleaves.OpenStatus(statusNote(t, w, list, 30, 3), trust)
	check(t, err)
	if len(opened.Cosigners) != 2 {
		t.Errorf("%v are counted, want the two whose keys are good", opened.Cosigners)
	}
	if got := logleaves.Unrevoked(trust, 9, s.Events); len(got.Cosigners) != 3 {
		t.Error("what was signed before the revocation counts no longer")
	}
}

func FuzzRead(f *testing.F) {
	for _, raw := range jsonLeaves(f) {
		f.Add(raw)
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		leaf, err := logleaves.Read(raw)
		if err != nil {
			return
		}
		set := 0
		for _, is := range []bool{leaf.Epoch != nil, leaf.Build != nil, leaf.Key != nil, leaf.Withdrawal != nil, leaf.Record != nil} {
			if is {
				set++
			}
		}
		if set != 1 {
			t.Fatalf("a leaf of %d kinds", set)
		}
	})
}

func FuzzOpenStatus(f *testing.F) {
	w, err := audittest.New(audittest.Options{Builds: 1, Seed: 3})
	check(f, err)
	trust := logleaves.Trust(w.Genesis)
	s := logleaves.Status{Type: logleaves.TypeStatus, Origin: trust.Origin, Size: 30, Events: []logleaves.Event{{Leaf: 3, Entry: jsonLeaves(f)[logleaves.TypeKey]}}}
	list, err := s.Bytes()
	check(f, err)
	good := statusNote(f, w, list, 30, 2)
	f.Add(good)
	f.Fuzz(func(t *testing.T, raw []byte) {
		if got, _, err := logleaves.OpenStatus(raw, trust); err == nil {
			again, err := got.Bytes()
			if err != nil || !bytes.Equal(again, list) {
				t.Fatalf("a list that nobody signed passes: %s", raw)
			}
		}
	})
}

// A key is valid until it is revoked or replaced, whichever comes first. The next key is valid
// from its replacement on.
func TestTrustedRootTellsWhenEachKeyWasInUse(t *testing.T) {
	w, err := audittest.New(audittest.Options{Seed: 3})
	check(t, err)
	second, third := w.Admin.PKIX, w.Requesters[0].PKIX
	var events []logleaves.Event
	for i, e := range []raftfsm.KeyItem{
		{Role: raftfsm.RoleCluster, KeyEvent: raftfsm.KeyEvent{NewKey: second, WallMillis: 1_795_000_000_001}},
		{Role: "worker", KeyEvent: raftfsm.KeyEvent{NewKey: w.Coordinators[0].PKIX, WallMillis: 1_796_000_000_000}},
		{Role: raftfsm.RoleCluster, KeyEvent: raftfsm.KeyEvent{OldKey: second, Revoked: true, WallMillis: 1_797_000_000_000}},
		{Role: raftfsm.RoleCluster, KeyEvent: raftfsm.KeyEvent{OldKey: second, NewKey: third, WallMillis: 1_798_000_000_000}},
	} {
		leaf, err := logleaves.KeyLeaf(&e)
		check(t, err)
		events = append(events, logleaves.Event{Leaf: uint64(i), Entry: leaf})
	}
	raw, err := logleaves.TrustedRoot(w.Genesis, events)
	check(t, err)
	type key struct {
		RawBytes []byte
		ValidFor struct{ Start, End string }
	}
	var root struct {
		Tlogs []struct {
			BaseURL   string
			PublicKey key
			LogID     struct{ KeyID []byte }
		}
	}
	check(t, json.Unmarshal(raw, &root))
	got := ""
	for i, l := range root.Tlogs {
		id, err := tlog.LogID(tlog.Origin(w.Genesis.Digest()), l.PublicKey.RawBytes)
		if err != nil || !bytes.Equal(id[:], l.LogID.KeyID) || l.BaseURL != "https://"+tlog.Origin(w.Genesis.Digest()) {
			t.Errorf("key %d is of log %x at %s (%v)", i, l.LogID.KeyID, l.BaseURL, err)
		}
		if !bytes.Equal(l.PublicKey.RawBytes, [][]byte{w.Genesis.ClusterKey, second, third}[i]) {
			t.Errorf("key %d is another", i)
		}
		got += l.PublicKey.ValidFor.Start + "–" + l.PublicKey.ValidFor.End + "\n"
	}
	if want := "2026-09-21T14:13:20Z–2026-11-18T11:06:40.001Z\n2026-11-18T11:06:40.001Z–2026-12-11T14:40:00Z\n2026-12-23T04:26:40Z–\n"; got != want {
		t.Errorf("the keys were in use\n%s, want\n%s", got, want)
	}
	events[1].Entry = []byte("{}")
	if _, err := logleaves.TrustedRoot(w.Genesis, events); !errors.Is(err, logleaves.ErrLeaf) {
		t.Errorf("of a leaf that is none: %v", err)
	}
}

// A coordinator that caught up from its peers refused manifests that builds may have: it
// had a limit of its own, below build.MaxManifestBytes.
func TestFilesOfTheLogMayBeReadBack(t *testing.T) {
	for name, maximum := range map[string]int64{"epoch": logleaves.MaxEpochBytes, "manifest": build.MaxManifestBytes} {
		if maximum > tlog.MaxFileBytes {
			t.Errorf("a file (%s) may have %d bytes, and a log keeps %d", name, maximum, tlog.MaxFileBytes)
		}
	}
}
