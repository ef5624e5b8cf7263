package proof

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/internal/money/statement"
	"gavel/internal/proof/check"
	"gavel/internal/proof/requirement"
	"gavel/internal/testkit/audittest"
	"gavel/internal/testkit/prooftest"
	"gavel/verify/dossier"
)

// savedBuild returns the id of a build, and a request to check its output against its saved summary.
func savedBuild(t *testing.T) ([32]byte, dossier.Request) {
	f, dir := prooftest.New(t), t.TempDir()
	id := f.Alone(audittest.Script{Validators: 2, Priced: true}, prooftest.Task{In: prooftest.Files{"in": "a"}, Out: prooftest.Files{"out": "b"}})
	all := f.All()
	for name, content := range map[string][]byte{dossier.FileSummary: all.Builds[0].Summary, dossier.FileGenesis: all.Genesis, dossier.FileStatus: all.Status, "out": []byte("b")} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return id, dossier.Request{Bundle: filepath.Join(dir, dossier.FileSummary), File: filepath.Join(dir, "out"), Lax: true}
}

func TestASummaryMustBeOfTheNamedBuild(t *testing.T) {
	id, request := savedBuild(t)
	for named, want := range map[[32]byte]bool{id: true, {1}: false} {
		s := verifySettings{build: fmt.Sprintf("%x", named), request: request}
		b, err := s.check(t.Context(), "out")
		if err != nil {
			t.Fatal(err)
		}
		if b.Verified() != want {
			t.Errorf("the summary of build %x, as that of %x, has the failures %q", id, named, b.Failures)
		}
	}
}

func TestAWithdrawalCountsBeforeTheStatusListHasIt(t *testing.T) {
	id, request := savedBuild(t)
	for _, request.AsOf = range []string{"", "2999-01-01"} {
		s := verifySettings{build: fmt.Sprintf("%x", id), refuted: "c4a1", request: request}
		b, err := s.check(t.Context(), "out")
		if err != nil {
			t.Fatal(err)
		}
		if len(b.Failures) != 1 || !strings.Contains(b.Failures[0], "withdrawn: challenge c4a1") || !b.Assurance.Withdrawn {
			t.Errorf("as of %q: %s, with the failures %q", request.AsOf, b.Headline(), b.Failures)
		}
	}
}

// The invoice of any farm passed without --strict, and so did one that lacks lines of its month.
func TestAnInvoiceIsHeldToTheBar(t *testing.T) {
	for _, c := range []struct {
		named, lax bool
		later      int
		verdict    requirement.Verdict
		first      string
	}{
		{named: true, verdict: requirement.Verified, first: "verified"},
		{verdict: requirement.Unconfirmed, first: "NOT verified (from a farm that you have not named)"},
		{named: true, later: 2, verdict: requirement.Unconfirmed, first: "NOT verified (the month has more lines)"},
		{lax: true, later: 2, verdict: requirement.Verified, first: "genuine, but from a farm that you have not named, and you have turned --strict off"},
	} {
		s := verifySettings{request: dossier.Request{Lax: c.lax}}
		r := invoiceReport{Checked: &statement.Checked{Later: c.later}}
		s.holdToBar(&r, c.named)
		if r.Verdict != c.verdict || r.headline != c.first || (r.Failure == "") != (c.verdict == requirement.Verified) {
			t.Errorf("%+v gives %s, %q and the failure %q", c, r.Verdict, r.headline, r.Failure)
		}
	}
}

func TestOneOutputSpeaksOnlyForOthersThatTheSummaryLists(t *testing.T) {
	_, request := savedBuild(t)
	dir := filepath.Dir(request.File)
	for name, content := range map[string]string{"copy": "b", "forged": "c"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	outputs, err := check.HashOutputs(dir, []string{"out", "copy", "forged"})
	if err != nil {
		t.Fatal(err)
	}
	got, err := (&check.Request{Request: request, AllOutputs: outputs}).Representatives(dir)
	if want := []check.Representative{{Path: "out", AskSteps: true}, {Path: "forged"}}; err != nil || !slices.Equal(got, want) {
		t.Errorf("the files to check are %v (%v), want %v", got, err, want)
	}
}
