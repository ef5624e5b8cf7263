//go:build linux

package secret_test

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/hpke"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/api/seal"
	"gavel/cas/tree/secret"
	"gavel/internal/logins"
	"gavel/raftfsm/beacon"
	"gavel/raftfsm/escrow"
	"gavel/verify/attest"
	"gavel/verify/keys"
	"gavel/worker"
)

// written returns the secret files that gavel writes, made by the code that writes them. If
// somebody changes a format, the test shows whether Of still recognises it.
func written(t testing.TB) map[string][]byte {
	t.Helper()
	dir := t.TempDir()
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(keys.Create(filepath.Join(dir, "ed25519"), keys.Ed25519))
	must(keys.Create(filepath.Join(dir, "ecdsa"), keys.ECDSAP256))
	must(keys.CreateEncrypted(filepath.Join(dir, "encrypted"), keys.Ed25519, []byte("x")))
	sealing, err := seal.GenerateKey()
	must(nil, err)
	must(nil, seal.WriteKey(filepath.Join(dir, "seal"), sealing))
	files := map[string][]byte{}
	for _, name := range []string{"ed25519", "ed25519.pub", "ecdsa", "ecdsa.pub", "encrypted", "encrypted.pub", "seal"} {
		files[name], err = os.ReadFile(filepath.Join(dir, name))
		must(nil, err)
	}
	line, err := logins.Export(t.Context(), filepath.Join(dir, "ed25519"), [32]byte{1})
	must(nil, err)
	files["line"] = []byte(line + "\n")
	files["dealing"], files["share"] = dealt(t, sealing)
	for name, command := range map[string]string{"opening": "make", "long opening": strings.Repeat("make", secret.HeadBytes)} {
		files[name], err = (&attest.Withheld{Command: []byte(command)}).File()
		must(nil, err)
	}
	price := worker.Amount(escrow.One)
	files["configuration"], err = json.MarshalIndent(worker.Config{Name: "w", KeyFile: "k", Operator: "o", Machine: "m", Price: &price}, "", "  ")
	must(nil, err)
	return files
}

// dealt returns the dealing of a coordinator that is alone, and its share of the group key.
func dealt(t testing.TB, key *seal.PrivateKey) (dealing, share []byte) {
	t.Helper()
	c := beacon.Ceremony{Members: 1}
	d, err := beacon.NewDealing(rand.Reader, c, 1)
	if err != nil {
		t.Fatal(err)
	}
	deal, err := d.Deal([]hpke.PublicKey{key.HPKE().PublicKey()})
	if err != nil {
		t.Fatal(err)
	}
	group, err := beacon.Assemble(c, []*beacon.Deal{deal})
	if err != nil {
		t.Fatal(err)
	}
	part, err := beacon.OpenShare(c, deal, 1, key.HPKE())
	if err != nil {
		t.Fatal(err)
	}
	sum, err := beacon.CombineShares(1, []beacon.Secret{part}, group.Shares[0])
	if err != nil {
		t.Fatal(err)
	}
	return d.Bytes(), beacon.ShareFile{Ceremony: c, Group: group.Key, Share: sum}.Bytes()
}

func head(content []byte) []byte { return content[:min(len(content), secret.HeadBytes)] }

func TestWhatGavelWritesIsTold(t *testing.T) {
	want := map[string]secret.Kind{
		"ed25519": secret.Key, "ecdsa": secret.Key, "encrypted": secret.Key, "seal": secret.Key, "line": secret.Key, "dealing": secret.Share, "share": secret.Share,
		"opening": secret.Opening, "long opening": secret.Opening, "configuration": secret.Configuration,
	}
	files := written(t)
	for name, content := range files {
		if got := secret.Of(head(content)); got != want[name] {
			t.Errorf("%s is %v, want %v", name, got, want[name])
		}
		// Editors change line endings and spaces.
		for how, changed := range map[string][]byte{
			"Windows": append([]byte("\ufeff"), bytes.ReplaceAll(content, []byte("\n"), []byte("\r\n"))...), "spaced": append([]byte("\n \n"), append(content, "\n\n"...)...),
		} {
			if got := secret.Of(head(changed)); got != want[name] {
				t.Errorf("%s, %s, is %v, want %v", name, how, got, want[name])
			}
		}
	}
	for name, content := range map[string][]byte{
		"both halves":  append(bytes.Clone(files["ed25519.pub"]), files["ed25519"]...),
		"with comment": append([]byte("# the admin's\n"), files["ecdsa"]...),
	} {
		if got := secret.Of(content); got != secret.Key {
			t.Errorf("%s: %v", name, got)
		}
	}
	var indented bytes.Buffer
	if err := json.Indent(&indented, files["opening"], "", "\t"); err != nil || secret.Of(indented.Bytes()) != secret.Opening {
		t.Errorf("an opening, indented: %v, %v", secret.Of(indented.Bytes()), err)
	}
}

func encode(t *testing.T, kind string, der []byte, err error) []byte {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}

// Files that builds need must not be taken for gavel's keys.
func TestWhatGavelDoesNotWrite(t *testing.T) {
	of := func(key crypto.PrivateKey) []byte {
		der, err := x509.MarshalPKCS8PrivateKey(key)
		return encode(t, "PRIVATE KEY", der, err)
	}
	wide, _ := rsa.GenerateKey(rand.Reader, 2048)
	p384, _ := ecdsa.GenerateKey(elliptic.P384(), rand.Reader)
	key := written(t)["ed25519"]
	for name, content := range map[string][]byte{
		"RSA": of(wide), "P-384": of(p384), "empty": nil, "text": []byte("-----BEGIN of a story"), "half a key": key[:len(key)/2],
		"a program": append([]byte("package x\n\nconst key = `\n"), append(key, "`\n"...)...), "JSON": []byte(`{"command":"make","salt":1}`), "a list": []byte(`{"price":1,"machine":"m"}`),
	} {
		if got := secret.Of(content); got != secret.None {
			t.Errorf("%s: %v", name, got)
		}
	}
}

// A key with a certificate beside it is a server's, as many projects have for their tests.
func TestCertifiedKeys(t *testing.T) {
	_, key, _ := ed25519.GenerateKey(rand.Reader)
	der, err := x509.MarshalPKCS8PrivateKey(key)
	private := encode(t, "PRIVATE KEY", der, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "localhost"}}
	der, err = x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	certificate := encode(t, "CERTIFICATE", der, err)
	found, none := secret.Certificates{}, secret.Certificates{}
	found.Add(certificate)
	none.Add(private)
	if !found.For(private) {
		t.Error("its certificate is not found")
	}
	if found.For(written(t)["ed25519"]) || none.For(private) || found.For(nil) {
		t.Error("a certificate for another key counts")
	}
}

func FuzzOf(f *testing.F) {
	for _, content := range written(f) {
		f.Add(head(content))
	}
	f.Fuzz(func(t *testing.T, content []byte) {
		kind := secret.Of(content)
		if (kind == secret.Key || kind == secret.Share) && !bytes.Contains(content, []byte("-----BEGIN ")) && !bytes.Contains(content, []byte("gavelkey1_")) {
			t.Error("a key that is not in it")
		}
		_ = kind.String()
		certificates := secret.Certificates{}
		certificates.Add(content)
		certificates.For(content)
		secret.Personal(".env", content)
	})
}
