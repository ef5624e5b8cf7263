package check

import (
	"crypto/sha256"
	"slices"
	"strings"
	"testing"

	"gavel/internal/proof/lineage"
	"gavel/internal/proof/requirement"
	"gavel/internal/testkit/prooftest"
	"gavel/raftfsm/build"
)

type (
	files = prooftest.Files
	task  = prooftest.Task
	farm  struct{ *prooftest.Farm }
)

// Most builds of these tests have one validator, or none.
var (
	strict = requirement.Bar{Validators: 1}
	lax    = requirement.Bar{Lax: true}
)

func newFarm(t testing.TB) *farm { return &farm{prooftest.New(t)} }

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func sum(content string) lineage.Sum { return sha256.Sum256([]byte(content)) }

// prove returns the proof of the file with this content, as it is read from its file.
func (f *farm) prove(content string) *lineage.Proof {
	return must(lineage.Decode(must(lineage.Encode(Narrow(f.All(), sum(content))))))
}

func buildOf(p *lineage.Proof, id build.ID) *lineage.Build {
	return &p.Builds[slices.IndexFunc(p.Builds, func(b lineage.Build) bool { return b.ID == id })]
}

const commit = "1111111111111111111111111111111111111111"

func checkoutOf(in files) *Checkout {
	all := map[string]commitFile{}
	for path, content := range in {
		target, link := strings.CutPrefix(content, "-> ")
		all[path] = commitFile{sum: sum(content), sizeBytes: int64(len(content))}
		if link {
			all[path] = commitFile{sum: sum(target), target: target}
		}
	}
	return newCheckout(commit, "", all)
}

// passes checks a proof, and wants no failure.
func passes(t testing.TB, p *lineage.Proof, o Options) *Report {
	t.Helper()
	r := Proof(p, p.File, o)
	if !r.Verified() {
		t.Fatal(r.Brief("file"))
	}
	return r
}

// fails wants exactly one failure, which has all the words.
func fails(t testing.TB, p *lineage.Proof, o Options, words ...string) *Report {
	t.Helper()
	r := Proof(p, p.File, o)
	text := r.Brief("file")
	if len(r.Failures) != 1 || !strings.HasPrefix(text, "NOT verified") {
		t.Fatalf("want one failure with %q, got\n%s", words, text)
	}
	says(t, r.Failures[0], words...)
	return r
}

func says(t testing.TB, text string, words ...string) {
	t.Helper()
	for _, word := range words {
		if !strings.Contains(text, word) {
			t.Errorf("%q is not in\n%s", word, text)
		}
	}
}
