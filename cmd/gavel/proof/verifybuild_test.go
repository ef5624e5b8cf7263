package proof

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"gavel/internal/testkit/audittest"
	"gavel/internal/testkit/prooftest"
	"gavel/verify/dossier"
)

func TestASummaryMustBeOfTheNamedBuild(t *testing.T) {
	f, dir := prooftest.New(t), t.TempDir()
	id := f.Alone(audittest.Script{Validators: 2, Priced: true}, prooftest.Task{In: prooftest.Files{"in": "a"}, Out: prooftest.Files{"out": "b"}})
	all := f.All()
	for name, content := range map[string][]byte{dossier.FileSummary: all.Builds[0].Summary, dossier.FileGenesis: all.Genesis, "out": []byte("b")} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for named, want := range map[[32]byte]bool{id: true, {1}: false} {
		s := verifySettings{build: fmt.Sprintf("%x", named), request: dossier.Request{Bundle: filepath.Join(dir, dossier.FileSummary), File: filepath.Join(dir, "out")}}
		b, err := s.check(t.Context(), "out")
		if err != nil {
			t.Fatal(err)
		}
		if b.Verified() != want {
			t.Errorf("the summary of build %x, as that of %x, has the failures %q", id, named, b.Failures)
		}
	}
}
