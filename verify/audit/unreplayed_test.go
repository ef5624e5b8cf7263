package audit

import (
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/internal/testkit/audittest"
	"gavel/internal/testkit/longtest"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
	"gavel/verify/logleaves"
	"gavel/verify/tlog"
)

// endingBefore returns the log as it was just before the item with this index.
func endingBefore(t *testing.T, s *audittest.Served, item int) *audittest.Served {
	cut := s.Copy()
	cut.Items = cut.Items[:item]
	check(t, cut.Derive())
	return cut
}

// The audit counted the builds after the last epoch, although it had not replayed them.
func TestAnAuditCountsOnlyWhatItReplayed(t *testing.T) {
	w := must(audittest.New(audittest.Options{Seed: 6}))
	id, _ := w.Agreed()
	must(w.Challenge(id, audittest.FindsOther))
	s := must(w.Serve())
	var ends []int
	withdrawal := 0
	for i, item := range s.Items {
		if item.Epoch != nil && item.Epoch.Number > 1 && s.Items[i-1].Epoch == nil {
			ends = append(ends, i)
		}
		if item.Withdrawal != nil {
			withdrawal = i
		}
	}
	for _, end := range append(longtest.Some(t, 3, ends), withdrawal+1) {
		cut, dir := endingBefore(t, s, end), t.TempDir()
		check(t, cut.Write(dir))
		settled, withdrawn := map[raftfsm.ID]bool{}, uint64(0)
		r := auditDir(t, dir, Options{Observe: func(_ *raftfsm.State, applied *raftfsm.Applied) {
			for _, of := range applied.Transcripts {
				settled[of.Build] = true
			}
			for _, item := range applied.Items {
				if item.Withdrawal != nil {
					withdrawn++
				}
			}
		}})

		var replayed, newer Newer
		lastEpoch := 0
		for i, item := range cut.Items {
			if item.Epoch != nil {
				lastEpoch = i
			}
		}
		for i, raw := range cut.Leaves {
			item, x, into := cut.Items[cut.Of[i]], must(logleaves.Read(raw)), &newer
			if cut.Of[i] <= lastEpoch || item.Certified != nil && settled[item.Certified.Build] {
				into = &replayed
			}
			into.Leaves++
			switch lastOfItem := i+1 == len(cut.Of) || cut.Of[i+1] != cut.Of[i]; {
			case x.Record != nil && lastOfItem:
				into.Builds++
			case x.Build != nil:
				into.Undelivered++
			case x.Withdrawal != nil:
				into.Withdrawn++
			}
		}
		if !r.Clean() || r.Builds != replayed.Builds || r.Undelivered != replayed.Undelivered || r.Withdrawn != withdrawn || r.Newer != newer {
			t.Errorf("before item %d, want %+v and the newer %+v:\n%s", end, replayed, newer, r)
		}
		if strings.Contains(r.String(), "\nno violation found\n") != (newer.Leaves == 0) {
			t.Errorf("with %d newer leaves:\n%s", newer.Leaves, r)
		}

		// Without a listing, the report says which files it lacks. A resumed audit says the same, and later counts everything once.
		o := Options{Resume: ResumeFile(filepath.Join(t.TempDir(), "state"))}
		newer.Unread = newer.Builds
		for range 2 {
			if got := must(Run(t.Context(), tlog.DirSource(dir), o)); !got.Clean() || got.Builds != r.Builds || got.Newer != newer {
				t.Errorf("before item %d, without a listing, want the newer %+v:\n%s", end, newer, got)
			}
		}
		if end != withdrawal+1 {
			continue
		}
		whole := t.TempDir()
		check(t, s.Write(whole))
		resumed, fresh := must(Run(t.Context(), tlog.DirSource(whole), o)), must(Run(t.Context(), tlog.DirSource(whole), Options{}))
		if resumed.Resumed == 0 || fresh.Newer != (Newer{}) || string(must(json.Marshal(resumed))) != string(must(json.Marshal(fresh))) {
			t.Errorf("the resumed audit says\n%s\nand a fresh one\n%s", resumed, fresh)
		}
	}
}

// The summary of the newest build was overwritten. The audit counted that build, and found no violation.
func TestDamageToTheNewestBuildIsFound(t *testing.T) {
	s := small()
	var cut *audittest.Served
	var newest *raftfsm.CertifiedItem
	for i, item := range s.Items {
		if c := item.Certified; c != nil && s.Files[logleaves.SummaryPath(c.Build)] != nil && slices.ContainsFunc(s.Items[:i], func(x raftfsm.Item) bool { return x.Epoch != nil }) {
			cut, newest = endingBefore(t, s, i+1), c
			if audited(t, cut, Options{}).Newer.Builds > 0 {
				break
			}
		}
	}
	summary, transcript := logleaves.SummaryPath(newest.Build), logleaves.TranscriptPath(newest.Transcript)
	content, _, _ := logleaves.DeliveredManifest(&must(build.ReadTranscript(cut.Files[transcript], newest.Transcript)).Build)
	statement, signature, err := attest.ReadEnvelope(cut.Files[summary])
	check(t, err)
	otherSignature := slices.Clone(signature)
	otherSignature[len(signature)-1] ^= 1
	for name, c := range map[string]struct {
		path    string
		content []byte
	}{
		"nothing":           {},
		"no envelope":       {summary, []byte("not a summary\n")},
		"another statement": {summary, must(attest.Envelope(append(slices.Clone(statement), ' '), signature))},
		"another signature": {summary, must(attest.Envelope(statement, otherSignature))},
		"the transcript":    {transcript, []byte("other")},
		"the manifest":      {logleaves.ManifestPath(content), []byte("other")},
	} {
		dir := t.TempDir()
		check(t, cut.Write(dir))
		if c.path != "" {
			check(t, os.WriteFile(filepath.Join(dir, c.path), c.content, 0o644))
		}
		for _, request := range []Request{{Dir: dir}, {Served: dir}} {
			request.Cluster, request.Fresh, request.Out = hexOf(cut.Genesis.Digest()), true, io.Discard
			r := must(request.Audit(t.Context()))
			named := slices.ContainsFunc(r.Deviations, func(d Deviation) bool { return d.Field == c.path })
			if r.Newer.Builds == 0 || c.path == "" && (!r.Clean() || r.Newer.Unread > 0) || c.path != "" && !named {
				t.Errorf("%s:\n%s", name, r)
			}
		}
	}

	// The cluster's key has signed and logged a summary that does not follow from its transcript.
	cut.Summarise = func(s *attest.Summary) {
		if s.Build == newest.Build {
			s.Domains++
		}
	}
	check(t, cut.Derive())
	if r := audited(t, cut, Options{}); r.Clean() {
		t.Errorf("a false summary:\n%s", r)
	}
}
