//go:build linux

package resultdiff

import (
	"bytes"
	"crypto/sha256"
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/cas/disk"
	"gavel/internal/testkit/samplebuilds"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/diff"
)

// opened is a seat's attempt with a result of one file, put into the store unless
// it is withheld.
func opened(t *testing.T, store cas.Store, worker, content string, withheld bool) *gavelv1.Attempt {
	t.Helper()
	put := func(b []byte) [32]byte {
		if !withheld {
			if err := store.Put(t.Context(), cas.Of(b), bytes.NewReader(b)); err != nil {
				t.Fatal(err)
			}
		}
		return sha256.Sum256(b)
	}
	file := put([]byte(content))
	m := &build.Manifest{Status: build.StatusExited, Outputs: []build.Output{{Path: "app", Type: build.OutputFile, Digest: file, Size: uint64(len(content))}}}
	raw := wire.Encode(m)
	sum := put(raw)
	return &gavelv1.Attempt{Worker: worker, Round: build.RoundFirst.String(), Result: file[:], Manifest: sum[:], ManifestBytes: uint64(len(raw))}
}

func TestDiffOfABuild(t *testing.T) {
	store, err := disk.Open(t.TempDir(), disk.Options{Cache: true})
	if err != nil {
		t.Fatal(err)
	}
	delivered := opened(t, store, "worker-1", "on 2026-01-02", false)
	b := &gavelv1.Build{Id: samplebuilds.ID(7), State: build.Settled.String(), Result: delivered.Result, Attempts: []*gavelv1.Attempt{
		opened(t, store, "worker-2", "on 2026-01-09", false), delivered, opened(t, store, "worker-3", "on 2026-01-09", false), opened(t, store, "worker-1", "on 2026-01-02", false),
	}}
	answer, err := Compare(t.Context(), store, b, diff.Options{}, 0)
	if err != nil || answer.Same || len(answer.Comparisons) != 1 || len(answer.Missing) != 0 {
		t.Fatalf("%+v, %v", answer, err)
	}
	if r := answer.Comparisons[0]; r.A != "worker-1" || r.B != "worker-2, worker-3" || !strings.HasPrefix(r.Sentence(), "app: timestamp") {
		t.Errorf("%s / %s: %s", r.A, r.B, r.Sentence())
	}
	if text := Explain(t.Context(), store, b); !strings.Contains(text, "app differs at byte 12") || !strings.Contains(text, "Likely why: app: timestamp, line 1: 2026-01-02 / 2026-01-09") {
		t.Errorf("status says %s", text)
	}

	b.Attempts = b.Attempts[1:2]
	if answer, err := Compare(t.Context(), store, b, diff.Options{}, 0); err != nil || !answer.Same {
		t.Errorf("one result: %+v, %v", answer, err)
	}
	b.Attempts = append(b.Attempts, opened(t, store, "worker-4", "withheld", true))
	if answer, err := Compare(t.Context(), store, b, diff.Options{}, 0); err != nil || answer.Same || len(answer.Missing) != 1 || answer.Missing[0] != "worker-4" {
		t.Errorf("a result that nobody uploaded: %+v, %v", answer, err)
	}
	b.Attempts = nil
	if _, err := Compare(t.Context(), store, b, diff.Options{}, 0); err == nil {
		t.Error("a build without a result is compared")
	}
}

func TestSidesOfADifference(t *testing.T) {
	a, others := splitByResult(samplebuilds.Judged())
	if a == nil || a.name != "worker-3" || len(others) != 2 || others[0].name != "worker-8" || others[1].name != "worker-8 (second try)" {
		t.Errorf("got %v against %v", a, others)
	}
	if _, others := splitByResult(&gavelv1.Build{Result: samplebuilds.ID(1), Attempts: []*gavelv1.Attempt{samplebuilds.Attempt(0, 0, "1", 1), samplebuilds.Attempt(0, 1, "2", 1)}}); len(others) != 0 {
		t.Errorf("equal results have sides: %v", others)
	}
	// No result is delivered, so the first one is compared with the rest.
	a, others = splitByResult(&gavelv1.Build{Attempts: []*gavelv1.Attempt{samplebuilds.Attempt(0, 0, "1", 4), samplebuilds.Attempt(0, 1, "2", 5)}})
	if a.name != "worker-1" || len(others) != 1 {
		t.Errorf("got %v against %v", a, others)
	}
}
