package service

import (
	"bytes"
	"strings"
	"testing"

	"gavel/cas"
	"gavel/cas/visibility"
	"gavel/raftfsm/build"
)

// A coordinator signs that a result is stored only if the store has the committed manifest
// and every blob in it, all uploaded by the worker itself.
func TestStoredVouchesForNothingElse(t *testing.T) {
	f := newFarm(t)
	blobs, worker := f.server.Blobs, f.workers[0].ID()
	put := func(account build.ID, raw []byte) {
		t.Helper()
		check(t, visibility.NewView(blobs.store, blobs.accounts, account).Put(t.Context(), cas.Of(raw), bytes.NewReader(raw)))
	}
	put(worker, []byte("mine"))
	put(f.stranger.ID(), []byte("a stranger's secret"))
	p := newProject(t, "int main(){}")
	upload(t, f.requester, p.blobs...)
	garbage := []byte("no action")
	upload(t, f.requester, garbage)
	for name, c := range map[string]struct {
		content string
		change  func(*build.Build)
		refusal string
	}{
		"good":             {"mine", func(*build.Build) {}, ""},
		"not there":        {"nobody's", func(*build.Build) {}, "not uploaded"},
		"a stranger's":     {"a stranger's secret", func(*build.Build) {}, "not uploaded"},
		"another status":   {"mine", func(b *build.Build) { b.Attempts[0].Opening.Summary.Status = build.StatusSignaled }, "does not match the worker's commitment"},
		"another size":     {"mine", func(b *build.Build) { b.Attempts[0].Opening.Summary.OutputBytes++ }, "does not match the worker's commitment"},
		"another manifest": {"mine", func(b *build.Build) { b.Attempts[0].Opening.Summary.Content[0] ^= 1 }, "not found"},
		"no verdict":       {"mine", func(b *build.Build) { b.Verdict = 0 }, "nothing to deliver"},
		"no action":        {"mine", func(b *build.Build) { b.Terms.ActionDigest[0] ^= 1 }, "the result's action"},
		"garbage": {"mine", func(b *build.Build) {
			b.Terms.ActionDigest, b.Terms.ActionBytes = cas.Of(garbage).Sum(), uint64(len(garbage))
		}, "the result's action"},
		"not opened": {"mine", func(b *build.Build) { b.Attempts[0].State = build.AttemptCommitted }, "nothing to deliver"},
	} {
		m := result(c.content)
		put(worker, m.Bytes())
		b := &build.Build{ID: build.ID{1}, Requester: f.requester.ID(), Terms: p.terms("house"), Verdict: build.Agreed, Attempts: []build.Attempt{{
			Worker: worker, State: build.AttemptOpened, Opening: build.Opening{Summary: m.Summarise()},
		}}}
		c.change(b)
		err := blobs.Stored(t.Context(), b, 0)
		if c.refusal == "" {
			check(t, err)
			check(t, read(f.requester, t.Context(), []byte(c.content)))
			continue
		}
		if err == nil || !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if err := read(f.requester, t.Context(), []byte("a stranger's secret")); err == nil {
		t.Error("naming a stranger's blob as an output made it readable")
	}
}
