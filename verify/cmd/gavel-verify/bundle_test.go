package main

import (
	"bytes"
	"crypto/sha256"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/raftfsm/build"
	"gavel/verify/attest"
	"gavel/verify/keys"
)

func TestAnUnsampledFileIsOnlyGenuine(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	t.Chdir(t.TempDir())
	signer, err := keys.Create(filepath.Join(t.TempDir(), "key"), keys.Ed25519)
	must(err)
	statement, err := (&attest.Summary{
		Verdict: build.Unsampled, DomainKind: build.DomainMachine, Status: build.StatusExited, Platform: "host",
		Subjects: []attest.Subject{{Name: "app", SHA256: sha256.Sum256([]byte("app"))}},
	}).Statement()
	must(err)
	sig, err := attest.Sign(statement, signer)
	must(err)
	pub, err := keys.ParsePKIX(signer.Public)
	must(err)
	bundle, err := attest.Assemble(statement, sig, pub)
	must(err)
	for name, content := range map[string][]byte{"app": []byte("app"), "bundle": bundle, "key": keys.PEM(signer.Public)} {
		must(os.WriteFile(name, content, 0o644))
	}
	for _, c := range []struct {
		flag, begins string
		status       int
	}{
		{"--strict=false", "genuine, but not built again, and ", exitGood},
		{"--alone", "NOT verified (not built again): app\n", exitShort},
		{"--json", `{"verdict":"unconfirmed",`, exitShort},
	} {
		var out bytes.Buffer
		if got := run(t.Context(), []string{"bundle", c.flag, "--key", "key", "bundle", "app"}, &out, &out, false); got != c.status || !strings.HasPrefix(out.String(), c.begins) {
			t.Errorf("%s: exit status %d, want %d and %q:\n%s", c.flag, got, c.status, c.begins, &out)
		}
	}
}
