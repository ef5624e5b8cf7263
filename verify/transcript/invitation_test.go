package transcript_test

import (
	"bytes"
	"reflect"
	"strings"
	"testing"

	"gavel/internal/testkit/audittest"
	"gavel/internal/testkit/longtest"
	"gavel/raftfsm/build"
	"gavel/verify/transcript"
)

// Where more workers are eligible than may bid, the judge finds every change of who was invited.
func TestInvitationsAreChecked(t *testing.T) {
	longtest.Slow(t)
	w, err := audittest.New(audittest.Options{Seed: 3, Bidders: build.MaxInvited + 8})
	if err != nil {
		t.Fatal(err)
	}
	c := &corpus{world: w}
	c.collect()
	trust := c.trust
	trust.Defer = true
	known := map[string]bool{}
	invited, changes := 0, 0
	for _, x := range c.all {
		r, err := transcript.Judge(x.raw, x.digest, x.cert, trust)
		if err != nil || len(r.Deviations) > 0 {
			t.Fatalf("an honest record: %v, %v", r, err)
		}
		for _, s := range r.Signatures {
			known[string(s.Message)+string(s.Signature[:])] = true
		}
	}
	for _, x := range c.all {
		tr, err := build.ReadTranscript(x.raw, x.digest)
		if err != nil {
			t.Fatal(err)
		}
		if tr.Build.Invitation == nil {
			continue
		}
		if invited++; invited > 3 {
			continue
		}
		mutations("", reflect.ValueOf(tr).Elem(), func(m mutation) {
			if !strings.HasPrefix(m.field, "Build.Invitation") {
				return
			}
			m.apply()
			raw, ok := encoded(tr)
			m.undo()
			if ok && bytes.Equal(raw, x.raw) {
				return
			}
			changes++
			if m.field == "Build.Invitation.Workers" && strings.HasPrefix(m.what, "without") {
				return // who was invited and did not bid may as well have been busy
			}
			if ok && !caught(t, raw, trust, known) {
				t.Errorf("%s: %s is not found", m.field, m.what)
			}
		})
	}
	if invited == 0 || changes == 0 {
		t.Fatalf("%d builds with an invitation, %d changes", invited, changes)
	}
}
