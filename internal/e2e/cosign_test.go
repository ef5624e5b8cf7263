package e2e

import (
	"bytes"
	"encoding/hex"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/internal/farmdir"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/publictool"
	"gavel/verify/attest"
	"gavel/verify/dossier"
	"gavel/verify/logleaves"
)

// cosign and slsa-verifier accept what a farm has just made, without a network and without the
// farm: each statement with its entry in the log. They refuse everything that was changed.
func TestPublicToolsAcceptWhatAFarmMade(t *testing.T) {
	t.Parallel()
	slsa := publictool.Path(t, "slsa-verifier")
	f := farmtest.New(t)
	r := f.Submit(farmtest.Honest).Report(client.ExitDone)
	out := filepath.Join(t.TempDir(), "out")
	if code, _, stderr := farmtest.Call(t.Context(), "download", r.Build, "--farm", f.Dir, "-o", out); code != client.ExitDone {
		t.Fatal(stderr)
	}
	f.Stop()
	hello := filepath.Join(out, "out", "hello")
	forged := filepath.Join(t.TempDir(), "forged")
	if err := os.WriteFile(forged, []byte("hello!\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	dir := farmdir.Dir(f.Dir).Attestations(r.Build)
	root := filepath.Join(dir, dossier.FileTrustedRoot)
	list := []publictool.SignedBundle{{Path: filepath.Join(dir, dossier.FileSummary), Key: filepath.Join(dir, dossier.FileClusterKey), Predicate: attest.PredicateVSA}}
	for _, path := range r.Attestations {
		list = append(list, publictool.SignedBundle{Path: path, Key: strings.TrimSuffix(path, ".sigstore.json") + ".pub", Predicate: "slsaprovenance1"})
	}
	if len(list) != 4 {
		t.Fatalf("a summary and three statements are due: %v", list)
	}
	for i, b := range list {
		if !publictool.CosignTakes(t, root, b, hello) {
			t.Errorf("cosign refuses %s", b.Path)
		}
		if publictool.CosignTakes(t, root, b, forged) {
			t.Errorf("cosign takes another file for that of %s", b.Path)
		}
		if publictool.CosignTakes(t, root, publictool.SignedBundle{Path: b.Path, Key: list[(i+1)%len(list)].Key, Predicate: b.Predicate}, hello) {
			t.Errorf("cosign takes another's key for that of %s", b.Path)
		}
		if publictool.CosignTakes(t, root, publictool.SignedBundle{Path: changedProof(t, b.Path), Key: b.Key, Predicate: b.Predicate}, hello) {
			t.Errorf("cosign takes another proof for that of %s", b.Path)
		}
	}
	vsa := func(change ...string) error {
		t.Helper()
		raw, err := os.ReadFile(filepath.Join(dir, dossier.FileEnvelope))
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
		var digest string
		for _, subject := range s.Subjects {
			if subject.Name == "out/hello" {
				digest = hex.EncodeToString(subject.SHA256[:])
			}
		}
		args := append([]string{"verify-vsa", "--attestation-path", filepath.Join(dir, dossier.FileEnvelope), "--public-key-path", list[0].Key, "--public-key-id", "cluster",
			"--subject-digest", "sha256:" + digest, "--verifier-id", s.Form.VerifierID(s.Cluster, s.Simulated), "--resource-uri", "gavel:build/" + r.Build,
			"--verified-level", "GAVEL_REPRODUCED_2"}, change...)
		text, err := publictool.Offline(t, "", slsa, args...)
		if err != nil {
			return errors.New(text)
		}
		return nil
	}
	if err := vsa(); err != nil {
		t.Errorf("slsa-verifier refuses the summary: %v", err)
	}
	if err := vsa("--verified-level", "GAVEL_REPRODUCED_3"); err == nil || !strings.Contains(err.Error(), "GAVEL_REPRODUCED_3") {
		t.Errorf("slsa-verifier takes a higher level: %v", err)
	}
	replaceClusterKey(t, f, list, root, hello)
}

// replaceClusterKey goes on with a farm that is stopped and gives its cluster another
// key. By the root that is served then cosign takes bundles of before and after, by
// the one of before only those.
func replaceClusterKey(t *testing.T, f *farmtest.Farm, before []publictool.SignedBundle, oldRoot, hello string) {
	t.Helper()
	next := filepath.Join(f.Dir, "keys", "cluster-next")
	do := func(args ...string) {
		t.Helper()
		if code, stdout, stderr := farmtest.Call(t.Context(), args...); code != client.ExitDone {
			t.Fatalf("gavel %s: exit status %d: %s%s", strings.Join(args, " "), code, stdout, stderr)
		}
	}
	do("keys", "new", next)
	f.Start()
	do("keys", "rotate", "cluster", next, "--key", filepath.Join(f.Dir, "keys", "cluster"), "--farm", f.Dir)
	r := f.Submit(farmtest.Honest).Report(client.ExitDone)
	// Both builds may be over before the first epoch is. A stopped farm without one has nothing to export.
	// The audit waits until a checkpoint covers that epoch. The export may read any coordinator's copy of its entries.
	do("audit", "--fresh", "--farm", f.Dir)
	farmtest.Eventually(t, func() bool {
		published, err := filepath.Glob(filepath.Join(f.Dir, "coordinator-*", "tlog", logleaves.EpochPath(1)))
		return err == nil && len(published) == len(f.File().Endpoints)
	}, "a coordinator has not published the first epoch")
	f.Stop()
	dir := farmdir.Dir(f.Dir).Attestations(r.Build)
	newRoot := filepath.Join(f.Dir, "coordinator-1", "tlog", logleaves.TrustedRootPath)
	after := []publictool.SignedBundle{
		{Path: filepath.Join(dir, dossier.FileSummary), Key: filepath.Join(dir, dossier.FileClusterKey), Predicate: attest.PredicateVSA},
		{Path: r.Attestations[0], Key: strings.TrimSuffix(r.Attestations[0], ".sigstore.json") + ".pub", Predicate: "slsaprovenance1"},
	}
	for _, b := range slices.Concat(before, after) {
		if !publictool.CosignTakes(t, newRoot, b, hello) {
			t.Errorf("cosign refuses %s by the root of after", b.Path)
		}
	}
	for _, b := range after {
		if !publictool.CosignTakes(t, filepath.Join(dir, dossier.FileTrustedRoot), b, hello) {
			t.Errorf("cosign refuses %s by the root beside it", b.Path)
		}
		if publictool.CosignTakes(t, oldRoot, b, hello) {
			t.Errorf("cosign takes %s by the root of before", b.Path)
		}
	}
	copied := filepath.Join(t.TempDir(), "export")
	do("audit", "export", "-o", copied, "--farm", f.Dir)
	do("audit", "--dir", copied, "--fresh", "--genesis", filepath.Join(f.Dir, "genesis.bin"))
	if raw, err := os.ReadFile(filepath.Join(copied, logleaves.TrustedRootPath)); err != nil || !bytes.Contains(raw, []byte(`"end":`)) {
		t.Errorf("the export's root is %s (%v)", raw, err)
	}
}

// changedProof is a copy of a bundle with another hash in its log's proof.
func changedProof(t *testing.T, path string) string {
	t.Helper()
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	before, after, ok := strings.Cut(string(raw), `"hashes":["`)
	if !ok {
		t.Fatalf("%s carries no proof", path)
	}
	digit := "A"
	if strings.HasPrefix(after, digit) {
		digit = "B"
	}
	changed := filepath.Join(t.TempDir(), filepath.Base(path))
	if err := os.WriteFile(changed, []byte(before+`"hashes":["`+digit+after[1:]), 0o644); err != nil {
		t.Fatal(err)
	}
	return changed
}
