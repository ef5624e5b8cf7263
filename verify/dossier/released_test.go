package dossier_test

import (
	"archive/tar"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ulikunitz/xz"

	"gavel/internal/testkit/longtest"
	"gavel/verify/attest"
	"gavel/verify/dossier"
)

// releasedForms are the forms in which the releases in testdata/released made statements.
var releasedForms = map[string]attest.Form{"4ff4668": attest.FormFirst, "c321ea6": attest.FormFirst, "a087fe4": attest.FormStated, "0d7ed0d": attest.FormStated, "597d950": attest.FormStated, "267b67a": attest.FormStated, "ebde41b": attest.FormStated, "1bc18bd": attest.FormStated, "c4bcb39": attest.FormStated, "beabdd49": attest.FormStated, "0b7fcf57": attest.FormStated, "1997cb3f": attest.FormStated, "0472053b": attest.FormStated, "818b05d0": attest.FormStated, "ef2a0a81": attest.FormStated, "b4727526": attest.FormStated, "b4727526-market": attest.FormStated, "format-16": attest.FormStated}

// Bundles of earlier releases must always verify, under the file names that they have.
func TestReleasedBundlesVerify(t *testing.T) {
	longtest.Slow(t)
	archives, err := filepath.Glob("../../testdata/released/*.tar.xz")
	if err != nil || len(archives) == 0 {
		t.Fatalf("testdata/released has no archive (%v)", err)
	}
	release := func(archive string) string { return strings.TrimSuffix(filepath.Base(archive), ".tar.xz") }
	for _, archive := range archives {
		if _, known := releasedForms[release(archive)]; !known {
			t.Fatalf("releasedForms does not have %s", release(archive))
		}
	}
	for _, archive := range archives {
		t.Run(release(archive), func(t *testing.T) {
			t.Parallel()
			form := releasedForms[release(archive)]
			dir := t.TempDir()
			unpackAttestations(t, archive, dir)
			summaries, err := filepath.Glob(filepath.Join(dir, "*", dossier.FileSummary))
			if err != nil || len(summaries) == 0 {
				t.Fatalf("it has no summary (%v)", err)
			}
			for _, summary := range summaries {
				releasedVerifies(t, summary, form)
			}
		})
	}
}

// releasedVerifies checks a summary with all files beside it, among them the provenances of all
// workers that got its result.
func releasedVerifies(t *testing.T, summary string, form attest.Form) {
	t.Helper()
	raw, err := os.ReadFile(filepath.Join(filepath.Dir(summary), dossier.FileEnvelope))
	if err != nil {
		t.Fatal(err)
	}
	statement, _, err := attest.ReadEnvelope(raw)
	if err != nil {
		t.Fatal(err)
	}
	s, err := attest.ParseSummary(statement)
	if err != nil {
		t.Fatal(err)
	}
	files, genesis, err := dossier.Load(summary, filepath.Dir(summary))
	if err != nil {
		t.Fatal(err)
	}
	files.Artifact = s.Subjects[0].SHA256
	r, err := dossier.Check(files, &dossier.Trust{Genesis: genesis})
	if err != nil || r.Verified() != s.Passed() || s.Form != form {
		t.Errorf("%s, %s in form %d: %v, %+v", summary, s.Level(), s.Form, err, r)
	}
	for _, raw := range files.Provenances {
		if recipe, err := attest.ReadRecipe(raw, nil); err != nil || recipe.Form != form {
			t.Errorf("a provenance beside %s: %+v, %v", summary, recipe, err)
		}
	}
}

// unpackAttestations writes what a farm's archive has below farm/attestations to dir.
func unpackAttestations(t *testing.T, archive, dir string) {
	t.Helper()
	file, err := os.Open(archive)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	plain, err := xz.NewReader(file)
	if err != nil {
		t.Fatal(err)
	}
	for r := tar.NewReader(plain); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		if err != nil {
			t.Fatal(err)
		}
		name, ok := strings.CutPrefix(h.Name, "farm/attestations/")
		if !ok || h.Typeflag != tar.TypeReg {
			continue
		}
		content, err := io.ReadAll(r)
		if err == nil {
			err = os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755)
		}
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, name), content, 0o644)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}
